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
            "this node's relative share of the slots when the cluster tools place them"),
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
            "cluster-announce-tls-port", .port, "0", .live, .honoured, .cluster,
            "TLS port announced to other nodes; 0: tls-port"),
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
            "cluster-saved-writes-timeout", .integer(-1...Int64(Int32.max)), "60000", .live, .honoured,
            .cluster,
            "milliseconds that a shard waits for a primary which has stopped with saved writes that no replica has; -1: no limit"
        ),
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
}
