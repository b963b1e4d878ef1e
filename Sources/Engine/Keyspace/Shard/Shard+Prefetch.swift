import Memory

// Looking up a key waits for memory twice, for the bucket and for the entry: some 150 ns each where the table is larger than
// the cache, as long as all the rest of a GET. Whoever knows the next keys asks for their lines while others are executed:
//
//     as soon as the key is known       its bucket
//     `lookahead.entry` requests ahead  its entry's first lines; reads the bucket
//     `lookahead.value` requests ahead  the rest, where entries are long; reads the entry's header
extension Shard {
    /// How far ahead to ask, as the shard is now.
    ///
    /// Not for all entries of a batch at once: a core has room for some twenty lines under way, and drops what is asked beyond
    /// that. GET and SET of 64 B at pipeline 16 took a tenth more CPU time so. Long entries are another matter: their copies keep
    /// the core waiting for lines anyway, and what counts is that the searches for their pages overlap, before the first copy.
    @usableFromInline package var lookahead: Lookahead {
        // Shorter ones lie mostly in their first two lines.
        let hasLongEntries = arena.usedBytes >= arena.blockCount &* 192
        return hasLongEntries ? Lookahead(entry: 64, value: 8) : Lookahead(entry: 12, value: 0)
    }

    /// Asks for the line of the bucket.
    package func prefetchBucket(_ hash: KeyHash, in index: DatabaseIndex) {
        databases[index].table.prefetchBucket(hash, arena.addresses)
    }

    /// `hash` and `prefetchBucket` in one call.
    package func hashAndPrefetch(_ key: RawSpan, in index: DatabaseIndex) -> KeyHash {
        let hash = hasher.hash(key)
        databases[index].table.prefetchBucket(hash, arena.addresses)
        return hash
    }

    /// Asks for the entry's first lines, or for those that inserting the key would need.
    package func prefetchEntry(_ hash: KeyHash, in index: DatabaseIndex) {
        if !databases[index].table.prefetchEntry(hash, arena.addresses) { prefetchCounts(hash, index.number) }
    }

    /// Asks for what changes besides the bucket when a key comes or goes.
    @inline(__always) func prefetchCounts(_ hash: KeyHash, _ database: Int) {
        databases[database].table.prefetchCounts(hash, arena.addresses)
        eviction.ghosts?.prefetch(hash)
    }

    /// Asks for the rest of the entry: the processor sees only in the middle of each copy where it goes.
    package func prefetchValue(_ hash: KeyHash, in index: DatabaseIndex) {
        databases[index].table.prefetchValue(hash, arena.addresses)
    }
}

/// How many requests before its own execution a request's memory is asked for. Taken once for a row of requests.
@usableFromInline @frozen package struct Lookahead: Sendable {
    /// Its entry.
    @usableFromInline package let entry: Int
    /// Its value; 0: not at all.
    @usableFromInline package let value: Int

    init(entry: Int, value: Int) { (self.entry, self.value) = (entry, value) }

    /// Which of `count` requests to ask for the entry of, before the one at `index` is executed.
    @inlinable @inline(__always)
    package func entry(behind index: Int, of count: Int) -> Int? {
        index &+ entry < count ? index &+ entry : nil
    }

    /// The same for the value.
    @inlinable @inline(__always)
    package func value(behind index: Int, of count: Int) -> Int? {
        value > 0 && index &+ value < count ? index &+ value : nil
    }
}
