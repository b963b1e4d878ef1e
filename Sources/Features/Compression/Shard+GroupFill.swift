import Keyspace

// A key group's `max` is to its values what `maxmemory` is to all.
extension Shard {
    /// The percent of its `max` that a group would take with so many more bytes; 0 without one.
    func fillPercent(ofGroup group: Int, adding bytes: Int = 0) -> Int {
        let most = group < keyGroupRules.count ? keyGroupRules[group].maxBytes : 0
        guard most > 0 else { return 0 }
        return Int(100 * min(2, max(0, 1 - (Double(room(inGroup: group)) - Double(bytes)) / Double(most))))
    }

    /// Whether a value's group stays below so many percent of its `max` if the value becomes plain.
    func hasRoomInGroup(toDecompress id: EntryID, percent: Int = 90) -> Bool {
        fillPercent(ofGroup: keyGroup(of: key(of: id)), adding: valueLength(of: id)) < percent
    }
}
