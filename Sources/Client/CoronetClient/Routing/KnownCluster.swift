import Synchronization

/// Tells the client's cluster from another one whose node has taken over an address.
///
/// A cluster is the same as long as it has a node ID in common with its last topology. One with new IDs takes its place only if it
/// was rebuilt: more than half of the seeds report it, in two searches in which no node of the old one has answered.
final class KnownCluster: Sendable {
    private struct State {
        var nodes: Set<Substring> = []
        var endpoints: Set<Endpoint> = []
        /// What seeds have reported since the cluster itself last answered.
        var strangers: [Endpoint: Set<Substring>] = [:]
    }

    /// Makes a Coronet node add its ID to the greeting. Other servers refuse it.
    static var question: Request { Request("HELLO", [3, "NODEID"]) }
    static let refusal = "it now belongs to another cluster"

    let seeds: Set<Endpoint>
    private let state = Mutex(State())

    init(seeds: [Endpoint]) { self.seeds = Set(seeds) }

    /// Whether to follow the topology with these nodes, by their IDs.
    func accepts(_ members: [String: Endpoint], from source: Endpoint) -> Bool {
        let reported = Set(members.keys.map(Self.node))
        return state.withLock { state in
            if !state.nodes.isEmpty, state.nodes.isDisjoint(with: reported) {
                guard seeds.contains(source),
                    state.strangers.updateValue(reported, forKey: source)?.isDisjoint(with: reported)
                        == false,
                    2 * state.strangers.values.count(where: { !$0.isDisjoint(with: reported) }) > seeds.count
                else { return false }
            }
            state = State(nodes: reported, endpoints: Set(members.values))
            return true
        }
    }

    /// A node is loading its data and cannot tell its cluster yet, which may be this one.
    func noteLoadingNode() { state.withLock { $0.strangers = [:] } }

    /// Whether the answer to `question` shows a stranger where the topology has a member. An endpoint that it does not list is a
    /// seed, or a new node that a redirect has named. A node that is not in cluster mode has an empty ID, even with core ports.
    func isStranger(greeting: Reply, at endpoint: Endpoint) -> Bool {
        guard let id = greeting["node_id"]?.text, !id.isEmpty || greeting["mode"]?.text != "cluster" else {
            return false
        }
        return state.withLock { $0.endpoints.contains(endpoint) && !$0.nodes.contains(Self.node(id)) }
    }

    /// The IDs of a node's core ports differ from its own in their first four digits.
    private static func node(_ id: String) -> Substring { id.utf8.count == 40 ? id.dropFirst(4) : id[...] }
}
