import Glibc
import Service
import Wire

/// What `coronet cluster add | remove | rebalance | replace` will do. Making a plan changes nothing, and leaves out the steps that
/// an interrupted run has completed.
package struct ChangePlan {
    package enum Measure: String, CaseIterable, Sendable { case ring, memory, load, zone }

    enum Step {
        case join(Candidate)
        case move([SlotMove])
        case replicate(Candidate, primary: Candidate)
        case adopt(Candidate, slotsOf: ClusterView.Member)
        case forget(ClusterView.Member)
        case reset(Candidate)
        case handOver(from: Candidate, to: Candidate)
    }

    let client: AdminClient
    let survey: ClusterSurvey
    /// The members that answer, and the node that joins.
    private(set) var nodes: [Candidate]
    private(set) var steps: [Step] = []
    var warnings: [String] = []

    private init(asking member: NodeAddress, client: AdminClient) throws {
        self.client = client
        survey = try ClusterSurvey(asking: member, client: client)
        nodes = survey.nodes
    }

    package var isEmpty: Bool { steps.isEmpty }

    /// - Parameter primaryName: for a replica; by default the primary with the fewest.
    /// - Parameter takesSlots: for a primary; without slots it can get its replicas first.
    package init(
        adding address: NodeAddress, to member: NodeAddress, asReplica: Bool, of primaryName: String?,
        takesSlots: Bool = true, client: AdminClient
    ) throws {
        try self.init(asking: member, client: client)
        let new = try admit(address)
        if let primaryName {
            guard
                let primary = survey.primaries.first(where: {
                    $0.id == survey.entry(named: primaryName)?.member.id
                })
            else {
                throw AdminError("\(primaryName) is not a reachable primary of the cluster")
            }
            try replicate(new, primary)
        } else if asReplica {
            if new.member.primaryID == nil { try replicate(new, survey.primary(for: new, needsSlots: false)) }
        } else {
            guard new.member.primaryID == nil else {
                throw AdminError("\(address) is a replica; remove it from the cluster first")
            }
            guard takesSlots else { return }
            let primaries = survey.primaries.filter { !$0.member.slots.isEmpty && $0.id != new.id } + [new]
            try move(shareMoves(among: primaries).filter { $0.target == new.id })
        }
    }

    /// - Parameter member: needed if the node does not answer.
    package init(removing name: String, via member: NodeAddress?, client: AdminClient) throws {
        try self.init(asking: member ?? NodeAddress(parsing: name), client: client)
        guard let entry = survey.entry(named: member == nil ? survey.status.view.myself.id : name) else {
            throw AdminError("\(name) is not a member of the cluster")
        }
        let id = entry.member.id
        if survey.status.entries.count == 1, entry.member.slots.isEmpty { return }
        guard entry.state != nil || entry.member.slots.isEmpty else {
            throw AdminError(
                "\(name) owns slots and does not answer; wait for a failover, or use `coronet cluster replace \(name) NEW --via \(survey.status.askedNode)`"
            )
        }
        if !entry.member.slots.isEmpty
            || survey.unfinished.contains(where: { $0.source == id || $0.target == id })
        {
            let primaries = survey.primaries
            guard primaries.count > 1 else { throw AdminError("\(name) is the only primary") }
            let serving = primaries.filter { !$0.member.slots.isEmpty || $0.id == id }
            if serving.count <= 3 { warnings.append("automatic failover needs at least 3 primaries") }
            try move(
                shareMoves(among: serving.count > 1 ? serving : primaries, emptying: id).filter {
                    $0.source == id
                })
        }
        var planned: [String] = []
        for replica in survey.replicas(of: id) {
            let primary = try survey.primary(for: replica, besides: id, planned: planned)
            planned.append(primary.id)
            try replicate(replica, primary)
        }
        forget(entry.member)
        if entry.state != nil { steps.append(.reset(try node(id))) }
    }

    package init(
        rebalancing member: NodeAddress, by measure: Measure, layout: SlotLayout? = nil, client: AdminClient
    ) throws {
        try self.init(asking: member, client: client)
        try survey.requireAllOwners()
        let primaries = survey.primaries
        if measure == .zone {
            guard survey.unfinished.isEmpty else {
                throw AdminError(
                    "slots are moving; `coronet cluster rebalance \(member)` without --by finishes that")
            }
            let better = survey.betterPrimaries
            steps = primaries.compactMap { old in better[old.id].map { .handOver(from: old, to: $0) } }
        } else if measure == .ring {
            try move(shareMoves(among: primaries, layout: layout))
        } else {
            let costs = try slotCosts(by: measure)
            try move(
                SlotMove.byCost(
                    costs, owners: survey.owners, ids: primaries.map(\.id),
                    primaries: primaries.map(\.capacity)))
        }
    }

    /// - Parameter member: needed unless the new node has joined already.
    package init(
        replacing name: String, with address: NodeAddress, via member: NodeAddress?, client: AdminClient
    ) throws {
        try self.init(asking: member ?? address, client: client)
        guard let entry = survey.entry(named: name) else {
            throw AdminError(
                member == nil
                    ? "\(address) does not know \(name); name a working member with --via"
                    : "\(name) is not a member; `coronet cluster status \(survey.status.askedNode)` lists addresses and IDs"
            )
        }
        guard entry.state == nil else {
            throw AdminError(
                "\(name) still answers; use `coronet cluster add \(address) \(entry.member.address)`, then `coronet cluster remove \(entry.member.address)`"
            )
        }
        let (dead, new) = (entry.member, try admit(address))
        if !dead.slots.isEmpty {
            if let replica = survey.replicas(of: dead.id).first {
                throw AdminError(
                    "\(replica.address) is a replica of \(name), and has \(counted(replica.state.keyCount, "key"))"
                        + (replica.state.hasNeverSynced
                            ? "; it has not synced, so start \(name) if you can" : "; wait for the failover")
                        + ", or send the replica CLUSTER FAILOVER TAKEOVER: \(HealthCondition.forcedFailoverRisk)"
                )
            }
            // One of two primaries is no majority, so it can only suspect the other.
            let isPair = survey.status.view.members.count { !$0.slots.isEmpty } < 3
            guard dead.flags.contains("fail") || isPair && dead.flags.contains("fail?") else {
                throw AdminError("the cluster has not marked \(name) as failed")
            }
            guard new.member.primaryID == nil else {
                throw AdminError("\(address) is a replica; use an empty node")
            }
            warnings.append("\(name) has no replica: its keys are lost, and its slots start empty")
            steps.append(.adopt(new, slotsOf: dead))
        } else if new.member.primaryID == nil, new.member.slots.isEmpty {
            try replicate(new, survey.primaries.first { $0.id == dead.primaryID } ?? survey.primary(for: new))
        }
        forget(dead)
    }

    func node(_ id: String) throws -> Candidate {
        guard let node = nodes.first(where: { $0.id == id }) else {
            throw AdminError("node \(id) does not answer")
        }
        return node
    }

    /// Checks that a node is empty or has joined this cluster, and plans what is missing of its join.
    private mutating func admit(_ address: NodeAddress) throws -> Candidate {
        let new = try Candidate(
            address: address, ip: client.ip(of: address), state: client.state(of: address))
        if survey.status.view[new.id] == nil {
            guard new.member.slots.isEmpty, new.state.keyCount == 0,
                new.state.view.members.allSatisfy({ $0.id == new.id || survey.status.view[$0.id] != nil })
            else {
                throw AdminError(
                    "\(address) has keys, slots or another cluster; erase it with FLUSHALL and CLUSTER RESET HARD"
                )
            }
        }
        if nodes.contains(where: { $0.state.view[new.id] == nil || new.state.view[$0.id] == nil }) {
            steps.append(.join(new))
        }
        nodes = nodes.filter { $0.id != new.id } + [new]
        return new
    }

    private mutating func replicate(_ replica: Candidate, _ primary: Candidate) throws {
        guard replica.member.slots.isEmpty else {
            throw AdminError("\(replica.address) owns slots, so it cannot become a replica")
        }
        guard replica.member.primaryID != primary.id else { return }
        try checkLogin(from: replica, to: primary)
        steps.append(.replicate(replica, primary: primary))
    }

    private func checkLogin(from node: Candidate, to peer: Candidate) throws {
        guard let required = try client.settings(["requirepass"], of: peer.address)?["requirepass"],
            !required.isEmpty,
            let own = try client.settings(["masterauth", "masteruser"], of: node.address),
            own["masteruser", default: ""].isEmpty, own["masterauth"] != required
        else { return }
        throw AdminError(
            "\(node.address) could not log in to \(peer.address): set masterauth to the value of requirepass on every node"
        )
    }

    private mutating func forget(_ member: ClusterView.Member) {
        for other in survey.status.entries where other.state == nil && other.member.id != member.id {
            warnings.append(
                "\(other.member.address) does not answer; if it returns, it reintroduces node \(member.id.prefix(8))"
            )
        }
        steps.append(.forget(member))
    }

    private func shareMoves(
        among primaries: [Candidate], emptying leaving: String? = nil, layout: SlotLayout? = nil
    ) -> [SlotMove] {
        var capacities = primaries.map(\.capacity)
        if let index = primaries.firstIndex(where: { $0.id == leaving }) { capacities[index].weight = 0 }
        return SlotMove.byShare(
            owners: survey.owners, ids: primaries.map(\.id), primaries: capacities, layout: layout)
    }

    private mutating func move(_ planned: [SlotMove]) throws {
        try survey.requireAllOwners()
        let moves = survey.unfinished + planned
        var growth: [String: Double] = [:]
        for move in moves {
            let (source, target) = (try node(move.source), try node(move.target))
            if SlotMover.isAtomic(move, source, target) { try checkLogin(from: source, to: target) }
            growth[target.id, default: 0] +=
                Double(source.estimatedKeys(inSlots: move.slots.count)) * source.bytesPerKey
        }
        for node in nodes {
            guard let added = growth[node.id], let limit = node.state.number("maxmemory"), limit > 0,
                Double(node.state.number("used_memory") ?? 0) + added > Double(limit)
            else { continue }
            warnings.append(
                "\(node.address) will probably reach maxmemory, and then evict keys or refuse the migration")
        }
        for node in nodes where growth[node.id] != nil { try warnOfMissingReplicas(node) }
        if !moves.isEmpty { steps.append(.move(moves)) }
    }

    private mutating func warnOfMissingReplicas(_ node: Candidate) throws {
        let settings =
            try client.settings(["min-replicas-to-write", "sync-replicas"], of: node.address) ?? [:]
        let count = survey.replicas(of: node.id).count
        for (name, value) in settings.sorted(by: { $0.key < $1.key }) where Int(value) ?? 0 > count {
            warnings.append(
                "\(node.address) has \(counted(count, "replica")) and \(name) \(value), so writes to its slots fail until it has more; "
                    + "to avoid that, use `add --no-slots`, then `add --replica-of`, then `rebalance`")
        }
    }

    /// Each primary's memory, or its commands during two seconds, divided among its slots by their key counts.
    private func slotCosts(by measure: Measure) throws -> [Double] {
        let primaries = survey.primaries
        func commandCounts() throws -> [Double] {
            try primaries.map { node in
                let fields = NodeState.fields(of: try client.run(["INFO", "stats"], on: node.address))
                return Double(NodeState.count(fields["total_commands_processed"]) ?? 0)
            }
        }
        var totals = primaries.map { $0.bytesPerKey * Double($0.state.keyCount) }
        if measure == .load {
            let before = try commandCounts()
            sleep(2)
            totals = zip(try commandCounts(), before).map { max(0, $0 - $1) }
            guard totals.contains(where: { $0 >= 100 }) else {
                throw AdminError("the cluster is idle, so there is no load to balance")
            }
        }
        var costs = [Double](repeating: 0, count: Slot.count)
        for (node, total) in zip(primaries, totals) {
            let slots = Array(node.member.slots.joined())
            let counts = try client.keyCounts(in: slots, on: node.address)
            let perKey = total / Double(max(1, counts.reduce(0, +)))
            for (slot, count) in zip(slots, counts) { costs[slot] = Double(count) * perKey }
        }
        return costs
    }
}
