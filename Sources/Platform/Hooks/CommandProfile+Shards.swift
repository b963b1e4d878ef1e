import Commands

extension CommandProfile {
    /// Over several shards it runs as a multi-shard call, not as a gathering.
    @inlinable package var isMultiShardCall: Bool { flags.contains(.write) || route == .multiKey }

    @inlinable package var isForEveryShard: Bool { if case .everyShard = route { true } else { false } }

    /// Looks into one shard after the other.
    @inlinable package var isShardByShard: Bool {
        route == .everyShard(.cursor) || route == .everyShard(.draw)
    }
}
