import Commands

extension CommandProfile {
    /// Over several shards it runs as a step, not as a gathering.
    package var needsStep: Bool { flags.contains(.write) || route == .multiKey }

    package var isForEveryShard: Bool { if case .everyShard = route { true } else { false } }

    /// Looks into one shard after the other.
    package var isShardByShard: Bool {
        route == .everyShard(.cursor) || route == .everyShard(.draw)
    }
}
