import Memory

extension Shard {
    /// How many keys the database holds, those whose time is over but which are not removed yet included.
    package func count(in index: DatabaseIndex) -> Int { databases[index].table.count }

    /// One step of a scan: appends the entries of one home bucket (about eight) and answers the next cursor, 0 when
    /// done. Start with 0. A key that is there from the first call to the last is returned exactly once, whatever
    /// else happens between the calls. Entries whose time is over are returned too: see `isExpired`.
    package func scan(in index: DatabaseIndex, from cursor: UInt64, into ids: inout [EntryID]) -> UInt64 {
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

    package enum Draw {
        case found(EntryID)
        case nothing
        /// It has removed expired keys, and met no other.
        case unfinished
    }

    /// Some entry that is listed, chosen by `random`, each about equally likely. As in Redis, it can be an expired one where those
    /// must stay and all keys have a TTL.
    /// - Parameter mayPause: it may end after a slice of work that has brought it nearer to an answer.
    package mutating func draw(in index: DatabaseIndex, at now: UnixMillis, random: UInt64, mayPause: Bool)
        -> Draw
    {
        let (database, before) = (index.number, count(in: index))
        var random = random
        func advance() { random = (random &+ 0x9E37_79B9_7F4A_7C15) &* 0xD6E8_FEB8_6659_FD93 }
        for attempt in 0..<256 {
            guard let id = databases[database].table.randomEntry(random, arena.addresses) else {
                return .nothing
            }
            if isListed(id, at: now) { return .found(id) }
            if keepsExpired, attempt >= 100, expiringCount(in: index) == before, isListed(key(of: id)) {
                return .found(id)
            }
            if !keepsExpired, isExpired(id, at: now) { expire(id, database) }
            advance()
        }
        if mayPause, count(in: index) < before { return .unfinished }
        // Listed keys are rare. The n-th replaces the choice with a chance of one in n.
        var (cursor, ids, seen, choice) = (UInt64(0), [EntryID](), UInt64(0), Draw.nothing)
        repeat {
            ids.removeAll(keepingCapacity: true)
            cursor = scan(in: index, from: cursor, into: &ids)
            for id in ids where isListed(id, at: now) {
                advance()
                seen += 1
                if random.multipliedFullWidth(by: seen).high == 0 { choice = .found(id) }
            }
        } while cursor != 0 && seen < 16
        return choice
    }
}
