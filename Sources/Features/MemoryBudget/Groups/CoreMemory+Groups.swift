import Bounds
import Hooks
import Keyspace
import Reactor

// The limits of key groups. A `max` is an `Evictor` over the group's keys. A reserve is a floor, which the shard keeps in the node's eviction.
extension CoreMemory {
    /// Groups that the rotation looks at in a millisecond.
    private static var groupsPerRotation: Int { Bound.varied(32, atLeast: 1) }

    /// Takes over the shard's rules if they are new.
    package mutating func followGroups(of shard: inout Shard, isEnforcing: Bool, at instant: Instant) {
        defer { groups.areEnforced = isEnforcing && groups.isInUse }
        guard shard.keyGroupGeneration != groups.generation else { return }
        if groups.isCountedHere { groups.shared?.countedCores.subtract(1, ordering: .relaxed) }
        for group in groups.limited { groups.evictors[group]?.leave() }
        if groups.isInUse { node.groups.leave(groups.rules) }
        let rules = shard.keyGroupRules
        groups = GroupLimits()
        (groups.rules, groups.generation) = (rules, shard.keyGroupGeneration)
        groups.limited = rules.indices.filter { rules[$0].isLimited }
        (groups.isInUse, whole.publishesKeys) = (!groups.limited.isEmpty, !groups.limited.isEmpty)
        guard groups.isInUse else { return }
        let shared = node.groups.join(rules)
        (groups.shared, groups.isDue, groups.areIncomplete) = (shared, rules.map { _ in false }, true)
        groups.evictors = rules.indices.map { group in
            shared.groups[group].map { Evictor(id: id, scope: .group(group), shared: $0.eviction) }
        }
        applyToGroups(on: &shard, at: instant)
    }

    mutating func applyToGroups(on shard: inout Shard, at instant: Instant) {
        for group in groups.limited {
            let rule = groups.rules[group]
            groups.evictors[group]?.apply(
                settings.limited(to: rule.maxBytes), reserve: rule.reservedBytes, on: shard, at: instant)
            review(group, on: &shard)
            groups.enqueue(group)
        }
    }

    /// Whether any core has found a group above its `max`.
    func followStrain(on shard: inout Shard) {
        shard.isGroupStrained =
            groups.areEnforced && groups.shared?.overCount.load(ordering: .relaxed) ?? 0 > 0
    }

    /// Bytes by which a shard may grow before its groups have to be reviewed.
    package var leastGrowthStepOfGroups: Int {
        groups.limited.reduce(.max) { least, group in
            let most = groups.rules[group].maxBytes
            return most == 0 ? least : min(least, Thresholds(most, cores: coreCount).growthStep)
        }
    }

    /// Publishes this core's part of a group, and tells the shard what follows from the total. Returns whether that is above the `max`.
    @discardableResult
    package mutating func review(_ group: Int, on shard: inout Shard) -> Bool {
        groups.evictors[group]?.readTotals()
        groups.evictors[group]?.publish(shard)
        let (held, elsewhere) = (
            shard.footprint(ofGroup: group).bytes, groups.evictors[group]?.usedBytesOfOthers ?? 0
        )
        let (most, reserved, total) = (
            groups.rules[group].maxBytes, groups.rules[group].reservedBytes, held + elsewhere
        )
        // Each core may lose its part of what the group has beyond its reserve.
        let floor =
            reserved == 0
            ? -1
            : total <= reserved
                ? held + reserved - total : Int(Double(held) * Double(reserved) / Double(total))
        let ceiling = most == 0 ? .max : most - elsewhere
        // Cores that all grow fast would otherwise each take the room that is free.
        let alarm =
            most == 0 || coreCount == 1
            ? ceiling : min(ceiling, held + Thresholds(most, cores: coreCount).growthStep)
        shard.setBounds(ofGroup: group, floor: floor, ceiling: ceiling, alarm: alarm, elsewhere: elsewhere)
        let isOver = most > 0 && total > most
        groups.shared?.setOver(isOver, group: group)
        return isOver
    }

    // MARK: The loop

    func groupsDeadline(at instant: Instant) -> Instant? {
        guard let shared = groups.shared, groups.areEnforced, settings.policy != .noEviction else {
            return nil
        }
        if hasGroupWork { return .past }
        return shared.overCount.load(ordering: .relaxed) > 0
            ? instant.advanced(byMillis: EvictionWork.lookMillis) : nil
    }

    package var hasGroupWork: Bool { !groups.due.isEmpty || groups.shared?.bells.hasRung(on: id) == true }

    /// The turn's work while `groups.isInUse`.
    /// - Parameters:
    ///   - pace: nil while no key may go.
    ///   - isPaused: the reason is a client pause. What comes in then is from writes that were under way, and they are charged for it.
    package mutating func tendGroups(
        on shard: inout Shard, locks: some KeyLocks, pace: EvictionPace?, isPaused: Bool = false,
        at moment: Moment
    ) {
        // Before the other cores hear of it, and evict for it.
        if pace != nil, let victim = shard.outgrownKey() {
            guard !locks.isInUse(hash: shard.hash(of: victim).rawValue) else { return }
            shard.evict(victim)
        }
        reviewChangedGroups(on: &shard)
        rotate(on: &shard, at: moment.instant)
        answerBells(dropsDebts: pace == nil)
        if !groups.due.isEmpty {
            runSlices(on: &shard, locks: locks, pace: pace, isPaused: isPaused, at: moment)
        }
        followRecounts(on: &shard)
        followStrain(on: &shard)
    }

    /// Call it after the changed groups have been published.
    private mutating func followRecounts(on shard: inout Shard) {
        if !groups.isCountedHere, !shard.isRecountingGroups {
            groups.isCountedHere = true
            groups.shared?.countedCores.add(1, ordering: .releasing)
        }
        let isComplete = groups.shared?.countedCores.load(ordering: .acquiring) == coreCount
        guard exchange(&groups.areIncomplete, with: !isComplete), isComplete else { return }
        for group in groups.limited { review(group, on: &shard) }
    }

    /// The groups that have changed lately, are above their `max`, and have keys to evict.
    package mutating func overfullGroups(on shard: inout Shard) -> [Int] {
        guard groups.areEnforced, shard.isGroupStrained else { return [] }
        reviewChangedGroups(on: &shard)
        var overfull: [Int] = []
        for group in groups.due
        where review(group, on: &shard) && hasKeysToEvict(in: .group(group), with: shard) {
            overfull.append(group)
        }
        return overfull
    }

    package mutating func reviewChangedGroups(on shard: inout Shard) {
        while let group = shard.takeChangedGroup() {
            review(group, on: &shard)
            groups.enqueue(group)
        }
    }

    /// Follows what the other cores have done to the groups that have not changed here.
    package mutating func rotate(on shard: inout Shard, at instant: Instant) {
        guard instant >= groups.nextRotation else { return }
        groups.nextRotation = instant.advanced(byMillis: 1)
        for _ in 0..<min(groups.limited.count, Self.groupsPerRotation) {
            groups.nextInRotation = (groups.nextInRotation + 1) % groups.limited.count
            let group = groups.limited[groups.nextInRotation]
            if review(group, on: &shard), hasKeysToEvict(in: .group(group), with: shard) {
                groups.enqueue(group)
            }
        }
    }

    private mutating func answerBells(dropsDebts: Bool) {
        var bits = groups.shared?.bells.answer(on: id) ?? 0
        while bits != 0 {
            for group in stride(from: bits.trailingZeroBitCount, to: groups.rules.count, by: 64)
            where groups.evictors[group]?.shared.debt(of: id) ?? 0 > 0 {
                if dropsDebts { groups.evictors[group]?.dropDebts() } else { groups.enqueue(group) }
            }
            bits &= bits - 1
        }
    }

    private mutating func runSlices(
        on shard: inout Shard, locks: some KeyLocks, pace: EvictionPace?, isPaused: Bool, at moment: Moment
    ) {
        let end = Cycles.now() &+ Cycles.ticks(micros: EvictionWork.microsPerTurn)
        // Only reserved keys may be left for `maxmemory`: see `evictOwnKeys`.
        let isNodeFull = whole.pressure(of: shard).isOver
        var count = 0
        repeat {
            let group = groups.due[count]
            withEvictor(of: .group(group)) { evictor in
                evictor.readTotals()
                guard let pace else {
                    evictor.surveyIfDue(&shard, isEvicting: false, at: moment)
                    if !isPaused { evictor.forgetGrowth(of: shard) }
                    return evictor.dropDebts()
                }
                let keepsDebts = isNodeFull && evictor.shared.owed > 0
                evictor.evictAhead(on: &shard, locks: locks, pace: pace, keepsDebts: keepsDebts, at: moment)
            }
            review(group, on: &shard)
            count += 1
        } while count < groups.due.count && Cycles.now() < end
        let isAlone = coreCount == 1 || settings.policy == .noEviction
        groups.finish(count) { $0.work.isBehind || !isAlone && $0.work.surveyed.at == nil }
    }

    // MARK: Values that move between cores

    /// A value has come from another shard, which still has it, so it must not count twice against its group's limits.
    /// - Returns: what ends that, on any core and whatever the rules are by then. The source has to `reviewChangedGroups` first.
    package mutating func beginMove(_ move: GroupMove) -> @Sendable () -> Void {
        let (shared, bytes) = (groups.evictors[move.group]?.shared, move.bytes)
        shared?.movingBytes.add(bytes, ordering: .relaxed)
        groups.evictors[move.group]?.work.movedInThisTurn += bytes
        return { shared?.endMove(of: bytes) }
    }

    // MARK: Reserves

    /// The node is above `maxmemory`, and all keys that could go are reserved. Then a group pays for its own write, and not for the
    /// excess, which others may have caused. Only a small one, as rounding leaves it, is worked off too.
    mutating func evictOwnKeys(for write: PendingWrite, on shard: inout Shard, at moment: Moment)
        -> WriteVerdict
    {
        guard let (group, kind) = write.payer else { return .refuse }
        let relief = Relief(hasVictims: hasKeysToEvict(in: .group(group), with: shard))
        let strain = whole.strainWithoutEviction(on: shard)
        let verdict = WriteVerdict(for: PendingWrite(kind), at: strain, under: settings.policy, with: relief)
        guard verdict == .go else { return verdict }
        let (excess, near) = (whole.pressure(of: shard).excess, whole.thresholds.lag)
        let wanted = write.bytes + (excess <= near ? min(excess, write.bytes) : 0)
        let isDealt = withEvictor(of: .group(group)) {
            $0.demand(wanted, unlessOwing: near, on: &shard, at: moment)
        }
        return isDealt == true || !write.kind.mayWait ? .go : .wait
    }
}
