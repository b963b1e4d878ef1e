import Keyspace

// A key group's `max` is to its values what `maxmemory` is to all.
extension Shard {
    /// The percent of its `max` that a group would take with so many more bytes; 0 without one.
    func fillPercent(ofGroup group: Int, adding bytes: Int = 0) -> Int {
        let most = group < keyGroupRules.count ? keyGroupRules[group].maxBytes : 0
        guard most > 0 else { return 0 }
        return Int(100 * min(2, max(0, 1 - (Double(room(inGroup: group)) - Double(bytes)) / Double(most))))
    }

    /// Whether a value's group stays well below its `max` if the value becomes plain.
    func hasRoomInGroup(toDecompress id: EntryID) -> Bool {
        fillPercent(ofGroup: keyGroup(of: key(of: id)), adding: valueLength(of: id)) < 90
    }

    /// A hot value may take more. What counts is whether its own group has keys to evict.
    func hasRoomInGroup(forHotValue id: EntryID) -> Bool {
        let group = keyGroup(of: key(of: id))
        let percent = fillPercent(ofGroup: group, adding: valueLength(of: id))
        return percent == 0
            || percent < MemorySituation.hotPercentMax(mayEvict: evictableCount(of: .group(group)) > 0)
    }
}
