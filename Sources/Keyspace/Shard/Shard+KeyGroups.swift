/// How many keys of database 0 fall into each of a fixed number of groups. A cluster node counts keys by hash slot this way.
struct KeyGroupCounts {
    var classify: ((RawSpan) -> Int)?
    var counts: [Int] = []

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
