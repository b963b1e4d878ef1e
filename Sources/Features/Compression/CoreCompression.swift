import Configuration
import Hooks
import Keyspace
import Reactor

/// One core's compression of its shard. Lives on that core.
package struct CoreCompression {
    package var actions = Actions<Training, Never>()
    package private(set) var isInUse: Bool
    /// When it has work without any request.
    package private(set) var deadline: Instant?

    private(set) var settings: CompressionSettings
    private(set) var situation = MemorySituation()
    let coreCount: Int
    let node: NodeDictionaries
    var schedule = SweepSchedule()
    var sweep: StringSweep?
    var groups = GroupStates()
    var sampling: Sampling?
    var compressor: ZstdCompressor?
    let decoding = Decoding()
    var counts = CompressionReport.Counts()
    /// Bytes that the sweep under way has freed.
    var freedBytes = 0
    /// False after a sweep that began above the limit and freed little: the node is really full.
    private var isWorthWaiting = true
    private var beganAboveLimit = false
    private var load = LoadPace()
    private var unsweptBytes = 0

    private let isFirstCore: Bool
    /// Compression has been turned off, and values may still have its marks.
    private var needsCleaning = false
    private var nextSlice = Instant.past
    private var nextRestoring = Instant.past
    /// When it last worked, and when the buffers are looked at next.
    private var workedAt = Instant.past
    private var nextTrim = Instant.past
    private var decodedAtTrim: UInt64 = 0
    /// The shard's counters when a write last had a key evicted, and until when that counts as going on.
    private var eviction = (evicted: UInt64(0), changes: UInt64(0), until: Instant.past)
    private var fills = GroupFills()
    /// How often this core counts among `freeingCores` until it has looked at that.
    private var looksOwed: UInt64 = 0
    private var countsAsFreeing = false
    /// Since memory last became short.
    private var hasAskedAllCores = false

    package init(_ settings: CompressionSettings, id: CoreID, coreCount: Int, node: NodeDictionaries) {
        (self.settings, self.coreCount, self.node) = (settings, coreCount, node)
        (isFirstCore, isInUse) = (id == .first, settings.isOn)
    }

    package mutating func apply(_ new: CompressionSettings) {
        guard new != settings else { return }
        if new.isOn != settings.isOn {
            (sweep, needsCleaning, isInUse, nextRestoring) = (nil, !new.isOn, true, .past)
            stopSampling()
            groups = GroupStates()
        }
        (settings, schedule, deadline) = (new, SweepSchedule(), .past)
    }

    // MARK: The loop

    /// Once a turn while it is in use.
    package mutating func run(on shard: inout Shard, in situation: MemorySituation, at instant: Instant) {
        fills.follow(shard, at: instant)
        self.situation = situation
        (self.situation.fullestGroupPercent, self.situation.fullestGroupBytes) = fills.fullest
        self.situation.stuckGroupPercent = fills.stuckPercent
        load.follow(isLoading: situation.isLoading && settings.isOn, used: shard.usedBytes)
        followMemory(of: &shard, at: instant)
        if settings.isOn { followDictionaries(on: shard, at: instant) }
        if sweep == nil, let due = nextSweep(of: shard), due <= instant { beginSweep(on: shard, at: instant) }
        if shard.hasHotValues || hasSliceWork && instant >= nextSlice {
            let nanos = runSlice(on: &shard, at: instant)
            workedAt = instant
            // With memory to spare it takes a quarter of the core at most.
            nextSlice = schedule.urgency == .calm ? instant.advanced(byNanoseconds: 4 * nanos) : .past
        }
        if instant >= nextTrim { trim(&shard, at: instant) }
        unsweptBytes = load.unsweptBytes(used: shard.usedBytes)
        publishFreeing(shard)
        isInUse =
            settings.isOn || sweep != nil || shard.compressedTotals.count > 0 || decoding.decompressor != nil
            || compressor != nil
        if hasSliceWork || shard.hasHotValues {
            deadline = nextSlice
        } else {
            deadline = awaitsDictionary ? instant.advanced(byNanoseconds: 2_000_000) : nil
            if sweep == nil { deadline = earlier(deadline, nextSweep(of: shard)) }
        }
    }

    /// A copy finds a limit passed, which cores that sleep do not know yet. If this returns true, the caller tells all cores
    /// `expectWrite`; the copy waits for them from here on.
    package mutating func requestRoom() -> Bool {
        guard settings.isOn, !exchange(&hasAskedAllCores, with: true) else { return false }
        node.freeingCores.value.wrappingAdd(UInt64(coreCount), ordering: .relaxed)
        return true
    }

    /// `run` has to follow.
    package mutating func expectWrite() { looksOwed += 1 }

    /// The size of the shard at which a load ends its slice of this turn; nil while it waits for its values to be compressed. So data
    /// which fitted before fits again, however much a fast core can load in the time of a slice.
    package func loadCeiling(of shard: borrowing Shard) -> Int? {
        guard settings.isOn else { return .max }
        let isTight = situation.needsRoom(hasBeen: false) || unsweptBytes > LoadPace.unsweptBytesMax
        let waits =
            isTight ? sweep != nil || schedule.wantsRetry || node.isMakingFirst : sweep != nil && maySweep
        if situation.isLoading, waits { return nil }
        return situation.limit > 0
            ? shard.usedBytes + Thresholds(situation.limit, cores: coreCount).loadStep : .max
    }

    /// A primary's writes wait likewise.
    package func holdsStream(into shard: borrowing Shard) -> Bool {
        !situation.isLoading && situation.isFarAboveLimit && isFreeingMemory(of: shard)
    }

    /// The end of a load has yet to be compressed.
    package var isFinishingLoad: Bool { settings.isOn && load.needsLastSweep }

    /// Whether a write that finds a limit passed gains by waiting. Not for longer than one sweep that frees little.
    package func isFreeingMemory(of shard: borrowing Shard, in scope: KeyScope = .all) -> Bool {
        guard settings.isOn else { return false }
        let mayEvict = scope == .all ? situation.mayEvict : shard.evictableCount(of: scope) > 0
        let hasYetToNotice = schedule.urgency < (mayEvict ? .pressed : .total)
        return hasYetToNotice || hasMemoryToFree(in: shard) || node.isMakingFirst
            || node.freeingCores.value.load(ordering: .relaxed) > 0
    }

    private func hasMemoryToFree(in shard: borrowing Shard) -> Bool {
        schedule.urgency != .calm && isWorthWaiting
            && (sweep != nil || schedule.wantsRetry || schedule.hasBacklog(ShardActivity(shard)))
    }

    private mutating func publishFreeing(_ shard: borrowing Shard) {
        let isFreeing = situation.needsRoom(hasBeen: false) && hasMemoryToFree(in: shard)
        defer {
            if looksOwed > 0 {
                node.freeingCores.value.wrappingSubtract(exchange(&looksOwed, with: 0), ordering: .relaxed)
            }
        }
        guard isFreeing != countsAsFreeing else { return }
        countsAsFreeing = isFreeing
        node.freeingCores.value.wrappingAdd(isFreeing ? 1 : .max, ordering: .relaxed)
    }

    /// Unless memory is short, waiting for the first dictionary saves compressing values twice.
    var awaitsDictionary: Bool { settings.isOn && node.isMakingFirst }

    var maySweep: Bool {
        !awaitsDictionary || situation.isPressed && !isFinishingLoad && !situation.isCopying
    }

    private var hasSliceWork: Bool { sampling?.survey != nil || sweep != nil && maySweep }

    private mutating func followMemory(of shard: inout Shard, at instant: Instant) {
        var urgency = SweepSchedule.Urgency.calm
        if settings.isOn {
            let isExhausted = situation.isExhausted(hasBeen: schedule.urgency == .total)
            if situation.needsRoom(hasBeen: schedule.urgency == .pressed) { urgency = .pressed }
            if isExhausted || isFinishingLoad || settings.idleSeconds == 0 { urgency = .total }
        }
        if urgency > schedule.urgency { isWorthWaiting = true }
        if urgency < schedule.urgency { hasAskedAllCores = false }
        schedule.follow(urgency)
        if shard.evicted != eviction.evicted, shard.changes != eviction.changes {
            eviction = (shard.evicted, shard.changes, instant.advanced(byNanoseconds: 1_000_000_000))
        }
        let reads = schedule.readsOfHot(hasMemoryToSpare: situation.hasMemoryToSpare)
        // Reads alone have keys evicted only for a value that is read all the time.
        let isFree =
            (situation.hasRoomForHotValues(of: 0) && situation.fullestGroupPercent < Thresholds.Percent.tight
                || isEvicting(at: instant)) && fills.restingPercent < Thresholds.Percent.tight
        shard.setReadsOfHotValue(isFree ? reads : situation.mayEvict ? reads.map { 4 * $0 } : nil)
    }

    /// Writes have keys evicted.
    private func isEvicting(at instant: Instant) -> Bool { instant < eviction.until }

    // MARK: Sweeps

    private func nextSweep(of shard: borrowing Shard) -> Instant? {
        guard settings.isOn else {
            let mayRestore = shard.compressedTotals.count > 0 && !situation.isPressed
            return needsCleaning || mayRestore ? nextRestoring : nil
        }
        let activity = ShardActivity(shard)
        if situation.isLoading {
            return schedule.wantsRetry
                || load.isDue(used: shard.usedBytes, isPressed: situation.needsRoom(hasBeen: false))
                ? .past : nil
        }
        let isAwaited =
            situation.isExhausted(hasBeen: false) || situation.isAboveLimit && situation.isCopying
            || situation.isFarAboveLimit
        if isFinishingLoad || isAwaited && isWorthWaiting && schedule.hasBacklog(activity) { return .past }
        return schedule.due(activity, idleSeconds: settings.idleSeconds)
    }

    private mutating func beginSweep(on shard: borrowing Shard, at instant: Instant) {
        (freedBytes, needsCleaning, beganAboveLimit) = (0, false, situation.isAboveLimit)
        guard settings.isOn else {
            return sweep = StringSweep([.cleaning, .compressed], lengths: settings.lengths)
        }
        lookUpDictionaries(on: shard)
        load.beginSweep(isLoading: situation.isLoading)
        if schedule.wantsRetry { groups.beginRetry() }
        let goals = schedule.begin(ShardActivity(shard), idleSeconds: settings.idleSeconds, at: instant)
        sweep = StringSweep(goals, lengths: settings.lengths)
    }

    mutating func endSweep(on shard: borrowing Shard, at instant: Instant) {
        guard let ended = sweep.take() else { return }
        schedule.end(ended, at: instant)
        load.endSweep(used: shard.usedBytes, freed: freedBytes)
        let room =
            situation.fullestGroupPercent > Thresholds.Percent.pressed
            ? min(shard.usedBytes, situation.fullestGroupBytes / coreCount) : shard.usedBytes
        isWorthWaiting = !beganAboveLimit || freedBytes > room / 256 || schedule.wantsRetry
        nextRestoring = instant.advanced(byNanoseconds: 1_000_000_000 + 5000 * UInt64(shard.keyCount))
        if !schedule.wantsRetry { groups.letGo() }
    }

    // MARK: Memory

    /// Once a second: frees what has not been needed.
    private mutating func trim(_ shard: inout Shard, at instant: Instant) {
        nextTrim = instant.advanced(byNanoseconds: 900_000_000)
        defer { decodedAtTrim = decoding.count }
        guard sweep == nil, instant.nanoseconds(since: workedAt) > 500_000_000 else { return }
        compressor = nil
        if shard.compressedTotals.count == 0 { groups.letGoOfUnused() }
        guard decoding.count == decodedAtTrim else { return }
        decoding.decompressor = nil
        shard.freeUnpackBuffers()
    }

    /// Bytes beside the shard that count toward `maxmemory`: on the first core, the dictionaries. Work buffers come and go with reads, and
    /// no key is evicted for them.
    package var dictionaryBytes: Int { isFirstCore ? node.byteCount : 0 }

    // MARK: Statistics

    package func report(of shard: borrowing Shard) -> CompressionReport {
        var report = CompressionReport()
        (report.isOn, report.totals, report.counts) = (settings.isOn, shard.compressedTotals, counts)
        (report.decompressions, report.decompressionMicros) = (decoding.count, Cycles.micros(decoding.cycles))
        report.dictionaryCount = isFirstCore ? node.count : 0
        report.overheadBytes = dictionaryBytes + shard.unpackBufferBytes
        report.overheadBytes += (compressor?.byteCount ?? 0) + (decoding.decompressor?.byteCount ?? 0)
        return report
    }

    /// CONFIG RESETSTAT
    package mutating func resetStatistics() { (counts, decoding.count, decoding.cycles) = (.init(), 0, 0) }
}
