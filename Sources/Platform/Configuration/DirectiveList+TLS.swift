extension Directive {
    static let tlsDirectives: [Directive] = [
        tls("tls-port", .port, "0", .afterRestart, "TCP port for TLS; 0: off"),
        tls("tls-core-port-base", .port, "0", .atStart, "TLS port of the first core; 0: tls-port + 1"),
        tls("tls-memcached", .flag, "no", .atStart, "use TLS on memcached-port"),
        tls("tls-cert-file", .text, "", .live, "PEM file with the certificate and any intermediate ones"),
        tls("tls-key-file", .text, "", .live, "PEM file with the private key"),
        tls("tls-key-file-pass", .text, "", .live, "password of tls-key-file"),
        tls(
            "tls-client-cert-file", .text, "", .live,
            "certificate for outgoing connections; empty: tls-cert-file"),
        tls("tls-client-key-file", .text, "", .live, "private key of tls-client-cert-file"),
        tls("tls-client-key-file-pass", .text, "", .live, "password of tls-client-key-file"),
        tls("tls-dh-params-file", .text, "", .live, "PEM file with parameters for DHE ciphers"),
        tls("tls-ca-cert-file", .text, "", .live, "PEM file with the trusted CA certificates"),
        tls(
            "tls-ca-cert-dir", .text, "", .live, "directory of trusted CA certificates, after openssl rehash"),
        tls(
            "tls-auth-clients", .choice(["no", "yes", "optional"]), "yes", .live,
            "require a client certificate: yes, no or optional"),
        tls(
            "tls-expected-peer-name", .text, "", .live,
            "names, one of which the certificate of another node must have; empty: any"),
        tls("tls-replication", .flag, "no", .live, "connect to the primary with TLS"),
        tls(
            "tls-cluster", .flag, "no", .afterRestart,
            "use TLS for the cluster bus, slot migration and MIGRATE"),
        tls(
            "tls-protocols", .text, "", .live,
            "allowed versions; empty: TLSv1.2 TLSv1.3, as far as the host allows them"),
        tls("tls-ciphers", .text, "", .live, "OpenSSL cipher list for TLS 1.2 and older"),
        tls("tls-ciphersuites", .text, "", .live, "cipher suites for TLS 1.3"),
        tls("tls-prefer-server-ciphers", .flag, "no", .live, "choose the cipher in the server's order"),
        tls("tls-session-caching", .flag, "yes", .live, "let clients resume sessions"),
        tls("tls-session-cache-size", .natural, "20480", .live, "sessions in the cache; 0: no limit"),
        tls(
            "tls-session-cache-timeout", .natural, "300", .live, "seconds for which a session can be resumed"),
        .init(
            "max-new-tls-connections-per-cycle", .natural, "1", .live,
            .accepted("handshakes run on their own threads"), .tls, "TLS connections accepted at a time"),
        tls(
            "tls-auth-clients-user", .choice(["CN", "URI", "off"]), "off", .live,
            "log a client in as the user that its certificate names: CN, URI or off"),
        tls(
            "tls-auto-reload-interval", .natural, "0", .live,
            "seconds after which the certificate files are read again; 0: never"),
    ]

    private static func tls(_ name: String, _ kind: Kind, _ value: String, _ change: Change, _ help: String)
        -> Directive
    {
        Directive(name, kind, value, change, .honoured, .tls, help)
    }
}
