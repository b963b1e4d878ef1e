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
        let room = evictForWrite(of: bytes, on: &shard, locks: locks, at: moment)
        if room == .none { eviction.lackedRoomAt = moment.instant }
        return room
    }

    private mutating func evictForWrite(
        of bytes: Int, on shard: inout Shard, locks: some KeyLocks, at moment: Moment
    ) -> Room {
        guard settings.policy != .noEviction else { return .none }
        if eviction.cyclesThisTurn > Cycles.ticks(micros: EvictionWork.microsPerTurn) { return .later }
        surveyIfDue(&shard, isEvicting: true, at: moment)
        let (wanted, instant) = (min(pressure(of: shard).excess, bytes), moment.instant)
        let othersHaveKeys = coreCount > 1 && others.evictable > 0
        var choice = Choice()
        if othersHaveKeys,
            instant.nanoseconds(since: eviction.waitingSince ?? instant) < EvictionWork.patienceNanos
        {
            // A large key goes only for a debt, so that it is no likelier to go for lying where the writes arrive.
            choice = Choice(
                score: barScore(on: shard, at: moment.now), bytesMax: max(bytes, settings.limit / 256))
        }
        let freed = evict(atLeast: wanted, within: .max, choice, from: &shard, locks: locks, at: moment.now)
        let isNear = pressure(of: shard).excess + bytes <= settings.limit / 64
        if isNear { eviction.waitingSince = nil }
        if freed.bytes >= wanted { return .made }
        // The remaining candidates are locked by a transaction, which is about to end.
        if !freed.isExhausted { return .later }
        guard othersHaveKeys else { return .none }
        // A write does not wait for ever for cores that report evictable keys and evict none.
        if !isNear, eviction.stalledMillis(at: instant) > EvictionWork.waitMillisMax { return .none }
        dealExcess(of: shard, at: instant)
        if isNear { return .made }
        eviction.waitingSince = eviction.waitingSince ?? instant
        return .later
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
        guard settings.policy != .noEviction else { return dropDebts() }
        let growth = shard.usedBytes + eviction.freedThisTurn - eviction.usedBytesBefore
        keepAddressSpace(of: &shard, afterGrowth: growth, locks: locks, at: moment.now)
        if sharesHistory {
            shard.exchangeHistory(with: node.eviction.history, keysElsewhere: others.evictable)
        }
        let ahead = pressure.counting(committed: committedBytesOfAll(with: shard))
        surveyIfDue(&shard, isEvicting: ahead.isEvicting, at: moment)
        guard ahead.isEvicting else { return dropDebts() }
        eviction.pending += max(0, ahead.debt(forGrowth: growth) - eviction.freedThisTurn)
        // However much has come in, no more is evicted than leads back to where eviction begins.
        let most = ahead.used - MemoryPressure.floor(of: settings.limit)
        dealPending(atMost: most)
        if pressure.isOver {
            eviction.note(excess: pressure.excess, at: instant)
            dealExcess(of: shard, at: instant)
        }
        // The newest key stays in this turn, as if room had been made before it was written: its writer may read it at once.
        // Not under volatile-ttl, where the soonest to expire goes first.
        let sparesNewest = growth > 0 && settings.policy != .volatileTTL
        let hasPaid = payDebt(
            atMost: most, sparingNewest: sparesNewest, from: &shard, locks: locks, at: moment.now)
        if !hasPaid { surveyIfDue(&shard, isEvicting: true, at: moment) }
        if pressure.isOver, hasPaid || coreCount > 1 { dealExcess(of: shard, at: instant) }
        eviction.isBehind = node.eviction.debt(of: id) > 0
    }

    /// A slice at the moment a call releases the whole shard: no key is in use, whichever call waits for the shard next.
    package mutating func evictBetweenCalls(on shard: inout Shard, at now: UnixMillis) {
        _ = payDebt(atMost: .max, sparingNewest: false, from: &shard, locks: NoLocks(), at: now)
    }

    /// Evicts for a slice of time. Returns false if the shard has no keys that are bad enough: then it has given its debt up.
    private mutating func payDebt(
        atMost most: Int, sparingNewest: Bool, from shard: inout Shard, locks: some KeyLocks,
        at now: UnixMillis
    ) -> Bool {
        let debt = node.eviction.debt(of: id)
        guard debt > 0 else { return true }
        var choice = Choice(sparesNewest: sparingNewest)
        if coreCount > 1 {
            (choice.score, choice.portion) = (barScore(on: shard, at: now), node.eviction.terms.portion)
        }
        let (wanted, yield) = (min(debt, most), node.eviction.yield(of: id))
        choice.freedBytesMax = min(most, debt + settings.limit / 256)
        let needed = max(1, wanted * VictimSizes.one / yield)
        let freed = evict(
            atLeast: needed, within: settings.evictionCycles, choice, from: &shard, locks: locks, at: now)
        let isPaid = freed.counted >= needed || freed.bytes >= choice.freedBytesMax
        let paid = isPaid ? wanted : min(wanted, freed.counted * yield / VictimSizes.one)
        eviction.pending = max(eviction.pending - (freed.bytes - paid), -settings.limit / 64)
        if coreCount > 1 {
            eviction.sizes.add(
                keys: freed.keys, freed: freed.bytes, counted: freed.counted, limit: settings.limit)
            node.eviction.setYield(eviction.sizes.yield, of: id)
        }
        if freed.isExhausted, coreCount > 1 {
            eviction.pending += wanted - paid
            eviction.surveyed = SurveyStamp()
        }
        publish(shard)
        node.eviction.settle(freed.isExhausted || paid == wanted ? debt : paid, of: id)
        return !freed.isExhausted
    }

    /// Nothing has to be evicted any more.
    mutating func dropDebts() {
        (eviction.pending, eviction.isBehind) = (0, false)
        if case let debt = node.eviction.debt(of: id), debt > 0 { node.eviction.settle(debt, of: id) }
    }

    private func barScore(on shard: borrowing Shard, at now: UnixMillis) -> UInt64 {
        guard let bar = node.eviction.terms.bar else { return 0 }
        return shard.score(of: bar, at: now)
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
        _ = evict(
            atLeast: min(2 * growth, short), within: .max, Choice(), from: &shard, locks: locks, at: now)
    }

    // MARK: Evicting

    /// Which keys a run of eviction takes.
    private struct Choice {
        /// Only those with at least this score.
        var score: UInt64 = 0
        /// The run ends at a larger one.
        var bytesMax = Int.max
        /// None counts for more bytes.
        var portion = Int.max
        /// It ends when it has freed so many bytes, whatever they count for.
        var freedBytesMax = Int.max
        var sparesNewest = false
    }

    /// Evicts until so many bytes are counted or the time (`.max`: as long as it takes) is over. `isExhausted` means that nothing
    /// is left to choose. A locked key stays until its transaction is over.
    private mutating func evict(
        atLeast bytes: Int, within cycles: UInt64, _ choice: Choice, from shard: inout Shard,
        locks: some KeyLocks, at now: UnixMillis
    ) -> (keys: Int, bytes: Int, counted: Int, isExhausted: Bool) {
        let (began, before, hasLocks) = (Cycles.now(), shard.usedBytes, !locks.isIdle)
        var (keys, skipped, counted, used) = (0, 0, 0, before)
        var isExhausted = false
        while counted < bytes, before - used < choice.freedBytesMax {
            guard let victim = shard.chooseVictim(at: now, scoring: choice.score),
                choice.bytesMax == .max || shard.bytes(of: victim.id) <= choice.bytesMax
            else {
                isExhausted = true
                break
            }
            let isSpared = choice.sparesNewest && shard.isNewest(victim)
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
            let left = shard.usedBytes
            (keys, counted, used) = (keys + 1, counted + min(used - left, choice.portion), left)
            if keys % EvictionWork.keysPerLook == 0, Cycles.now() &- began >= cycles { break }
        }
        let (freed, spent) = (max(0, before - used), Cycles.now() &- began)
        eviction.freedThisTurn += freed
        eviction.cyclesThisTurn &+= spent
        eviction.surveyed.evicted += keys
        if keys > 0 { actions.request(.evicted(cycles: spent)) }
        return (keys, freed, max(0, counted), isExhausted)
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
