import Hooks
import Keyspace
import Reactor

/// Whether there is memory for a write that its connection has not dispatched yet.
package enum Room {
    case made
    /// The connection has to try again in a later turn.
    case later
    case none
}

// Writes above a limit. They answer for what writes have added, and never for an older excess, such as that of a lowered limit.
//
//     unpaid bytes   0 ─────── a 64th of the limit ─────── a 16th ───────▶
//                              connections wait            owners evict their own keys, whatever their age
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
        if unpaidBytes <= scale / 16 { work.ceiling = nil }
    }

    // MARK: Before dispatch

    /// Evicts those of this core's keys that are among the node's worst, for a write of about `bytes`, and says whether it may go.
    /// - Parameters:
    ///   - mark: `NodeEviction.added` when the write began to wait; nil if it has not. Later writes therefore cannot starve it.
    ///   - mayEvict: false while expired keys are left to reclaim.
    mutating func makeRoom(
        _ bytes: Int, mark: inout Int?, mayEvict: Bool, on shard: inout Shard, locks: some KeyLocks,
        at moment: Moment
    ) -> Room {
        book(shard)
        guard pressure(of: shard).isOver else { return .made }
        guard settings.policy != .noEviction else { return refuse(at: moment.instant) }
        let (slice, othersHaveKeys) = (
            Cycles.ticks(micros: EvictionWork.microsPerTurn), coreCount > 1 && others.evictable > 0
        )
        guard othersHaveKeys || shard.evictableCount(of: scope) > 0 else { return refuse(at: moment.instant) }
        if mayEvict, work.cyclesThisTurn <= slice {
            surveyIfDue(&shard, isEvicting: true, at: moment)
            var choice = Choice()
            if othersHaveKeys,
                work.stalledMillis(paid: shared.paid, at: moment.instant) < EvictionWork.stallMillis
            {
                // A write does not evict a large key; only `payDebt` does. Otherwise large keys would be evicted sooner on the cores that
                // get the most writes.
                choice = Choice(score: barScore(on: shard, at: moment.now), bytesMax: max(bytes, scale / 256))
            }
            let (brought, unpaid) = (mark == nil ? bytes : 0, unpaidBytes)
            let wanted = min(pressure(of: shard).excess, brought + unpaid)
            // However slow the machine, a write makes its own room, unless that would stall the core.
            let cycles = unpaid <= brought && wanted <= Self.untimedBytesMax ? .max : slice
            let freed = evict(
                atLeast: wanted, within: cycles, choice, from: &shard, locks: locks, at: moment.now)
            noteSituation(
                "a waiting write searches a group for rare keys", if: freed.isSearching && scope != .all)
            if freed.isExhausted, !othersHaveKeys { return refuse(at: moment.instant) }
            if freed.bytes < wanted { dealExcess(of: shard, at: moment.instant) }
        }
        let (added, paid) = (min(mark ?? .max, shared.added), shared.paid)
        mark = added
        guard added - paid > scale / 64 else { return .made }
        if work.stall?.paid != paid { work.stall = (paid, moment.instant) }
        return work.stalledMillis(paid: paid, at: moment.instant) > EvictionWork.waitMillisMax
            ? refuse(at: moment.instant) : .later
    }

    /// Some milliseconds of evicting small keys.
    private static var untimedBytesMax: Int { 1 << 20 }

    @discardableResult
    mutating func refuse(at instant: Instant) -> Room {
        (work.lackedRoomBefore, work.lackedRoomAt) = (work.lackedRoomAt, instant)
        return .none
    }

    // MARK: On the owner

    /// Before a write that can store far more than it has sent. While eviction is far behind, this core evicts its own unlocked keys back
    /// to the size that it had when it noticed that.
    /// - Parameter share: the write may run unless the core stays above that size by one part in so many of the limit.
    mutating func keepSize(within share: Int, on shard: inout Shard, locks: some KeyLocks, at now: UnixMillis)
        -> Bool
    {
        book(shard)
        guard unpaidBytes > scale / 16 else { return true }
        work.ceiling = work.ceiling ?? shard.netStoredBytes(of: scope)
        for _ in 0..<EvictionWork.searchesMax where overgrowth(of: shard) > 0 {
            let owed = overgrowth(of: shard)
            let choice = Choice(sparesAbove: 2 * owed)
            let freed = evict(atLeast: owed, within: .max, choice, from: &shard, locks: locks, at: now)
            if !freed.isSearching || freed.keys == 0 && overgrowth(of: shard) <= scale / share { break }
        }
        return !hasOutgrown(share, on: shard)
    }

    /// Under a volatile policy, many cores may have no key to evict. They get that part of the limit together, and not each.
    func hasOutgrown(_ share: Int, on shard: borrowing Shard) -> Bool {
        let isShared = settings.policy.isVolatile && shard.evictableCount(of: scope) == 0
        return overgrowth(of: shard)
            > (isShared && unpaidBytes > scale / 16 + scale / share ? 0 : scale / share)
    }

    func overgrowth(of shard: borrowing Shard) -> Int {
        work.ceiling.map { shard.netStoredBytes(of: scope) - $0 } ?? 0
    }
}
