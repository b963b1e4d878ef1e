import Keyspace
import Wire

/// The hashes of a few successive keys of one call whose entries are on their way into the cache.
///
/// A call's keys are worked off in such groups so that their cache misses overlap: a group is hashed and its buckets are
/// fetched, and the entries while the keys before them are looked up. As the node does it for the requests of a pipeline.
struct KeyGroup {
    static var countMax: Int { 16 }

    /// Which argument the first key is.
    let first: Int
    /// Arguments from one key to the next.
    let step: Int
    /// Keys in it; 0 behind the last argument.
    let count: Int
    private let hashes: [16 of KeyHash]
    private let ahead: Lookahead

    /// Starts to fetch the keys from an argument on.
    @inline(__always)
    init(of call: borrowing Call, from first: Int, step: Int, on shard: borrowing Shard) {
        let count = min(Self.countMax, max(0, (call.arguments.count - first + step - 1) / step))
        var hashes = [16 of KeyHash](repeating: call.hash)
        for place in 0..<count {
            let index = first &+ place &* step
            if index > 1 {
                hashes[place] = shard.hashAndPrefetch(call.arguments[index], in: call.database)
            } else {
                shard.prefetchBucket(call.hash, in: call.database)
            }
        }
        ahead = shard.lookahead
        for place in 0..<min(ahead.entry, count) { shard.prefetchEntry(hashes[place], in: call.database) }
        for place in 0..<min(ahead.value, count) { shard.prefetchValue(hashes[place], in: call.database) }
        (self.first, self.step, self.count, self.hashes) = (first, step, count, hashes)
    }

    /// The hash of one of its keys.
    @inline(__always) subscript(place: Int) -> KeyHash { hashes[place] }

    /// Before the key at `place` is looked up: starts to fetch what those some places behind it need.
    @inline(__always)
    func prefetch(behind place: Int, in database: DatabaseIndex, on shard: borrowing Shard) {
        if let next = ahead.entry(behind: place, of: count) {
            shard.prefetchEntry(hashes[next], in: database)
        }
        if let next = ahead.value(behind: place, of: count) {
            shard.prefetchValue(hashes[next], in: database)
        }
    }

    /// Which argument one of its keys is.
    @inline(__always) func index(_ place: Int) -> Int { first &+ place &* step }
}

extension Call {
    /// Looks up every argument from the first on as a key, in order, and hands on what was found.
    @inline(__always)
    borrowing func forEachKey(
        in shard: inout Shard, _ mode: LookupMode, _ body: (inout Shard, EntryID?) -> Void
    ) {
        // On many cores, most shares of a command have one key.
        guard arguments.count != 2 else {
            let found = shard.find(arguments[1], hash, in: database, at: now, mode)
            return body(&shard, found)
        }
        var first = 1
        while first < arguments.count {
            let group = KeyGroup(of: self, from: first, step: 1, on: shard)
            for place in 0..<group.count {
                group.prefetch(behind: place, in: database, on: shard)
                let key = arguments[group.index(place)]
                body(&shard, shard.find(key, group[place], in: database, at: now, mode))
            }
            first = group.index(group.count)
        }
    }
}
