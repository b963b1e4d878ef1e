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

/// For whose eviction a write above a limit waits.
package enum Patience {
    /// The write cannot wait, because it holds its keys or is next in their queues. This core evicts any of its own keys. The answer is
    /// `later` only if this core's earlier writes are still more than an eighth of the limit above the limit.
    case none
    /// The write waits until as much has been evicted as this core's earlier writes have added.
    case forThisCore
    /// The write waits until the node is below the limit, because it writes on shards whose owners do not check the limit for it.
    case forAllCores
}

/// When keys go although no write waits for it.
package enum EvictionPace {
    /// From 95 % of the limit on, in proportion to new data.
    case ahead
    /// Only above the limit. The new data is being loaded or copied, so it has fitted under a limit before.
    case atLimit
    /// Only when a write needs room, because compression is about to free memory.
    case onDemand
}

// Each turn evicts for a bounded time before the limit is reached. A write evicts only if that was not enough.
extension Evictor {
    // MARK: Before a write

    /// Evicts for a write of about `bytes` while the keys are above the limit, and says whether the write may run.
    ///
    /// It may run once the keys are below the limit, or once eviction has freed `bytes` plus what this core's earlier writes have added
    /// above the limit. If the best victims are on other cores, those cores are told to evict; the write runs while the excess is at most a
    /// 64th of the limit, and otherwise waits. So each core exceeds the limit by at most one write, even if writes store more than they
    /// send.
    ///
    /// Evicting `bytes` has no time limit, since that work is proportional to the write, and a slow machine must not cause errors. A write
    /// is refused only if nothing is left to evict. Once a turn has spent `EvictionWork.microsPerTurn` on eviction, further writes wait for
    /// the next turn, so that the replies of this one can be sent.
    mutating func makeRoom(
        _ bytes: Int, patience: Patience = .forThisCore, on shard: inout Shard, locks: some KeyLocks,
        at moment: Moment
    ) -> Room {
        if !pressure(of: shard).isOver { return .made }
        var room = evictForWrite(of: bytes, patience: patience, on: &shard, locks: locks, at: moment)
        if room == .later, patience == .none, unpaidGrowth(of: shard) <= scale / 8 { room = .made }
        if room == .made { work.hasAdmitted = true }
        if room == .none { (work.lackedRoomBefore, work.lackedRoomAt) = (work.lackedRoomAt, moment.instant) }
        return room
    }

    /// The part of the excess that this core's writes have added.
    func unpaidGrowth(of shard: borrowing Shard) -> Int {
        min(
            pressure(of: shard).excess,
            max(0, work.unpaid + shard.usedBytes(of: scope) - work.usedBytesBefore))
    }

    private mutating func evictForWrite(
        of bytes: Int, patience: Patience, on shard: inout Shard, locks: some KeyLocks, at moment: Moment
    ) -> Room {
        guard settings.policy != .noEviction else { return .none }
        let (slice, mayWait) = (Cycles.ticks(micros: EvictionWork.microsPerTurn), patience != .none)
        if mayWait, work.cyclesThisTurn > slice { return .later }
        surveyIfDue(&shard, isEvicting: true, at: moment)
        let unpaid = patience == .forAllCores ? pressure(of: shard).excess : unpaidGrowth(of: shard)
        let instant = moment.instant
        let wanted = min(pressure(of: shard).excess, bytes + unpaid)
        let othersHaveKeys = coreCount > 1 && others.evictable > 0
        var choice = Choice()
        if othersHaveKeys, mayWait || unpaid <= scale / 64,
            instant.nanoseconds(since: work.waitingSince ?? instant) < EvictionWork.patienceNanos
        {
            // A write does not evict a large key; only `payDebt` does. Otherwise large keys would be evicted sooner on the cores that get
            // the most writes.
            choice = Choice(
                score: barScore(on: shard, at: moment.now), bytesMax: max(bytes, scale / 256))
        }
        let cycles = mayWait && unpaid > bytes ? slice : .max
        let freed = evict(atLeast: wanted, within: cycles, choice, from: &shard, locks: locks, at: moment.now)
        let isNear = pressure(of: shard).excess + bytes <= scale / 64
        if isNear { work.waitingSince = nil }
        if freed.bytes >= wanted { return .made }
        // The time is over, or the remaining candidates are locked by a transaction, or have yet to be found.
        if !freed.isExhausted { return .later }
        guard othersHaveKeys else { return .none }
        // A write does not wait for ever for cores that report evictable keys and evict none.
        if !isNear, work.stalledMillis(at: instant) > EvictionWork.waitMillisMax { return .none }
        dealExcess(of: shard, at: instant)
        if isNear { return .made }
        work.waitingSince = work.waitingSince ?? instant
        return .later
    }

    // MARK: Ahead of the limit

    /// Bytes that have come in since the last slice.
    func growth(of shard: borrowing Shard) -> Int {
        shard.usedBytes(of: scope) + work.freedThisTurn - work.usedBytesBefore
    }

    /// Evicts for this turn's slice of time.
    /// - Parameters:
    ///   - committed: the bytes of the pages that hold the keys, if the limit covers those too.
    ///   - keepsDebts: debts are kept although the keys are far below the limit, because `demand` has caused them.
    mutating func evictAhead(
        on shard: inout Shard, locks: some KeyLocks, pace: EvictionPace, committed: Int = 0,
        keepsDebts: Bool = false,
        at moment: Moment
    ) {
        let (pressure, instant, growth) = (pressure(of: shard), moment.instant, growth(of: shard))
        work.noteExceeding(pressure.isOver, at: instant)
        defer {
            // Keys that join a group because its rules have changed are not charged to writes, but those still owe what they owed before.
            let isCharged = scope == .all || !shard.isRecountingGroups || work.hasAdmitted
            let unpaid = min(unpaidGrowth(of: shard), isCharged ? .max : work.unpaid)
            forgetGrowth(of: shard)
            work.unpaid = unpaid
        }
        guard settings.policy != .noEviction else { return dropDebts() }
        followHistory(on: &shard)
        let ahead = pressure.counting(committed: committed)
        surveyIfDue(&shard, isEvicting: ahead.isEvicting || keepsDebts, at: moment)
        guard ahead.isEvicting || keepsDebts else { return dropDebts() }
        if pace == .ahead { work.pending += max(0, ahead.debt(forGrowth: growth) - work.freedThisTurn) }
        // Eviction never takes the used memory below 95 % of the limit, where eviction begins.
        let most = keepsDebts ? .max : ahead.used - MemoryPressure.floor(of: ahead.limit)
        dealPending(atMost: most)
        let dealsExcess = pressure.isOver && pace != .onDemand
        if dealsExcess {
            work.note(excess: pressure.excess, at: instant)
            dealExcess(of: shard, at: instant)
        }
        // The key that was written last is not evicted in this turn, so that its writer can read it back. `volatile-ttl` is the exception,
        // since it must evict the key that expires first.
        let sparesNewest = growth > 0 && settings.policy != .volatileTTL
        let hasPaid = payDebt(
            atMost: most, sparingNewest: sparesNewest, from: &shard, locks: locks, at: moment.now)
        if !hasPaid { surveyIfDue(&shard, isEvicting: true, at: moment) }
        if dealsExcess, hasPaid || coreCount > 1 { dealExcess(of: shard, at: instant) }
        work.isBehind = shared.debt(of: id) > 0
    }

    /// Evicts for a slice of time when a step releases the whole shard. No key is in use then, even if another step is waiting for the
    /// shard.
    mutating func evictBetweenCalls(on shard: inout Shard, at now: UnixMillis) {
        _ = payDebt(atMost: .max, sparingNewest: false, from: &shard, locks: NoLocks(), at: now)
    }

    /// Evicts for a slice of time to pay this core's debt. Returns false if no key here reaches the bar; the debt is then assigned to the
    /// cores again.
    private mutating func payDebt(
        atMost most: Int, sparingNewest: Bool, from shard: inout Shard, locks: some KeyLocks,
        at now: UnixMillis
    ) -> Bool {
        let debt = shared.debt(of: id)
        guard debt > 0 else { return true }
        var choice = Choice(sparesNewest: sparingNewest)
        // A script may have locked the whole shard, and then every turn would search in vain.
        if shared.isStuck(id) { choice.skippedMax = 1 }
        if coreCount > 1 {
            (choice.score, choice.portion) = (barScore(on: shard, at: now), shared.terms.portion)
        }
        // Below the limit, a value of more than half the limit is not evicted. The other keys have already been evicted to make room for it.
        if !pressure(of: shard).isOver, most != .max { choice.bytesMax = scale / 2 }
        let (wanted, yield) = (min(debt, most), shared.yield(of: id))
        choice.freedBytesMax = min(most, debt + scale / 256)
        let needed = max(1, wanted * VictimSizes.one / yield)
        let freed = evict(
            atLeast: needed, within: settings.evictionCycles, choice, from: &shard, locks: locks, at: now)
        shared.setStuck(freed.isStuck, id)
        let isPaid = freed.counted >= needed || freed.bytes >= choice.freedBytesMax
        let paid = isPaid ? wanted : min(wanted, freed.counted * yield / VictimSizes.one)
        work.pending = max(work.pending - (freed.bytes - paid), -scale / 64)
        if coreCount > 1 {
            work.sizes.add(
                keys: freed.keys, freed: freed.bytes, counted: freed.counted, limit: scale)
            shared.setYield(work.sizes.yield, of: id)
        }
        if freed.isExhausted, coreCount > 1 {
            work.pending += wanted - paid
            work.surveyed = SurveyStamp()
        }
        publish(shard)
        shared.settle(freed.isExhausted || paid == wanted ? debt : paid, of: id)
        return !freed.isExhausted
    }

    /// Nothing has to be evicted any more.
    mutating func dropDebts() {
        (work.pending, work.isBehind) = (0, false)
        if case let debt = shared.debt(of: id), debt > 0 {
            shared.setStuck(false, id)
            shared.settle(debt, of: id)
        }
    }

    private func barScore(on shard: borrowing Shard, at now: UnixMillis) -> UInt64 {
        guard let bar = shared.terms.bar else { return 0 }
        return shard.score(of: bar, in: scope, at: now)
    }

    /// Evicts from this shard when its address space is nearly full, however much room the other cores have. Gaps between blocks are left to
    /// compaction.
    mutating func keepAddressSpace(of shard: inout Shard, locks: some KeyLocks, at now: UnixMillis) {
        let growth = growth(of: shard)
        let most = shard.limitBytes / EvictionWork.spareShare * (EvictionWork.spareShare - 1)
        let short = shard.usedBytes + shard.bytesAside - most
        guard growth > 0, short > 0, settings.policy != .noEviction else { return }
        // There is no time limit: the work is proportional to what was written.
        _ = evict(
            atLeast: min(2 * growth, short), within: .max, Choice(), from: &shard, locks: locks, at: now)
    }

    // MARK: Evicting

    /// Which keys a run of eviction takes.
    private struct Choice {
        /// Keys with a lower score are not evicted.
        var score: UInt64 = 0
        /// The run ends when it meets a victim that is larger than this.
        var bytesMax = Int.max
        /// A victim counts for at most so many bytes of the debt.
        var portion = Int.max
        /// The run ends when it has freed so many bytes, however few of them count for the debt.
        var freedBytesMax = Int.max
        var sparesNewest = false
        var skippedMax = EvictionWork.skippedMax
    }

    /// Evicts until the victims count for `bytes`, or until `cycles` have passed (`.max` for no limit). Locked keys are skipped.
    /// `isExhausted` means that no key is left that `choice` allows, and `isStuck` that all candidates were locked.
    private mutating func evict(
        atLeast bytes: Int, within cycles: UInt64, _ choice: Choice, from shard: inout Shard,
        locks: some KeyLocks, at now: UnixMillis
    ) -> (keys: Int, bytes: Int, counted: Int, isExhausted: Bool, isStuck: Bool) {
        let (began, before, hasLocks) = (Cycles.now(), shard.usedBytes(of: scope), !locks.isIdle)
        var (keys, skipped, counted, used) = (0, 0, 0, before)
        var isExhausted = false
        while counted < bytes, before - used < choice.freedBytesMax {
            let search = shard.searchVictim(in: scope, scoring: choice.score, at: now)
            if case .unfinished = search {
                if Cycles.now() &- began >= min(cycles, Cycles.ticks(micros: EvictionWork.microsPerTurn)) {
                    break
                }
                continue
            }
            guard case .found(let victim) = search,
                choice.bytesMax == .max || shard.bytes(of: victim.id) <= choice.bytesMax
            else {
                isExhausted = true
                break
            }
            let isSpared = choice.sparesNewest && shard.isNewest(victim)
            if isSpared, shard.evictableCount(of: scope) == 1 {
                isExhausted = true
                break
            }
            if isSpared || hasLocks && locks.isInUse(hash: shard.hash(of: victim).rawValue) {
                skipped += 1
                if skipped > choice.skippedMax { break }
                continue
            }
            remove(victim, from: &shard)
            let left = shard.usedBytes(of: scope)
            (keys, counted, used) = (keys + 1, counted + min(used - left, choice.portion), left)
            if keys % EvictionWork.keysPerLook == 0, Cycles.now() &- began >= cycles { break }
        }
        let (freed, spent) = (max(0, before - used), Cycles.now() &- began)
        work.freedThisTurn += freed
        work.cyclesThisTurn &+= spent
        work.surveyed.evicted += keys
        if keys > 0 { output.requests.append(.evicted(cycles: spent)) }
        return (keys, freed, max(0, counted), isExhausted, keys == 0 && skipped > choice.skippedMax)
    }

    /// The one place where eviction removes a key. The shard records it for the AOF, replicas and watchers.
    private mutating func remove(_ victim: Victim, from shard: inout Shard) {
        guard settings.latencyCycles != .max else { return shard.evict(victim) }
        let began = Cycles.now()
        shard.evict(victim)
        let spent = Cycles.now() &- began
        if spent >= settings.latencyCycles { output.requests.append(.slowDeletion(cycles: spent)) }
    }
}
