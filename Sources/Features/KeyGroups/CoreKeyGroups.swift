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
        /// Cycles that a turn's slice of eviction may take.
        var evictionCycles: UInt64
        /// A replica only counts: its primary evicts for it.
        var isReplica: Bool

        package init(
            _ settings: KeyGroupSettings = KeyGroupSettings(), limit: Int = 0,
            eviction: EvictionRules = EvictionRules(), evictionCycles: UInt64 = .max, isReplica: Bool = false
        ) {
            (self.settings, self.limit, self.eviction) = (settings, limit, eviction)
            (self.evictionCycles, self.isReplica) = (evictionCycles, isReplica)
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

    /// Cores that have been handed a debt. Node empties it at the end of each turn.
    package var debtors: [CoreID] = []
    /// Whether this core enforces the limits of some group.
    package private(set) var hasLimits = false
    package private(set) var isInUse = false
    /// The smallest `max` of a group.
    package private(set) var maxBytesLeast = Int.max

    let id: CoreID
    let node: NodeKeyGroups
    private(set) var terms = Terms()
    private(set) var rules: [KeyGroupRule] = []
    /// Nil unless `hasLimits`.
    private(set) var board: GroupBoard?
    /// The groups that have limits.
    private(set) var limited: [Int] = []
    /// By group: this core's part of the board's totals.
    var published: [(bytes: Int, evictable: Int)] = []
    /// Where among `limited` the next slice of eviction begins, and among the cores' keys the next debt goes.
    var nextDebt = 0
    var place: UInt32 = 0
    private var reviewedAt = Instant.past
    private var isScanning = false

    /// Buckets that a turn scans after the groups have changed: about a thousand keys.
    private static var bucketsPerTurn: Int { 128 }
    /// The node's sampled reads after which older ones count half.
    private static var halfLife: Int { 16384 }

    package init(id: CoreID, node: NodeKeyGroups) { (self.id, self.node) = (id, node) }

    // MARK: Settings

    package mutating func apply(_ new: Terms, on shard: inout Shard, at now: UnixMillis) {
        guard new != terms else { return }
        let old = exchange(&terms, with: new)
        if new.rules != rules || new.isReplica != old.isReplica {
            leaveBoard()
            rules = new.rules
            shard.setKeyGroups(rules)
            joinBoard()
        }
        if new.curveObstacle != nil {
            shard.stopCurve()
        } else if !shard.hasCurve || new.limit != old.limit || new.eviction != old.eviction {
            shard.startCurve(at: now)
        }
        (isInUse, isScanning, reviewedAt) = (!rules.isEmpty, !rules.isEmpty, .past)
        for group in limited { review(group, on: &shard, mayEvict: false) }
    }

    private mutating func joinBoard() {
        limited = terms.isReplica ? [] : rules.indices.filter { rules[$0].isLimited }
        hasLimits = !limited.isEmpty
        maxBytesLeast = limited.map { rules[$0].maxBytes }.filter { $0 > 0 }.min() ?? .max
        board = hasLimits ? node.join(rules) : nil
        published = Array(repeating: (0, 0), count: rules.count)
    }

    private mutating func leaveBoard() {
        guard let board else { return }
        for group in limited {
            publish((0, 0), of: group, to: board.accounts[group])
            settleDebt(.max, to: board.accounts[group])
        }
        node.leave(rules)
    }

    // MARK: The loop

    /// Before the requests of a turn, while `hasLimits`: whether other cores have found a group too far above its `max`.
    package func beginTurn(of shard: inout Shard) {
        shard.isGroupStrained = board?.strainedCount.load(ordering: .relaxed) ?? 0 > 0
    }

    /// Whether the next turn must not wait.
    /// - Parameter mayEvict: false while data is loaded or clients are paused.
    package func hasWork(mayEvict: Bool) -> Bool {
        isScanning
            || mayEvict && board?.debtors[id.index].isSet.load(ordering: .sequentiallyConsistent) == true
    }

    /// A turn's background work, while `isInUse`.
    @inline(__always)
    package mutating func run(
        on shard: inout Shard, locks: some KeyLocks, mayEvict: Bool, use: @autoclosure () -> NodeUse,
        at moment: Moment
    ) {
        if moment.instant >= reviewedAt.advanced(byMillis: 1) {
            reviewAll(on: &shard, mayEvict: mayEvict, use: use(), at: moment)
        }
        if isScanning { scan(&shard, at: moment.now) }
        if hasLimits { enforceLimits(on: &shard, locks: locks, mayEvict: mayEvict, at: moment.now) }
    }

    private mutating func scan(_ shard: inout Shard, at now: UnixMillis) {
        if shard.isRecountingGroups {
            shard.recountGroups(buckets: Self.bucketsPerTurn)
        } else {
            shard.seedCurve(buckets: Self.bucketsPerTurn, at: now)
        }
        isScanning = shard.isRecountingGroups || shard.isSeedingCurve
    }

    /// Once a millisecond: follows what the other cores have done to the groups that have not changed here.
    private mutating func reviewAll(on shard: inout Shard, mayEvict: Bool, use: NodeUse, at moment: Moment) {
        reviewedAt = moment.instant
        for group in limited { review(group, on: &shard, mayEvict: mayEvict) }
        shard.tendGroups(halfLife: max(Self.halfLife / node.coreCount, Self.halfLife / 8), at: moment.now)
        if shard.isSeedingCurve { isScanning = true }
        if shard.hasCurve, !shard.isRecountingGroups { sizeCurve(of: &shard, use: use) }
    }

    /// Before the node evicts for a write: reserves have to be known as they are now.
    package mutating func reviewReserves(on shard: inout Shard, at instant: Instant) {
        guard hasLimits, instant >= reviewedAt.advanced(byMillis: 1) else { return }
        for group in limited where rules[group].reservedBytes > 0 {
            review(group, on: &shard, mayEvict: false)
        }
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
        guard let board else { return }
        for group in limited {
            let all = board.accounts[group].bytes.load(ordering: .relaxed)
            let share = part(Double(published[group].bytes), of: Double(all))
            let rule = rules[group]
            shard.setCurveLimits(
                ofGroup: group, max: rule.maxBytes > 0 ? Int(Double(rule.maxBytes) * share) : .max,
                reserved: Int(Double(rule.reservedBytes) * share))
        }
    }

    /// While there is next to nothing, every core has the same part.
    private func part(_ own: Double, of all: Double) -> Double {
        let prior = 4096.0
        return (own + prior) / (max(own, all) + prior * Double(node.coreCount))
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
