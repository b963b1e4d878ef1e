import Bounds
import Hooks
import Keyspace
import Reactor

// Divides eviction between the cores. `NodeEviction` explains debts, shares and portions. On a node with one core, that core gets all debt.
extension Evictor {
    // MARK: The survey

    /// Samples this core's keys again if they have changed enough. During eviction it also recomputes the shares of all cores.
    mutating func surveyIfDue(_ shard: inout Shard, isEvicting: Bool, at moment: Moment) {
        guard coreCount > 1 else { return }
        let keys = shard.evictableCount(of: scope)
        guard
            work.surveyed.isOutdated(
                keys: keys, changes: shard.changes, isEvicting: isEvicting, at: moment.instant)
        else { return }
        let count = EvictionSurvey.sampleCount(coreCount: coreCount)
        shard.survey(count, of: scope, isNeeded: isEvicting, into: &work.sample, at: moment.now)
        followHistory(on: &shard)
        let done: Void? = shared.survey.withLockIfAvailable { survey in
            survey.replace(core: id.index, keys: keys, sample: work.sample, at: moment.now)
            // A share that is too large is corrected by the core that cannot pay it. Without any share, nobody would be asked.
            guard isEvicting || shared.drawCore(0) == nil else { return }
            noteSituation(
                "a group gets a key to evict while it is below its limit",
                if: !isEvicting && keys > 0 && scope != .all)
            if isEvicting, sharesHistory {
                let newcomers = survey.newcomers
                shared.history.setNewcomers(newcomers.count, of: newcomers.all)
                followHistory(on: &shard)
            }
            let now = survey.latest
            let terms = survey.divide(keysPerVictim: shard.keysPerVictim, portionMax: thresholds.portion) {
                shard.score(of: $0, in: scope, at: now)
            }
            shared.publish(terms, shares: survey.shares)
        }
        work.surveyed =
            done == nil
            ? SurveyStamp()
            : SurveyStamp(keys: keys, changes: shard.changes, setShares: isEvicting, at: moment.instant)
    }

    // MARK: Dealing

    /// Assigns the debt for this core's writes to the cores, in whole portions. Debt that would take their total above `most` is dropped.
    mutating func dealPending(atMost most: Int) {
        let portion = coreCount > 1 ? shared.terms.portion : 1
        guard work.pending >= portion else { return }
        let due = work.pending / portion * portion
        work.pending -= due
        let bytes = min(due, most - shared.owed)
        guard bytes > 0 else { return }
        shared.announce(bytes)
        deal(bytes, portion: portion)
    }

    /// Assigns the bytes above the limit that no core owes yet. It assigns at most a 32nd of the used memory at a time, so that a large
    /// excess is divided by up-to-date shares.
    mutating func dealExcess(of shard: borrowing Shard, at instant: Instant) {
        // The debts are read before the totals, because a core publishes its lower total before it settles its debt. In the other order the
        // freed bytes could be assigned again.
        let owed = shared.owed
        readTotals()
        let pressure = pressure(of: shard)
        guard pressure.isOver else { return }
        let portion = coreCount > 1 ? shared.terms.portion : 1
        let missing = min(pressure.excess, pressure.used / 32 + 1) - owed
        let isDealt = missing > 0 && shared.announce(max(missing, portion), ifOwed: owed)
        if isDealt { deal(max(missing, portion), portion: portion) }
        // Above the limit, every core with a debt is woken at once, however small the debt is.
        if isDealt { work.nextWakeUp = .past }
        wakeDebtors(at: instant)
    }

    private mutating func wakeDebtors(at instant: Instant) {
        guard instant >= work.nextWakeUp else { return }
        work.nextWakeUp = instant.advanced(byMillis: 1)
        for core in 0..<coreCount where core != id.index && shared.debt(of: CoreID(core)) > 0 {
            output.debtors.append(CoreID(core))
        }
    }

    /// Has the cores evict `bytes`, even if the limit is not reached. Returns false if they already owe more than `owedMax`, or if no shares
    /// are known yet.
    mutating func demand(
        _ bytes: Int, unlessOwing owedMax: Int, on shard: inout Shard, at moment: Moment
    ) -> Bool {
        surveyIfDue(&shard, isEvicting: true, at: moment)
        guard shared.owed <= owedMax, coreCount == 1 || shared.drawCore(0) != nil else {
            wakeDebtors(at: moment.instant)
            return false
        }
        work.pending += bytes
        dealPending(atMost: .max)
        return true
    }

    /// Adds `bytes` to the debts of randomly drawn cores. Bound: it draws about `drawsMax` times, whatever the amount.
    private mutating func deal(_ bytes: Int, portion: Int) {
        guard coreCount > 1 else { return _ = shared.charge(id, bytes) }
        let chunk = max(portion, (bytes + Self.drawsMax - 1) / Self.drawsMax)
        var left = bytes
        while left >= portion, let core = shared.drawCore(work.nextPlace()) {
            let yield = shared.yield(of: core)
            let part = min(chunk * yield / VictimSizes.one, max(left, portion * yield / VictimSizes.one))
            if part > left { shared.announce(part - left) }
            let before = shared.charge(core, part)
            if core != id, (before + 1...before + part).contains(thresholds.debtWorthWaking) {
                output.debtors.append(core)
            }
            left -= part
        }
        guard left != 0 else { return }
        if left > 0 { shared.withdraw(left) }
        if left < portion { work.pending = max(work.pending + left, -thresholds.credit) }
    }

    private static var drawsMax: Int { Bound.varied(32, atLeast: 1) }
}
