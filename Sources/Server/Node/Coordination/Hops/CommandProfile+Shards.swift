import Commands
import Hooks

extension CommandProfile {
    /// Over several shards it runs as a step, not as a gathering.
    var needsStep: Bool { flags.contains(.write) || route == .multiKey }

    var isForEveryShard: Bool { if case .everyShard = route { true } else { false } }

    /// Looks into one shard after the other.
    var isShardByShard: Bool {
        route == .everyShard(.cursor) || route == .everyShard(.draw)
    }
}

extension Division {
    /// A malformed command gets its error on this core.
    func orWhole(on core: CoreID) -> Division { self == .malformed ? .whole(core: core.index) : self }
}
