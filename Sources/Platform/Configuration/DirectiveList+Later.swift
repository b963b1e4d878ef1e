/// Directives of later versions of Redis (up to 8.10) and Valkey (up to 9.2) than the one whose list this is: their standard files, and
/// those that they have rewritten, are accepted too.
extension Directive {
    private enum Later {
        static let slots = "slot migration has fixed limits"
        static let defaults = "this is not configurable in Coronet"
        static let templates = "each hash has its own field names"
        static let backups = "the cluster tools make backups"
        static let plainStream = "the replication stream is not compressed"
        static let hotKeys = "hot keys have directives of their own"
        static let reserve = "maxclients-reserve keeps places for operators"
        static let oneCertificate = "a node has one server certificate"
        static let oneAddress = "clients are told the address that other nodes use"
    }

    static let laterDirectives: [Directive] =
        laterOfBoth + laterOfRedis + laterOfValkey + ofRedis8dot10 + ofValkey9dot2

    private static let laterOfBoth: [Directive] = [
        .init(
            "max-new-connections-per-cycle", .natural, "10", .live,
            .accepted("a node paces new connections by itself when it is overloaded"),
            .network, "connections accepted at a time"),
        .init(
            "hide-user-data-from-log", .flag, "no", .live,
            .accepted("the log names commands and offsets, no keys or values"),
            .logs, "no users' data in the log"),
        .init(
            "cluster-announce-human-nodename", .text, "", .live, .accepted(Reason.cluster), .cluster,
            "name in log lines"),
        .init(
            "cluster-slot-stats-enabled", .someOf(["no", "yes", "cpu", "net", "mem"]), "no", .live, .honoured,
            .cluster,
            "what CLUSTER SLOT-STATS counts beside keys: cpu, net, or yes for both; mem has no effect"),
    ]

    private static let laterOfRedis: [Directive] = [
        .init(
            "aof-load-corrupt-tail-max-size", .memory(0...UInt64.max), "0", .live,
            .refused("what is corrupt stops the start: coronet check aof --fix repairs it and keeps a copy"),
            .persistence,
            "corrupt bytes at a log's end that are cut off"),
        .init(
            "array-slice-size", .natural, "4096", .live, .accepted(Reason.types), .values,
            "elements of an array's part"),
        .init(
            "array-sparse-kmax", .natural, "10", .live, .accepted(Reason.types), .values,
            "when a part of an array is dense"),
        .init(
            "array-sparse-kmin", .natural, "5", .live, .accepted(Reason.types), .values, "when it has gaps"),
        .init(
            "stream-idmp-duration", .integer(1...86_400), "100", .live, .honoured, .values,
            "seconds for which `XADD ... IDMP` recognizes a message"),
        .init(
            "stream-idmp-maxsize", .integer(1...10_000), "100", .live, .honoured, .values,
            "messages of each producer that `XADD ... IDMP` recognizes"),
        .init(
            "vset-force-single-threaded-execution", .flag, "no", .live, .accepted(Reason.types), .values,
            "search vectors without threads"),
        .init(
            "cluster-compatibility-sample-ratio", .integer(0...100), "0", .live, .accepted(Reason.cluster),
            .cluster,
            "share of commands looked at for a cluster"),
        .init(
            "cluster-slot-migration-handoff-max-lag-bytes", .memory(0...UInt64.max), "1048576", .live,
            .accepted(Later.slots), .cluster, "bytes that may be left when a slot is handed over"),
        .init(
            "cluster-slot-migration-write-pause-timeout", .natural, "10000", .live, .accepted(Later.slots),
            .cluster,
            "milliseconds that writes wait for it"),
        .init(
            "replica-full-sync-buffer-limit", .memory(0...UInt64.max), "0", .live,
            .accepted(Reason.replication),
            .replication, "bytes a replica keeps while it loads"),
        .init(
            "key-memory-histograms", .flag, "no", .live, .accepted(Later.defaults), .memory,
            "sizes of keys in INFO"),
        .init("lookahead", .natural, "16", .live, .accepted(Later.defaults), .clients, "requests read ahead"),
        .init(
            "slowlog-entry-max-argc", .integer(2...Int64(Int32.max)), "32", .live, .honoured, .logs,
            "arguments that an entry of the slow log keeps"),
        .init(
            "slowlog-entry-max-string-len", .integer(1...Int64.max), "128", .live, .honoured, .logs,
            "bytes that it keeps of each argument"),
    ]

    private static let laterOfValkey: [Directive] = [
        .init(
            "availability-zone", .text, "", .live, .honoured, .cluster,
            "zone of this node, for replica placement and for clients that prefer near replicas"
        ),
        .init(
            "active-defrag-cycle-us", .natural, "500", .live, .accepted(Reason.allocator), .memory,
            "length of a step"),
        .init(
            "cluster-announce-client-ipv4", .text, "", .live, .refused(Later.oneAddress), .cluster,
            "address told to clients"),
        .init(
            "cluster-announce-client-ipv6", .text, "", .live, .refused(Later.oneAddress), .cluster,
            "the same for IPv6"),
        .init(
            "cluster-announce-client-port", .port, "0", .live, .refused(Later.oneAddress), .cluster,
            "port told to clients"),
        .init(
            "cluster-announce-client-tls-port", .port, "0", .live, .refused(Later.oneAddress), .cluster,
            "the same for TLS"),
        .init(
            "cluster-blacklist-ttl", .natural, "60", .live, .honoured, .cluster,
            "seconds for which a forgotten node is ignored in gossip"),
        .init(
            "cluster-config-save-behavior", .choice(["sync", "best-effort"]), "sync", .live,
            .accepted(Reason.cluster),
            .cluster, "whether a node stops when it cannot save its configuration"),
        .init(
            "cluster-databases", .natural, "1", .atStart, .refused("a cluster has only database 0"), .cluster,
            "databases in a cluster"),
        .init(
            "cluster-manual-failover-timeout", .natural, "5000", .live, .honoured, .cluster,
            "milliseconds after which CLUSTER FAILOVER gives up"),
        .init(
            "cluster-slot-migration-log-max-len", .natural, "1000", .live, .accepted(Later.slots), .cluster,
            "migrations remembered"),
        .init(
            "slot-migration-max-failover-repl-bytes", .memory(0...UInt64.max), "0", .live,
            .accepted(Later.slots), .cluster,
            "bytes that may be left when a slot is handed over"),
        .init(
            "commandlog-request-larger-than", .integer(-1...Int64.max), "1048576", .live, .honoured, .logs,
            "bytes from which a request enters COMMANDLOG; -1: never"),
        .init(
            "commandlog-large-request-max-len", .large, "128", .live, .honoured, .logs,
            "large requests that COMMANDLOG keeps"),
        .init(
            "commandlog-reply-larger-than", .integer(-1...Int64.max), "1048576", .live, .honoured, .logs,
            "bytes from which a reply enters COMMANDLOG; -1: never"),
        .init(
            "commandlog-large-reply-max-len", .large, "128", .live, .honoured, .logs,
            "large replies that COMMANDLOG keeps"),
        .init(
            "dual-channel-replication-enabled", .flag, "no", .live, .accepted(Reason.replication),
            .replication,
            "send a snapshot beside the stream"),
        .init(
            "extended-redis-compatibility", .flag, "no", .live, .accepted(Later.defaults), .clients,
            "call itself Redis"),
        .init("hash-seed", .text, "", .atStart, .accepted(Later.defaults), .memory, "seed of the tables"),
        .init(
            "log-timestamp-format", .choice(["legacy", "iso8601", "milliseconds"]), "legacy", .live,
            .accepted("times are ISO 8601"), .logs, "how times are written"),
        .init(
            "mptcp", .flag, "no", .atStart, .accepted("connections are plain TCP"), .network,
            "several paths for clients"),
        .init(
            "repl-mptcp", .flag, "no", .atStart, .accepted(Reason.replication), .replication,
            "several paths for replicas"),
        .init(
            "prefetch-batch-max-size", .natural, "16", .live, .accepted(Later.defaults), .clients,
            "keys fetched ahead"),
        .init(
            "rdb-version-check", .choice(["strict", "relaxed"]), "strict", .live,
            .accepted("the supported RDB versions are fixed"), .persistence, "read versions of the future"),
        .init(
            "rdma-port", .port, "0", .atStart,
            .refused("RDMA is not supported: this port would not be served"), .network,
            "port for RDMA"),
        .init(
            "rdma-bind", .words, "", .atStart, .accepted("RDMA is not supported"), .network,
            "addresses for RDMA"),
        .init(
            "rdma-rx-size", .memory(0...UInt64.max), "1048576", .atStart, .accepted("RDMA is not supported"),
            .network,
            "its receive buffer"),
        .init(
            "rdma-completion-vector", .integer(-1...1024), "-1", .atStart, .accepted("RDMA is not supported"),
            .network,
            "its interrupt"),
        .init(
            "unixsocketgroup", .text, "", .atStart,
            .refused("the socket belongs to the group of the process"), .network,
            "group of the Unix socket"),
    ]

    private static let ofRedis8dot10: [Directive] = [
        .init(
            "cluster-bus-port-protected-mode", .flag, "no", .atStart, .honoured, .cluster,
            "refuse to run a cluster node without tls-cluster"),
        .init(
            "preload-file", .text, "", .atStart,
            .refused("a node loads the files in its dir: copy the file there"), .persistence,
            "file to load in place of the usual ones"),
        .init(
            "backupdirname", .text, "backupdir", .atStart, .accepted(Later.backups), .persistence,
            "folder of BACKUP"),
        .init(
            "backup-sealed-ttl", .large, "0", .live, .accepted(Later.backups), .persistence,
            "seconds until a backup is removed"),
        .init(
            "hash-min-template-entries", .large, "0", .live, .accepted(Later.templates), .values,
            "fewest fields of a template"),
        .init(
            "hash-max-template-entries", .large, "0", .live, .accepted(Later.templates), .values,
            "most fields of a template"),
        .init(
            "hash-rdb-load-min-template-entries", .large, "0", .live, .accepted(Later.templates), .values,
            "fewest fields of a template that loading makes"),
        .init(
            "hash-rdb-load-max-template-entries", .large, "0", .live, .accepted(Later.templates), .values,
            "most fields of a template that loading makes"),
        .init(
            "hash-rdb-load-template-disassembly-threshold", .large, "0", .live, .accepted(Later.templates),
            .values, "fewest keys for which loading keeps a template"),
        .init(
            "repl-compression", .text, "no", .live, .accepted(Later.plainStream), .replication,
            "how the stream is compressed"),
        .init(
            "repl-compression-max-latency", .natural, "100", .live, .accepted(Later.plainStream),
            .replication, "milliseconds that compression may hold bytes back"),
    ]

    private static let ofValkey9dot2: [Directive] = [
        .init(
            "cluster-replica-priority", .natural, "0", .live,
            .accepted("the replica with the most data is elected"), .cluster,
            "rank of this replica in an election"),
        .init(
            "forkless-infrastructure-enabled", .flag, "no", .live, .accepted(Reason.noFork), .persistence,
            "allow snapshots without a fork"),
        .init(
            "forkless-policy", .text, "require-fork", .live, .accepted(Reason.noFork), .persistence,
            "when a snapshot forks"),
        .init(
            "repl-throttling-enabled", .flag, "no", .live, .accepted(Reason.replication), .replication,
            "slow writers down while a replica lags"),
        .init(
            "priority-preemptive-poll-interval-us", .natural, "2000", .live, .accepted(Later.defaults),
            .clients, "microseconds between looks at internal links"),
        .init(
            "priority-subnets", .words, "", .live, .refused(Later.reserve), .clients,
            "networks whose clients get reserved places"),
        .init(
            "maxclients-reserved", .natural, "0", .live, .refused(Later.reserve), .clients,
            "places for those clients"),
        .init(
            "maxmemory-scripts", .memoryOrPercent, "0", .live,
            .refused("the cache of scripts has a fixed limit"), .memory, "memory of cached scripts"),
        .init(
            "hotkeys-top-k", .natural, "0", .live, .accepted(Later.hotKeys), .logs,
            "keys that HOTKEYS reports"),
        .init(
            "hotkeys-sampling-percentage", .natural, "1", .live, .accepted(Later.hotKeys), .logs,
            "share of commands that it samples"),
        .init(
            "hotkeys-window-seconds", .natural, "1", .live, .accepted(Later.hotKeys), .logs,
            "seconds that it looks back"),
        .init(
            "tls-alt-cert-file", .text, "", .live, .refused(Later.oneCertificate), .tls,
            "a second certificate"),
        .init("tls-alt-key-file", .text, "", .live, .refused(Later.oneCertificate), .tls, "its private key"),
        .init(
            "tls-alt-key-file-pass", .text, "", .live, .refused(Later.oneCertificate), .tls,
            "the password of that key"),
    ]
}
