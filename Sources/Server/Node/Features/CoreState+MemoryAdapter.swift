import Compression
import Hooks
import Keyspace
import MemoryBudget
import Reactor

extension CoreState {
    var isMemoryInUse: Bool { memory.isInUse }

    mutating func runMemoryFeature() {
        let pace = evictFromGroups()
        if pace != nil, pressure.isEvicting, memory.needsClientCount(at: instant) { countClientBytes() }
        evictAndCompact(at: pace)
    }

    /// The first half of a turn's work for memory. Returns the pace at which keys go for `maxmemory`; nil if none does.
    private mutating func evictFromGroups() -> EvictionPace? {
        assert(memory.settings == memorySettings, "settings have changed without applyMemorySettings")
        guard tuning.maxMemory > 0 || memory.groups.isInUse else { return nil }
        memory.readTotals()
        let pace = evictionPace
        if memory.groups.isInUse {
            let own =
                !memory.groups.areEnforced
                ? nil : pace == .ahead && shard.isRecountingGroups ? .atLimit : pace
            let isPaused = mode.isPaused && memory.groups.areEnforced
            memory.tendGroups(on: &shard, locks: locks, pace: own, isPaused: isPaused, at: moment)
        }
        if tuning.maxMemory > 0, let pace { return pace }
        if !mode.isPaused { memory.excuseGrowth(of: shard) }
        return nil
    }

    /// The second half of a turn's work for memory, after the clients' bytes have been counted.
    private mutating func evictAndCompact(at pace: EvictionPace?) {
        if let pace { memory.evictAhead(on: &shard, locks: locks, pace: pace, at: moment) }
        memory.compactIfDue(&shard, at: instant)
        memory.publish(shard)
        performMemoryActions()
    }

    /// As in Redis, data is loaded whole and evicted afterwards. And while clients are paused, no key changes.
    private var evictionPace: EvictionPace? {
        if conditions.contains(.loading) || compression.isFinishingLoad { memory.noteCopy(at: instant) }
        guard !conditions.contains(.loading), !mode.keepsAllKeys else { return nil }
        guard memory.isCopying(at: instant) else { return .ahead }
        // No core can tell that compression is done: another may not have had its turn yet.
        return compression.isInUse ? .onDemand : .atLimit
    }

    mutating func memoryFeatureDeadline() -> Instant? {
        memory.deadline(at: instant, isPaused: mode.keepsAllKeys)
    }

    mutating func applyMemorySettings() {
        memory.apply(memorySettings, on: &shard, at: instant)
        performMemoryActions()
    }

    /// Once a millisecond, whether or not the feature is in use.
    mutating func limitSpareMemory() {
        memory.limitSpareMemory(of: &shard)
        let limit = mode.configuredMaxMemory
        outbox.pooledBytesMax = limit > 0 ? max(64 << 10, limit / 64 / coreCount) : .max
        if memory.isCompactionDue(at: instant) { active.insert(.memory) }
    }

    /// Once a turn, whether or not the feature is in use.
    @inline(__always)
    mutating func publishUsedBytes() {
        if shard.usedBytes + memory.clientBytes != memory.publishedBytes { memory.publish(shard) }
    }

    /// How near the node is to the limit. The other cores' part is as of the start of the turn.
    @inline(__always)
    var pressure: MemoryPressure {
        MemoryPressure(
            limit: tuning.maxMemory,
            used: memory.whole.usedBytesOfOthers + shard.usedBytes + memory.clientBytes)
    }

    var mayEvict: Bool { memory.mayEvict(isPaused: mode.keepsAllKeys) }

    /// Makes room before a connection dispatches a write of so many bytes: reclaims what has expired, compresses, evicts, and only then
    /// refuses. A client's write evicts rather than wait for compression.
    /// - Parameters:
    ///   - isCopy: the data has fitted on another node, so it waits.
    ///   - bytesToFit: the write runs only if so many more bytes are below `maxmemory`. Nothing is evicted for them.
    @inline(never)
    mutating func makeRoom(
        for bytes: Int, in scope: KeyScope = .all, isCopy: Bool = false, bytesToFit: Int = 0,
        marks: inout WaitingWrites.Marks
    ) -> Room {
        guard isOverLimit(of: scope, with: bytesToFit) else { return .made }
        // The keys that go are no keys of the step that runs, so their DELs must not wait in its block.
        let isCollecting = journaling.isCollecting
        if isCollecting { swapCollector() }
        defer { if isCollecting { swapCollector() } }
        let hasMoreExpired = reclaimExpired()
        if let room = roomWithoutEviction(
            in: scope, isCopy: isCopy, bytesToFit: bytesToFit, hasMoreExpired: hasMoreExpired)
        {
            return room
        }
        if scope == .all, memory.needsClientCount(at: instant) { countClientBytes() }
        return evictForWrite(of: bytes, in: scope, marks: &marks, hasMoreExpired: hasMoreExpired)
    }

    /// What a write that is not dispatched yet gets from expiry and compression; nil if keys have to be evicted for it.
    private mutating func roomWithoutEviction(
        in scope: KeyScope, isCopy: Bool, bytesToFit: Int, hasMoreExpired: Bool
    ) -> Room? {
        guard isOverLimit(of: scope, with: bytesToFit) else { return .made }
        if hasMoreExpired, isCopy || !memory.hasKeysToEvict(in: scope, with: shard) { return .later }
        if bytesToFit > 0, compression.requestRoom(bytesToFit, at: instant) {
            tellAllCores { state in
                state.compression.expectWrite(of: bytesToFit, at: state.instant)
                state.active.insert(.compression)
            }
        }
        if isCopy || !memory.hasKeysToEvict(in: scope, with: shard),
            compression.isFreeingMemory(of: shard, in: scope)
        {
            return .later
        }
        return bytesToFit > 0 && !pressure.isOver || mode.isImporting ? Room.none : nil
    }

    private mutating func evictForWrite(
        of bytes: Int, in scope: KeyScope, marks: inout WaitingWrites.Marks, hasMoreExpired: Bool
    ) -> Room {
        // Reserves have to be known as they are now.
        if scope == .all, memory.groups.isInUse { memory.rotate(on: &shard, at: instant) }
        defer {
            performMemoryActions()
            followTime(to: Cycles.now())
        }
        return memory.makeRoom(
            bytes, in: scope, marks: &marks, mayEvict: !hasMoreExpired, on: &shard, locks: locks,
            at: moment)
    }

    /// On the owner, right before a write runs: whether a limit lets it. It never waits, and evicts nothing for a plain write.
    @inline(never)
    mutating func hasRoom(for growth: WriteGrowth, in scope: KeyScope) -> Bool {
        guard isOverLimit(of: scope, with: 0) else { return true }
        let canEvict = !mode.isImporting && memory.hasKeysToEvict(in: scope, with: shard)
        if canEvict, growth == .asSent { return true }
        let isCollecting = journaling.isCollecting
        if isCollecting { swapCollector() }
        defer {
            if isCollecting { swapCollector() }
            performMemoryActions()
            followTime(to: Cycles.now())
        }
        let hasMoreExpired = reclaimExpired()
        if scope == .all, memory.needsClientCount(at: instant) { countClientBytes() }
        return keepLimit(for: growth, in: scope, hasMoreExpired: hasMoreExpired)
    }

    /// Evicts what this core owes before a write runs. False if the write has to be refused.
    private mutating func keepLimit(for growth: WriteGrowth, in scope: KeyScope, hasMoreExpired: Bool) -> Bool
    {
        guard isOverLimit(of: scope, with: 0) else { return true }
        // Reserves have to be known as they are now.
        if memory.groups.isInUse { memory.rotate(on: &shard, at: instant) }
        if !mode.isImporting, memory.hasKeysToEvict(in: scope, with: shard) {
            return growth == .asSent
                || memory.keepSize(
                    in: scope, isResult: growth == .result, on: &shard, locks: locks, at: now)
        }
        if hasMoreExpired || compression.isFreeingMemory(of: shard, in: scope) {
            return growth == .asSent || !memory.isFarOver(scope, on: shard)
        }
        memory.noteRefusal(in: scope, at: instant)
        return false
    }

    private mutating func isOverLimit(of scope: KeyScope, with bytes: Int) -> Bool {
        memory.followGrowth(of: shard)
        // What other cores have freed within this turn decides over a refusal.
        if scope == .all, coreCount > 1, tuning.eviction.policy == .noEviction { memory.readTotals() }
        guard case .group(let group) = scope else {
            return tuning.maxMemory > 0 && (pressure.isOver || pressure.used + bytes > tuning.maxMemory)
        }
        return memory.review(group, on: &shard)
    }

    @inline(__always)
    mutating func noteMove(of bytes: Int) { if bytes > 0 { memory.beginMove(of: bytes) } }

    mutating func evictBetweenCalls() {
        guard tuning.maxMemory > 0 || memory.groups.areEnforced, tuning.eviction.policy != .noEviction,
            !mode.keepsAllKeys, !conditions.contains(.loading)
        else { return }
        memory.evictBetweenCalls(on: &shard, at: now)
        performMemoryActions()
    }

    /// Cores that have to be woken to evict.
    mutating func takeSleepingDebtors() -> [CoreID] {
        guard !memory.debtors.isEmpty else { return [] }
        defer { memory.debtors.removeAll(keepingCapacity: true) }
        return memory.debtors.filter { office.mustWake($0) }
    }

    private mutating func performMemoryActions() {
        active.insert(.memory)
        while !memory.actions.isEmpty, let action = memory.actions.next() {
            guard case .request(let request) = action else {
                preconditionFailure("memory only makes requests")
            }
            switch request {
            case .evicted(let cycles):
                statistics.counters.evictionCycles &+= cycles
                noteLatency(cycles, of: .evictionCycle)
            case .slowDeletion(let cycles): noteLatency(cycles, of: .evictionDel)
            case .slowCompaction(let cycles): noteLatency(cycles, of: .activeDefragCycle)
            case .notice(let line): node.sink.logger(core: id.index).notice("\(line)")
            }
        }
    }

    var memorySettings: MemorySettings {
        MemorySettings(
            limit: tuning.maxMemory, residentLimit: mode.configuredMaxMemory,
            policy: tuning.eviction.policy,
            evictionCycles: tuning.evictionCycles, latencyCycles: tuning.latencyCycles,
            compaction: tuning.compaction)
    }
}
