extension Directive {
    static let tlsDirectives: [Directive] = [
        .init(
            "tls-port", .port, "0", .live, .refused("TLS is not built yet: this port would not be served"),
            .tls,
            "port for TLS"),
        .init("tls-cert-file", .text, "", .live, .accepted(Reason.tls), .tls, "certificate"),
        .init("tls-key-file", .text, "", .live, .accepted(Reason.tls), .tls, "its key"),
        .init("tls-key-file-pass", .text, "", .live, .accepted(Reason.tls), .tls, "its key's password"),
        .init(
            "tls-client-cert-file", .text, "", .live, .accepted(Reason.tls), .tls, "certificate as a client"),
        .init("tls-client-key-file", .text, "", .live, .accepted(Reason.tls), .tls, "its key"),
        .init(
            "tls-client-key-file-pass", .text, "", .live, .accepted(Reason.tls), .tls, "its key's password"),
        .init(
            "tls-dh-params-file", .text, "", .live, .accepted(Reason.tls), .tls, "Diffie-Hellman parameters"),
        .init("tls-ca-cert-file", .text, "", .live, .accepted(Reason.tls), .tls, "authorities' certificates"),
        .init("tls-ca-cert-dir", .text, "", .live, .accepted(Reason.tls), .tls, "folder of those"),
        .init(
            "tls-auth-clients", .choice(["no", "yes", "optional"]), "yes", .live, .accepted(Reason.tls), .tls,
            "ask clients for a certificate"),
        .init(
            "tls-replication", .flag, "no", .live,
            .refused("TLS is not built yet: links would be in the clear"),
            .tls, "TLS to the primary"),
        .init(
            "tls-cluster", .flag, "no", .live, .refused("TLS is not built yet: links would be in the clear"),
            .tls,
            "TLS on the cluster bus"),
        .init("tls-protocols", .text, "", .live, .accepted(Reason.tls), .tls, "versions allowed"),
        .init("tls-ciphers", .text, "", .live, .accepted(Reason.tls), .tls, "ciphers up to TLS 1.2"),
        .init("tls-ciphersuites", .text, "", .live, .accepted(Reason.tls), .tls, "ciphers of TLS 1.3"),
        .init("tls-prefer-server-ciphers", .flag, "no", .live, .accepted(Reason.tls), .tls, "our order wins"),
        .init("tls-session-caching", .flag, "yes", .live, .accepted(Reason.tls), .tls, "resume sessions"),
        .init(
            "tls-session-cache-size", .natural, "20480", .live, .accepted(Reason.tls), .tls, "sessions kept"),
        .init(
            "tls-session-cache-timeout", .natural, "300", .live, .accepted(Reason.tls), .tls, "seconds kept"),
        .init(
            "max-new-tls-connections-per-cycle", .natural, "1", .live, .accepted(Reason.tls), .tls,
            "TLS connections accepted at a time"),
        .init(
            "tls-auth-clients-user", .text, "off", .live, .accepted(Reason.tls), .tls,
            "user by a field of the certificate"),
        .init(
            "tls-auto-reload-interval", .natural, "0", .live, .accepted(Reason.tls), .tls,
            "seconds between looks at certificates"),
    ]
}
