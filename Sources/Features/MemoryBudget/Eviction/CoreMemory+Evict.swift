import Hooks
import Keyspace
import Reactor

/// Whether there is memory for a write.
package enum Room {
    case made
    /// The write has to be tried again in a later turn.
    case later
    case none
}

// Eviction: a bounded slice each turn, ahead of the limit, and before a write only where that was not enough.
extension CoreMemory {
    // MARK: Before a write

    /// Whether a write that may bring so many bytes may run although the node is above the limit. It may if eviction brings
    /// the node below the limit, or frees what the write brings. Where the keys to evict are on other cores, those are told, and
    /// the write runs up to a 64th above the limit; beyond that it waits for them. No write makes an overdrawn node worse.
    ///
    /// No clock stops the eviction for one write: it is work in proportion to the write itself, and refusing a write because
    /// the machine is slow would be an error that nobody could explain. A write is refused only if nothing is left to evict. But
    /// after some writes the others wait for the next turn, because no client is answered before this turn ends.
    package mutating func makeRoom(
        _ bytes: Int, on shard: inout Shard, locks: some KeyLocks, at moment: Moment
    ) -> Room {
        if !pressure(of: shard).isOver { return .made }
        guard settings.policy != .noEviction else { return .none }
        if eviction.cyclesThisTurn > Cycles.ticks(micros: EvictionWork.microsPerTurn) { return .later }
        let wanted = min(pressure(of: shard).excess, bytes)
        let freed = evict(atLeast: wanted, within: .max, from: &shard, locks: locks, at: moment.now)
        if freed.bytes >= wanted { return .made }
        // The remaining candidates are locked by a transaction, which is about to end.
        if !freed.isExhausted { return .later }
        let elsewhere = others.evictable
        guard coreCount > 1, elsewhere > 0 else { return .none }
        let isNear = pressure(of: shard).excess + bytes <= settings.limit / 64
        // A write does not wait for ever for cores that report evictable keys and evict none.
        if !isNear, eviction.stalledMillis(at: moment.instant) > EvictionWork.waitMillisMax { return .none }
        // A write that waits tells all cores at once: any one of them may be the only one with keys to evict.
        handOut(wanted - freed.bytes, of: elsewhere, portion: isNear ? debtPortion : 1)
        return isNear ? .made : .later
    }

    // MARK: Ahead of the limit

    /// The turn's slice of eviction. Called once a turn while there is a limit.
    package mutating func evictAhead(on shard: inout Shard, locks: some KeyLocks, at moment: Moment) {
        let (pressure, instant) = (pressure(of: shard), moment.instant)
        eviction.noteExceeding(pressure.isOver, at: instant)
        defer {
            eviction.usedBytesBefore = shard.usedBytes
            eviction.freedThisTurn = 0
            eviction.cyclesThisTurn = 0
        }
        guard settings.policy != .noEviction else { return eviction.isBehind = false }
        let growth = shard.usedBytes + eviction.freedThisTurn - eviction.usedBytesBefore
        keepAddressSpace(of: &shard, afterGrowth: growth, locks: locks, at: moment.now)
        let ahead = pressure.counting(committed: committedBytesOfAll(with: shard))
        collectDebt(ahead.debt(forGrowth: growth) - eviction.freedThisTurn, on: shard, at: instant)
        guard ahead.isEvicting else {
            eviction.debt = 0
            return eviction.isBehind = false
        }
        let mine = evictableBytes(of: shard)
        let all = mine + others.evictable
        if pressure.isOver {
            // Every core that is awake takes a part; what others do not free in time comes up again in the next turn.
            let part = eviction.part(of: pressure.excess, evictable: mine, of: all, at: instant)
            eviction.debt = max(eviction.debt, part)
        }
        // However much has come in, no more is evicted than leads back to where eviction begins.
        let most = ahead.used - MemoryPressure.floor(of: settings.limit)
        eviction.debt = min(eviction.debt, MemoryPressure.share(of: most, mine, of: all))
        guard eviction.debt > 0 else { return eviction.isBehind = false }
        // The newest key stays in this turn, as if room had been made before it was written: its writer may read it at once.
        // Not under volatile-ttl, where the soonest to expire goes first.
        let freed = evict(
            atLeast: eviction.debt, within: settings.evictionCycles,
            sparingNewest: growth > 0 && settings.policy != .volatileTTL, from: &shard, locks: locks,
            at: moment.now)
        eviction.debt -= freed.bytes
        if freed.isExhausted { eviction.forgetDebt() }
        eviction.isBehind = eviction.debt > 0
    }

    /// A slice at the moment a call releases the whole shard: no key is in use, whichever call waits for the shard next.
    package mutating func evictBetweenCalls(on shard: inout Shard, at now: UnixMillis) {
        guard eviction.debt > 0 else { return }
        let freed = evict(
            atLeast: eviction.debt, within: settings.evictionCycles, from: &shard, locks: NoLocks(), at: now)
        eviction.debt -= freed.bytes
    }

    /// When this shard's address space runs out, its growth is evicted here, however much room the other cores have. (Space
    /// between blocks is won back by compaction, not by more eviction.)
    private mutating func keepAddressSpace(
        of shard: inout Shard, afterGrowth growth: Int, locks: some KeyLocks, at now: UnixMillis
    ) {
        let most = shard.limitBytes / EvictionWork.spareShare * (EvictionWork.spareShare - 1)
        let short = shard.usedBytes + shard.bytesAside - most
        guard growth > 0, short > 0 else { return }
        // No clock stops it: it is work in proportion to what was written, and no write waits for it.
        _ = evict(atLeast: min(2 * growth, short), within: .max, from: &shard, locks: locks, at: now)
    }

    // MARK: Debts

    /// Shares what is owed for this turn's growth, and takes over what other cores have handed to this one.
    private mutating func collectDebt(_ owed: Int, on shard: borrowing Shard, at instant: Instant) {
        if owed > 0 { share(owed, evictable: evictableBytes(of: shard)) }
        let isOwed = coreCount > 1 && panel.evictionDebt.load(ordering: .relaxed) > 0
        let handed = isOwed ? panel.evictionDebt.exchange(0, ordering: .relaxed) : 0
        eviction.debt += handed
        // A debt lapses soon after the writes have stopped.
        if owed > 0 || handed > 0 { eviction.owedAt = instant }
        if instant.nanoseconds(since: eviction.owedAt) > EvictionWork.debtNanos { eviction.forgetDebt() }
    }

    /// Spreads a debt over all cores by what they could evict. So a core that is written to more than others takes room from them,
    /// and the shards' shares follow the data.
    private mutating func share(_ debt: Int, evictable mine: Int) {
        guard coreCount > 1 else { return eviction.debt += debt }
        let all = mine + others.evictable
        eviction.debt += MemoryPressure.share(of: debt, mine, of: all)
        handOut(debt, of: all, portion: debtPortion)
    }

    /// Has the other cores free their parts of a debt, by their shares of `all` evictable bytes.
    private mutating func handOut(_ debt: Int, of all: Int, portion: Int) {
        let (recipients, scaled) = eviction.rotation.add(debt, portion: portion, others: coreCount - 1)
        for _ in 0..<recipients {
            let core = eviction.rotation.nextRecipient(besides: id, coreCount: coreCount)
            let theirs = node.panels[core.index].evictableBytes.load(ordering: .relaxed)
            let part = MemoryPressure.share(of: scaled, min(theirs, all), of: all)
            guard part > 0 else { continue }
            let owed = node.panels[core.index].evictionDebt.add(part, ordering: .relaxed)
            if owed.oldValue < debtWorthWaking, owed.newValue >= debtWorthWaking { debtors.append(core) }
        }
    }

    private var debtPortion: Int { DebtRotation.portion(limit: settings.limit, coreCount: coreCount) }

    var debtWorthWaking: Int { DebtRotation.worthWaking(limit: settings.limit, coreCount: coreCount) }

    /// Bytes of the shard that the policy allows to evict, about.
    func evictableBytes(of shard: borrowing Shard) -> Int {
        let keys = shard.keyCount
        if keys == 0 { return 0 }
        guard settings.policy.isVolatile else { return shard.usedBytes }
        return Int(Int128(shard.usedBytes) * Int128(shard.evictableCount) / Int128(keys))
    }

    // MARK: Evicting

    /// Evicts until so many bytes are free or the time (`.max`: as long as it takes) is over. `isExhausted` means that nothing
    /// is left to evict. A locked key stays until its transaction is over.
    private mutating func evict(
        atLeast bytes: Int, within cycles: UInt64, sparingNewest: Bool = false, from shard: inout Shard,
        locks: some KeyLocks, at now: UnixMillis
    ) -> (bytes: Int, isExhausted: Bool) {
        let (began, before, hasLocks) = (Cycles.now(), shard.usedBytes, !locks.isIdle)
        var (keys, skipped) = (0, 0)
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
            if isSpared || hasLocks && locks.isLocked(hash: shard.hash(of: victim).rawValue) {
                skipped += 1
                if skipped > EvictionWork.skippedMax { break }
                continue
            }
            remove(victim, from: &shard)
            keys += 1
            if keys % EvictionWork.keysPerLook == 0, Cycles.now() &- began >= cycles { break }
        }
        let (freed, spent) = (max(0, before - shard.usedBytes), Cycles.now() &- began)
        eviction.freedThisTurn += freed
        eviction.cyclesThisTurn &+= spent
        if keys > 0 { actions.request(.evicted(cycles: spent)) }
        return (freed, isExhausted)
    }

    /// The one place where eviction removes a key. The shard records it for the AOF, replicas and watchers.
    private mutating func remove(_ victim: Victim, from shard: inout Shard) {
        guard settings.latencyCycles != .max else { return shard.evict(victim) }
        let began = Cycles.now()
        shard.evict(victim)
        let spent = Cycles.now() &- began
        if spent >= settings.latencyCycles { actions.request(.slowDeletion(cycles: spent)) }
    }
}
