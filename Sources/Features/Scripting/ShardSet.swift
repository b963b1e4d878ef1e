import Hooks

/// The shards that scripts need, or that are locked for them.
package struct ShardSet: Sendable {
    /// Nil for all.
    private var cores: [CoreID]?

    package static var all: ShardSet { ShardSet() }

    private init() {}
    package init(_ core: CoreID) { cores = [core] }

    package var isAll: Bool { cores == nil }

    package func contains(_ core: CoreID) -> Bool { cores?.contains(core) ?? true }

    package func isSuperset(of other: ShardSet) -> Bool { other.cores?.allSatisfy(contains) ?? isAll }

    package mutating func insert(_ core: CoreID, coreCount: Int) {
        guard !contains(core) else { return }
        cores?.append(core)
        if cores?.count == coreCount { cores = nil }
    }

    package func union(_ other: ShardSet, coreCount: Int) -> ShardSet {
        guard let added = other.cores else { return other }
        var all = self
        for core in added { all.insert(core, coreCount: coreCount) }
        return all
    }

    package func members(coreCount: Int) -> [CoreID] {
        cores?.sorted { $0.index < $1.index } ?? (0..<coreCount).map { CoreID($0) }
    }
}
