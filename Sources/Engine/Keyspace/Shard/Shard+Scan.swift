import Memory

extension Shard {
    /// How many keys the database holds, those whose time is over but which are not removed yet included.
    public func count(in index: DatabaseIndex) -> Int { databases[index].table.count }

    /// One step of a scan: appends the entries of one home bucket (about eight) and answers the next cursor, 0 when
    /// done. Start with 0. A key that is there from the first call to the last is returned exactly once, whatever
    /// else happens between the calls. Entries whose time is over are returned too: see `isExpired`.
    public func scan(in index: DatabaseIndex, from cursor: UInt64, into ids: inout [EntryID]) -> UInt64 {
        databases[index].table.scan(from: cursor, into: &ids, hasher, arena.addresses)
    }

    /// Steps of a scan, until `count` keys have been visited that are neither expired nor hidden, or `body` has answered false. Empty
    /// buckets end it early, so that it is no long walk. Returns the next cursor.
    package func scan(
        in index: DatabaseIndex, from cursor: UInt64, count: Int, at now: UnixMillis,
        _ body: (_ key: RawSpan, ValueKind) -> Bool
    ) -> UInt64 {
        let (table, addresses) = (databases[index].table, arena.addresses)
        var (next, left, steps) = (cursor, count, count < .max / 10 ? 10 * count : .max)
        var ids: [EntryID] = []
        ids.reserveCapacity(min(count, 32) + 16)
        repeat {
            ids.removeAll(keepingCapacity: true)
            repeat {
                next = table.scan(from: next, into: &ids, hasher, addresses)
                steps -= 1
            } while next != 0 && steps > 0 && ids.count < min(left, 32)
            // Unsafe: any address may be prefetched, and a key is read while the shard is borrowed.
            for id in ids { unsafe Prefetch.line(addresses.address(of: id.handle)) }
            for id in ids {
                let entry = Entry(id.handle, addresses)
                let bytes = unsafe entry.keyBytes
                let key = unsafe RawSpan(_unsafeBytes: bytes)
                guard !isExpired(entry, at: now), isListed(key) else { continue }
                left -= 1
                guard body(key, entry.header.kind) else { return next }
            }
        } while next != 0 && steps > 0 && left > 0
        return next
    }

    /// About how many keys of a database have expired and are not removed yet, from a random sample.
    package func estimateExpiredCount(in index: DatabaseIndex, at now: UnixMillis) -> Double {
        guard isDue(at: now), expiringCount(in: index) > 0 else { return 0 }
        let samples = 256
        var (random, found) = (UInt64(truncatingIfNeeded: now.rawValue), 0)
        for _ in 0..<samples {
            random = (random &+ 0x9E37_79B9_7F4A_7C15) &* 0xD6E8_FEB8_6659_FD93
            guard let id = databases[index].table.randomEntry(random, arena.addresses) else { return 0 }
            if isExpired(id, at: now) { found += 1 }
        }
        return min(Double(expiringCount(in: index)), Double(count(in: index) * found) / Double(samples))
    }

    /// Some entry whose time is not over, chosen by `random`, each about equally likely. After a hundred expired ones
    /// in a row it gives up.
    public mutating func randomEntry(in index: DatabaseIndex, at now: UnixMillis, random: UInt64) -> EntryID?
    {
        let database = index.number
        var random = random
        for _ in 0..<100 {
            guard let id = databases[database].table.randomEntry(random, arena.addresses) else { return nil }
            if isListed(id, at: now) { return id }
            if !keepsExpired, isExpired(id, at: now) { expire(id, database) }
            random = (random &+ 0x9E37_79B9_7F4A_7C15) &* 0xD6E8_FEB8_6659_FD93
        }
        return nil
    }
}
