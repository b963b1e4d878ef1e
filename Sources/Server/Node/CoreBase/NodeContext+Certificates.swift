extension NodeContext {
    /// Reads the certificate files again.
    package func reloadCertificates() { configuration.withLock { tls.reload(from: $0, logger: logger) } }
}
