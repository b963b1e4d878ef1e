import Keyspace

/// Network, security, cores, memory, clients and logs: what a node needs to serve anybody.
extension Directive {
    static let networkDirectives: [Directive] = [
        .init(
            "bind", .words, "* -::*", .afterRestart, .honoured, .network,
            "addresses to listen on; a leading '-' makes an address optional"),
        .init(
            "port", .port, "6379", .afterRestart, .honoured, .network, "TCP port; 0 disables TCP"),
        .init(
            "memcached-port", .port, "0", .atStart, .honoured, .network,
            "TCP port for the Memcached text, meta and binary protocols; 0: off"),
        .init(
            "memcached-unixsocket", .text, "", .atStart, .honoured, .network,
            "path of a Unix socket for Memcached clients"),
        .init(
            "memcached-unixsocketperm", .permissions, "0", .atStart, .honoured, .network,
            "file mode of that socket, octal; 0 leaves it to the umask"),
        .init(
            "unixsocket", .text, "", .atStart, .honoured, .network,
            "path of a Unix socket to listen on as well"),
        .init(
            "unixsocketperm", .permissions, "0", .atStart, .honoured, .network,
            "file mode of the Unix socket, octal; 0 leaves it to the umask"),
        .init(
            "tcp-backlog", .natural, "511", .atStart, .honoured, .network,
            "connections the kernel may queue before they are accepted"),
        .init(
            "tcp-keepalive", .natural, "300", .live, .honoured, .network,
            "idle seconds before TCP keepalive probes; 0 disables them"),
        .init(
            "timeout", .natural, "0", .live, .honoured, .network,
            "idle seconds before a client is disconnected; 0: never"),
        .init(
            "bind-source-addr", .text, "", .live, .honoured, .network,
            "local address of the connections that the node opens; empty: the kernel chooses"),
        .init(
            "socket-mark-id", .integer(0...4_294_967_295), "0", .atStart,
            .refused("packets are not marked, so no firewall or routing rule would match them"), .network,
            "mark that listening sockets put on packets"),
    ]

    static let securityDirectives: [Directive] = [
        .init(
            "requirepass", .text, "", .live, .honoured, .security, "password clients must give; empty: none"),
        .init(
            "protected-mode", .flag, "yes", .live, .honoured, .security,
            "without a password, refuse clients from other machines"),
        .init(
            "memcached-protected-mode", .flag, "yes", .atStart, .honoured, .security,
            "whether protected-mode covers memcached-port too"),
        .init(
            "enable-protected-configs", .choice(["no", "yes", "local"]), "no", .atStart, .honoured, .security,
            "allow CONFIG SET of dir and dbfilename; local: only from this machine"),
        .init(
            "enable-debug-command", .choice(["no", "yes", "local"]), "no", .atStart, .honoured, .security,
            "allow DEBUG; local: only from this machine"),
        .init(
            "enable-module-command", .choice(["no", "yes", "local"]), "no", .atStart,
            .accepted(Reason.modules), .security, "who may use MODULE"),
    ]

    static let coreDirectives: [Directive] = [
        .init(
            "cpus", .cpuList, "", .atStart, .honoured, .cores,
            "CPUs to run shards on, such as 0-3,8; empty: all available, within the cgroup's limits. Kernel file I/O uses the others"
        ),
        .init(
            "io-backend", .choice(["auto", "io_uring", "epoll"]), "auto", .atStart, .honoured, .cores,
            "kernel interface for I/O; auto uses io_uring if it is available, otherwise epoll"),
        .init(
            "cpu-pinning", .choice(["auto", "yes", "no"]), "auto", .atStart, .honoured, .cores,
            "yes: hold each core to one CPU; auto: to its NUMA node, or to one CPU if cpus is given; no: set no affinity"
        ),
        .init(
            "core-realtime", .choice(Settings.Realtime.allCases.map(\.rawValue)), "saving", .atStart,
            .honoured, .cores,
            "run core threads under SCHED_FIFO; saving: only during snapshots and AOF rewrites, if permitted; yes needs ulimit -r 1 or CAP_SYS_NICE"
        ),
        .init(
            "core-ports", .flag, "no", .atStart, .honoured, .cores,
            "give each core its own port, so that cluster clients reach a key's core directly"),
        .init(
            "core-port-base", .port, "0", .atStart, .honoured, .cores,
            "port of the first core, the others follow; 0: port + 1"),
        .init(
            "coalesce-usecs", .integer(0...1000), "50", .live, .honoured, .cores,
            "microseconds that a busy core may wait to batch requests; 0 disables the wait"),
        .init(
            "slow-turn-usecs", .integer(0...60_000_000), "0", .live, .honoured, .cores,
            "microseconds from which a turn of a core's loop is slow, and is counted by its longest phase; 0 disables the timing"
        ),
        .init(
            "ring-entries", .powerOfTwo(64...32768), "1024", .atStart, .honoured, .cores,
            "size of each core's io_uring submission queue"),
        .init(
            "receive-buffers", .powerOfTwo(16...32768), "1024", .atStart, .honoured, .cores,
            "maximum number of receive buffers per core"),
        .init(
            "receive-buffer-size", .memory(1024...1_048_576), "32768", .atStart, .honoured, .cores,
            "size of one receive buffer"),
        .init(
            "huge-pages", .flag, "yes", .atStart, .honoured, .cores,
            "use transparent huge pages for data; the kernel's mode must be madvise or always"),
        .init(
            "numa", .flag, "yes", .atStart, .honoured, .cores,
            "allocate each core's shard, ring, buffers and heap on its NUMA node"),
        .init(
            "shard-reserve", .memory(0...274_877_906_944), "0", .atStart, .honoured, .cores,
            "maximum size of a shard, which reserves up to twice as much address space; 0: 30gb, or more if a core's share of maxmemory is above 16gb"
        ),
        .init(
            "io-threads", .integer(1...128), "1", .atStart, .accepted(Reason.cores), .cores,
            "threads that read and write for the main one"),
        .init(
            "io-threads-do-reads", .flag, "no", .atStart, .accepted(Reason.cores), .cores,
            "whether those threads read too"),
        .init(
            "server_cpulist", alias: "server-cpulist", .text, "", .atStart, .accepted(Reason.cores), .cores,
            "CPUs of the main thread"),
        .init(
            "bio_cpulist", alias: "bio-cpulist", .text, "", .atStart, .accepted(Reason.cores), .cores,
            "CPUs of background threads"),
        .init(
            "aof_rewrite_cpulist", alias: "aof-rewrite-cpulist", .text, "", .atStart,
            .accepted(Reason.noFork), .cores,
            "CPUs of the append-only file's rewriter"),
        .init(
            "bgsave_cpulist", alias: "bgsave-cpulist", .text, "", .atStart, .accepted(Reason.noFork), .cores,
            "CPUs of the snapshot writer"),
    ]

    static let memoryDirectives: [Directive] = [
        .init(
            "databases", .integer(1...Int64(DatabaseIndex.countMax)), "16", .atStart, .honoured, .memory,
            "number of databases for SELECT"),
        .init(
            "maxmemory", .memory(0...UInt64.max), "0", .live, .honoured, .memory,
            "memory limit for data and hash tables; 0: no limit"),
        .init(
            "maxmemory-policy",
            .choice([
                "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl", "allkeys-lru",
                "allkeys-lfu",
                "allkeys-random", "noeviction", "allkeys-s3fifo", "volatile-lrm", "allkeys-lrm",
            ]), "noeviction", .live, .honoured, .memory, "which keys to evict at maxmemory"),
        .init(
            "maxmemory-samples", .integer(1...Int64(Int32.max)), "5", .live, .honoured,
            .memory,
            "keys sampled per eviction; values above 64 act as 64"),
        .init(
            "key-group", .keyGroups, "", .live, .honoured, .memory,
            "NAME PREFIX [max SIZE] [reserved SIZE]: counts and limits the keys with a prefix; each line adds a group"
        ),
        .init(
            "hit-ratio-curve", .flag, "no", .live, .honoured, .memory,
            "estimate the hit ratio with less and with more memory, for MEMORY CURVE"),
        .init(
            "maxmemory-eviction-tenacity", .integer(0...100), "10", .live, .honoured,
            .memory,
            "higher values evict for longer at a time, at the cost of latency"),
        .init(
            "maxmemory-clients", .memoryOrPercent, "0", .live, .honoured, .memory,
            "limit for all client buffers, in bytes or as a percentage of maxmemory; 0: no limit"),
        .init(
            "lfu-log-factor", .natural, "10", .live, .honoured, .memory,
            "higher values make the LFU counter grow more slowly"),
        .init(
            "lfu-decay-time", .natural, "1", .live, .honoured, .memory,
            "idle minutes per decrement of the LFU counter"),
        .init(
            "active-expire-effort", .integer(1...10), "1", .live,
            .accepted("expired keys are always removed promptly"), .memory,
            "share of each turn spent on keys whose time is over"),
        .init(
            "hz", .integer(0...Int64(Int32.max), clamp: 1...500), "10", .live,
            .accepted("background tasks run on their own timers"), .memory,
            "background rounds a second (client timeouts, statistics)"),
        .init(
            "dynamic-hz", .flag, "yes", .live,
            .accepted("background tasks run on their own timers"),
            .memory, "more rounds with more clients"),
        .init(
            "activerehashing", .flag, "yes", .live, .accepted(Reason.table), .memory, "rehash in idle time"),
        .init(
            "lazyfree-lazy-eviction", .flag, "no", .live, .accepted(Reason.freeing), .memory,
            "free evicted values in the background"),
        .init(
            "lazyfree-lazy-expire", .flag, "no", .live, .accepted(Reason.freeing), .memory,
            "free expired values in the background"),
        .init(
            "lazyfree-lazy-server-del", .flag, "no", .live, .accepted(Reason.freeing), .memory,
            "free overwritten values in the background"),
        .init(
            "lazyfree-lazy-user-del", .flag, "no", .live, .accepted(Reason.freeing), .memory,
            "let DEL free in the background"),
        .init(
            "lazyfree-lazy-user-flush", .flag, "no", .live, .accepted(Reason.freeing), .memory,
            "let FLUSHALL free in the background"),
        .init(
            "activedefrag", .flag, "no", .live, .honoured, .memory,
            "defragment memory in the background"),
        .init(
            "active-defrag-cycle-max", .integer(1...99), "25", .live, .honoured, .memory,
            "maximum CPU percentage for defragmentation"),
        .init(
            "active-defrag-cycle-min", .integer(1...99), "1", .live, .honoured, .memory,
            "minimum CPU percentage for defragmentation"),
        .init(
            "active-defrag-ignore-bytes", .memory(1...UInt64(Int64.max)), "10485760", .live,
            .honoured, .memory, "fragmented bytes needed to start defragmentation"),
        .init(
            "active-defrag-max-scan-fields", .integer(1...Int64.max), "1000", .live,
            .accepted(Reason.types),
            .memory, "fields moved at once"),
        .init(
            "active-defrag-threshold-lower", .integer(0...1000), "10", .live, .honoured,
            .memory,
            "fragmentation percentage that starts defragmentation"),
        .init(
            "active-defrag-threshold-upper", .integer(0...1000), "100", .live, .honoured,
            .memory, "fragmentation percentage for maximum effort"),
        .init(
            "jemalloc-bg-thread", .flag, "yes", .live, .accepted(Reason.allocator), .memory,
            "allocator's thread"),
        .init(
            "disable-thp", .flag, "yes", .atStart, .accepted("see huge-pages"), .memory,
            "switch transparent huge pages off"),
    ]

    static let clientDirectives: [Directive] = [
        .init(
            "maxclients", .integer(1...4_294_967_295), "10000", .live, .honoured, .clients,
            "maximum number of client connections"),
        .init(
            "maxclients-reserve", .integer(0...256), "8", .atStart, .honoured, .clients,
            "connections beyond maxclients for each of: the Unix socket, administrators, and other nodes; 0: refuse all at once"
        ),
        .init(
            "client-output-buffer-limit", .bufferLimits,
            "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60", .live, .honoured, .clients,
            "disconnect a client whose unread replies exceed the hard limit, or the soft limit for that many seconds; 0: no limit"
        ),
        .init(
            "client-query-buffer-limit", .memory(1_048_576...UInt64(Int64.max)), "1073741824", .live,
            .honoured,
            .clients, "limit for one client's unprocessed input"),
        .init(
            "proto-max-bulk-len", .memory(1_048_576...UInt64(Int64.max)), "536870912", .live, .honoured,
            .clients,
            "maximum size of one request argument"),
        .init(
            "pipeline-order", .choice(["auto", "parallel", "strict"]), "auto", .live, .honoured, .clients,
            "strict: a pipeline takes effect in its order; parallel: only on each core; auto: parallel in cluster mode, else strict"
        ),
        .init(
            "notify-keyspace-events", .keyspaceEvents, "", .live, .honoured, .clients,
            "classes of events to publish"),
    ]

    static let logDirectives: [Directive] = [
        .init(
            "loglevel", .choice(["debug", "verbose", "notice", "warning", "nothing"]), "notice", .live,
            .honoured, .logs,
            "minimum severity to log"),
        .init("logfile", .text, "", .atStart, .honoured, .logs, "file to log to; empty: standard output"),
        .init(
            "log-format", .choice(["plain", "json", "logfmt", "legacy"]), "plain", .atStart, .honoured, .logs,
            "format of log lines; legacy is the same as plain"),
        .init(
            "slowlog-log-slower-than", alias: "commandlog-execution-slower-than", .integer(-1...Int64.max),
            "10000", .live, .honoured, .logs,
            "slow log threshold in microseconds; -1 disables it"),
        .init(
            "slowlog-max-len", alias: "commandlog-slow-execution-max-len", .large, "128", .live, .honoured,
            .logs, "entries the slow log keeps"),
        .init(
            "latency-monitor-threshold", .large, "0", .live, .honoured, .logs,
            "LATENCY event threshold in milliseconds; 0 disables it"),
        .init("latency-tracking", .flag, "yes", .live, .honoured, .logs, "measure every command's latency"),
        .init(
            "latency-tracking-info-percentiles", .percentiles, "50 99 99.9", .live, .honoured, .logs,
            "percentiles INFO latencystats shows"),
        .init("syslog-enabled", .flag, "no", .atStart, .accepted(Reason.syslog), .logs, "log to syslog"),
        .init("syslog-ident", .text, "redis", .atStart, .accepted(Reason.syslog), .logs, "name in syslog"),
        .init(
            "syslog-facility",
            .choice(["user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"]),
            "local0", .atStart, .accepted(Reason.syslog), .logs, "facility in syslog"),
        .init(
            "crash-log-enabled", .flag, "yes", .live, .honoured, .logs,
            "log the signal and a backtrace at a crash"),
        .init(
            "crash-memcheck-enabled", .flag, "yes", .live, .accepted("a crash report has no memory test"),
            .logs, "test memory at a crash"),
        .init(
            "always-show-logo", .flag, "no", .atStart, .accepted("there is no logo"), .logs, "show a logo"),
    ]

    static let processDirectives: [Directive] = [
        .init(
            "shutdown-timeout", .natural, "10", .live, .honoured, .process,
            "seconds that a shutdown waits for pending output"),
        .init(
            "dir", .folder, "", .guarded, .honoured, .process,
            "directory for data files; by default the current directory", staysWhileLoading: true),
        .init(
            "pidfile", .text, "", .atStart, .accepted(Reason.manager), .process, "file to hold the process id"
        ),
        .init(
            "daemonize", .flag, "no", .atStart, .accepted(Reason.manager), .process, "go to the background"),
        .init(
            "supervised", .choice(["upstart", "systemd", "auto", "no"]), "no", .atStart,
            .accepted(Reason.manager),
            .process, "tell the service manager when ready"),
        .init(
            "set-proc-title", .flag, "yes", .atStart, .accepted("ps shows the command line"), .process,
            "show more in ps"),
        .init(
            "proc-title-template", .titleTemplate, "{title} {listen-addr} {server-mode}", .live,
            .accepted("ps shows the command line"), .process, "what ps shows"),
        .init(
            "shutdown-on-sigint", .someOf(["default", "save", "nosave", "now", "force", "safe", "failover"]),
            "default", .live, .honoured, .process,
            "whether SIGINT saves a snapshot; default: only with save points. failover: a cluster primary first hands over to a replica. safe: a node that still has slots ignores the signal, unless force is given. now has no effect"
        ),
        .init(
            "shutdown-on-sigterm",
            .someOf(["default", "save", "nosave", "now", "force", "safe", "failover"]),
            "default", .live, .honoured, .process,
            "whether SIGTERM saves a snapshot or hands over; see shutdown-on-sigint"),
        .init(
            "oom-score-adj", .choice(["no", "yes", "relative", "absolute"]), "no", .live,
            .accepted(Reason.manager), .process, "tell the kernel whom to kill first"),
        .init(
            "oom-score-adj-values", .scores, "0 200 800", .live, .accepted(Reason.manager), .process,
            "scores of primary, replica and background process"),
        .init(
            "ignore-warnings", .text, "", .live, .accepted("there are no such start-up checks"), .process,
            "start-up warnings that do not stop the server"),
    ]
}
