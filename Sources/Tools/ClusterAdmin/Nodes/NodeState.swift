import Service
import Wire

/// What one node reports about itself and its cluster.
struct NodeState {
    var view: ClusterView
    /// The fields of INFO and CLUSTER INFO.
    var info: [String: String]
    /// The directives that planning needs. Nil if the node does not allow CONFIG GET.
    var settings: [String: String]?

    var zone: String { settings?["availability-zone"] ?? "" }
    var keyCount: Int { Self.count(Self.parts(of: info["db0"] ?? "")["keys"]) ?? 0 }
    var isClusterUp: Bool { info["cluster_state"] == "ok" }
    var isLinkUp: Bool { info["master_link_status"] == "up" }
    var hasNeverSynced: Bool { info["master_link_down_since_seconds"] == "-1" }
    /// Without those that `ClusterStatus.problems` describes.
    var findings: [HealthFinding] { HealthFinding.all(in: info).filter { !$0.isState } }

    func number(_ field: String) -> Int? { Self.count(info[field]) }

    /// A number that is not negative.
    static func count(_ text: String?) -> Int? {
        guard let text, let number = Int(text), number >= 0 else { return nil }
        return number
    }

    /// The parts of a field such as `keys=3,expires=0`.
    static func parts(of field: String) -> [String: String] {
        pairs(field.split(separator: ","), separator: "=")
    }

    static func fields(of info: String) -> [String: String] {
        // Not `isNewline`: a script's error code may hold a form feed, and must not begin a field of its own.
        pairs(info.split { $0 == "\r\n" || $0 == "\n" }, separator: ":")
    }

    private static func pairs(_ items: [Substring], separator: Character) -> [String: String] {
        var pairs: [String: String] = [:]
        for item in items {
            guard let middle = item.firstIndex(of: separator) else { continue }
            pairs[String(item[..<middle])] = String(item[middle...].dropFirst())
        }
        return pairs
    }
}

extension AdminClient {
    package func view(from node: NodeAddress) throws -> ClusterNodes {
        let text = try run(["CLUSTER", "NODES"], on: node)
        do { return try ClusterView(parsing: text) } catch { throw AdminError("\(node): \(error)") }
    }

    /// Later connections to the members and the seed must reach this cluster.
    func expect(_ view: ClusterView, seed: NodeAddress) {
        expect(view.members.map(\.id), at: view.members.map(\.address) + [seed])
    }

    /// Throws unless `node` is the main port of a node in cluster mode.
    func state(of node: NodeAddress) throws -> NodeState {
        let sections = [
            "server", "memory", "persistence", "replication", "cluster", "keyspace", "coronet", "health",
            "compression",
        ]
        var info = NodeState.fields(of: try run(["INFO"] + sections, on: node))
        let settings = try settings(
            [
                "cluster-enabled", "availability-zone", "cluster-weight", "cluster-stripe-width",
                "cluster-announce-ip", "cluster-replica-validity-factor",
            ] + HealthCondition.sharedDirectives,
            of: node)
        guard info["cluster_enabled"] == "1", settings?["cluster-enabled"] != "no" else {
            throw AdminError("\(node): cluster mode is off; start the node with --cluster-enabled yes")
        }
        if (info["core_ports"] ?? "").split(separator: ",").contains(where: { UInt16($0) == node.port }) {
            throw AdminError("\(node): this is a core port; use the node's main port")
        }
        info.merge(NodeState.fields(of: try run(["CLUSTER", "INFO"], on: node))) { $1 }
        return NodeState(view: try view(from: node), info: info, settings: settings)
    }
}

/// The fields of a reply to INFO, by name.
package func infoFields(of text: String) -> [String: String] { NodeState.fields(of: text) }

/// The parts of a field such as `keys=3,expires=0`.
package func infoParts(of field: String) -> [String: String] { NodeState.parts(of: field) }
