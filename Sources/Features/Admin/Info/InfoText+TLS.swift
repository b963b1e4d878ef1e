extension InfoText {
    mutating func writeTLS() {
        guard let tls = report.facts.tls else { return }
        field("tls_handshakes_started", tls.handshakeCount)
        field("tls_failures", tls.failureCount)
        if let seconds = tls.expirySeconds { field("tls_certificate_expiry_time", seconds) }
    }
}
