import Bounds
import Hooks
import Keyspace
import Reactor

/// One core's part in keeping the node within `maxmemory`, and each key group within its limits. Lives on that core.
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
    package private(set) var settings = MemorySettings() {
        didSet {
            unpublishedBytesMax =
                settings.limit > 0 && coreCount > 1
                ? Thresholds(settings.limit, cores: coreCount).growthStep : Self.growthWorthNoting
        }
    }
    package private(set) var unpublishedBytesMax = CoreMemory.growthWorthNoting
    /// For `maxmemory`.
    package internal(set) var whole: Evictor
    package internal(set) var groups = GroupLimits()
    /// Bytes that count toward the limit beside the shard, as of the last count: the connections without their buffers, scripts and tables.
    package private(set) var clientBytes = 0
    /// Bytes in flight, for which no key is evicted.
    package private(set) var bufferBytes = 0
    /// The part of both that the connections themselves take, without scripts and tables.
    package private(set) var connectionBytes = 0
    /// The part of `clientBytes` that scripts and functions take.
    package var scriptBytes = 0
    /// Bytes of the shard and the clients that were published last.
    package private(set) var publishedBytes = 0
    /// Cores that have been handed a debt worth waking them for. Node empties it at the end of each turn.
    package var debtors: [CoreID] = []
    package var waiting = WaitingWrites()

    let id: CoreID
    let coreCount: Int
    let node: NodeMemory
    let panel: MemoryPanel
    var compaction = CompactionWork()
    package internal(set) var shardIsFullUntil: Instant?
    var shardLevel = ShardLevel()
    /// What `keepAddressSpace` could not evict last time, because all keys were locked.
    var lockedOutBytes = 0
    /// When `clientBytes` was counted.
    private var clientsCountedAt = Instant(nanoseconds: 0)
    /// `publishedBytes` when the peak was last updated.
    private var bytesAtPeakUpdate = 0

    /// Growth after which the peak is updated before the next tick: large values come and go within a second.
    private static var growthWorthNoting: Int { Bound.varied(1 << 20, atLeast: 256) }
    /// While keys are evicted, the clients' bytes are counted at least so often.
    private static var countNanos: UInt64 { Bound.varied(10_000_000, atLeast: 50_000) }

    package init(id: CoreID, node: NodeMemory) {
        (self.id, self.node) = (id, node)
        (coreCount, panel) = (node.panels.count, node.panels[id.index])
        whole = Evictor(id: id, scope: .all, shared: node.eviction)
    }

    // MARK: The loop

    package var isInUse: Bool { settings.residentLimit > 0 || compaction.effort > 0 || groups.isInUse }

    /// - Parameter isPaused: CLIENT PAUSE is in force, so no key may be evicted.
    package func mayEvict(isPaused: Bool) -> Bool {
        settings.limit > 0 && settings.policy != .noEviction && !isPaused
    }

    package func deadline(at instant: Instant, isPaused: Bool) -> Instant? {
        let nextSlice = earlier(
            compaction.effort > 0 ? compaction.nextSlice : nil, isPaused ? nil : groupsDeadline(at: instant))
        // Debts are ignored once eviction is off: a core that has not heard of that yet may still hand some over.
        guard mayEvict(isPaused: isPaused) else { return nextSlice }
        if whole.work.isBehind
            || node.eviction.debt(of: id) >= whole.thresholds.debtWorthWaking
        {
            return .past
        }
        let looksAgain = whole.work.exceededSince != nil || coreCount > 1 && whole.work.surveyed.at == nil
        return earlier(looksAgain ? instant.advanced(byMillis: EvictionWork.lookMillis) : nil, nextSlice)
    }

    /// The settings of a core that has not run yet.
    package mutating func start(with settings: MemorySettings) {
        self.settings = settings
        whole.start(with: settings)
    }

    package mutating func apply(_ new: MemorySettings, on shard: inout Shard, at instant: Instant) {
        let old = exchange(&settings, with: new)
        whole.apply(new, on: shard, at: instant)
        if new.limited(to: 0) != old.limited(to: 0) { applyToGroups(on: &shard, at: instant) }
        reconsiderCompaction(on: &shard, at: instant)
    }

    /// A client pause begins or ends. No core gets nearer to a limit during one, which is no reason to refuse a write.
    package mutating func restartEviction() {
        whole.work.forgetWaits()
        for group in groups.limited { groups.evictors[group]?.work.forgetWaits() }
    }

    // MARK: Evicting

    /// The turn's slice of eviction for `maxmemory`. Called once a turn while there is a limit.
    package mutating func evictAhead(
        on shard: inout Shard, locks: some KeyLocks, pace: EvictionPace = .ahead, at moment: Moment
    ) {
        let growth = whole.growth(of: shard) + whole.work.movedInThisTurn
        keepAddressSpace(of: &shard, growth: growth, locks: locks, at: moment.now)
        whole.evictAhead(
            on: &shard, locks: locks, pace: pace, at: moment)
        Self.take(&whole.output, &debtors, &actions)
    }

    /// A slice at the moment a step releases the whole shard.
    package mutating func evictBetweenSteps(on shard: inout Shard, at now: UnixMillis) {
        if settings.limit > 0 {
            keepAddressSpace(of: &shard, growth: 0, locks: NoLocks(), at: now)
            withEvictor(of: .all) { $0.evictBetweenSteps(on: &shard, at: now) }
        }
        let end = Cycles.now() &+ Cycles.ticks(micros: EvictionWork.microsPerTurn)
        for group in groups.due where groups.areEnforced && Cycles.now() < end {
            withEvictor(of: .group(group)) { $0.evictBetweenSteps(on: &shard, at: now) }
            review(group, on: &shard)
        }
    }

    /// Nil for a group without limits. Any other gets a slice in this turn.
    @discardableResult
    mutating func withEvictor<Result>(of scope: KeyScope, _ body: (inout Evictor) -> Result) -> Result? {
        guard case .group(let group) = scope else {
            defer { Self.take(&whole.output, &debtors, &actions) }
            return body(&whole)
        }
        guard var evictor = groups.evictors[group].take() else { return nil }
        let result = body(&evictor)
        Self.take(&evictor.output, &debtors, &actions)
        groups.evictors[group] = consume evictor
        groups.enqueue(group)
        return result
    }

    @inline(__always)
    static func take(
        _ output: inout Evictor.Output, _ debtors: inout [CoreID], _ actions: inout Actions<Never, Request>
    ) {
        while let core = output.debtors.popLast() { debtors.append(core) }
        while let request = output.requests.popLast() { actions.append(.request(request)) }
    }

    // MARK: Loads and copies

    /// What is loaded or imported while no key may go is not charged to later writes, which would have to wait until all of it is evicted.
    package mutating func excuseGrowth(of shard: borrowing Shard) { whole.forgetGrowth(of: shard) }

    /// Data comes that has fitted on a node before.
    package func noteCopy(at instant: Instant) {
        guard instant.nanoseconds > node.copiedAt.load(ordering: .relaxed) + Self.copyNanos / 16 else {
            return
        }
        node.copiedAt.store(instant.nanoseconds, ordering: .relaxed)
    }

    /// Whether such data has come lately, on any core.
    package func isCopying(at instant: Instant) -> Bool {
        let last = node.copiedAt.load(ordering: .relaxed)
        return last > 0 && instant.nanoseconds < last + Self.copyNanos
    }

    private static var copyNanos: UInt64 { Bound.fixed(1_000_000_000, .scale) }

    // MARK: Clients

    /// - Parameters:
    ///   - bytes: of the connections, without their `buffers`.
    ///   - spare: what counts with them and belongs to no connection.
    package mutating func setClientBytes(_ bytes: Int, buffers: Int = 0, spare: Int, at instant: Instant) {
        (clientBytes, bufferBytes, connectionBytes) = (bytes + spare, buffers, bytes + buffers)
        (whole.bytesBesideKeys, clientsCountedAt) = (clientBytes, instant)
    }

    /// Whether `clientBytes` must be counted again before keys are evicted: no key should go for what has been freed since.
    package func needsClientCount(at instant: Instant) -> Bool {
        instant.nanoseconds(since: clientsCountedAt) > Self.countNanos
    }

    // MARK: Other cores

    /// Reads what the other cores use.
    package mutating func readTotals() { whole.readTotals() }

    /// Before a turn under a limit: what the other cores have done since the last one.
    package mutating func beginTurn(of shard: inout Shard) {
        waiting.beginTurn()
        readTotals()
        whole.followHistory(on: &shard)
        if groups.isInUse { followStrain(on: &shard) }
        if !shard.isGroupStrained, !whole.pressure(of: shard).isOver { waiting.forgetAll() }
    }

    /// Whether `followGrowth` has something to do.
    @inline(__always)
    package func hasGrown(_ shard: borrowing Shard) -> Bool {
        shard.usedBytes &+ clientBytes &- publishedBytes > unpublishedBytesMax
    }

    /// Between the writes of one turn. Cores that all grow fast would otherwise each take the room that was free at its start.
    @inline(__always)
    package mutating func followGrowth(of shard: borrowing Shard) {
        guard hasGrown(shard) else { return }
        publish(shard)
        readTotals()
    }

    /// A value has come from another shard, which still has it: the node holds no more than before, so no key goes for `maxmemory`.
    package mutating func beginMove(of bytes: Int) {
        node.eviction.movingBytes.add(bytes, ordering: .relaxed)
        whole.work.movedInThisTurn += bytes
    }

    /// Publishes this core's memory.
    package mutating func publish(_ shard: borrowing Shard) {
        let used = shard.usedBytes + clientBytes
        if used != publishedBytes {
            publishedBytes = used
            panel.usedBytes.store(used, ordering: .relaxed)
            if used > bytesAtPeakUpdate + Self.growthWorthNoting { updatePeak() }
        }
        whole.publish(shard)
    }

    /// Raises the node's peak to what has been published.
    package mutating func updatePeak() {
        bytesAtPeakUpdate = publishedBytes
        node.raisePeak(to: whole.others.used + publishedBytes)
    }

    // MARK: Statistics

    package func report(at instant: Instant) -> Report {
        let passMillis =
            compaction.effort > 0 ? (instant.nanoseconds &- compaction.beganAt.nanoseconds) / 1_000_000 : 0
        return Report(
            exceededMillis: whole.work.exceededMillis(at: instant),
            exceededMillisNow: whole.work.exceededMillisNow(at: instant),
            lackedRoomMillisAgo: whole.work.lackedRoomAt.map { instant.nanoseconds(since: $0) / 1_000_000 },
            compactionEffort: compaction.effort,
            compactionMillis: compaction.nanos / 1_000_000 + passMillis, compactionMillisNow: passMillis)
    }

    /// CONFIG RESETSTAT
    package mutating func resetStatistics() { (whole.work.exceededNanos, compaction.nanos) = (0, 0) }
}
