import Commands
import Hooks
import Wire

// A cluster of one node, in which every core is an endpoint: any cluster client then sends each key to its very
// core. The node's own port serves all keys, and no core ever answers MOVED.
extension CoreState {
    /// Whether clients see a cluster: of nodes, or of the cores of this one.
    var hasCluster: Bool { cluster.isOn || !node.corePorts.isEmpty }

    /// CLUSTER
    mutating func performCluster(_ slot: Int, _ command: SubcommandID, _ call: borrowing Call) {
        guard hasCluster else { return refuseCluster(slot) }
        switch command {
        case .clusterKeySlot:
            connections[slot].reply.integer(Int(Slot.of(key: call.arguments[2]).rawValue))
        case .clusterMyID: connections[slot].reply.bulk(node.identity.endpointIDs[id.index])
        case .clusterSlots: clusterView(slot).writeSlots(into: &connections[slot].reply)
        case .clusterShards: clusterView(slot).writeShards(into: &connections[slot].reply)
        case .clusterNodes: connections[slot].reply.verbatim(clusterView(slot).nodesText)
        case .clusterInfo: connections[slot].reply.verbatim(clusterView(slot).infoText)
        case .clusterHelp: CommandReply.help(of: .cluster, reply: &connections[slot].reply)
        default: connections[slot].reply.error("ERR This subcommand requires cluster-enabled yes")
        }
    }

    /// READONLY, READWRITE
    mutating func setReadOnly(_ slot: Int, _ isReadOnly: Bool) {
        guard hasCluster else { return refuseCluster(slot) }
        if isReadOnly {
            connections[slot].flags.insert(.readOnly)
        } else {
            connections[slot].flags.remove(.readOnly)
        }
        connections[slot].reply.ok()
    }

    /// ASKING
    mutating func asking(_ slot: Int) {
        guard hasCluster else { return refuseCluster(slot) }
        if cluster.isOn { connections[slot].flags.insert(.asking) }
        connections[slot].reply.ok()
    }

    private mutating func refuseCluster(_ slot: Int) {
        connections[slot].reply.error("ERR This instance has cluster support disabled")
    }

    private func clusterView(_ slot: Int) -> ClusterView {
        let ports = corePorts(for: slot)
        let endpoints = (0..<coreCount).map { core in
            CoreEndpoint(
                id: node.identity.endpointIDs[core], port: ports[core],
                slots: Slot.owned(by: core, of: coreCount))
        }
        return ClusterView(address: clusterAddress(slot), endpoints: endpoints, own: id)
    }

    /// `cluster-announce-ip`, or the address by which the client came: that one it can reach for certain.
    func clusterAddress(_ slot: Int) -> String {
        let announced = node.settings.announcedAddress
        if !announced.isEmpty { return announced }
        guard !connections[slot].flags.contains(.unixSocket) else { return "127.0.0.1" }
        return SocketAddress.host(of: SocketAddress.local(of: connections[slot].descriptor))
    }
}
