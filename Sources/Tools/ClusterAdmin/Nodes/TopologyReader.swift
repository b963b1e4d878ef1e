import Etcd
import Reactor
import Wire

/// Reads a cluster's topology again and again, from each node in turn, so that it outlives its seed nodes.
package final class TopologyReader {
    package struct Reading {
        package let topology: ClusterTopology
        /// Every node that answered is behind the topology that the caller knows.
        package let isOlder: Bool
    }

    /// The `host:port` of each node that refused the latest login, with its host.
    package private(set) var refusedLogins: [String: String] = [:]

    private static let quickMillis = 250

    private let seeds: [NodeAddress]
    private let client: AdminClient
    private var latest: ClusterTopology?
    private var cluster: KnownCluster
    private var turn = 0
    /// Those that have failed are asked last until then.
    private var avoidedUntil: [NodeAddress: Instant] = [:]
    private var isUnprotected: [String: Bool] = [:]
    /// The nodes to ask again.
    private var outdated: Set<String> = []

    package init(seeds: [NodeAddress], client: AdminClient) {
        self.seeds = seeds
        self.client = client
        cluster = KnownCluster(seeds: seeds)
    }

    /// Makes the nodes of `topology` the ones to ask.
    package func follow(_ topology: ClusterTopology) {
        latest = topology
        cluster.adopt(topology.nodes.map(\.id))
    }

    /// Asks nodes until one reports a topology that is not older than `known`. Throws if none answers.
    package func read(notOlderThan known: ClusterTopology?) throws -> Reading {
        // Another node knows as much as a silent one, so each gets the client's full time only if none is quick.
        let patience = exchange(&client.timeoutMillis, with: min(client.timeoutMillis, Self.quickMillis))
        let quick = latest == nil ? nil : try? ask(notOlderThan: known)
        client.timeoutMillis = patience
        if let quick { return quick }
        // A node of this cluster may only have been slow, as one that loads.
        if latest != nil { cluster.noteLoadingNode() }
        return try ask(notOlderThan: known)
    }

    private func ask(notOlderThan known: ClusterTopology?) throws -> Reading {
        // Logging in each time reveals a changed password.
        defer { client.disconnect() }
        var failure: (any Error)?
        var best: ClusterTopology?
        for address in nextCandidates() {
            do {
                let (topology, reporter) = try read(from: address, known: known)
                refusedLogins[address.description] = nil
                outdated.insert(reporter)
                guard cluster.accepts(topology.nodes.map(\.id), from: address) else {
                    throw AdminError("\(address): \(KnownCluster.refusal)")
                }
                guard let known, topology.sharesNode(with: known),
                    topology.isOlder(than: known, reporter: reporter)
                else {
                    latest = topology
                    return Reading(topology: topology, isOlder: false)
                }
                if topology.epoch >= best?.epoch ?? 0 { best = topology }
            } catch {
                if error is NodeIsLoading { cluster.noteLoadingNode() }
                if ["authentication failed", "password is required"].contains(where: {
                    "\(error)".contains($0)
                }) {
                    refusedLogins[address.description] = address.host
                }
                if refusedLogins[address.description] == nil {
                    avoidedUntil[address] = SystemClock.monotonic.advanced(byMillis: 5000)
                }
                failure = failure ?? error
            }
        }
        guard let best else { throw failure ?? AdminError("no node is known") }
        return Reading(topology: best, isOlder: true)
    }

    /// Whether every live node has `protected-mode no`. A node that does not tell counts as protected; one that has just
    /// gone down keeps its last answer, like any other that is down.
    package func isProtectedModeOff(in topology: ClusterTopology) -> Bool {
        client.expect(
            topology.nodes.map(\.id), at: topology.nodes.map { NodeAddress(host: $0.host, port: $0.port) })
        defer {
            client.disconnect()
            client.expect([], at: [])
        }
        return topology.nodes.filter { !$0.failed }.allSatisfy { node in
            let (known, address) = (isUnprotected[node.id], NodeAddress(host: node.host, port: node.port))
            if outdated.remove(node.id) == nil, let known { return known }
            var settings = try? client.settings(["protected-mode"], of: address)
            if settings == nil, let known {
                guard (try? client.run(["INFO", "coronet"], on: address)) != nil else { return known }
                // The link may have come back in between.
                settings = try? client.settings(["protected-mode"], of: address)
            }
            isUnprotected[node.id] = settings?["protected-mode"] == "no"
            return isUnprotected[node.id] == true
        }
    }

    private func nextCandidates() -> [NodeAddress] {
        func addresses(failed: Bool) -> [NodeAddress] {
            (latest?.nodes ?? []).filter { $0.failed == failed }.map {
                NodeAddress(host: $0.host, port: $0.port)
            }
        }
        let live = addresses(failed: false)
        turn = (turn + 1) % max(1, live.count)
        let members = Array(live[turn...] + live[..<turn]) + addresses(failed: true)
        let all = members + seeds.filter { !members.contains($0) }
        avoidedUntil = avoidedUntil.filter { $0.value > SystemClock.monotonic }
        return all.filter { avoidedUntil[$0] == nil } + all.filter { avoidedUntil[$0] != nil }
    }

    private func read(from address: NodeAddress, known: ClusterTopology?) throws -> (ClusterTopology, String)
    {
        let info = NodeState.fields(of: try client.run(["INFO", "coronet"], on: address))
        let corePorts = (info["core_ports"] ?? "").split(separator: ",").compactMap { UInt16($0) }
        guard !corePorts.contains(address.port) else {
            throw AdminError("\(address): this is a core port; use the node's main port")
        }
        let state = NodeState.fields(of: try client.run(["CLUSTER", "INFO"], on: address))
        let view = try client.view(from: address)
        guard view.members.contains(where: { !$0.slots.isEmpty }) else {
            throw AdminError(
                "\(address): no slots are assigned; run coronet cluster create with the addresses of all nodes"
            )
        }
        let cores = try corePorts.first.map {
            try client.view(from: NodeAddress(host: address.host, port: $0))
        }
        if cores != nil, !view.agrees(with: try client.view(from: address)) {
            throw AdminError("\(address): the topology changed while it was read")
        }
        let ownIP = try client.ip(of: address)
        let nodes = view.members.filter { !$0.flags.contains("noaddr") || !$0.slots.isEmpty }.map { member in
            let isReporter = member.id == view.myself.id
            var node = ClusterTopology.Member(
                id: member.id, host: isReporter && member.address.host.isEmpty ? ownIP : member.address.host,
                port: member.address.port, epoch: member.primaryID == nil ? member.configEpoch : 0,
                slots: member.slots)
            (node.primary, node.hostname) = (
                member.primaryID, member.hostname.isEmpty ? nil : member.hostname
            )
            node.failed = member.flags.contains("fail")
            if let cores {
                node.cores = Self.corePorts(of: member, in: cores)
            } else if !isReporter, let before = known?[node.id], before.slots == node.slots {
                // A node without core ports does not report those of the others.
                node.cores = before.cores
            }
            return node
        }
        let topology = ClusterTopology(epoch: UInt64(state["cluster_current_epoch"] ?? "") ?? 0, nodes: nodes)
        guard topology.isValid else { throw AdminError("\(address): CLUSTER NODES lists a slot twice") }
        return (topology, view.myself.id)
    }

    private static func corePorts(of member: ClusterView.Member, in cores: ClusterView) -> [ClusterTopology
        .CorePort]
    {
        let own = cores.members.filter { core in
            guard core.address.port != member.address.port, let slot = core.slots.first?.lowerBound else {
                return false
            }
            return member.slots.contains { $0.contains(slot) }
        }
        return own.sorted { $0.address < $1.address }.map { .init(port: $0.address.port, slots: $0.slots) }
    }
}
