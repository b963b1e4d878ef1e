import CacheTables

// What a shard does for the read copies of its hot keys.
extension Shard {
    /// Before an entry changes or goes.
    @inline(never)
    func revokeCopy(of id: EntryID) {
        observation.copied.revoke(hash: hasher.hash(key(of: id)).rawValue)
    }

    /// Other cores have served reads of a key: the sketch and the eviction policy count them as if they had come here.
    package mutating func noteCopyReads(
        _ count: Int, of key: RawSpan, in index: DatabaseIndex, at now: UnixMillis
    ) {
        let hash = hash(key)
        observation.sketch?.noteReads(count, of: key, hash: hash.rawValue, database: index.number)
        guard let id = find(key, hash, in: index, at: now, .peek) else { return }
        for _ in 0..<min(count, Self.touchesMax) { touch(entry(id), entry(id).header, at: now) }
    }

    /// Frequencies are logarithmic or capped, so more would change little.
    private static var touchesMax: Int { 64 }
}
