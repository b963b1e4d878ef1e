/// Tells a program's own cluster from another one whose node has taken over an address.
///
/// A cluster is the same as long as it has a node ID in common with its last topology. One with new IDs takes its place only if it
/// was rebuilt: more than half of the seeds report it, and no node of the old one answers any more. The caller asks all addresses
/// in turn, so a seed that gives the same answer twice shows that nobody else has answered for the old cluster.
package struct KnownCluster: Sendable {
    /// Makes a Coronet node add its ID to the greeting. Every user may send it, also while the node loads.
    package static func question(version: RESPVersion) -> [String] {
        ["HELLO", "\(version.rawValue)", "NODEID"]
    }

    package static let refusal = "it now belongs to another cluster"

    private let seeds: Set<NodeAddress>
    private var nodes: Set<Substring> = []
    /// What seeds have reported since the cluster itself last answered.
    private var strangers: [NodeAddress: Set<Substring>] = [:]

    package init(seeds: some Sequence<NodeAddress>) { self.seeds = Set(seeds) }

    package var isKnown: Bool { !nodes.isEmpty }

    /// Makes these nodes the cluster, whatever was known.
    package mutating func adopt(_ ids: some Sequence<String>) {
        (nodes, strangers) = (Set(ids.map(Self.node)), [:])
    }

    /// Whether to follow the topology with these nodes, which `address` has reported.
    package mutating func accepts(_ ids: some Collection<String>, from address: NodeAddress) -> Bool {
        let reported = Set(ids.map(Self.node))
        if isKnown, nodes.isDisjoint(with: reported) {
            guard seeds.contains(address),
                strangers.updateValue(reported, forKey: address)?.isDisjoint(with: reported) == false,
                2 * strangers.values.count(where: { !$0.isDisjoint(with: reported) }) > seeds.count
            else { return false }
        }
        adopt(ids)
        return true
    }

    /// A node is loading its data and cannot tell its cluster yet, which may be this one.
    package mutating func noteLoadingNode() { strangers = [:] }

    /// Whether the answer to `question` shows a node of another cluster, or of none. Servers that refuse the question pass.
    package func isStranger(greeting: Reply) -> Bool {
        guard isKnown, let id = Self.nodeID(in: greeting) else { return false }
        return !nodes.contains(Self.node(id))
    }

    /// Empty outside cluster mode.
    package static func nodeID(in greeting: Reply) -> String? {
        switch greeting {
        case .map(let pairs): pairs.first { $0.key.word == "node_id" }?.value.word
        case .array(let items):
            stride(from: 1, to: items.count, by: 2).first { items[$0 - 1].word == "node_id" }
                .flatMap { items[$0].word }
        default: nil
        }
    }

    /// The IDs of a node's core ports differ from its own in their first four digits.
    private static func node(_ id: String) -> Substring { id.utf8.count == 40 ? id.dropFirst(4) : id[...] }
}
