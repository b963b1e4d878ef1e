import Synchronization

/// One core's memory, or the sum over several, in bytes. The last two are kept only under `maxmemory`.
struct MemoryFigures: Equatable {
    /// By the shard and the clients.
    var used = 0
    /// Behind the shard: in use, between blocks, or free but kept.
    var committed = 0
    /// Of the shard's, what the policy allows to evict.
    var evictable = 0

    /// What a core should have in the totals when it has `actual` and these figures are there now.
    ///
    /// `used` is never above the actual figure, so no write is refused early, and at most `step` below it. `evictable`
    /// is within a 64th, so it is 0 only if the actual figure is. With a step of 0 all are exact.
    @inline(__always)
    func following(_ actual: MemoryFigures, step: Int) -> MemoryFigures {
        var next = actual
        guard step > 0 else { return next }
        next.used = used <= actual.used && actual.used - used <= step ? used : max(0, actual.used - step / 2)
        if abs(actual.evictable - evictable) <= actual.evictable / 64 { next.evictable = evictable }
        return next
    }
}

/// The memory of all cores, on one cache line: a turn reads three words however many cores there are. Shared. Each
/// core adds its changes in steps, so the line is rarely written.
final class MemoryTotals: Sendable {
    private let paddingBefore = SIMD8<UInt64>()
    private let used = Atomic<Int>(0)
    private let committed = Atomic<Int>(0)
    private let evictable = Atomic<Int>(0)
    private let paddingAfter = SIMD8<UInt64>()

    /// Under a limit, all cores together hold back at most one part in so many of it.
    static let precision = 1024
    /// Bytes that a core holds back without a limit, where only the peak reads the totals.
    static let stepWithoutLimit = 64 << 10

    /// Bytes by which a core's use may exceed what it has added: none near the limit, where the total decides on writes.
    @inline(__always)
    static func step(at pressure: MemoryPressure, coreCount: Int) -> Int {
        let heldBackMax = pressure.limit / precision
        return pressure.used >= pressure.limit - 2 * heldBackMax ? 0 : heldBackMax / coreCount
    }

    /// The totals without one core's part.
    @inline(__always)
    func besides(_ part: MemoryFigures) -> MemoryFigures {
        MemoryFigures(
            used: used.load(ordering: .relaxed) - part.used,
            committed: committed.load(ordering: .relaxed) - part.committed,
            evictable: evictable.load(ordering: .relaxed) - part.evictable)
    }

    /// Replaces one core's part.
    func replace(_ old: MemoryFigures, with new: MemoryFigures) {
        if new.used != old.used { used.add(new.used - old.used, ordering: .relaxed) }
        if new.committed != old.committed { committed.add(new.committed - old.committed, ordering: .relaxed) }
        if new.evictable != old.evictable { evictable.add(new.evictable - old.evictable, ordering: .relaxed) }
    }
}

extension CoreState {
    /// The other cores' memory, as far as they have added it to the totals.
    @inline(__always)
    var memoryOfOthers: MemoryFigures { node.memory.besides(memoryShown) }

    /// Reads what the other cores use. A value that two cores hold during a RENAME counts once.
    mutating func followMemory() {
        usedBytesOfOthers = memoryOfOthers.used - node.usedBytesTwice.load(ordering: .relaxed)
    }

    /// Publishes this core's memory. Each figure also changes alone: a key that gets a TTL becomes evictable, and pages
    /// are returned long after their keys.
    @inline(__always)
    mutating func showMemory() {
        var actual = MemoryFigures(used: shard.usedBytes + eviction.clientBytes)
        if actual.used != background.usedBytesOnPanel {
            background.usedBytesOnPanel = actual.used
            panel.usedBytes.store(actual.used, ordering: .relaxed)
            if actual.used > background.usedBytesNoted + BackgroundState.growthWorthNoting { notePeak() }
        }
        guard coreCount > 1 else { return }
        var step = MemoryTotals.stepWithoutLimit
        if tuning.maxMemory > 0 {
            (actual.committed, actual.evictable) = (shard.committedBytes, evictableBytes)
            step = MemoryTotals.step(at: pressure, coreCount: coreCount)
        }
        let next = memoryShown.following(actual, step: step)
        if next != memoryShown { addToTotals(next) }
    }

    private mutating func addToTotals(_ figures: MemoryFigures) {
        node.memory.replace(memoryShown, with: figures)
        if figures.evictable != memoryShown.evictable {
            panel.evictableBytes.store(figures.evictable, ordering: .relaxed)
        }
        memoryShown = figures
    }

    /// Raises the node's peak to what is used now.
    mutating func notePeak() {
        background.usedBytesNoted = background.usedBytesOnPanel
        let used = memoryOfOthers.used + background.usedBytesOnPanel
        if used > node.usedBytesPeak.load(ordering: .relaxed) {
            node.usedBytesPeak.max(used, ordering: .relaxed)
        }
    }
}
