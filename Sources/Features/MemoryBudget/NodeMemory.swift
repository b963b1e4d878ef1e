import Bounds
import Keyspace
import Synchronization

/// One core's memory, or the sum over several. The last two are kept only under a limit.
struct MemoryUse: Equatable {
    /// Bytes used by the shard and what counts with it.
    var used = 0
    /// Bytes backing the shard: in use, between blocks, or free but kept.
    var committed = 0
    /// Keys that the policy allows to evict.
    var evictable = 0

    /// What a core should have in the totals when it has `actual` and these values are there.
    ///
    /// `used` is never above the actual value, so no write is refused early, and at most `step` below it. `evictable`
    /// is within a 64th, so it is 0 only if the actual value is. With a step of 0 all are exact.
    @inline(__always)
    func following(_ actual: MemoryUse, step: Int) -> MemoryUse {
        var next = actual
        guard step > 0 else { return next }
        next.used = used <= actual.used && actual.used - used <= step ? used : max(0, actual.used - step / 2)
        if abs(actual.evictable - evictable) <= actual.evictable / 64 { next.evictable = evictable }
        return next
    }
}

/// What one core shows the others of its memory. The padding keeps the owner's writes off the cache lines of other objects.
final class MemoryPanel: Sendable {
    private let paddingBefore = SIMD8<UInt64>()
    /// Bytes that count toward `maxmemory`: the shard's, and the connections'. Exact, unlike the totals.
    let usedBytes = Atomic<Int>(0)
    private let paddingAfter = SIMD8<UInt64>()
}

/// The memory of all cores. Shared.
package final class NodeMemory: Sendable {
    let panels: [MemoryPanel]
    let eviction: NodeEviction
    package let flight = NodeFlight()
    let groups: NodeGroupLimits
    /// The memory limit of the process's cgroup.
    let containerBytes: Int
    private let paddingBefore = SIMD8<UInt64>()
    private let startup = Atomic<Int>(0)
    private let peak = Atomic<Int>(0)
    /// When a load or a copy last brought data, in nanoseconds of `Instant`.
    let copiedAt = Atomic<UInt64>(0)
    private let paddingAfter = SIMD8<UInt64>()

    /// Bytes that a core holds back without a limit, where only the peak reads the totals.
    static var stepWithoutLimit: Int { Bound.varied(64 << 10, atLeast: 64) }

    package init(coreCount: Int, containerBytes: Int = .max) {
        self.containerBytes = containerBytes
        panels = (0..<coreCount).map { _ in MemoryPanel() }
        eviction = NodeEviction(coreCount: coreCount)
        groups = NodeGroupLimits(coreCount: coreCount)
    }

    /// Bytes used by all cores, as of their last turns. Reads every core's panel: not for the data path.
    package var usedBytes: Int { panels.reduce(0) { $0 + $1.usedBytes.load(ordering: .relaxed) } }

    /// Bytes that the shards used when they were new.
    package var startupBytes: Int { startup.load(ordering: .relaxed) }

    package func addStartupBytes(_ bytes: Int) { startup.add(bytes, ordering: .relaxed) }

    /// Raises the peak to the exact current use, and returns it.
    package func updatePeak() -> Int { peak.max(usedBytes, ordering: .relaxed).newValue }

    /// The source shard of a move has freed its copy of the value. See `CoreMemory.beginMove`.
    package func endMove(of bytes: Int) { eviction.endMove(of: bytes) }

    func raisePeak(to bytes: Int) {
        if bytes > peak.load(ordering: .relaxed) { peak.max(bytes, ordering: .relaxed) }
    }

    /// Bytes by which a core's use may exceed what it has added: none near the limit, where the total decides on writes.
    @inline(__always)
    static func step(at pressure: MemoryPressure, coreCount: Int) -> Int {
        let heldBackMax = pressure.thresholds.unpublished
        return pressure.used >= pressure.limit - 2 * heldBackMax ? 0 : heldBackMax / coreCount
    }
}
