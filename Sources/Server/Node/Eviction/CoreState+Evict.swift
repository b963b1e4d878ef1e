import Commands
import Hooks
import Keyspace
import Reactor
import Wire

// Eviction: a bounded slice each turn, ahead of the limit, and only where that was not enough before a write.
extension CoreState {
    /// How near the node is to the limit. The other cores' part is as of the start of the turn.
    @inline(__always)
    var pressure: MemoryPressure {
        MemoryPressure(
            limit: tuning.maxMemory, used: usedBytesOfOthers + shard.usedBytes + eviction.clientBytes)
    }

    // MARK: Ahead of the limit

    /// A value has come from another shard, which still has it: the node holds no more than before, and nothing has to go.
    mutating func noteMove(of bytes: Int) {
        guard bytes > 0 else { return }
        node.usedBytesTwice.add(bytes, ordering: .relaxed)
        eviction.usedBytesBefore += bytes
    }

    /// The turn's slice. Called once a turn while there is a limit.
    mutating func relieveMemory() {
        if pressure.isEvicting { countClientBytesIfStale() }
        let pressure = pressure
        eviction.noteExceeding(pressure.isOver, at: instant)
        defer {
            eviction.usedBytesBefore = shard.usedBytes
            eviction.freedThisTurn = 0
            eviction.cyclesThisTurn = 0
        }
        guard tuning.eviction.policy != .noEviction else { return eviction.isBehind = false }
        let growth = shard.usedBytes + eviction.freedThisTurn - eviction.usedBytesBefore
        relieveShard(ofGrowth: growth)
        let ahead = pressure.counting(committed: committedBytesOfAll)
        let owed = ahead.debt(forGrowth: growth) - eviction.freedThisTurn
        if owed > 0 { share(owed) }
        let isOwed = coreCount > 1 && panel.evictionDebt.load(ordering: .relaxed) > 0
        let handed = isOwed ? panel.evictionDebt.exchange(0, ordering: .relaxed) : 0
        eviction.debt += handed
        // When nothing comes any more, nothing has to go for it.
        if owed > 0 || handed > 0 { eviction.owedAt = instant }
        if instant.nanoseconds(since: eviction.owedAt) > EvictionWork.debtNanos { eviction.forgetDebt() }
        guard ahead.isEvicting else {
            eviction.debt = 0
            return eviction.isBehind = false
        }
        if pressure.isOver {
            // Everybody who is awake takes a part; what others will not free in time comes up again next turn.
            let mine = eviction.part(
                of: pressure.excess, evictable: evictableBytes, of: evictableBytesOfAll, at: instant)
            eviction.debt = max(eviction.debt, mine)
        }
        // However much has come in: no more than leads back to where eviction begins.
        let most = ahead.used - MemoryPressure.floor(of: tuning.maxMemory)
        eviction.debt = min(
            eviction.debt, MemoryPressure.share(of: most, evictableBytes, of: evictableBytesOfAll))
        // What came in last stays in this turn, as if room had been made before: whoever has written it may ask for it at once. Not
        // where the soonest to expire goes first.
        workOffDebt(sparingNewest: growth > 0 && tuning.eviction.policy != .volatileTTL)
    }

    /// Address space runs out on this core, however much the others have: what came in is paid for here. (Room that lies
    /// between blocks is won back by compaction, not by more eviction.)
    private mutating func relieveShard(ofGrowth growth: Int) {
        let most = shard.limitBytes / EvictionWork.spareShare * (EvictionWork.spareShare - 1)
        let short = shard.usedBytes + shard.bytesAside - most
        guard growth > 0, short > 0 else { return }
        // No clock stops it: it is work in proportion to what was written, and no write waits for it.
        _ = evict(atLeast: min(2 * growth, short), within: .max)
    }

    /// Evicts until the debt is paid or the slice is over.
    private mutating func workOffDebt(sparingNewest: Bool) {
        guard eviction.debt > 0 else { return eviction.isBehind = false }
        let freed = evict(atLeast: eviction.debt, within: tuning.evictionCycles, sparingNewest: sparingNewest)
        eviction.debt -= freed.bytes
        if freed.isExhausted { eviction.forgetDebt() }
        eviction.isBehind = eviction.debt > 0
    }

    /// A slice at the moment a call releases the whole shard: no key is in use, whoever waits for the shard next.
    mutating func evictBetweenCalls() {
        guard mayEvict, eviction.debt > 0, !conditions.contains(.loading) else { return }
        eviction.debt -=
            evict(atLeast: eviction.debt, within: tuning.evictionCycles, ignoringLocks: true).bytes
    }

    /// What has to be freed for what came in here, on all cores by what they hold: so a core that is written to more than
    /// others takes room from them, and the shards' shares follow the data.
    private mutating func share(_ debt: Int) {
        guard coreCount > 1 else { return eviction.debt += debt }
        let mine = evictableBytes
        let all = mine + memoryOfOthers.evictable
        eviction.debt += MemoryPressure.share(of: debt, mine, of: all)
        let portion = DebtRotation.portion(limit: tuning.maxMemory, coreCount: coreCount)
        handOut(debt, of: all, portion: portion)
    }

    /// Has the other cores free their parts of a debt, by their shares of `all` evictable bytes.
    private mutating func handOut(_ debt: Int, of all: Int, portion: Int) {
        let (recipients, scaled) = eviction.rotation.add(debt, portion: portion, others: coreCount - 1)
        for _ in 0..<recipients {
            let core = eviction.rotation.nextRecipient(besides: id, coreCount: coreCount)
            let theirs = node.panel(of: core).evictableBytes.load(ordering: .relaxed)
            owe(MemoryPressure.share(of: scaled, min(theirs, all), of: all), core)
        }
    }

    var debtWorthWaking: Int { DebtRotation.worthWaking(limit: tuning.maxMemory, coreCount: coreCount) }

    /// Another core has to free so many bytes.
    private mutating func owe(_ debt: Int, _ core: CoreID) {
        guard debt > 0 else { return }
        let owed = node.panel(of: core).evictionDebt.add(debt, ordering: .relaxed)
        let worth = debtWorthWaking
        if owed.oldValue < worth, owed.newValue >= worth { eviction.debtors.append(core) }
    }

    /// Cores that sleep over what they owe.
    mutating func takeSleepingDebtors() -> [CoreID] {
        guard !eviction.debtors.isEmpty else { return [] }
        defer { eviction.debtors.removeAll(keepingCapacity: true) }
        return eviction.debtors.filter { office.mustWake($0) }
    }

    /// Bytes of this shard that the policy allows to evict, about.
    var evictableBytes: Int {
        let keys = shard.keyCount
        if keys == 0 { return 0 }
        guard tuning.eviction.policy.isVolatile else { return shard.usedBytes }
        return Int(Int128(shard.usedBytes) * Int128(shard.evictableCount) / Int128(keys))
    }

    private var evictableBytesOfAll: Int { evictableBytes + memoryOfOthers.evictable }

    // MARK: Before a write

    /// Whether there is memory for a write.
    enum Room { case made, later, none }

    /// Whether a write that may bring so many bytes may run although the node is above the limit. It may if eviction brings
    /// the node below the limit now, or frees what the write brings; and where the keys to evict are on other cores, which
    /// are told, up to a 64th above the limit: beyond that it waits for them. No write makes an overdrawn node worse.
    ///
    /// No clock stops the eviction for one write: it is work in proportion to the write itself, and refusing a write because
    /// the machine is slow would be an error that nobody could explain. Only having nothing left that may go refuses. But
    /// after some writes the others wait for the next turn: nobody is answered before this one ends.
    @inline(never)
    mutating func makeRoom(for brought: Int) -> Room {
        countClientBytesIfStale()
        if !pressure.isOver { return .made }
        guard tuning.eviction.policy != .noEviction else { return .none }
        if eviction.cyclesThisTurn > Cycles.ticks(micros: EvictionWork.microsPerTurn) { return .later }
        let wanted = min(pressure.excess, brought)
        let freed = evict(atLeast: wanted, within: .max)
        if freed.bytes >= wanted { return .made }
        // What could go belongs to somebody's transaction, which is about to end.
        if !freed.isExhausted { return .later }
        let others = memoryOfOthers.evictable
        guard coreCount > 1, others > 0 else { return .none }
        let isNear = pressure.excess + brought <= tuning.maxMemory / 64
        // Whoever counts them as evictable and does not evict them is not waited for without end.
        if !isNear, eviction.stalledMillis(at: instant) > EvictionWork.waitMillisMax { return .none }
        // A write that waits tells all cores at once: any one of them may be the only one with keys to evict.
        let portion = isNear ? DebtRotation.portion(limit: tuning.maxMemory, coreCount: coreCount) : 1
        handOut(wanted - freed.bytes, of: others, portion: portion)
        return isNear ? .made : .later
    }

    // MARK: Evicting

    /// Evicts until so many bytes are free or the time (`.max`: as long as it takes) is over; `isExhausted` where nothing
    /// is left that may go.
    private mutating func evict(
        atLeast bytes: Int, within cycles: UInt64, sparingNewest: Bool = false, ignoringLocks: Bool = false
    ) -> (bytes: Int, isExhausted: Bool) {
        let began = Cycles.now()
        let before = shard.usedBytes
        var (keys, held) = (0, 0)
        var isExhausted = false
        while before - shard.usedBytes < bytes {
            guard let victim = shard.chooseVictim(at: now) else {
                isExhausted = true
                break
            }
            let isSpared = sparingNewest && shard.isNewest(victim)
            if isSpared, shard.evictableCount == 1 {
                isExhausted = true
                break
            }
            if isSpared || !ignoringLocks && isHeld(victim) {
                held += 1
                if held > EvictionWork.heldMax { break }
                continue
            }
            remove(victim)
            keys += 1
            if keys % EvictionWork.keysPerLook == 0, Cycles.now() &- began >= cycles { break }
        }
        let freed = max(0, before - shard.usedBytes)
        eviction.freedThisTurn += freed
        eviction.cyclesThisTurn &+= Cycles.now() &- began
        if keys > 0 {
            let spent = Cycles.now() &- began
            statistics.counters.evictionCycles &+= spent
            noteLatency(spent, of: .evictionCycle)
        }
        return (freed, isExhausted)
    }

    /// It goes when its transaction is over.
    private func isHeld(_ victim: Victim) -> Bool {
        !ordering.locks.isIdle && ordering.locks.isLocked(.init(hash: shard.hash(of: victim).rawValue))
    }

    /// The one place where eviction removes a key: who has to hear of it (a log, a replica, a watcher) is told here, while
    /// the key can still be read.
    private mutating func remove(_ victim: Victim) {
        guard tuning.latencyCycles != .max else { return shard.evict(victim) }
        let began = Cycles.now()
        shard.evict(victim)
        noteLatency(Cycles.now() &- began, of: .evictionDel)
    }
}

extension Arguments {
    /// Bytes of all arguments.
    var byteCount: Int {
        var sum = 0
        for index in 0..<ranges.count { sum += Int(ranges[index].length) }
        return sum
    }
}
