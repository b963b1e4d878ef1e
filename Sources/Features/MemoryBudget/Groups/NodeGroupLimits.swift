import Hooks
import Keyspace
import Synchronization

/// Tells each core for which key groups it has been handed a debt. Shared. Groups whose numbers differ by a multiple of 64 have one bit.
final class DebtBells: Sendable {
    private final class Bell: Sendable {
        let bits = Atomic<UInt64>(0)
        private let padding = SIMD8<UInt64>()
    }

    private let bells: [Bell]

    init(coreCount: Int) { bells = (0..<coreCount).map { _ in Bell() } }

    func ring(_ core: CoreID, for group: Int) {
        bells[core.index].bits.bitwiseOr(1 << UInt64(group % 64), ordering: .sequentiallyConsistent)
    }

    func hasRung(on core: CoreID) -> Bool {
        bells[core.index].bits.load(ordering: .sequentiallyConsistent) != 0
    }

    /// The bits that have been set since the last call.
    func answer(on core: CoreID) -> UInt64 {
        hasRung(on: core) ? bells[core.index].bits.exchange(0, ordering: .sequentiallyConsistent) : 0
    }
}

/// What the cores share under one list of key groups.
final class SharedGroupLimits: Sendable {
    final class Group: Sendable {
        let eviction: NodeEviction
        let isOver = Atomic<Bool>(false)

        init(_ eviction: NodeEviction) { self.eviction = eviction }
    }

    /// By group; nil for one without limits.
    let groups: [Group?]
    let bells: DebtBells
    /// How many groups are above their `max`.
    let overCount = Atomic<Int>(0)
    /// How many cores have all their keys in the totals.
    let countedCores = Atomic<Int>(0)

    init(rules: [KeyGroupRule], coreCount: Int) {
        let bells = DebtBells(coreCount: coreCount)
        self.bells = bells
        groups = rules.indices.map {
            rules[$0].isLimited ? Group(NodeEviction(coreCount: coreCount, bell: (bells, $0))) : nil
        }
    }

    func setOver(_ isOver: Bool, group: Int) {
        guard let group = groups[group], group.isOver.load(ordering: .relaxed) != isOver,
            group.isOver.exchange(isOver, ordering: .relaxed) != isOver
        else { return }
        overCount.add(isOver ? 1 : -1, ordering: .relaxed)
    }
}

/// Gives the cores that follow the same rules the same totals. Shared. The cores take new settings one after another, and so never add
/// the bytes of one group to another that had its number before.
final class NodeGroupLimits: Sendable {
    private let coreCount: Int
    /// Bound: one for each core.
    private let known = Mutex<[[KeyGroupRule]: (shared: SharedGroupLimits, users: Int)]>([:])

    init(coreCount: Int) { self.coreCount = coreCount }

    func join(_ rules: [KeyGroupRule]) -> SharedGroupLimits {
        known.withLock { known in
            let found = known[rules] ?? (SharedGroupLimits(rules: rules, coreCount: coreCount), 0)
            known[rules] = (found.shared, found.users + 1)
            return found.shared
        }
    }

    func leave(_ rules: [KeyGroupRule]) {
        known.withLock { known in
            known[rules]?.users -= 1
            if known[rules]?.users == 0 { known[rules] = nil }
        }
    }
}
