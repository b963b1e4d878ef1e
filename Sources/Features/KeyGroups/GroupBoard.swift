import Keyspace
import Synchronization

/// What the cores know together of the groups that have limits. Shared; each core writes at most once a turn for a group that has
/// changed.
///
/// A core that finds a group above its `max` deals the excess out as debts, as the node's eviction does. Each core gets debts in
/// proportion to the keys that it has of the group, so that those stay equally long on all cores.
final class GroupBoard: Sendable {
    /// One core's part of a group. The padding keeps it off the cache lines of the others.
    final class Part: Sendable {
        /// Keys that the policy may evict.
        let evictable = Atomic<Int>(0)
        /// Bytes that the core is to free.
        let debt = Atomic<Int>(0)
        private let padding = SIMD8<UInt64>()
    }

    final class Account: Sendable {
        let bytes = Atomic<Int>(0)
        let evictable = Atomic<Int>(0)
        /// The sum of the debts.
        let owed = Atomic<Int>(0)
        /// Its writes have to wait or are refused.
        let isStrained = Atomic<Bool>(false)
        private let padding = SIMD8<UInt64>()
        /// By core; empty for a group without limits.
        let parts: [Part]

        init(coreCount: Int) { parts = (0..<coreCount).map { _ in Part() } }
    }

    final class Flag: Sendable {
        let isSet = Atomic<Bool>(false)
        private let padding = SIMD8<UInt64>()
    }

    /// By group.
    let accounts: [Account]
    /// By core: it may have debts.
    let debtors: [Flag]
    let strainedCount = Atomic<Int>(0)

    init(rules: [KeyGroupRule], coreCount: Int) {
        accounts = rules.map { Account(coreCount: $0.isLimited ? coreCount : 0) }
        debtors = (0..<coreCount).map { _ in Flag() }
    }

    func setStrained(_ isStrained: Bool, _ account: Account) {
        guard account.isStrained.load(ordering: .relaxed) != isStrained,
            account.isStrained.exchange(isStrained, ordering: .relaxed) != isStrained
        else { return }
        strainedCount.add(isStrained ? 1 : -1, ordering: .relaxed)
    }
}

/// Gives the cores that follow the same rules the same board. Shared. The cores take new settings one after another, and so never add
/// the bytes of one group to another that had its number before.
package final class NodeKeyGroups: Sendable {
    let coreCount: Int
    /// Bound: one for each core.
    private let boards = Mutex<[[KeyGroupRule]: (board: GroupBoard, users: Int)]>([:])

    package init(coreCount: Int) { self.coreCount = coreCount }

    func join(_ rules: [KeyGroupRule]) -> GroupBoard {
        boards.withLock { boards in
            let known = boards[rules] ?? (GroupBoard(rules: rules, coreCount: coreCount), 0)
            boards[rules] = (known.board, known.users + 1)
            return known.board
        }
    }

    func leave(_ rules: [KeyGroupRule]) {
        boards.withLock { boards in
            boards[rules]?.users -= 1
            if boards[rules]?.users == 0 { boards[rules] = nil }
        }
    }
}
