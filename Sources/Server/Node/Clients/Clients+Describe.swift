import Admin
import Hooks
import Links
import Logging
import Reactor

// Who a client is, and where it has come from.
extension Clients {
    package func peerAddress(_ index: ConnectionIndex) -> String { clientSocket(index).peerAddress }

    private func clientSocket(_ index: ConnectionIndex) -> ClientSocket {
        ClientSocket(
            descriptor: connections[index].descriptor, isUnix: connections[index].flags.contains(.unixSocket))
    }

    package func traits(of index: ConnectionIndex, _ base: borrowing CoreBase) -> ClientTraits {
        let flags = connections[index].flags
        let kind: ClientKind =
            flags.contains(.primaryLink)
            ? .master
            : flags.contains(.replicaLink) ? .replica : flags.contains(.subscribed) ? .pubsub : .normal
        return ClientTraits(
            id: connections[index].id, kind: kind,
            userID: isPrimaryLink(index) ? nil : user(of: index, base).id,
            ageSeconds: connections[index].ageSeconds(at: base.now), socket: clientSocket(index))
    }

    /// This core, if the client has come through its port and so takes it for a server of its own.
    package func endpoint(of connection: ConnectionIndex, _ base: borrowing CoreBase) -> CoreID? {
        connections[connection].flags.contains(.corePort) ? base.id : nil
    }

    /// The core ports that a client is told of: those of its own transport, if there are any.
    package func corePorts(for connection: ConnectionIndex, _ base: borrowing CoreBase) -> [UInt16] {
        let first = base.tuning.tls.corePortBase
        guard first != 0, connections[connection].flags.contains(.tls) else { return base.node.corePorts }
        return (0..<base.coreCount).map { first + UInt16($0) }
    }

    /// Whether a client uses TLS and the cluster bus does not, or the reverse.
    package func usesOtherPort(_ connection: ConnectionIndex, _ base: borrowing CoreBase) -> Bool {
        connections[connection].flags.contains(.tls) != base.tuning.tls.coversCluster
    }

    /// A client has come.
    func reportAccepted(_ index: ConnectionIndex, _ base: borrowing CoreBase) {
        base.logger(at: .verbose)?.info(
            "client accepted", metadata: ["id": "\(connections[index].id)", "addr": "\(peerAddress(index))"])
    }

    /// A client goes, whoever wanted that.
    func reportClosed(_ index: ConnectionIndex, _ base: borrowing CoreBase) {
        base.logger(at: .verbose)?.info("client closed", metadata: ["id": "\(connections[index].id)"])
    }

    /// Makes room for what a client says of itself.
    mutating func identify(_ index: ConnectionIndex) {
        if connections[index].identity == nil { connections[index].identity = ConnectionIdentity() }
    }

    package func tcpDescriptor(_ index: ConnectionIndex) -> Int32? {
        connections[index].flags.contains(.unixSocket) ? nil : connections[index].descriptor
    }

    mutating func monitorAddress(_ index: ConnectionIndex) -> String {
        identify(index)
        if let known = connections[index].identity?.address, !known.isEmpty { return known }
        let isUnix = connections[index].flags.contains(.unixSocket)
        let address =
            isUnix ? "unix:\(SocketAddress.local(of: connections[index].descriptor))" : peerAddress(index)
        connections[index].identity?.address = address
        return address
    }

    /// Whether a connection applies the primary's stream.
    @inline(__always)
    package func isPrimaryLink(_ index: ConnectionIndex) -> Bool {
        connections[index].flags.contains(.primaryLink)
    }

    func sender(_ socket: SocketID?) -> (address: String, name: [UInt8]) {
        guard let socket, isCurrent(socket) else { return ("", []) }
        return (peerAddress(socket.index), connections[socket.index].identity?.name ?? [])
    }

    /// The connections that are in use and not closing.
    package var shown: [ConnectionIndex] {
        connections.indices.filter { connections[$0].flags.contains(.counted) }
    }
}
