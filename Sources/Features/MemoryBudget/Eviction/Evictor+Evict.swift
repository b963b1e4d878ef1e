import Hooks
import Keyspace
import Reactor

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
    // MARK: Ahead of the limit

    /// Bytes that have come in since the last slice.
    func growth(of shard: borrowing Shard) -> Int {
        shard.netStoredBytes(of: scope) + work.freedThisTurn - work.usedBytesBefore - work.movedInThisTurn
    }

    /// Evicts for this turn's slice of time.
    /// - Parameter keepsDebts: debts are kept although the keys are far below the limit, because `demand` has caused them.
    mutating func evictAhead(
        on shard: inout Shard, locks: some KeyLocks, pace: EvictionPace, keepsDebts: Bool = false,
        at moment: Moment
    ) {
        book(shard)
        let (pressure, instant, growth) = (pressure(of: shard), moment.instant, growth(of: shard))
        work.noteExceeding(pressure.isOver, at: instant)
        defer { forgetGrowth(of: shard) }
        guard settings.policy != .noEviction else { return dropDebts() }
        followHistory(on: &shard)
        surveyIfDue(&shard, isEvicting: pressure.isEvicting || keepsDebts, at: moment)
        guard pressure.isEvicting || keepsDebts else { return dropDebts() }
        if pace == .ahead, growth <= thresholds.hugeGrowth {
            let idle = scope == .all ? others.committed + shard.committedBytes - pressure.used : 0
            work.pending += max(
                0, pressure.debt(forGrowth: growth, idleBytes: max(0, idle)) - work.freedThisTurn)
        }
        // Eviction never takes the used memory below 95 % of the limit, where eviction begins.
        let most = keepsDebts ? .max : pressure.used - pressure.thresholds.evictionStart
        // A single core collects a portion too: most of the cost of evicting one key in a turn is that of cold caches.
        if coreCount > 1 || scope != .all || work.pending >= thresholds.portion { dealPending(atMost: most) }
        let dealsExcess = pressure.isOver && pace != .onDemand
        if dealsExcess { dealExcess(of: shard, at: instant) }
        // The key that was written last is not evicted in this turn, so that its writer can read it back. `volatile-ttl` is the exception,
        // since it must evict the key that expires first.
        let sparesNewest = growth > 0 && settings.policy != .volatileTTL
        let cycles = shared.debt(of: id) > 0 ? cyclesAhead(of: shard) : settings.evictionCycles
        let hasPaid = payDebt(
            atMost: most, within: cycles, sparingNewest: sparesNewest, from: &shard, locks: locks,
            at: moment.now)
        if !hasPaid { surveyIfDue(&shard, isEvicting: true, at: moment) }
        if dealsExcess, hasPaid || coreCount > 1 { dealExcess(of: shard, at: instant) }
        work.isBehind = shared.debt(of: id) > 0
    }

    /// The turn's slice, and the time that its writes could have spent on eviction but have not. Without that, a turn of many writes
    /// would fall behind, and each write of the next turn would have to make its own room, at twice the cost.
    private func cyclesAhead(of shard: borrowing Shard) -> UInt64 {
        guard scope == .all, settings.evictionCycles != .max else { return settings.evictionCycles }
        let writes = Int64(clamping: shard.changes &- work.changesBefore)
        let ofWrites = Cycles.ticks(micros: min(writes, EvictionWork.microsPerTurn))
        return settings.evictionCycles &+ ofWrites - min(ofWrites, work.cyclesThisTurn)
    }

    /// Evicts for a slice of time when a step releases the whole shard. No key is in use then, even if another step is waiting for the
    /// shard.
    mutating func evictBetweenSteps(on shard: inout Shard, at now: UnixMillis) {
        _ = payDebt(
            atMost: .max, within: settings.evictionCycles, sparingNewest: false, from: &shard,
            locks: NoLocks(), at: now)
    }

    /// Evicts for a slice of time to pay this core's debt. Returns false if no key here reaches the bar; the debt is then assigned to the
    /// cores again.
    private mutating func payDebt(
        atMost most: Int, within cycles: UInt64, sparingNewest: Bool, from shard: inout Shard,
        locks: some KeyLocks,
        at now: UnixMillis
    ) -> Bool {
        let debt = shared.debt(of: id)
        guard debt > 0 else { return true }
        var choice = Choice(sparesNewest: sparingNewest)
        // A script may have locked the whole shard, and then every turn would search in vain.
        if work.isStuck { choice.skippedMax = 1 }
        if coreCount > 1 {
            (choice.score, choice.portion) = (barScore(on: shard, at: now), shared.terms.portion)
        }
        let (wanted, yield) = (min(debt, most), shared.yield(of: id))
        choice.freedBytesMax = min(most, debt + thresholds.overpayment)
        let needed = max(1, wanted * VictimSizes.one / yield)
        let freed = evict(
            atLeast: needed, within: cycles, choice, from: &shard, locks: locks, at: now)
        work.isStuck = freed.isStuck
        let isPaid = freed.counted >= needed || freed.bytes >= choice.freedBytesMax
        let paid = isPaid ? wanted : min(wanted, freed.counted * yield / VictimSizes.one)
        work.pending = max(work.pending - (freed.bytes - paid), -thresholds.credit)
        if coreCount > 1 {
            work.sizes.add(
                keys: freed.keys, freed: freed.bytes, counted: freed.counted, under: thresholds)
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
        (work.pending, work.isBehind, work.isStuck) = (0, false, false)
        if case let debt = shared.debt(of: id), debt > 0 {
            shared.settle(debt, of: id)
        }
    }

    func barScore(on shard: borrowing Shard, at now: UnixMillis) -> UInt64 {
        guard let bar = shared.terms.bar else { return 0 }
        return shard.score(of: bar, in: scope, at: now)
    }

    // MARK: Evicting

    /// Which keys a run of eviction takes.
    struct Choice {
        /// Keys with a lower score are not evicted.
        var score: UInt64 = 0
        /// The run ends when it meets a victim that is larger than this.
        var bytesMax = Int.max
        /// A victim counts for at most so many bytes of the debt.
        var portion = Int.max
        /// The run ends when it has freed so many bytes, however few of them count for the debt.
        var freedBytesMax = Int.max
        var sparesNewest = false
        /// Larger keys are skipped.
        var sparesAbove = Int.max
        var skippedMax = EvictionWork.skippedMax
    }

    /// Evicts until the victims count for `bytes`, or until `cycles` have passed (`.max` for no limit). Locked keys are skipped.
    /// `isExhausted` means that no key is left that `choice` allows, `isStuck` that all candidates were locked, and `isSearching` that
    /// the next one has yet to be found.
    mutating func evict(
        atLeast bytes: Int, within cycles: UInt64, _ choice: Choice, from shard: inout Shard,
        locks: some KeyLocks, at now: UnixMillis
    ) -> (keys: Int, bytes: Int, counted: Int, isExhausted: Bool, isStuck: Bool, isSearching: Bool) {
        book(shard)
        defer { book(shard) }
        let (began, before, hasLocks) = (Cycles.now(), shard.netStoredBytes(of: scope), !locks.isIdle)
        var (keys, skipped, counted, used) = (0, 0, 0, before)
        var (isExhausted, isSearching) = (false, false)
        while counted < bytes, before - used < choice.freedBytesMax {
            let search = shard.searchVictim(in: scope, scoring: choice.score, at: now)
            if case .unfinished = search {
                if Cycles.now() &- began >= min(cycles, Cycles.ticks(micros: EvictionWork.microsPerTurn)) {
                    isSearching = true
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
            let isSpared =
                choice.sparesNewest && shard.isNewest(victim)
                || choice.sparesAbove < .max && shard.bytes(of: victim.id) > choice.sparesAbove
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
            let left = shard.netStoredBytes(of: scope)
            (keys, counted, used) = (keys + 1, counted + min(used - left, choice.portion), left)
            if keys % EvictionWork.keysPerLook == 0, Cycles.now() &- began >= cycles { break }
        }
        let (freed, spent) = (max(0, before - used), Cycles.now() &- began)
        noteSituation(
            "the keys that could be evicted are locked",
            if: hasLocks && keys == 0 && skipped > 0 && scope == .all)
        noteSituation(
            "a group's keys that could be evicted are locked",
            if: hasLocks && keys == 0 && skipped > 0 && scope != .all)
        work.freedThisTurn += freed
        work.cyclesThisTurn &+= spent
        work.surveyed.evicted += keys
        if keys > 0 { output.requests.append(.evicted(cycles: spent)) }
        return (
            keys, freed, max(0, counted), isExhausted, keys == 0 && skipped > choice.skippedMax, isSearching
        )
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
