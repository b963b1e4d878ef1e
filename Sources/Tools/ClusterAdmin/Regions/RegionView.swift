import Wire

/// One region as its nodes report it in INFO.
package struct RegionView {
    struct Node {
        let address: NodeAddress
        let info: [String: String]

        var isPrimary: Bool { info["role"] == "master" }

        /// The parts of each `region_link` field.
        var links: [[String: String]] {
            (0...).lazy.map { info["region_link\($0)"] }.prefix { $0 != nil }.map {
                NodeState.parts(of: $0 ?? "")
            }
        }

        func link(to region: String) -> [String: String] { links.first { $0["name"] == region } ?? [:] }
    }

    let nodes: [Node]
    /// The members that did not answer, with the error, and whether each serves slots.
    let missing: [(address: NodeAddress, reason: String, servesSlots: Bool)]

    var name: String { nodes[0].info["region"] ?? "" }
    /// Addresses will not do: a node has the one it was reached by.
    var primaryIDs: Set<String> { Set(nodes.filter(\.isPrimary).compactMap { $0.info["run_id"] }) }
    var merges: Bool { nodes[0].info["region_prefixes"] != "0" }
    var epoch: Int { nodes.compactMap { NodeState.count($0.info["region_epoch"]) }.max() ?? 0 }
    var active: String {
        nodes.max {
            $0.info["region_epoch"].flatMap { Int($0) } ?? 0 < $1.info["region_epoch"].flatMap { Int($0) }
                ?? 0
        }?.info["region_active"] ?? ""
    }

    /// Reads the node, and the other members of its cluster.
    package init(around seed: NodeAddress, client: AdminClient) throws {
        func read(_ address: NodeAddress) throws -> Node {
            let info = NodeState.fields(
                of: try client.run(["INFO", "replication", "regions", "server"], on: address))
            guard info["region"] != nil else { throw AdminError("\(address) has no region directive") }
            return Node(address: address, info: info)
        }
        var nodes = [try read(seed)]
        var missing: [(address: NodeAddress, reason: String, servesSlots: Bool)] = []
        if try client.settings(["cluster-enabled"], of: seed)?["cluster-enabled"]
            ?? (nodes[0].info["redis_mode"] == "cluster" ? "yes" : "") == "yes"
        {
            let view = try client.view(from: seed)
            client.expect(view, seed: seed)
            for member in view.members where member.id != view.myself.id {
                do { nodes.append(try read(member.address)) } catch {
                    missing.append((member.address, "\(error)", !member.slots.isEmpty))
                }
            }
        }
        self.nodes = nodes.sorted { $0.address < $1.address }
        self.missing = missing
    }

    /// Whether every node answered and has all its links.
    package var isHealthy: Bool {
        missing.isEmpty && nodes.allSatisfy { $0.links.allSatisfy { $0["up"] == "1" } }
    }

    package var lines: [String] {
        let role =
            active == name ? "active" : active.isEmpty ? "passive" : "passive; the active region is \(active)"
        var rows = [["NODE", "PEER", "STATE", "LAG", "PENDING", "CONFLICTS", "INCOMING LAG"]]
        var problems = missing.map(\.reason)
        for node in nodes {
            for link in node.links {
                let incoming = link["incoming_lag_ms"].map { $0 == "-1" ? "syncing" : "\($0) ms" } ?? "-"
                rows.append([
                    "\(node.address)", link["name"] ?? "", link["state"] ?? "", "\(link["lag_ms"] ?? "?") ms",
                    link["pending"] ?? "", link["conflicts"] ?? "", incoming,
                ])
                if let reason = link["reason"] {
                    problems.append("\(node.address) to \(link["name"] ?? ""): \(reason)")
                }
            }
        }
        let lines =
            ["Region \(name) is \(role) (epoch \(epoch)).", ""] + tableLines(rows)
            + problems.map { "Problem: \($0)" }
        return lines.map {
            String(
                String.UnicodeScalarView(
                    $0.unicodeScalars.filter { $0.properties.generalCategory != .control }))
        }
    }
}
