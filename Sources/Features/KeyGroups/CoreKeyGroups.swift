import Configuration
import Hooks
import Keyspace
import Reactor

/// One core's part in the key groups and the hit-ratio curve. Lives on that core.
package struct CoreKeyGroups {
    /// The settings that it follows.
    package struct Terms: Equatable, Sendable {
        var settings: KeyGroupSettings
        /// `maxmemory`; 0 for none.
        var limit: Int
        var eviction: EvictionRules
        var isReplica: Bool

        package init(
            _ settings: KeyGroupSettings = KeyGroupSettings(), limit: Int = 0,
            eviction: EvictionRules = EvictionRules(), isReplica: Bool = false
        ) {
            (self.settings, self.limit, self.eviction) = (settings, limit, eviction)
            self.isReplica = isReplica
        }

        /// With `other`; empty while there is nothing to count.
        var rules: [KeyGroupRule] {
            settings.groups.isEmpty && !settings.hasCurve ? [] : [.other] + settings.groups
        }

        /// Why there is no curve; nil if there is one.
        var curveObstacle: CurveStatus? {
            if !settings.hasCurve { return .off }
            if isReplica { return .replica }
            return limit == 0 ? .noLimit : eviction.policy == .noEviction ? .noEviction : nil
        }
    }

    /// The memory that counts toward `maxmemory`, on all cores.
    package struct NodeUse {
        let bytes: Int
        /// The part that does not grow with the keys.
        let clientBytes: Int

        package init(bytes: Int, clientBytes: Int) { (self.bytes, self.clientBytes) = (bytes, clientBytes) }
    }

    package private(set) var isInUse = false
    /// The next turn must not wait.
    package private(set) var isScanning = false

    private let coreCount: Int
    private var terms = Terms()
    private var rules: [KeyGroupRule] = []
    private var reviewedAt = Instant.past

    /// Buckets that a turn scans after the groups have changed: about a thousand keys.
    private static var bucketsPerTurn: Int { 128 }
    /// The node's sampled reads after which older ones count half.
    private static var halfLife: Int { 16384 }

    package init(coreCount: Int) { self.coreCount = coreCount }

    // MARK: Settings

    package mutating func apply(_ new: Terms, on shard: inout Shard, at now: UnixMillis) {
        guard new != terms else { return }
        let old = exchange(&terms, with: new)
        if new.rules != rules {
            rules = new.rules
            shard.setKeyGroups(rules)
        }
        if new.curveObstacle != nil {
            shard.stopCurve()
        } else if !shard.hasCurve || new.limit != old.limit || new.eviction != old.eviction {
            shard.startCurve(at: now)
        }
        (isInUse, isScanning, reviewedAt) = (!rules.isEmpty, !rules.isEmpty, .past)
    }

    // MARK: The loop

    /// A turn's background work, while `isInUse`.
    @inline(__always)
    package mutating func run(on shard: inout Shard, use: @autoclosure () -> NodeUse, at moment: Moment) {
        if moment.instant >= reviewedAt.advanced(byMillis: 1) { review(on: &shard, use: use(), at: moment) }
        if isScanning { scan(&shard, at: moment.now) }
    }

    private mutating func scan(_ shard: inout Shard, at now: UnixMillis) {
        if shard.isRecountingGroups {
            shard.recountGroups(buckets: Self.bucketsPerTurn)
        } else {
            shard.seedCurve(buckets: Self.bucketsPerTurn, at: now)
        }
        isScanning = shard.isRecountingGroups || shard.isSeedingCurve
    }

    /// Once a millisecond.
    private mutating func review(on shard: inout Shard, use: NodeUse, at moment: Moment) {
        reviewedAt = moment.instant
        shard.tendGroups(halfLife: max(Self.halfLife / coreCount, Self.halfLife / 8), at: moment.now)
        if shard.isSeedingCurve { isScanning = true }
        if shard.hasCurve, !shard.isRecountingGroups { sizeCurve(of: &shard, use: use) }
    }

    // MARK: The curve

    /// The node evicts as one cache, so a shard's part of any size is taken to be the part that it has now.
    private func sizeCurve(of shard: inout Shard, use: NodeUse) {
        let own = Double(shard.groupedBytes)
        let share = part(own, of: Double(use.bytes - use.clientBytes))
        for size in 0..<CurveSizes.count {
            // A busy node settles just below its limit.
            let usable = 0.99 * Double(CurveSizes.bytes(at: size, limit: terms.limit))
            let capacity = own + (usable - Double(use.bytes)) * share
            shard.setCurveCapacity(Int(min(max(0, capacity), 0x1p62)), at: size)
        }
        for group in rules.indices where rules[group].isLimited {
            let share = part(
                Double(shard.footprint(ofGroup: group).bytes), of: Double(shard.nodeBytes(ofGroup: group)))
            let rule = rules[group]
            shard.setCurveLimits(
                ofGroup: group, max: rule.maxBytes > 0 ? Int(Double(rule.maxBytes) * share) : .max,
                reserved: Int(Double(rule.reservedBytes) * share))
        }
    }

    /// While there is next to nothing, every core has the same part.
    private func part(_ own: Double, of all: Double) -> Double {
        let prior = 4096.0
        return (own + prior) / (max(own, all) + prior * Double(coreCount))
    }

    // MARK: Reports

    package func report(of shard: borrowing Shard, at now: UnixMillis) -> CoreGroupReport {
        CoreGroupReport(
            groups: rules.indices.map {
                GroupFigures(
                    rule: rules[$0], held: shard.footprint(ofGroup: $0), events: shard.events(ofGroup: $0))
            },
            isRecounting: shard.isRecountingGroups, limit: terms.limit, curveObstacle: terms.curveObstacle,
            curve: shard.curveSample(at: now))
    }
}
