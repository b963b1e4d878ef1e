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
    /// It holds its keys, or is next in their queues. This core then evicts whatever keys it has, and the answer is `later` only if
    /// those are too few to pay for its earlier writes, by an eighth of the limit.
    case none
    /// Until what this core's earlier writes have added is evicted.
    case forThisCore
    /// Until the whole excess is. It writes on other shards, and their owners do not judge it.
    case forAllCores
}

/// When keys go although no write waits for it.
package enum EvictionPace {
    /// From 95 % of the limit on, for what comes in.
    case ahead
    /// Only above the limit. What comes in has fitted elsewhere: it is loaded or copied.
    case atLimit
    /// Only for the writes that have asked. Compression is about to make room.
    case onDemand
}

// Eviction: a bounded slice each turn, ahead of the limit, and before a write only where that was not enough.
extension Evictor {
    // MARK: Before a write

    /// Whether a write that may bring so many bytes may run although the keys are above the limit. It may if eviction brings
    /// them below the limit, or frees what the write brings and what this core's earlier writes have added above the limit. Where the
    /// keys to evict are on other cores, those are told, and the write runs up to a 64th above the limit; beyond that it waits for them.
    /// So a core exceeds the limit by one write at most, however much more than their size the writes store.
    ///
    /// No clock stops the eviction for what a write brings: it is work in proportion to the write itself, and refusing a write because
    /// the machine is slow would be an error that nobody could explain. A write is refused only if nothing is left to evict. But
    /// after some writes the others wait for the next turn, because no client is answered before this turn ends.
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
            // Only a debt takes a large key. Otherwise it would be likelier to go for lying on the core that gets the writes.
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

    /// The turn's slice of eviction.
    /// - Parameters:
    ///   - committed: the bytes of the pages behind the keys, if those count too.
    ///   - keepsDebts: the debts hold although this limit is far, because they come from `demand`.
    mutating func evictAhead(
        on shard: inout Shard, locks: some KeyLocks, pace: EvictionPace, committed: Int = 0,
        keepsDebts: Bool = false,
        at moment: Moment
    ) {
        let (pressure, instant, growth) = (pressure(of: shard), moment.instant, growth(of: shard))
        work.noteExceeding(pressure.isOver, at: instant)
        defer {
            // What a load or a copy brings is no write's doing.
            let unpaid = pace == .ahead || work.hasAdmitted ? unpaidGrowth(of: shard) : 0
            forgetGrowth(of: shard)
            work.unpaid = unpaid
        }
        guard settings.policy != .noEviction else { return dropDebts() }
        followHistory(on: &shard)
        let ahead = pressure.counting(committed: committed)
        surveyIfDue(&shard, isEvicting: ahead.isEvicting || keepsDebts, at: moment)
        guard ahead.isEvicting || keepsDebts else { return dropDebts() }
        if pace == .ahead { work.pending += max(0, ahead.debt(forGrowth: growth) - work.freedThisTurn) }
        // However much has come in, no more is evicted than leads back to where eviction begins.
        let most = keepsDebts ? .max : ahead.used - MemoryPressure.floor(of: ahead.limit)
        dealPending(atMost: most)
        let dealsExcess = pressure.isOver && pace != .onDemand
        if dealsExcess {
            work.note(excess: pressure.excess, at: instant)
            dealExcess(of: shard, at: instant)
        }
        // The newest key stays in this turn, as if room had been made before it was written: its writer may read it at once.
        // Not under volatile-ttl, where the soonest to expire goes first.
        let sparesNewest = growth > 0 && settings.policy != .volatileTTL
        let hasPaid = payDebt(
            atMost: most, sparingNewest: sparesNewest, from: &shard, locks: locks, at: moment.now)
        if !hasPaid { surveyIfDue(&shard, isEvicting: true, at: moment) }
        if dealsExcess, hasPaid || coreCount > 1 { dealExcess(of: shard, at: instant) }
        work.isBehind = shared.debt(of: id) > 0
    }

    /// A slice at the moment a call releases the whole shard: no key is in use, whichever call waits for the shard next.
    mutating func evictBetweenCalls(on shard: inout Shard, at now: UnixMillis) {
        _ = payDebt(atMost: .max, sparingNewest: false, from: &shard, locks: NoLocks(), at: now)
    }

    /// Evicts for a slice of time. Returns false if the shard has no keys that are bad enough: then it has given its debt up.
    private mutating func payDebt(
        atMost most: Int, sparingNewest: Bool, from shard: inout Shard, locks: some KeyLocks,
        at now: UnixMillis
    ) -> Bool {
        let debt = shared.debt(of: id)
        guard debt > 0 else { return true }
        var choice = Choice(sparesNewest: sparingNewest)
        if coreCount > 1 {
            (choice.score, choice.portion) = (barScore(on: shard, at: now), shared.terms.portion)
        }
        // A value that fills most of the limit has cost the other keys already. It stays while it fits.
        if !pressure(of: shard).isOver, most != .max { choice.bytesMax = scale / 2 }
        let (wanted, yield) = (min(debt, most), shared.yield(of: id))
        choice.freedBytesMax = min(most, debt + scale / 256)
        let needed = max(1, wanted * VictimSizes.one / yield)
        let freed = evict(
            atLeast: needed, within: settings.evictionCycles, choice, from: &shard, locks: locks, at: now)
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
        if case let debt = shared.debt(of: id), debt > 0 { shared.settle(debt, of: id) }
    }

    private func barScore(on shard: borrowing Shard, at now: UnixMillis) -> UInt64 {
        guard let bar = shared.terms.bar else { return 0 }
        return shard.score(of: bar, in: scope, at: now)
    }

    /// When this shard's address space runs out, its growth is evicted here, however much room the other cores have. (Space
    /// between blocks is won back by compaction, not by more eviction.)
    mutating func keepAddressSpace(of shard: inout Shard, locks: some KeyLocks, at now: UnixMillis) {
        let growth = growth(of: shard)
        let most = shard.limitBytes / EvictionWork.spareShare * (EvictionWork.spareShare - 1)
        let short = shard.usedBytes + shard.bytesAside - most
        guard growth > 0, short > 0, settings.policy != .noEviction else { return }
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
                if skipped > EvictionWork.skippedMax { break }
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
        return (keys, freed, max(0, counted), isExhausted)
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
