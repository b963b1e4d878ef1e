import Synchronization

/// Figures that one core writes and the others read, outside their ordinary turns. Shared; one writer. The padding keeps
/// the owner's writes off the cache lines of other objects and of what other cores write.
package final class CorePanel: Sendable {
    /// A key for which clients are blocked may have something that this core has not given them yet.
    package let owesWaiters = Atomic(false)
    private let paddingBefore = SIMD8<UInt64>()
    /// Bytes of its largest client that `maxmemory-clients` may evict, or more.
    package let largestClientBytes = Atomic<Int>(0)
    package let keys = Atomic<Int>(0)
    /// Ticks of bookkeeping, one a second: a sign of life.
    package let ticks = Atomic<Int>(0)
    package let changes = Atomic<UInt64>(0)
    /// The node stops, and this core has no client left and nothing to say.
    package let isDrained = Atomic<Bool>(false)
    /// When its current turn began, in nanoseconds of `Instant`; the largest number between two turns.
    package let turnBeganAt = Atomic<UInt64>(.max)
    /// In a cluster: a replication offset behind its clients' last write.
    package let lastWriteOffset = Atomic<Int64>(0)
    private let paddingAfter = SIMD8<UInt64>()

    package init() {}
}
