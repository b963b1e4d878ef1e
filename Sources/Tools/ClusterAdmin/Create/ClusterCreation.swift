import Wire

/// `coronet cluster create`: joins empty nodes into a cluster.
package struct ClusterCreation {
    private let client: AdminClient
    private let plan: CreationPlan

    /// Reads and checks all nodes, and changes none.
    package init(nodes: [NodeAddress], replicas: Int, layout: SlotLayout = .ring, client: AdminClient) throws
    {
        _ = try CreationPlan.primaryCount(nodes: nodes.count, replicas: replicas)
        let candidates = try nodes.map {
            try Candidate(address: $0, ip: client.ip(of: $0), state: client.state(of: $0))
        }
        self.client = client
        plan = try CreationPlan(candidates, replicas: replicas, layout: layout)
        for group in plan.groups where !group.replicas.isEmpty { try checkPasswords(in: group) }
    }

    package var planLines: [String] { plan.lines + [""] + plan.warnings.map { "Warning: \($0)." } }

    /// Carries out the steps that are missing. Returns once all nodes agree and every replica is in sync.
    ///
    /// - Parameter timeoutSeconds: For each of the two waits.
    package func apply(timeoutSeconds: Int, say: (String) -> Void) throws {
        say("Assigning slots and joining the nodes...")
        try assignSlots()
        try join(timeoutSeconds: timeoutSeconds)
        for group in plan.groups {
            for replica in group.replicas where replica.state.view.myself.primaryID == nil {
                try client.run(["CLUSTER", "REPLICATE", group.primary.id], on: replica.address)
            }
        }
        let nodes = plan.nodes
        let addresses = Dictionary(uniqueKeysWithValues: nodes.map { ($0.id, $0.address) })
        say("Waiting for the cluster to become ready...")
        try client.wait(for: "the cluster to become ready", seconds: timeoutSeconds) {
            try ClusterStatus(asking: nodes[0].address, client: client, addresses: addresses).problems.first
        }
        let primaries = counted(plan.groups.count, "primary", "primaries")
        say(
            "Cluster ready: \(primaries), \(counted(nodes.count - plan.groups.count, "replica")), \(Slot.count) slots."
        )
    }

    /// After a failover any member of a group may have to log in to any other.
    private func checkPasswords(in group: CreationPlan.Group) throws {
        let settings = try group.nodes.map {
            try client.settings(["requirepass", "masterauth", "masteruser"], of: $0.address)
        }
        let required = settings.compactMap { $0?["requirepass"] }.filter { !$0.isEmpty }
        for (node, own) in zip(group.nodes, settings) {
            guard let own, own["masteruser", default: ""].isEmpty else { continue }
            if required.contains(where: { $0 != own["masterauth"] }) {
                throw AdminError(
                    "\(node.address) could not replicate: set masterauth to the value of requirepass on every node"
                )
            }
        }
    }

    /// Distinct config epochs spare the nodes from resolving collisions. They can be set only before the nodes meet.
    private func assignSlots() throws {
        for (index, node) in plan.nodes.enumerated()
        where node.state.view.myself.configEpoch == 0 && node.state.number("cluster_known_nodes") == 1 {
            try client.run(["CLUSTER", "SET-CONFIG-EPOCH", String(index + 1)], on: node.address)
        }
        for group in plan.groups where group.primary.state.view.myself.slots.isEmpty {
            let ends = group.slots.flatMap { [String($0.lowerBound), String($0.upperBound)] }
            try client.run(["CLUSTER", "ADDSLOTSRANGE"] + ends, on: group.primary.address)
        }
    }

    /// Gossip alone would take several rounds, so each poll introduces every node to a few that it does not know yet.
    /// That also repeats a handshake that has timed out.
    private func join(timeoutSeconds: Int) throws {
        let nodes = plan.nodes
        try client.wait(for: "the nodes to meet", seconds: timeoutSeconds) {
            var obstacle: String?
            for node in nodes {
                let known = Set(try client.view(from: node.address).members.map(\.id))
                for peer in nodes.filter({ !known.contains($0.id) }).prefix(8) {
                    let bus = NodeAddress(host: peer.announced.host, port: peer.state.view.myself.busPort)
                    try client.run(try peer.meetCommand(), on: node.address)
                    obstacle =
                        obstacle
                        ?? "\(node.address) has not reached the cluster bus of \(peer.address) at \(bus)"
                }
            }
            return obstacle
        }
    }
}
