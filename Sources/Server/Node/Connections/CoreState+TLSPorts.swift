import Hooks

extension Connection.Flags {
    /// It came through a TLS port.
    static var tls: Self { Self(.tls) }
}

extension CoreState {
    /// This core, if the client has come through its port and so takes it for a server of its own.
    func endpoint(of connection: ConnectionIndex) -> CoreID? {
        connections[connection].flags.contains(.corePort) ? id : nil
    }

    /// The core ports that a client is told of: those of its own transport, if there are any.
    func corePorts(for connection: ConnectionIndex) -> [UInt16] {
        let base = tuning.tls.corePortBase
        guard base != 0, connections[connection].flags.contains(.tls) else { return node.corePorts }
        return (0..<coreCount).map { base + UInt16($0) }
    }

    /// Whether a client uses TLS and the cluster bus does not, or the reverse.
    func usesOtherPort(_ connection: ConnectionIndex) -> Bool {
        connections[connection].flags.contains(.tls) != tuning.tls.coversCluster
    }
}

extension NodeContext {
    /// Reads the certificate files again.
    func reloadCertificates() { configuration.withLock { tls.reload(from: $0, logger: logger) } }
}
