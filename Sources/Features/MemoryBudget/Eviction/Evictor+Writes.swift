import Hooks
import Keyspace
import Reactor

// Writes above a limit. They answer for what writes have added, and never for an older excess, such as that of a lowered limit.
extension Evictor {
    /// What writes have stored above the limit, and eviction has not made up for yet.
    var unpaidBytes: Int { max(0, shared.added - shared.paid) }

    /// Enters what this core has stored or freed since it last did so.
    mutating func book(_ shard: borrowing Shard) {
        let stored = shard.netStoredBytes(of: scope)
        let change = stored - exchange(&work.bookedBytes, with: stored)
        guard pressure(of: shard).isOver || unpaidBytes > 0 else { return work.forgetWaits() }
        // Each core publishes its total before it adds, so the excess includes all that has been added.
        var added = shared.added
        publish(shard)
        readTotals()
        let excess = pressure(of: shard).excess
        if case let bytes = min(change, excess), bytes > 0 {
            shared.add(bytes)
            added += bytes
        }
        // The other half goes to an older excess, if there is one.
        shared.pay(max(0, -change) / 2, atLeastUpTo: added - excess)
        if unpaidBytes <= thresholds.overrun { work.ceiling = nil }
    }

    /// Evicts what the write has to, and says what it gets.
    /// - Parameter mark: `NodeEviction.added` when the write began to wait; nil if it has not. Later writes therefore cannot starve it.
    mutating func admit(
        _ write: PendingWrite, mark: inout Int?, on shard: inout Shard, locks: some KeyLocks,
        at moment: Moment
    ) -> WriteVerdict {
        book(shard)
        let (pressure, policy) = (pressure(of: shard), settings.policy)
        let relief = Relief(
            hasVictims: !write.keepsKeys && hasKeysToEvict(with: shard),
            isUnderWay: write.hasExpiredKeys || write.isCompressing)
        var strain: Strain = pressure.isOver ? .above : .below
        // Nothing is evicted unless that is what lets a write of its kind go.
        if strain == .above,
            WriteVerdict(for: PendingWrite(write.kind), at: strain, under: policy, with: relief) == .go
        {
            if write.kind.mayWait {
                strain = makeRoom(for: write, mark: &mark, on: &shard, locks: locks, at: moment)
            } else if !relief.hasVictims {
                strain = strainWithoutEviction(on: shard)
            } else if write.kind != .asSent {
                strain = keepSize(for: write.kind, on: &shard, locks: locks, at: moment.now)
            }
        }
        let isNear = pressure.excess <= thresholds.usualExcess
        return WriteVerdict(for: write, at: strain, isNear: isNear, under: policy, with: relief)
    }

    // MARK: Before dispatch

    /// Evicts those of this core's keys that are among the node's worst.
    private mutating func makeRoom(
        for write: PendingWrite, mark: inout Int?, on shard: inout Shard, locks: some KeyLocks,
        at moment: Moment
    ) -> Strain {
        let slice = Cycles.ticks(micros: EvictionWork.microsPerTurn)
        if !write.hasExpiredKeys, work.cyclesThisTurn <= slice {
            let othersHaveKeys = coreCount > 1 && others.evictable > 0
            surveyIfDue(&shard, isEvicting: true, at: moment)
            var choice = Choice()
            if othersHaveKeys,
                work.stalledMillis(paid: shared.paid, at: moment.instant) < EvictionWork.stallMillis
            {
                choice.score = barScore(on: shard, at: moment.now)
                choice.bytesMax = max(write.bytes, thresholds.overpayment)
            }
            let (brought, unpaid) = (mark == nil ? write.bytes : 0, unpaidBytes)
            let wanted = min(pressure(of: shard).excess, brought + unpaid)
            // However slow the machine, a write makes its own room, unless that would stall the core.
            let cycles = unpaid <= brought && wanted <= EvictionWork.untimedBytesMax ? .max : slice
            let freed = evict(
                atLeast: wanted, within: cycles, choice, from: &shard, locks: locks, at: moment.now)
            noteSituation(
                "a waiting write searches a group for rare keys", if: freed.isSearching && scope != .all)
            if freed.isExhausted, !othersHaveKeys { return .beyond }
            if freed.bytes < wanted { dealExcess(of: shard, at: moment.instant) }
        }
        let (added, paid) = (min(mark ?? .max, shared.added), shared.paid)
        mark = added
        guard added - paid > thresholds.lag else { return .above }
        if work.stall?.paid != paid { work.stall = (paid, moment.instant) }
        return work.stalledMillis(paid: paid, at: moment.instant) > EvictionWork.waitMillisMax
            ? .beyond : .behind
    }

    // MARK: On the owner

    /// While eviction is far behind, this core evicts its own unlocked keys back to the size that it had when it noticed that.
    private mutating func keepSize(
        for kind: WriteKind, on shard: inout Shard, locks: some KeyLocks, at now: UnixMillis
    ) -> Strain {
        guard unpaidBytes > thresholds.overrun else { return .above }
        work.ceiling = work.ceiling ?? shard.netStoredBytes(of: scope)
        for _ in 0..<EvictionWork.searchesMax where overgrowth(of: shard) > 0 {
            let (owed, isUsedUp) = (overgrowth(of: shard), isSharedAllowanceUsedUp(for: kind))
            let choice = Choice(sparesAbove: isUsedUp ? .max : 2 * owed)
            let freed = evict(atLeast: owed, within: .max, choice, from: &shard, locks: locks, at: now)
            noteSituation(
                "a core finds no key with a TTL to evict far above a limit", if: isUsedUp && freed.keys == 0)
            if isUsedUp, freed.keys == 0 { return .beyond }
            if !freed.isSearching || freed.keys == 0 && overgrowth(of: shard) <= allowance(for: kind) {
                break
            }
        }
        return strainOfOwner(for: kind, on: shard)
    }

    /// Under a volatile policy, many cores may have no key to evict, or only locked ones. They get the allowance together, and not each.
    private func isSharedAllowanceUsedUp(for kind: WriteKind) -> Bool {
        settings.policy.isVolatile && unpaidBytes > thresholds.overrun + allowance(for: kind)
    }

    func strainOfOwner(for kind: WriteKind, on shard: borrowing Shard) -> Strain {
        let isUsedUp = isSharedAllowanceUsedUp(for: kind) && shard.evictableCount(of: scope) == 0
        return overgrowth(of: shard) > (isUsedUp ? 0 : allowance(for: kind)) ? .beyond : .behind
    }

    func strainWithoutEviction(on shard: borrowing Shard) -> Strain {
        pressure(of: shard).excess > thresholds.excessWithoutEviction ? .beyond : .above
    }

    private func allowance(for kind: WriteKind) -> Int {
        kind == .result ? thresholds.overgrowthByResults : thresholds.overgrowth
    }

    private func overgrowth(of shard: borrowing Shard) -> Int {
        work.ceiling.map { shard.netStoredBytes(of: scope) - $0 } ?? 0
    }
}
