import Synchronization

/// How far the keys of one shard's invalidated tags have been removed. Whoever has the shard writes it, and any core reads it.
package final class ReclaimProgress: Sendable {
    private let begunCount = Atomic<Int>(0)
    private let reclaimedCount = Atomic<Int>(0)

    package init() {}

    /// The invalidations so far. Each counts before its record is in the journal.
    package var begun: Int { begunCount.load(ordering: .sequentiallyConsistent) }
    /// The first so many of them have no keys left.
    package var reclaimed: Int { reclaimedCount.load(ordering: .sequentiallyConsistent) }

    package func begin() { begunCount.add(1, ordering: .sequentiallyConsistent) }
    package func noteReclaimed(_ count: Int) {
        reclaimedCount.store(count, ordering: .sequentiallyConsistent)
    }
}
