/// What INFO says about TLS.
struct TLSReport: Sendable {
    var handshakeCount = 0
    var failureCount = 0
    /// When the first of the node's own certificates expires, in Unix seconds.
    var expirySeconds: Int?
}

extension InfoText {
    mutating func writeTLS() {
        guard let tls = report.facts.tls else { return }
        field("tls_handshakes_started", tls.handshakeCount)
        field("tls_failures", tls.failureCount)
        if let seconds = tls.expirySeconds { field("tls_certificate_expiry_time", seconds) }
    }
}
