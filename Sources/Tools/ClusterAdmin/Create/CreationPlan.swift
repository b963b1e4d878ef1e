import Wire

/// The roles and slots of a new cluster. Pure: the same nodes in the same order give the same plan.
struct CreationPlan {
    struct Group {
        var primary: Candidate
        var replicas: [Candidate]
        var slots: [ClosedRange<Int>]

        var nodes: [Candidate] { [primary] + replicas }
    }

    static let nodesMax = 1000

    let groups: [Group]

    var nodes: [Candidate] { groups.flatMap(\.nodes) }

    /// Throws unless every node is new, or in a state that an interrupted run of this plan leaves behind.
    init(_ nodes: [Candidate], replicas: Int, layout: SlotLayout = .ring) throws {
        let count = try Self.primaryCount(nodes: nodes.count, replicas: replicas)
        try Self.checkAddresses(of: nodes)
        let members = ReplicaPlacement.groups(of: nodes.map(\.site), count: count).map {
            $0.map { nodes[$0] }
        }
        let slots = SlotPlacement(members.map { $0[0].capacity }, layout: layout).slots
        groups = zip(members, slots).map { Group(primary: $0[0], replicas: Array($0.dropFirst()), slots: $1) }
        try checkNodesAreUnused()
        if let empty = groups.first(where: \.slots.isEmpty) {
            throw AdminError(
                "\(empty.primary.address) would get no slots; raise its cluster-weight or lower cluster-stripe-width"
            )
        }
    }

    static func primaryCount(nodes: Int, replicas: Int) throws -> Int {
        guard nodes <= nodesMax else { throw AdminError("a cluster has at most \(nodesMax) nodes") }
        guard (0..<nodesMax).contains(replicas) else {
            throw AdminError("--replicas must be from 0 to \(nodesMax - 1)")
        }
        guard nodes > replicas else {
            throw AdminError(
                "--replicas \(replicas) needs \(counted(replicas + 1, "node")) per primary; \(nodes) given")
        }
        return nodes / (replicas + 1)
    }

    var lines: [String] {
        var rows = [["NODE", "ROLE", "ZONE", "CORES", "WEIGHT", "SLOTS"]]
        for group in groups {
            let slotCount = group.slots.reduce(0) { $0 + $1.count }
            for node in group.nodes {
                let isPrimary = node.id == group.primary.id
                let zone = node.state.zone.isEmpty ? "-" : node.state.zone
                let role = isPrimary ? ["\(node.address)", "primary"] : ["  \(node.address)", "replica"]
                let sizes = [
                    "\(node.capacity.cores)", "\(node.capacity.weight)", isPrimary ? "\(slotCount)" : "-",
                ]
                rows.append(role + [zone] + sizes)
            }
        }
        return tableLines(rows)
    }

    /// Failures that the cluster would not survive, uneven load, and settings that could not be read.
    var warnings: [String] {
        var warnings = nodes.filter { $0.state.settings == nil }.map {
            "\($0.address) does not allow CONFIG GET; assuming the default zone, weight and stripe width"
        }
        let cramped = groups.count { group in
            let node = group.primary.capacity
            return node.stripeWidth > 1 && group.slots.joined().count < 4 * node.stripeWidth * node.cores
        }
        if cramped > 0 {
            warnings.append(
                "\(counted(cramped, "primary", "primaries")) would own fewer than 4 stripes per core, which loads cores unevenly; lower cluster-stripe-width"
            )
        }
        guard nodes.count > groups.count else {
            return warnings + ["there are no replicas, so a failed node cannot be replaced (see --replicas)"]
        }
        if groups.count < 3 { warnings.append("automatic failover needs at least 3 primaries") }
        let shards = groups.map {
            Exposure.Shard(
                name: "\($0.primary.address)", primary: $0.primary.site, replicas: $0.replicas.map(\.site))
        }
        return warnings + Exposure.warnings(shards)
    }

    private static func checkAddresses(of nodes: [Candidate]) throws {
        var seen: [String: NodeAddress] = [:]
        for node in nodes {
            if let earlier = seen.updateValue(node.address, forKey: node.id) {
                throw AdminError("\(earlier) and \(node.address) are the same node (ID \(node.id))")
            }
        }
        if let local = nodes.first(where: \.announced.isLoopback),
            let remote = nodes.first(where: { !$0.announced.isLoopback })
        {
            throw AdminError(
                "\(local.address) is a loopback address and \(remote.address) is not; use addresses that all nodes can reach"
            )
        }
    }

    private func checkNodesAreUnused() throws {
        let ids = Set(nodes.map(\.id))
        for group in groups {
            for node in group.nodes {
                let now = node.state.view.myself
                let hasItsRole =
                    node.id == group.primary.id
                    ? !now.slots.isEmpty && now.slots == group.slots : now.primaryID == group.primary.id
                let problem: String
                if let stranger = node.state.view.members.first(where: { !ids.contains($0.id) }) {
                    problem = "is already in a cluster with \(stranger.address)"
                } else if hasItsRole {
                    continue
                } else if now.primaryID != nil {
                    problem = "is already a replica"
                } else if !now.slots.isEmpty {
                    problem = "already owns \(counted(now.slotCount, "slot"))"
                } else if node.state.keyCount > 0 {
                    problem = "holds \(counted(node.state.keyCount, "key"))"
                } else {
                    continue
                }
                throw AdminError(
                    "\(node.address) \(problem); use an empty node, or erase this one with FLUSHALL and CLUSTER RESET HARD"
                )
            }
        }
    }
}
