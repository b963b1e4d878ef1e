extension Connection.Flags {
    /// It came through a TLS port.
    static var tls: Self { Self(.tls) }
}

extension NodeContext {
    /// Reads the certificate files again.
    package func reloadCertificates() { configuration.withLock { tls.reload(from: $0, logger: logger) } }
}
