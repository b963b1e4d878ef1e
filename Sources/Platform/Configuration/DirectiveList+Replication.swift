extension Directive {
    static let replicationDirectives: [Directive] = [
        .init(
            "replicaof", alias: "slaveof", .primary, "", .atStart, .honoured, .replication,
            "host and port of the primary to follow"),
        .init(
            "masterauth", alias: "primaryauth", .text, "", .live, .honoured, .replication,
            "password sent to the primary"),
        .init(
            "masteruser", alias: "primaryuser", .text, "", .live, .honoured, .replication,
            "user name sent to the primary"),
        .init(
            "replica-serve-stale-data", alias: "slave-serve-stale-data", .flag, "yes", .live, .honoured,
            .replication, "serve reads while the link to the primary is down"),
        .init(
            "replica-read-only", alias: "slave-read-only", .flag, "yes", .live, .honoured, .replication,
            "refuse writes on a replica"),
        .init(
            "replica-refuse-full-sync", .choice(["no", "unrelated", "older"]), "no", .live, .honoured,
            .replication,
            "a standalone replica keeps its keys if the primary's data is `unrelated` (it restarted empty), or also if it is `older`"
        ),
        .init(
            "import-mode", .flag, "no", .live, .honoured, .replication,
            "neither expire nor evict keys, while a tool copies another server into this one"),
        .init(
            "replica-priority", alias: "slave-priority", .natural, "100", .live, .honoured, .replication,
            "Sentinel promotes lower values first, and 0 never"),
        .init(
            "replica-announce-ip", alias: "slave-announce-ip", .text, "", .live, .honoured, .replication,
            "address that the primary lists for this replica"),
        .init(
            "replica-announce-port", alias: "slave-announce-port", .port, "0", .live, .honoured, .replication,
            "port that the primary lists for this replica"),
        .init(
            "replica-announced", .flag, "yes", .live, .honoured, .replication,
            "let Sentinel report this replica to clients"),
        .init(
            "replica-ignore-maxmemory", alias: "slave-ignore-maxmemory", .flag, "yes", .live,
            .accepted("replicas never evict"), .replication, "leave eviction to the primary"),
        .init(
            "replica-ignore-disk-write-errors", .flag, "no", .live,
            .accepted("a replica pauses while its AOF cannot be written"), .replication,
            "keep replicating when the AOF fails"),
        .init(
            "replica-lazy-flush", alias: "slave-lazy-flush", .flag, "no", .live, .accepted(Reason.freeing),
            .replication, "free old data in the background before a full sync"),
        .init(
            "repl-ping-replica-period", alias: "repl-ping-slave-period", .integer(1...Int64(Int32.max)), "10",
            .live, .honoured, .replication, "seconds between pings to replicas"),
        .init(
            "repl-timeout", .integer(1...Int64(Int32.max)), "60", .live, .honoured, .replication,
            "seconds of silence before a replication link is closed"),
        .init(
            "repl-connection-per-core", .flag, "yes", .live, .honoured, .replication,
            "use a connection per core on new links between Coronet nodes"),
        .init(
            "repl-disable-tcp-nodelay", .flag, "no", .live,
            .accepted("the replication stream is always sent at once"), .replication,
            "delay small packets to replicas"),
        .init(
            "repl-backlog-size", .memory(1...UInt64(Int64.max), floor: 16384), "1048576", .live, .honoured,
            .replication, "bytes a replica may miss without needing a full sync"),
        .init(
            "repl-backlog-ttl", .large, "3600", .live, .honoured, .replication,
            "seconds the backlog is kept without replicas; 0: forever"),
        .init(
            "repl-diskless-sync", .flag, "yes", .live, .accepted(Reason.replication), .replication,
            "send snapshots without a file"),
        .init(
            "repl-diskless-sync-delay", .natural, "5", .live, .accepted(Reason.replication), .replication,
            "seconds to wait for more replicas"),
        .init(
            "repl-diskless-sync-max-replicas", .natural, "0", .live, .accepted(Reason.replication),
            .replication, "replicas that end that wait"),
        .init(
            "repl-diskless-load",
            .choice(["disabled", "on-empty-db", "swapdb", "flushdb", "flush-before-load"]), "disabled",
            .live, .honoured, .replication, "how a replica that holds data receives a full sync",
            staysWhileLoading: true),
        .init(
            "min-replicas-to-write", alias: "min-slaves-to-write", .natural, "0", .live, .honoured,
            .replication, "refuse writes with fewer responsive replicas"),
        .init(
            "min-replicas-max-lag", alias: "min-slaves-max-lag", .natural, "10", .live, .honoured,
            .replication, "seconds since its last acknowledgement for which a replica is responsive"),
        .init(
            "sync-replicas", .natural, "0", .live, .honoured, .replication,
            "replicas that must acknowledge a write before its reply"),
        .init(
            "sync-replicas-timeout", .integer(1...Int64(Int32.max)), "1000", .live, .honoured, .replication,
            "milliseconds until such a reply becomes a REPLTIMEOUT error"),
        .init(
            "propagation-error-behavior", .choice(["ignore", "panic", "panic-on-replicas"]), "ignore", .live,
            .accepted("a replicated command that fails causes a full sync"), .replication,
            "what a failing replicated command does"),
    ]
}
