import Keyspace
import Wire

extension Call {
    /// Hands on each key's place among the arguments, and its hash, until `body` returns false. Returns whether it never did.
    ///
    /// The keys are worked off sixteen at a time, so that their cache misses overlap: they are hashed and their buckets are fetched, and
    /// the entries while the keys before them are looked up. The node does the same for the requests of a pipeline.
    /// - Parameter step: arguments from one key to the next.
    @inline(__always) @discardableResult
    borrowing func forEachHash(step: Int, in shard: inout Shard, _ body: (inout Shard, Int, KeyHash) -> Bool)
        -> Bool
    {
        // On many cores, most shares of a command have one key.
        guard arguments.count != 1 + step else { return body(&shard, 1, hash) }
        var hashes = [16 of KeyHash](repeating: hash)
        var first = 1
        while first < arguments.count {
            let (count, ahead) = (min(16, (arguments.count - first + step - 1) / step), shard.lookahead)
            for place in 0..<count {
                hashes[place] = shard.hashAndPrefetch(arguments[first &+ place &* step], in: database)
            }
            for place in 0..<min(ahead.entry, count) { shard.prefetchEntry(hashes[place], in: database) }
            for place in 0..<min(ahead.value, count) { shard.prefetchValue(hashes[place], in: database) }
            for place in 0..<count {
                if let next = ahead.entry(behind: place, of: count) {
                    shard.prefetchEntry(hashes[next], in: database)
                }
                if let next = ahead.value(behind: place, of: count) {
                    shard.prefetchValue(hashes[next], in: database)
                }
                guard body(&shard, first &+ place &* step, hashes[place]) else { return false }
            }
            first += count * step
        }
        return true
    }

    /// Looks up every argument from the first on as a key, in order, and hands on what was found.
    @inline(__always)
    borrowing func forEachKey(
        in shard: inout Shard, _ mode: LookupMode, _ body: (inout Shard, EntryID?) -> Void
    ) {
        forEachHash(step: 1, in: &shard) { shard, index, hash in
            body(&shard, shard.find(arguments[index], hash, in: database, at: now, mode))
            return true
        }
    }
}
