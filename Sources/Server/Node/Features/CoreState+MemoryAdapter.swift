import Hooks
import MemoryBudget
import Reactor

extension CoreState {
    var isMemoryInUse: Bool { memory.isInUse }

    mutating func runMemoryFeature() {
        assert(memory.settings == memorySettings, "settings have changed without applyMemorySettings")
        if tuning.maxMemory > 0 {
            memory.readTotals()
            // As in Redis, data is loaded whole and evicted afterwards. And while clients are paused, no key changes.
            if !conditions.contains(.loading), !pause.isTimed {
                if pressure.isEvicting, memory.needsClientCount(at: instant) { countClientBytes() }
                memory.evictAhead(on: &shard, locks: ordering.locks, at: moment)
            }
        }
        memory.compactIfDue(&shard, at: instant)
        memory.publish(shard)
        performMemoryActions()
    }

    mutating func memoryFeatureDeadline() -> Instant? {
        memory.deadline(at: instant, isPaused: pause.isTimed)
    }

    mutating func applyMemorySettings() {
        memory.apply(memorySettings, on: &shard, at: instant)
        performMemoryActions()
    }

    /// Once a millisecond, whether or not the feature is in use.
    mutating func limitSpareMemory() {
        memory.limitSpareMemory(of: &shard)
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
            limit: tuning.maxMemory, used: memory.usedBytesOfOthers + shard.usedBytes + memory.clientBytes)
    }

    var mayEvict: Bool { memory.mayEvict(isPaused: pause.isTimed) }

    /// Before a write that may bring so many bytes while `isOverMemory`.
    @inline(never)
    mutating func makeRoom(for bytes: Int) -> Room {
        guard tuning.maxMemory > 0, pressure.isOver else { return .made }
        if awaitsCompression { return .later }
        if memory.needsClientCount(at: instant) { countClientBytes() }
        keyGroups.reviewReserves(on: &shard, at: instant)
        defer { performMemoryActions() }
        return memory.makeRoom(bytes, on: &shard, locks: ordering.locks, at: moment)
    }

    @inline(__always)
    mutating func noteMove(of bytes: Int) { if bytes > 0 { memory.beginMove(of: bytes) } }

    mutating func evictBetweenCalls() {
        guard mayEvict, !conditions.contains(.loading) else { return }
        memory.evictBetweenCalls(on: &shard, at: now)
        performMemoryActions()
    }

    /// Cores that have to be woken to evict.
    mutating func takeSleepingDebtors() -> [CoreID] {
        while let core = keyGroups.debtors.popLast() { memory.debtors.append(core) }
        guard !memory.debtors.isEmpty else { return [] }
        defer { memory.debtors.removeAll(keepingCapacity: true) }
        return memory.debtors.filter { office.mustWake($0) }
    }

    private mutating func performMemoryActions() {
        active.insert(.memory)
        while !memory.actions.isEmpty, let action = memory.actions.next() {
            switch perform(action, deliver: { _, _ in }) {
            case .evicted(let cycles):
                statistics.counters.evictionCycles &+= cycles
                noteLatency(cycles, of: .evictionCycle)
            case .slowDeletion(let cycles): noteLatency(cycles, of: .evictionDel)
            case .slowCompaction(let cycles): noteLatency(cycles, of: .activeDefragCycle)
            case .notice(let line): node.sink.logger(core: id.index).notice("\(line)")
            case nil: break
            }
        }
    }

    var memorySettings: MemorySettings {
        MemorySettings(
            limit: tuning.maxMemory, residentLimit: replication.configuredMaxMemory,
            policy: tuning.eviction.policy,
            evictionCycles: tuning.evictionCycles, latencyCycles: tuning.latencyCycles,
            compaction: tuning.compaction)
    }
}
