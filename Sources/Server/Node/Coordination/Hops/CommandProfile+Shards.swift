import Commands
import Hooks

extension CommandProfile {
    /// Whether it is a read whose shards need nothing from each other.
    var readsByShard: Bool { !flags.contains(.write) && route != .multiKey }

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
