import ClusterAdmin
import Wire

/// The nodes that take the cache's writes.
struct Primaries: Equatable {
    struct Primary: Equatable {
        let address: NodeAddress
        var slots = [0...(Slot.count - 1)]
    }

    /// Outside a cluster there is normally one. If several of the given nodes act as primaries, all get every command.
    var all: [Primary]
    var isCluster: Bool
    /// Those of a cluster's primaries and replicas.
    var nodeIDs: Set<String> = []

    static func == (left: Self, right: Self) -> Bool {
        (left.all, left.isCluster) == (right.all, right.isCluster)
    }

    var addresses: Set<NodeAddress> { Set(all.map(\.address)) }

    /// Asks the nodes. A cluster is read from the first one that answers; a standalone replica leads to its primary.
    static func find(among seeds: [NodeAddress], _ client: AdminClient) throws -> Primaries {
        var known = KnownCluster(seeds: seeds)
        return try find(among: seeds, client, in: &known)
    }

    /// Passes over nodes that do not belong to the `known` cluster.
    static func find(among seeds: [NodeAddress], _ client: AdminClient, in known: inout KnownCluster) throws
        -> Primaries
    {
        var (queue, asked) = (seeds[...], Set<NodeAddress>())
        var found: [String: NodeAddress] = [:]
        var failure: (any Error)?
        while let node = queue.popFirst() {
            guard asked.insert(node).inserted else { continue }
            do {
                let info = try fields(of: node, client)
                if info["loading"] == "1" { known.noteLoadingNode() }
                guard info["proxy_epoch"] == nil else {
                    throw FollowError(
                        "\(node) is a proxy, which hides failovers; give --cache a node of the cluster")
                }
                if info["cluster_enabled"] == "1" {
                    guard try client.settings(["cluster-enabled"], of: node)?["cluster-enabled"] == "no"
                    else {
                        let cluster = try cluster(seenBy: node, client)
                        guard known.accepts(cluster.nodeIDs, from: node) else {
                            throw FollowError("\(node): \(KnownCluster.refusal)")
                        }
                        client.disconnect()
                        return cluster
                    }
                    // A standalone node with core ports. SCAN on one of those would miss the other cores' keys.
                    guard
                        try !cluster(seenBy: node, client).addresses.contains(where: { $0.port == node.port })
                    else {
                        throw FollowError("\(node) is a core port; give --cache the node's main port")
                    }
                }
                guard known.accepts(["standalone"], from: node) else {
                    throw FollowError("\(node): it is no longer in cluster mode")
                }
                known.adopt([])
                if info["role"] == "master" {
                    let id = info["run_id"] ?? node.description
                    found[id] = found[id] ?? node
                } else if let host = info["master_host"], let port = info["master_port"] {
                    queue.append(try NodeAddress(parsing: "\(host):\(port)"))
                }
            } catch {
                failure = failure ?? error
            }
        }
        guard !found.isEmpty else { throw failure ?? FollowError("none of the cache's nodes is a primary") }
        return Primaries(all: found.values.sorted().map { Primary(address: $0) }, isCluster: false)
    }

    static func cluster(seenBy node: NodeAddress, _ client: AdminClient) throws -> Primaries {
        let reply = try client.request(["CLUSTER", "SLOTS"], on: node)
        if case .error(let text) = reply {
            throw FollowError("\(node): \(String(decoding: text, as: UTF8.self))")
        }
        guard let listing = ClusterSlots(reply, asked: node.host) else {
            throw FollowError("\(node): cannot read CLUSTER SLOTS")
        }
        guard listing.isComplete else { throw FollowError("\(node): some hash slots have no primary") }
        let all = Dictionary(grouping: listing.ranges, by: \.primary).map {
            Primary(address: $0.key, slots: $0.value.map(\.slots))
        }
        return Primaries(
            all: all.sorted { $0.address < $1.address }, isCluster: true, nodeIDs: listing.nodeIDs)
    }

    private static func fields(of node: NodeAddress, _ client: AdminClient) throws -> [String: String] {
        var fields: [String: String] = [:]
        for line in try client.run(["INFO"], on: node).split(whereSeparator: \.isNewline) {
            let sides = line.split(separator: ":", maxSplits: 1)
            if sides.count == 2 { fields[String(sides[0])] = String(sides[1]) }
        }
        return fields
    }
}
