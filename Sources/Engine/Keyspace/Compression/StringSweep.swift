import Memory

/// A walk over all strings of a shard, which finds those whose form should change.
///
/// Not every eviction policy keeps the time of a key's last use, so an aging sweep sets an idle mark, which each use clears. A string
/// that still has it in the next aging sweep has not been used in between.
package struct StringSweep: Sendable {
    package struct Goals: OptionSet, Sendable {
        package let rawValue: UInt8
        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// Finds the plain strings that are marked, marks the others, and forgets the reads of compressed ones.
        package static var aging: Goals { Goals(rawValue: 1) }
        /// Finds those that have been stored since the last sweep.
        package static var fresh: Goals { Goals(rawValue: 2) }
        /// Finds those that were in use at the last aging sweep, or have become hot since.
        package static var warm: Goals { Goals(rawValue: 4) }
        package static var rejected: Goals { Goals(rawValue: 8) }
        package static var compressed: Goals { Goals(rawValue: 16) }
        /// Makes plain strings as they would be without compression.
        package static var cleaning: Goals { Goals(rawValue: 32) }
    }

    package var goals: Goals
    /// Plain strings of other lengths are passed over. Only with 0 in it are numbers and embedded strings found.
    package var lengths: ClosedRange<Int>
    package private(set) var isDone = false
    /// How many strings it has marked: the next aging sweep has no other work unless the shard is used.
    package private(set) var markedCount = 0
    /// What `advance` has found and the caller has not taken.
    package var found: [EntryPlace] = []
    private var database = 0
    private var cursor: UInt64 = 0
    private var ids: [EntryID] = []

    package init(_ goals: Goals, lengths: ClosedRange<Int>) { (self.goals, self.lengths) = (goals, lengths) }

    /// Looks at about 32 entries. Like SCAN, a sweep sees each key that stays exactly once.
    package mutating func advance(on shard: inout Shard) {
        let (table, addresses) = (shard.databases[database].table, shard.arena.addresses)
        ids.removeAll(keepingCapacity: true)
        for _ in 0..<32 where ids.count < 32 {
            cursor = table.scan(from: cursor, into: &ids, shard.hasher, addresses)
            if cursor == 0 { break }
        }
        // Unsafe: any address may be prefetched.
        for id in ids { unsafe Prefetch.line(addresses.address(of: id.handle)) }
        for index in ids.indices {
            let (handle, entry) = (ids[index].handle, Entry(ids[index].handle, addresses))
            guard entry.header.kind == .string, visit(entry) else { continue }
            found.append(EntryPlace(handle: handle, hash: shard.hash(of: entry), database: database))
        }
        guard cursor == 0 else { return }
        if database + 1 < shard.databasesUsed { database += 1 } else { isDone = true }
    }

    /// Returns whether the string is wanted.
    private mutating func visit(_ entry: Entry) -> Bool {
        var header = entry.header
        if header.isCompressed {
            if goals.contains(.aging), CompressedValue(entry).reads > 0 { CompressedValue(entry).reads = 0 }
            return goals.contains(.compressed)
        }
        if goals.contains(.cleaning) {
            if header.form != nil { header.encoding = .raw }
            header.isIdle = false
            if header.word != entry.header.word { entry.header = header }
            return false
        }
        let isRaw = header.encoding == .raw
        guard lengths.contains(entry.valueLength), isRaw || lengths.lowerBound == 0 else { return false }
        if header.form == .rejected { return goals.contains(.rejected) }
        if goals.contains(header.form == nil ? .fresh : .warm) { return true }
        guard goals.contains(.aging) else { return false }
        if header.isIdle { return true }
        if isRaw { header.setForm(.warm) }
        header.isIdle = true
        entry.header = header
        markedCount += 1
        return false
    }
}
