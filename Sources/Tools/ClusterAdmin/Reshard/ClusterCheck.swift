import Wire

/// `coronet cluster check`: the problems and warnings of `status`, unfinished migrations, misplaced keys and imbalance.
package struct ClusterCheck {
    private var problems: [String]
    private let warnings: [String]
    private let outages: [ClusterStatus.Outage]
    /// A warning fails the check too.
    private let isStrict: Bool
    private var notes: [String] = []

    package init(asking member: NodeAddress, isStrict: Bool, client: AdminClient) throws {
        self.isStrict = isStrict
        let survey = try ClusterSurvey(asking: member, client: client)
        let (owners, primaries) = (survey.owners, survey.primaries)
        let totalWeight = primaries.reduce(0) { $0 + $1.capacity.weight }
        var status = survey.status
        status.compareMembers(client: client)
        outages = try status.advice(client: client)
        (problems, warnings) = (
            status.allProblems, status.warnings + (try Self.adviceOnMap(of: survey, client: client))
        )
        for node in primaries {
            let leaving = Set(survey.unfinished.filter { $0.source == node.id }.flatMap(\.slots))
            if !leaving.isEmpty {
                notes.append("\(node.address) is moving \(counted(leaving.count, "slot"))")
            }
            let foreign = owners.indices.filter { owners[$0] != node.id && !leaving.contains($0) }
            // The node's own slots are fewer. The others are counted only if those do not account for all its keys.
            let slots = node.state.keyCount > 0 ? Array(node.member.slots.joined()) : []
            let own = try client.keyCounts(in: slots, on: node.address).reduce(0, +)
            let total = try client.request(["DBSIZE"], on: node.address).text
            let strays = try client.keyCounts(in: total == String(own) ? [] : foreign, on: node.address)
                .reduce(0, +)
            if strays > 0 {
                problems.append(
                    "\(node.address) holds \(counted(strays, "key")) in slots that it does not own")
            }
            let (owned, share) = (node.member.slotCount, Slot.count * node.capacity.weight / totalWeight)
            // The weight of an owner that does not answer is unknown.
            if status.hasAllOwners, abs(owned - share) > max(node.capacity.stripeWidth, share / 20) {
                notes.append(
                    "\(node.address) owns \(counted(owned, "slot")); its share by weight is \(share)")
            }
            if owned > 0, survey.replicas(of: node.id).isEmpty {
                notes.append("\(node.address) has no replica")
            }
        }
    }

    /// Clients that keep the map fetch it rarely. Those that fetch it for every page view spend most of their time on a large one.
    private static func adviceOnMap(of survey: ClusterSurvey, client: AdminClient) throws -> [String] {
        let slots = survey.primaries.map(\.member.slots)
        guard slots.joined().count > max(SlotLayout.smallMapRanges, slots.count) else { return [] }
        for node in survey.nodes {
            let fields = NodeState.fields(
                of: try client.request(["INFO", "commandstats"], on: node.address).text)
            let calls = ["slots", "shards", "nodes"].reduce(0) {
                $0
                    + (NodeState.count(NodeState.parts(of: fields["cmdstat_cluster|\($1)"] ?? "")["calls"])
                        ?? 0)
            }
            guard calls >= max(1000, 5 * (node.state.number("uptime_in_seconds") ?? 0)) else { continue }
            return [
                "clients have fetched the slot map of \(slots.joined().count) ranges \(calls) times from \(node.address); "
                    + "`coronet cluster rebalance \(node.address) --placement ranges` makes it small"
            ]
        }
        return []
    }

    package var hasPassed: Bool { problems.isEmpty && (!isStrict || warnings.isEmpty) }

    /// - Parameter login: the options with which redis-cli reaches the nodes.
    package func lines(login: [String]) -> [String] {
        func commands(for problem: String) -> [String] {
            outages.filter { $0.text == problem }.flatMap(\.commands).map { node, words in
                "  Run: "
                    + (["redis-cli", "-h", node.host, "-p", "\(node.port)"] + login + words).shellCommand
            }
        }
        let verdict =
            hasPassed
            ? "OK: all nodes agree, and every slot has one owner."
            : problems.isEmpty
                ? "Found \(counted(warnings.count, "warning")), and --strict allows none."
                : "Found \(counted(problems.count, "problem"))."
        return notes.map { "Note: \($0)" } + warnings.map { "Warning: \($0)" }
            + problems.flatMap { ["Problem: \($0)"] + commands(for: $0) } + [verdict]
    }
}
