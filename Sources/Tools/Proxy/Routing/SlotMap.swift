import Etcd
import Wire

extension NodeAddress {
    /// Nil for a member whose address is unknown.
    init?(known host: String, port: UInt16) {
        guard !host.isEmpty, host != "?", port != 0 else { return nil }
        self.init(host: host, port: port)
    }
}

/// A topology prepared for routing. Each thread has a copy, which it corrects when a node answers MOVED.
struct SlotMap: Sendable {
    let topology: ClusterTopology
    /// Includes live primaries without slots, which may be importing keys.
    let primaries: [ClusterTopology.Member]
    /// The slots of primaries that have not failed.
    let coveredSlotCount: Int
    /// The primaries that have not failed, each with its lowest slot and in the order of those.
    let liveShards: [(slot: Slot, nodeID: String)]
    /// Slot 0 has no working owner, and no replica that could take over.
    let isFirstShardLost: Bool
    private(set) var cluster = KnownCluster(seeds: [])
    var refusedLogins: [String: String] = [:]

    private(set) var endpoints: [NodeAddress] = []
    private(set) var nodeIDs: [NodeAddress: String] = [:]
    /// For each endpoint, the endpoints of its live replicas that are not avoided.
    private(set) var replicas: [[Int]] = []
    /// For each endpoint, the main port of its node.
    private(set) var mainPorts: [Int] = []
    private var publishedReplicas: [[Int]] = []
    private var indices: [NodeAddress: Int] = [:]
    /// The same by announced host name.
    private var indicesByName: [NodeAddress: Int] = [:]
    private var owners = [Int32](repeating: -1, count: Slot.count)
    private var publishedOwners: [Int32] = []

    init(_ topology: ClusterTopology = ClusterTopology(epoch: 0, nodes: [])) {
        self.topology = topology
        primaries = topology.nodes.filter { !$0.slots.isEmpty || $0.primary == nil && !$0.failed }
        coveredSlotCount = primaries.filter { !$0.failed }.flatMap(\.slots).reduce(0) { $0 + $1.count }
        var shards: [(slot: Slot, nodeID: String)] = []
        for node in primaries where !node.failed {
            if let lowest = node.slots.map(\.lowerBound).min() {
                shards.append((Slot(UInt16(lowest)), node.id))
            }
        }
        liveShards = shards.sorted { $0.slot.rawValue < $1.slot.rawValue }
        if let first = primaries.first(where: { $0.slots.contains { $0.contains(0) } }) {
            isFirstShardLost =
                first.failed && !topology.nodes.contains { $0.primary == first.id && !$0.failed }
        } else {
            isFirstShardLost = true
        }
        cluster.adopt(topology.nodes.map(\.id))
        for node in primaries {
            let followers = topology.nodes.filter { $0.primary == node.id && !$0.failed }.compactMap {
                add($0, port: $0.port)
            }
            let main = add(node, port: node.port)
            for core in [ClusterTopology.CorePort(port: node.port, slots: node.slots)] + node.cores {
                guard let index = add(node, port: core.port) else { continue }
                (replicas[index], mainPorts[index]) = (followers, main ?? index)
                for slot in core.slots.joined() { owners[slot] = Int32(index) }
            }
        }
        (publishedOwners, publishedReplicas) = (owners, replicas)
    }

    /// False if a slot has changed its owner, even if it has come back since.
    func hasSameOwners(as other: SlotMap) -> Bool {
        primaries.elementsEqual(other.primaries) {
            $0.id == $1.id && $0.slots == $1.slots && $0.epoch == $1.epoch
        }
    }

    /// An index into `endpoints`.
    func owner(of slot: Slot) -> Int? {
        let index = Int(owners[Int(slot.rawValue)])
        return index < 0 ? nil : index
    }

    mutating func move(_ slot: Slot, to endpoint: Int) { owners[Int(slot.rawValue)] = Int32(endpoint) }

    mutating func forgetMoves() { owners = publishedOwners }

    /// Leaves these out of `replicas`, and no others.
    mutating func avoidReplicas(_ avoided: Set<NodeAddress>) {
        for (index, followers) in publishedReplicas.enumerated() {
            replicas[index] = followers.filter { !avoided.contains(endpoints[$0]) }
        }
    }

    /// The index of an endpoint that the topology lists. A redirect is followed to no other.
    func member(at endpoint: NodeAddress) -> Int? {
        nodeIDs[endpoint] == nil ? indicesByName[endpoint] : indices[endpoint]
    }

    /// The endpoints of primaries that have this port, for a redirect that names no host.
    func primaries(atPort port: UInt16) -> [Int] {
        primaries.compactMap { node in
            NodeAddress(known: node.host, port: port).flatMap { nodeIDs[$0] == node.id ? indices[$0] : nil }
        }
    }

    /// The index of the main port of the node that has this core port.
    func mainPort(behind endpoint: NodeAddress) -> Int? {
        indices[endpoint].flatMap { mainPorts[$0] == $0 ? nil : mainPorts[$0] }
    }

    mutating func index(of endpoint: NodeAddress) -> Int {
        if let index = indices[endpoint] { return index }
        indices[endpoint] = endpoints.count
        mainPorts.append(endpoints.count)
        endpoints.append(endpoint)
        replicas.append([])
        return endpoints.count - 1
    }

    /// The primary itself, or the replica that has taken its place.
    func successor(of node: ClusterTopology.Member) -> ClusterTopology.Member? {
        if let same = primaries.first(where: { $0.id == node.id }) { return same }
        guard let slot = node.slots.first?.lowerBound else { return nil }
        return primaries.first { $0.slots.contains { $0.contains(slot) } }
    }

    private mutating func add(_ node: ClusterTopology.Member, port: UInt16) -> Int? {
        guard let endpoint = NodeAddress(known: node.host, port: port) else { return nil }
        nodeIDs[endpoint] = node.id
        let index = index(of: endpoint)
        if let name = node.hostname { indicesByName[NodeAddress(host: name, port: port)] = index }
        return index
    }
}
