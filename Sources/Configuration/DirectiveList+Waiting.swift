/// Directives of what is still to be built, and of what Coronet does another way: known, checked, kept, reported.
extension Directive {
    static let clusterDirectives: [Directive] = [
        .init(
            "cluster-enabled", .flag, "no", .atStart,
            .honoured, .cluster, "run as a node of a cluster"),
        .init(
            "cluster-config-file", .text, "nodes.conf", .atStart, .honoured, .cluster,
            "file in which the node keeps its ID, its peers and the slot map"),
        .init(
            "cluster-weight", .integer(1...1_000_000), "1", .live, .honoured, .cluster,
            "this node's relative share of the slots in coronet cluster create"),
        .init(
            "cluster-stripe-width", .powerOfTwo(1...1024), "16", .atStart, .honoured, .cluster,
            "consecutive slots that belong to one core"),
        .init(
            "cluster-node-timeout", .large, "15000", .live, .honoured, .cluster,
            "milliseconds of silence after which a node is suspected"),
        .init(
            "cluster-port", .port, "0", .atStart, .honoured, .cluster,
            "port of the cluster bus; 0: port + 10000"),
        .init(
            "cluster-announce-ip", .text, "", .live, .honoured, .cluster, "address told to cluster clients"),
        .init(
            "cluster-announce-port", .port, "0", .live, .honoured, .cluster,
            "client port announced to other nodes; 0: port"),
        .init(
            "cluster-announce-tls-port", .port, "0", .live, .accepted(Reason.cluster), .cluster,
            "TLS port told"),
        .init(
            "cluster-announce-bus-port", .port, "0", .live, .honoured, .cluster,
            "bus port announced to other nodes; 0: the real one"),
        .init(
            "cluster-announce-hostname", .hostName, "", .live, .honoured, .cluster,
            "host name announced to nodes and clients"),
        .init(
            "cluster-preferred-endpoint-type", .choice(["ip", "hostname", "unknown-endpoint"]), "ip", .live,
            .honoured, .cluster, "what redirects name: ip, hostname or unknown-endpoint"),
        .init(
            "cluster-replica-validity-factor", alias: "cluster-slave-validity-factor", .natural, "10", .live,
            .honoured, .cluster, "node timeouts for which a disconnected replica stays electable; 0: always"),
        .init(
            "cluster-replica-no-failover", alias: "cluster-slave-no-failover", .flag, "no", .live,
            .honoured, .cluster, "never fail over to this replica automatically"),
        .init(
            "cluster-migration-barrier", .natural, "1", .live, .honoured, .cluster,
            "replicas that a primary keeps when one migrates"),
        .init(
            "cluster-allow-replica-migration", .flag, "yes", .live, .honoured, .cluster,
            "let spare replicas move to primaries that have none"),
        .init(
            "cluster-require-full-coverage", .flag, "yes", .live, .honoured, .cluster,
            "refuse all keys while any slot is not served"),
        .init(
            "cluster-allow-reads-when-down", .flag, "no", .live, .honoured, .cluster,
            "serve reads while the cluster is down"),
        .init(
            "cluster-allow-pubsubshard-when-down", .flag, "yes", .live, .accepted(Reason.cluster), .cluster,
            "publish while the cluster is down"),
        .init(
            "cluster-link-sendbuf-limit", .memory(0...UInt64.max), "0", .live, .honoured, .cluster,
            "unsent bytes at which a bus link is closed; 0: 1 GiB"),
    ]

    static let valueDirectives: [Directive] = [
        .init(
            "hash-max-listpack-entries", alias: "hash-max-ziplist-entries", .large, "512", .live,
            .accepted(Reason.types), .values, "fields of a packed hash"),
        .init(
            "hash-max-listpack-value", alias: "hash-max-ziplist-value", .bytes, "64", .live,
            .accepted(Reason.types), .values, "longest value in a packed hash"),
        .init(
            "list-max-listpack-size", alias: "list-max-ziplist-size",
            .integer(Int64(Int32.min)...Int64(Int32.max)),
            "-2", .live, .accepted(Reason.types), .values, "size of a list's packs"),
        .init(
            "list-compress-depth", .natural, "0", .live, .accepted(Reason.types), .values,
            "packs at a list's ends that stay uncompressed"),
        .init(
            "set-max-intset-entries", .large, "512", .live, .accepted(Reason.types), .values,
            "members of a packed set of integers"),
        .init(
            "zset-max-listpack-entries", alias: "zset-max-ziplist-entries", .large, "128", .live,
            .accepted(Reason.types), .values, "members of a packed sorted set"),
        .init(
            "zset-max-listpack-value", alias: "zset-max-ziplist-value", .bytes, "64", .live,
            .accepted(Reason.types), .values, "longest member of a packed sorted set"),
        .init(
            "hll-sparse-max-bytes", .bytes, "3000", .live, .accepted(Reason.types), .values,
            "size of a sparse HyperLogLog"),
        .init(
            "stream-node-max-bytes", .bytes, "4096", .live, .accepted(Reason.types), .values,
            "bytes of a stream's nodes"),
        .init(
            "stream-node-max-entries", .large, "100", .live, .accepted(Reason.types), .values,
            "entries of a stream's nodes"),
        .init(
            "busy-reply-threshold", alias: "lua-time-limit", .large, "5000", .live, .accepted(Reason.scripts),
            .values, "milliseconds after which others are told of a busy script"),
    ]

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
    ]
}
