/// How many keys of database 0 fall into each of a fixed number of groups. A cluster node counts keys by hash slot this way.
struct KeyGroupCounts {
    var classify: ((RawSpan) -> Int)?
    var counts: [Int] = []
    /// By group; empty if none is hidden.
    var isHidden: [Bool] = []
    var flushCount = 0
    var reservesKeys = false

    mutating func reset() { counts = Array(repeating: 0, count: counts.count) }
}

extension Shard {
    /// Starts counting. Database 0 must be empty, and is never swapped afterwards.
    package mutating func countKeys(inGroups count: Int, by classify: @escaping (RawSpan) -> Int) {
        precondition(databases[0].table.count == 0, "keys are counted from the first one on")
        groups = KeyGroupCounts(classify: classify, counts: Array(repeating: 0, count: count))
    }

    /// Includes expired keys that have not been removed yet.
    package func keyCount(inGroup group: Int) -> Int { groups.counts[group] }

    /// How often the shard has been flushed or emptied.
    package var flushCount: Int { groups.flushCount }

    /// Leaves the keys of exactly these groups out of KEYS, SCAN, RANDOMKEY, DBSIZE and notifications.
    package mutating func hideGroups(_ ranges: [ClosedRange<Int>]) {
        groups.isHidden = Array(repeating: false, count: ranges.isEmpty ? 0 : groups.counts.count)
        for group in ranges.joined() { groups.isHidden[group] = true }
    }

    package var hiddenKeyCount: Int {
        zip(groups.isHidden, groups.counts).reduce(0) { $1.0 ? $0 + $1.1 : $0 }
    }

    /// Whether an entry is neither expired nor hidden.
    package func isListed(_ id: EntryID, at now: UnixMillis) -> Bool {
        !isExpired(id, at: now) && isListed(key(of: id))
    }

    @inline(__always) func isListed(_ key: RawSpan) -> Bool {
        !isHidden(key) && !(reservesKeys && Self.isReserved(key))
    }

    package func isHidden(_ key: RawSpan) -> Bool { Self.isPartial(key) || isInHiddenGroup(key) }

    func isInHiddenGroup(_ key: RawSpan) -> Bool {
        guard !groups.isHidden.isEmpty, let classify = groups.classify else { return false }
        return groups.isHidden[classify(key)]
    }

    /// Removes an entry of database 0 that no command has named. Like an eviction, it is reported by `takeRemovals`.
    package mutating func drop(_ id: EntryID) {
        if removals.isKept { noteRemoval(id, 0) }
        discard(id, 0)
        changes &+= 1
    }

    @inline(__always)
    mutating func countInGroup(key: RawSpan, _ change: Int, _ database: Int) {
        guard let classify = groups.classify, database == 0 else { return }
        groups.counts[classify(key)] += change
    }

    @inline(__always)
    mutating func countRemovalInGroup(_ id: EntryID, _ database: Int) {
        guard let classify = groups.classify, database == 0 else { return }
        let group = classify(key(of: id))
        groups.counts[group] -= 1
    }
}
