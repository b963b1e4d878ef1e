import Commands
import Etcd
import Wire

extension Router {
    /// Any node invalidates tags in the whole cluster, and names the shards that it cannot reach. So the command goes to one that
    /// is likely to answer. Its reply may take seconds, which must not hold up a shared connection.
    func forwardInvalidation(_ arguments: Arguments, of client: Client) -> Bool {
        guard client.admits(.everything) else { return false }
        let connected = Set(backends.values.filter { $0.isReady && !$0.isClosed }.compactMap(\.nodeID))
        let live = map.primaries.filter { !$0.failed && !$0.slots.isEmpty }
        let node = live.first { connected.contains($0.id) } ?? live.first
        let request = makeRequest(for: client)
        request.command.append(command: arguments)
        request.state.slot = Slot(UInt16(node?.slots.first?.lowerBound ?? 0))
        (request.state.isRepeatable, request.state.needsOwnConnection) = (true, true)
        request.state.destination = .anyPrimary
        client.enqueue(request, .everything, bytes: request.command.count)
        dispatch(request)
        return true
    }
}
