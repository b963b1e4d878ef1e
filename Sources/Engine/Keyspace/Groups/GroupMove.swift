/// A value that is renamed from one shard to another within a key group that has limits. Both shards hold it for a moment.
package struct GroupMove {
    package let group: Int
    /// What the group has gained at the destination.
    package private(set) var bytes = 0
    private let bytesBefore: Int

    /// On the destination, before it stores the value. Nil unless both names are in the same group, and that has limits.
    package init?(from source: RawSpan, to destination: RawSpan, on shard: borrowing Shard) {
        guard shard.ledger.isOn else { return nil }
        let group = shard.keyGroup(of: destination)
        guard shard.ledger.rules[group].isLimited, shard.keyGroup(of: source) == group else { return nil }
        (self.group, bytesBefore) = (group, shard.netStoredBytes(of: .group(group)))
    }

    /// After the value has been stored. Nil if the group has not grown.
    package func measured(on shard: borrowing Shard) -> GroupMove? {
        var move = self
        move.bytes = shard.netStoredBytes(of: .group(group)) - bytesBefore
        return move.bytes > 0 ? move : nil
    }
}
