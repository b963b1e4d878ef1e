import Hooks
import Keyspace
import Reactor

// Dividing the eviction between the cores: see `NodeEviction`. A core that is alone owes everything itself.
extension CoreMemory {
    // MARK: The survey

    /// Renews this core's part of the survey if its keys have changed enough, and while the node evicts, the shares too.
    mutating func surveyIfDue(_ shard: inout Shard, isEvicting: Bool, at moment: Moment) {
        guard coreCount > 1 else { return }
        let keys = shard.evictableCount
        guard
            eviction.surveyed.isOutdated(
                keys: keys, changes: shard.changes, isEvicting: isEvicting, at: moment.instant)
        else { return }
        shard.survey(EvictionSurvey.sampleCount(coreCount: coreCount), into: &eviction.sample)
        let (shared, core, sample, portionMax) = (node.eviction, id.index, eviction.sample, portionMax)
        let keysElsewhere = sharesHistory ? others.evictable : nil
        if let keysElsewhere { shard.exchangeHistory(with: shared.history, keysElsewhere: keysElsewhere) }
        let done: Void? = shared.survey.withLockIfAvailable { survey in
            survey.replace(core: core, keys: keys, sample: sample, at: moment.now)
            guard isEvicting else { return }
            if let keysElsewhere {
                let newcomers = survey.newcomers
                shared.history.setNewcomers(newcomers.count, of: newcomers.all)
                shard.exchangeHistory(with: shared.history, keysElsewhere: keysElsewhere)
            }
            let now = survey.latest
            let terms = survey.divide(keysPerVictim: shard.keysPerVictim, portionMax: portionMax) {
                shard.score(of: $0, at: now)
            }
            shared.publish(terms, shares: survey.shares)
        }
        eviction.surveyed =
            done == nil
            ? SurveyStamp()
            : SurveyStamp(keys: keys, changes: shard.changes, setShares: isEvicting, at: moment.instant)
    }

    var sharesHistory: Bool { coreCount > 1 && settings.policy == .allKeysS3FIFO }

    /// All cores together keep back at most a 256th of the limit.
    private var portionMax: Int { max(1, min(16 << 10, settings.limit / 256 / coreCount)) }

    /// Bytes of debt worth waking a core for. All cores together sleep over at most a 128th of the limit.
    var debtWorthWaking: Int { max(1, min(64 << 10, settings.limit / 128 / coreCount)) }

    // MARK: Dealing

    /// Deals out whole portions of what this core's writes have run up, so that the node owes no more than `most`.
    mutating func dealPending(atMost most: Int) {
        let portion = coreCount > 1 ? node.eviction.terms.portion : 1
        guard eviction.pending >= portion else { return }
        let due = eviction.pending / portion * portion
        eviction.pending -= due
        let bytes = min(due, most - node.eviction.owed)
        guard bytes > 0 else { return }
        node.eviction.announce(bytes)
        deal(bytes, portion: portion)
    }

    /// Deals out what the node is above its limit and no core owes yet. A large excess goes in rounds, each by fresh shares.
    mutating func dealExcess(of shard: borrowing Shard, at instant: Instant) {
        // In this order: a core publishes what it has freed before it settles its debt.
        let owed = node.eviction.owed
        readTotals()
        let pressure = pressure(of: shard)
        guard pressure.isOver else { return }
        let portion = coreCount > 1 ? node.eviction.terms.portion : 1
        let missing = min(pressure.excess, pressure.used / 32 + 1) - owed
        let isDealt = missing > 0 && node.eviction.announce(max(missing, portion), ifOwed: owed)
        if isDealt { deal(max(missing, portion), portion: portion) }
        // Now the smallest debt is worth a wake-up.
        guard isDealt || instant >= eviction.nextWakeUp else { return }
        eviction.nextWakeUp = instant.advanced(byMillis: 1)
        for core in 0..<coreCount where core != id.index && node.eviction.debt(of: CoreID(core)) > 0 {
            debtors.append(CoreID(core))
        }
    }

    /// Bound: `drawsMax` cores are told, whatever the amount.
    private mutating func deal(_ bytes: Int, portion: Int) {
        guard coreCount > 1 else { return _ = node.eviction.charge(id, bytes) }
        let chunk = max(portion, (bytes + Self.drawsMax - 1) / Self.drawsMax)
        var left = bytes
        while left >= portion, let core = node.eviction.drawCore(eviction.nextPlace()) {
            let yield = node.eviction.yield(of: core)
            let part = min(chunk * yield / VictimSizes.one, max(left, portion * yield / VictimSizes.one))
            let before = node.eviction.charge(core, part)
            if core != id, before < debtWorthWaking, before + part >= debtWorthWaking { debtors.append(core) }
            left -= part
        }
        guard left != 0 else { return }
        node.eviction.withdraw(left)
        if left < portion { eviction.pending = max(eviction.pending + left, -settings.limit / 64) }
    }

    private static var drawsMax: Int { 32 }
}
