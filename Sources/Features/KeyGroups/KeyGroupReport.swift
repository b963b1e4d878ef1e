import Hooks
import Keyspace
import Service
import Wire

/// One group on one core, or on all.
struct GroupFigures: Sendable {
    let rule: KeyGroupRule
    var held: Footprint
    var events: GroupEvents

    mutating func add(_ other: GroupFigures) {
        held.keys += other.held.keys
        held.expiring += other.held.expiring
        held.bytes += other.held.bytes
        events.hits += other.events.hits
        events.misses += other.events.misses
        events.writes += other.events.writes
        events.evicted += other.events.evicted
        events.expired += other.events.expired
        events.evictedIdleMillis &+= other.events.evictedIdleMillis
        events.recentIdleMillis += other.events.recentIdleMillis
        events.recentlyEvicted += other.events.recentlyEvicted
    }
}

/// What one core knows of the key groups and the curve.
package struct CoreGroupReport: Sendable {
    let groups: [GroupFigures]
    let isRecounting: Bool
    let limit: Int
    let curveObstacle: CurveStatus?
    let curve: CurveSample?
}

/// `INFO keygroups` and MEMORY CURVE: pure functions of the cores' reports.
package struct KeyGroupReport {
    private var groups: [GroupFigures]
    private let cores: [CoreGroupReport]
    /// A CONFIG SET has reached only some of the cores. The others are left out.
    private let isMixed: Bool

    package init(_ all: [CoreGroupReport]) {
        let (rules, limit) = (all[0].groups.map(\.rule), all[0].limit)
        cores = all.filter { $0.limit == limit && $0.groups.map(\.rule) == rules }
        isMixed = cores.count < all.count
        groups = all[0].groups
        for core in cores.dropFirst() {
            for group in groups.indices { groups[group].add(core.groups[group]) }
        }
    }

    /// Of some groups together.
    private func curve(of groups: Range<Int>) -> Result<HitRatioCurve, CurveStatus> {
        if let obstacle = cores[0].curveObstacle { return .failure(obstacle) }
        let samples = cores.compactMap(\.curve)
        guard !isMixed, samples.count == cores.count, let curve = HitRatioCurve(samples, groups: groups)
        else {
            return .failure(.tooLittleTraffic)
        }
        return .success(curve)
    }

    /// Of the groups with a `max` and without a key that may go, the one that is nearest to it.
    package func fullestGroup(unableToEvictBy policy: EvictionPolicy) -> (
        name: String, bytes: Int, maxBytes: Int
    )? {
        groups.filter { $0.rule.maxBytes > 0 && $0.held.evictable(by: policy) == 0 }
            .max {
                Double($0.held.bytes) / Double($0.rule.maxBytes) < Double($1.held.bytes)
                    / Double($1.rule.maxBytes)
            }
            .map { ($0.rule.name, $0.held.bytes, $0.rule.maxBytes) }
    }

    // MARK: INFO

    /// Empty without key groups and without the curve.
    package var infoLines: InfoLines {
        var lines = InfoLines()
        guard !groups.isEmpty else { return lines }
        for group in groups.dropFirst() + [groups[0]] {
            lines.field("keygroup_\(group.rule.name)", text(of: group))
        }
        lines.field("groups_recounting", isMixed || cores.contains(where: \.isRecounting) ? 1 : 0)
        switch curve(of: groups.indices) {
        case .failure(let status): lines.field("curve_status", status.rawValue)
        case .success(let curve):
            lines.field("curve_status", "ok")
            lines.field("curve_reads_per_sec", FixedText.decimals(curve.readsPerSecond, 2))
            for (size, ratio) in curve.hitRatios.enumerated() {
                let bytes = CurveSizes.bytes(at: size, limit: cores[0].limit)
                lines.field(
                    "curve_size_\(25 * CurveSizes.quarters[size])",
                    "bytes=\(bytes),hit_ratio=\(FixedText.decimals(ratio, 4))")
            }
        }
        return lines
    }

    private func text(of group: GroupFigures) -> String {
        let (events, rule) = (group.events, group.rule)
        let idle = Double(events.recentIdleMillis) / Double(max(1, events.recentlyEvicted)) / 1000
        let fields: [(String, any CustomStringConvertible)] = [
            ("keys", group.held.keys), ("bytes", group.held.bytes), ("hits", events.hits),
            ("misses", events.misses), ("writes", events.writes), ("evicted", events.evicted),
            ("expired", events.expired), ("evicted_idle_seconds", FixedText.decimals(idle, 1)),
            ("evicted_idle_seconds_sum", events.evictedIdleMillis / 1000), ("max", rule.maxBytes),
            ("reserved", rule.reservedBytes), ("prefix", PercentText.encoded(rule.prefix)),
        ]
        return fields.map { "\($0)=\($1)" }.joined(separator: ",")
    }

    // MARK: MEMORY CURVE

    /// - Parameter words: what follows the subcommand.
    package func writeCurve(_ words: [String], to reply: inout ReplyWriter) {
        guard words.count <= 1 else { return reply.error("ERR syntax error" as String) }
        var chosen = groups.indices
        if let name = words.first, cores[0].curveObstacle != .off {
            guard let group = groups.firstIndex(where: { $0.rule.name == name }) else {
                return reply.error("ERR no such key group" as String)
            }
            chosen = group..<group + 1
        }
        switch curve(of: chosen) {
        case .failure(let status): reply.error("ERR \(status.explanation)")
        case .success(let curve):
            reply.array(curve.hitRatios.count)
            for (size, ratio) in curve.hitRatios.enumerated() {
                reply.array(2)
                reply.integer(CurveSizes.bytes(at: size, limit: cores[0].limit))
                reply.double((ratio * 10_000).rounded() / 10_000)
            }
        }
    }
}
