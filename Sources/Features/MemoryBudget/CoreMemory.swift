import Hooks
import Keyspace
import Reactor

/// One core's part in keeping the node within `maxmemory`. Lives on that core.
package struct CoreMemory {
    /// What the memory budget asks of Node.
    package enum Request: Equatable {
        /// A run of evictions took so many cycles.
        case evicted(cycles: UInt64)
        /// Removing one key took long enough for LATENCY HISTORY.
        case slowDeletion(cycles: UInt64)
        /// So did a slice of compaction.
        case slowCompaction(cycles: UInt64)
        /// A line for the log.
        case notice(String)
    }

    /// What INFO shows.
    package struct Report: Sendable {
        /// Milliseconds above the limit: in all, and without interruption until now.
        package let exceededMillis: UInt64
        package let exceededMillisNow: UInt64
        /// Milliseconds since a write found no room under the present limit and policy.
        package let lackedRoomMillisAgo: UInt64?
        /// Percent of the core's time that compaction takes; 0 between passes.
        package let compactionEffort: Int
        /// Milliseconds of compaction passes: of all, and of the one under way.
        package let compactionMillis: UInt64
        package let compactionMillisNow: UInt64
    }

    package var actions = Actions<Never, Request>()
    package private(set) var settings = MemorySettings()
    /// Bytes used by the other cores, as of the start of the turn.
    package private(set) var usedBytesOfOthers = 0
    /// Bytes of the connections and their buffers, as of the last count.
    package private(set) var clientBytes = 0
    /// Bytes besides them of a large request that is still arriving. No key goes for it before it is admitted.
    package private(set) var arrivingBytes = 0
    /// The part of `clientBytes` that no connection uses.
    package private(set) var spareBufferBytes = 0
    /// The part of them that scripts and functions take.
    package var scriptBytes = 0
    /// Bytes of the shard and the clients that were published last.
    package private(set) var publishedBytes = 0
    /// Cores that have been handed a debt worth waking them for. Node empties it at the end of each turn.
    package var debtors: [CoreID] = []

    let id: CoreID
    let coreCount: Int
    let node: NodeMemory
    let panel: MemoryPanel
    var eviction = EvictionWork()
    var compaction = CompactionWork()
    /// This core's part of the node's totals.
    private var partOfTotals = MemoryUse()
    /// When `clientBytes` was counted; nil if connections have closed since.
    private var clientsCountedAt: Instant? = Instant(nanoseconds: 0)
    /// `publishedBytes` when the peak was last updated.
    private var bytesAtPeakUpdate = 0

    /// Growth after which the peak is updated before the next tick: large values come and go within a second.
    private static let growthWorthNoting = 1 << 20
    private static let arrivingBytesMin = 64 << 10
    /// While keys are evicted, the clients' bytes are counted at least so often.
    private static let countNanos: UInt64 = 10_000_000

    package init(id: CoreID, node: NodeMemory) {
        (self.id, self.node) = (id, node)
        (coreCount, panel) = (node.panels.count, node.panels[id.index])
        eviction.place = UInt32(truncatingIfNeeded: (id.index << 32) / coreCount)
    }

    // MARK: The loop

    package var isInUse: Bool { settings.residentLimit > 0 || compaction.effort > 0 }

    /// - Parameter isPaused: CLIENT PAUSE is in force, so no key may be evicted.
    package func mayEvict(isPaused: Bool) -> Bool {
        settings.limit > 0 && settings.policy != .noEviction && !isPaused
    }

    package func deadline(at instant: Instant, isPaused: Bool) -> Instant? {
        let nextSlice = compaction.effort > 0 ? compaction.nextSlice : nil
        // Debts are ignored once eviction is off: a core that has not heard of that yet may still hand some over.
        guard mayEvict(isPaused: isPaused) else { return nextSlice }
        if eviction.isBehind || node.eviction.debt(of: id) >= debtWorthWaking { return .past }
        let looksAgain = eviction.exceededSince != nil || coreCount > 1 && eviction.surveyed.at == nil
        return earlier(looksAgain ? instant.advanced(byMillis: EvictionWork.lookMillis) : nil, nextSlice)
    }

    /// The settings of a core that has not run yet.
    package mutating func start(with settings: MemorySettings) { self.settings = settings }

    package mutating func apply(_ new: MemorySettings, on shard: inout Shard, at instant: Instant) {
        if new.limit != settings.limit { eviction.forgetWaits() }
        if new.limit != settings.limit || new.policy != settings.policy { eviction.lackedRoomAt = nil }
        if settings.limit == 0 { eviction.usedBytesBefore = shard.usedBytes }
        settings = new
        eviction.surveyed = SurveyStamp()
        if new.limit > 0 {
            readTotals()
        } else {
            eviction.noteExceeding(false, at: instant)
            dropDebts()
        }
        if new.residentLimit == 0, !new.compaction.isActive { shard.limitSpare(to: .max, ahead: .max) }
        reconsiderCompaction(on: &shard, at: instant)
    }

    /// A client pause begins or ends. No core gets nearer to the limit during one, which is no reason to refuse a write.
    package mutating func restartEviction() { eviction.forgetWaits() }

    // MARK: Clients

    package mutating func setClientBytes(_ bytes: Int, arriving: Int = 0, spare: Int, at instant: Instant) {
        arrivingBytes = arriving >= Self.arrivingBytesMin ? arriving : 0
        (clientBytes, spareBufferBytes, clientsCountedAt) = (bytes - arrivingBytes, spare, instant)
    }

    package mutating func clientClosed() { clientsCountedAt = nil }

    /// Whether the clients must be counted again before keys are evicted. Input that arrives faster than it is executed takes memory
    /// for some milliseconds only, and no key should go for it after that.
    package func needsClientCount(at instant: Instant) -> Bool {
        clientsCountedAt.map { instant.nanoseconds(since: $0) > Self.countNanos } ?? true
    }

    // MARK: Other cores

    /// How near the node is to the limit. The other cores' part is as of the start of the turn.
    @inline(__always)
    func pressure(of shard: borrowing Shard) -> MemoryPressure {
        MemoryPressure(limit: settings.limit, used: usedBytesOfOthers + shard.usedBytes + clientBytes)
    }

    /// The other cores' memory, as far as they have added it to the totals.
    @inline(__always)
    var others: MemoryUse { node.totals(besides: partOfTotals) }

    /// Reads what the other cores use. A value that two cores hold during a RENAME counts once.
    package mutating func readTotals() {
        usedBytesOfOthers = others.used - node.movingBytes.load(ordering: .relaxed)
    }

    /// Before a turn under a limit: what the other cores have done since the last one.
    package mutating func beginTurn(of shard: inout Shard) {
        readTotals()
        if sharesHistory {
            shard.exchangeHistory(with: node.eviction.history, keysElsewhere: others.evictable)
        }
    }

    /// A value has come from another shard, which still has it: the node holds no more than before, and nothing has to be evicted.
    package mutating func beginMove(of bytes: Int) {
        node.movingBytes.add(bytes, ordering: .relaxed)
        eviction.usedBytesBefore += bytes
    }

    /// Publishes this core's memory. Under a limit each value also changes alone: a key that gets a TTL becomes evictable, and pages
    /// are returned long after their keys.
    package mutating func publish(_ shard: borrowing Shard) {
        var actual = MemoryUse(used: shard.usedBytes + clientBytes)
        if actual.used != publishedBytes {
            publishedBytes = actual.used
            panel.usedBytes.store(actual.used, ordering: .relaxed)
            if actual.used > bytesAtPeakUpdate + Self.growthWorthNoting { updatePeak() }
        }
        guard coreCount > 1 else { return }
        var step = NodeMemory.stepWithoutLimit
        if settings.residentLimit > 0 { actual.committed = shard.committedBytes }
        if settings.limit > 0 {
            actual.evictable = shard.evictableCount
            step = NodeMemory.step(at: pressure(of: shard), coreCount: coreCount)
        }
        let next = partOfTotals.following(actual, step: step)
        guard next != partOfTotals else { return }
        node.replace(partOfTotals, with: next)
        partOfTotals = next
    }

    /// Raises the node's peak to what has been published.
    package mutating func updatePeak() {
        bytesAtPeakUpdate = publishedBytes
        node.raisePeak(to: others.used + publishedBytes)
    }

    // MARK: Statistics

    package func report(at instant: Instant) -> Report {
        let passMillis =
            compaction.effort > 0 ? (instant.nanoseconds &- compaction.beganAt.nanoseconds) / 1_000_000 : 0
        return Report(
            exceededMillis: eviction.exceededMillis(at: instant),
            exceededMillisNow: eviction.exceededMillisNow(at: instant),
            lackedRoomMillisAgo: eviction.lackedRoomAt.map { instant.nanoseconds(since: $0) / 1_000_000 },
            compactionEffort: compaction.effort,
            compactionMillis: compaction.nanos / 1_000_000 + passMillis, compactionMillisNow: passMillis)
    }

    /// CONFIG RESETSTAT
    package mutating func resetStatistics() { (eviction.exceededNanos, compaction.nanos) = (0, 0) }
}
