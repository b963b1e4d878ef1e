import Hooks
import KeyGroups
import Keyspace
import MemoryBudget
import Reactor

// Runs eviction, compaction and key groups on the shard.
extension ShardOwner {
    var isMemoryInUse: Bool { memory.isInUse }

    /// The first half of a turn's work for memory. Returns the pace at which keys go for `maxmemory`; nil if none does.
    mutating func evictFromGroups(_ mode: NodeMode, _ base: borrowing CoreBase) -> EvictionPace? {
        assert(
            memory.settings == memorySettings(mode, base), "settings have changed without applyMemorySettings"
        )
        guard base.tuning.maxMemory > 0 || memory.groups.isInUse else { return nil }
        memory.readTotals()
        let pace = evictionPace(mode, base)
        if memory.groups.isInUse {
            let own = memory.groups.areEnforced ? pace : nil
            let isPaused = mode.isPaused && memory.groups.areEnforced
            memory.tendGroups(on: &shard, locks: locks, pace: own, isPaused: isPaused, at: base.moment)
            recordRemovals(base)
        }
        if base.tuning.maxMemory > 0, let pace { return pace }
        if !mode.isPaused { memory.excuseGrowth(of: shard) }
        return nil
    }

    /// The second half of a turn's work for memory, after the clients' bytes have been counted.
    mutating func evictAndCompact(at pace: EvictionPace?, _ base: inout CoreBase) {
        if let pace { memory.evictAhead(on: &shard, locks: locks, pace: pace, at: base.moment) }
        memory.compactIfDue(&shard, at: base.instant)
        memory.publish(shard)
        performMemoryActions(&base)
    }

    /// As in Redis, data is loaded whole and evicted afterwards. And while clients are paused, no key changes.
    private func evictionPace(_ mode: NodeMode, _ base: borrowing CoreBase) -> EvictionPace? {
        if base.conditions.contains(.loading) || compression.isFinishingLoad {
            memory.noteCopy(at: base.instant)
        }
        guard !base.conditions.contains(.loading), !mode.keepsAllKeys else { return nil }
        guard memory.isCopying(at: base.instant) else { return .ahead }
        noteSituation("a group is full just after a RESTORE", if: shard.isGroupStrained)
        // No core can tell that compression is done: another may not have had its turn yet.
        return compression.isInUse ? .onDemand : .atLimit
    }

    func memoryFeatureDeadline(_ mode: NodeMode, _ base: borrowing CoreBase) -> Instant? {
        memory.deadline(at: base.instant, isPaused: mode.keepsAllKeys)
    }

    mutating func applyMemorySettings(_ mode: NodeMode, _ base: inout CoreBase) {
        memory.apply(memorySettings(mode, base), on: &shard, at: base.instant)
        performMemoryActions(&base)
    }

    /// Once a millisecond, whether or not the feature is in use.
    mutating func limitSpareMemory(_ mode: NodeMode, _ base: inout CoreBase) {
        memory.limitSpareMemory(of: &shard)
        memory.followRefusals(of: &shard, at: base.instant)
        let limit = mode.configuredMaxMemory
        base.outbox.pooledBytesMax = CoreTuning.pooledBytesMax(under: limit)
        if memory.isCompactionDue(at: base.instant) { base.active.insert(.memory) }
    }

    /// Once a turn, whether or not the feature is in use.
    @inline(__always)
    mutating func publishUsedBytes() {
        if shard.usedBytes + memory.clientBytes != memory.publishedBytes { memory.publish(shard) }
    }

    /// How near the node is to the limit. The other cores' part is as of the start of the turn.
    @inline(__always)
    package func pressure(_ base: borrowing CoreBase) -> MemoryPressure {
        MemoryPressure(
            limit: base.tuning.maxMemory,
            used: memory.whole.usedBytesOfOthers + shard.usedBytes + memory.clientBytes)
    }

    func mayEvict(_ mode: NodeMode) -> Bool { memory.mayEvict(isPaused: mode.keepsAllKeys) }

    /// Has compression and eviction do what they can for a write, and says what it gets.
    mutating func admit(
        _ write: PendingWrite, in scope: KeyScope, marks: inout WaitingWrites.Marks, _ base: inout CoreBase
    ) -> WriteVerdict {
        var write = write
        guard isOverLimit(of: scope, base) else { return .go }
        if !write.hasExpiredKeys, write.kind.isCopy, compression.requestRoom() {
            base.tellAllCores { state in
                state.own.compression.expectWrite()
                state.base.active.insert(.compression)
            }
        }
        write.isCompressing = compression.isFreeingMemory(of: shard, in: scope)
        // Reserves have to be known as they are now.
        if memory.groups.isInUse { memory.rotate(on: &shard, at: base.instant) }
        defer {
            performMemoryActions(&base)
            base.followTime(to: Cycles.now())
        }
        return memory.admit(write, in: scope, marks: &marks, on: &shard, locks: locks, at: base.moment)
    }

    mutating func isOverLimit(of scope: KeyScope, _ base: borrowing CoreBase) -> Bool {
        memory.followGrowth(of: shard)
        // What other cores have freed within this turn decides over a refusal.
        if scope == .all, base.coreCount > 1, base.tuning.eviction.policy == .noEviction {
            memory.readTotals()
        }
        guard case .group(let group) = scope else {
            return base.tuning.maxMemory > 0 && pressure(base).isOver
        }
        return memory.review(group, on: &shard)
    }

    @inline(__always)
    mutating func noteMove(of bytes: Int) { if bytes > 0 { memory.beginMove(of: bytes) } }

    mutating func evictBetweenSteps(_ mode: NodeMode, _ base: inout CoreBase) {
        guard base.tuning.maxMemory > 0 || memory.groups.areEnforced,
            base.tuning.eviction.policy != .noEviction,
            !mode.keepsAllKeys, !base.conditions.contains(.loading)
        else { return }
        memory.evictBetweenSteps(on: &shard, at: base.now)
        performMemoryActions(&base)
    }

    /// Cores that have to be woken to evict.
    @inline(__always)
    mutating func takeSleepingDebtors(_ base: borrowing CoreBase) -> [CoreID] {
        guard !memory.debtors.isEmpty else { return [] }
        defer { memory.debtors.removeAll(keepingCapacity: true) }
        return memory.debtors.filter { base.office.mustWake($0) }
    }

    mutating func performMemoryActions(_ base: inout CoreBase) {
        recordRemovals(base)
        base.active.insert(.memory)
        while !memory.actions.isEmpty, let action = memory.actions.next() {
            guard case .request(let request) = action else {
                preconditionFailure("memory only makes requests")
            }
            switch request {
            case .evicted(let cycles):
                base.statistics.counters.evictionCycles &+= cycles
                base.noteLatency(cycles, of: .evictionCycle)
            case .slowDeletion(let cycles): base.noteLatency(cycles, of: .evictionDel)
            case .slowCompaction(let cycles): base.noteLatency(cycles, of: .activeDefragCycle)
            case .notice(let line): base.node.sink.logger(core: base.id.index).notice("\(line)")
            }
        }
    }

    func memorySettings(_ mode: NodeMode, _ base: borrowing CoreBase) -> MemorySettings {
        MemorySettings(
            limit: base.tuning.maxMemory, residentLimit: mode.configuredMaxMemory,
            policy: base.tuning.eviction.policy,
            evictionCycles: base.tuning.evictionCycles, latencyCycles: base.tuning.latencyCycles,
            compaction: base.tuning.compaction)
    }

    mutating func runKeyGroupsFeature(_ base: borrowing CoreBase) {
        guard keyGroups.isInUse else { return }
        let use = CoreKeyGroups.NodeUse(
            bytes: pressure(base).used, clientBytes: memory.clientBytes * base.coreCount)
        keyGroups.run(on: &shard, use: use, at: base.moment)
        recordRemovals(base)
    }

    mutating func applyKeyGroupSettings(_ mode: NodeMode, _ base: inout CoreBase) {
        let terms = CoreKeyGroups.Terms(
            base.tuning.keyGroups, limit: base.tuning.maxMemory, eviction: base.tuning.eviction,
            isReplica: mode.isReplica)
        keyGroups.apply(terms, on: &shard, at: base.now)
        memory.followGroups(of: &shard, isEnforcing: !mode.isReplica, at: base.instant)
        base.active.insert(.keyGroups)
        base.active.insert(.memory)
    }

    mutating func applyCompressionSettings(_ base: inout CoreBase) {
        compression.apply(base.tuning.values.compression)
        base.active.insert(.compression)
    }
}
