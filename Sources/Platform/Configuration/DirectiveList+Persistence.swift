/// Snapshots and the append-only file.
extension Directive {
    static let persistenceDirectives: [Directive] = [
        .init(
            "save", .savePoints, "3600 1 300 100 60 10000", .live, .honoured, .persistence,
            "save points: write a snapshot after this many seconds and changes; \"\" disables them"),
        .init(
            "appendonly", .flag, "no", .live, .honoured, .persistence,
            "record every write in the append-only file (AOF)",
            staysWhileLoading: true),
        .init(
            "appendfsync", .choice(["everysec", "always", "no"]), "everysec", .live, .honoured,
            .persistence, "when to sync the AOF to disk"),
        .init(
            "appendfilename", .logName, "appendonly.aof", .atStart, .honoured, .persistence,
            "prefix of the AOF file names"),
        .init(
            "appenddirname", .fileName, "appendonlydir", .atStart, .honoured, .persistence,
            "AOF directory, inside dir"),
        .init(
            "no-appendfsync-on-rewrite", .flag, "no", .live, .honoured, .persistence,
            "suspend AOF syncs during a rewrite"),
        .init(
            "auto-aof-rewrite-percentage", .natural, "100", .live, .honoured, .persistence,
            "AOF growth in percent that starts a rewrite; 0: never"),
        .init(
            "auto-aof-rewrite-min-size", .bytes, "67108864", .live, .honoured, .persistence,
            "minimum AOF size for an automatic rewrite"),
        .init(
            "aof-load-truncated", .flag, "yes", .live, .honoured, .persistence,
            "truncate an incomplete AOF tail instead of refusing to start"
        ),
        .init(
            "aof-use-rdb-preamble", .flag, "yes", .live, .honoured, .persistence,
            "write the AOF base in RDB format instead of as commands"),
        .init(
            "aof-commit-method", .choice(["probe", "fdatasync", "o_dsync"]), "probe", .atStart, .honoured,
            .persistence, "how appendfsync always syncs; probe: choose the faster method at startup"),
        .init(
            "aof-background-writes", .flag, "no", .live, .honoured, .persistence,
            "always hand AOF writes to a kernel thread, so that a frozen file system cannot block a core"),
        .init(
            "aof-timestamp-enabled", .flag, "no", .live, .honoured, .persistence,
            "add timestamps to the AOF"),
        .init(
            "aof-checksums", .flag, "yes", .live, .honoured, .persistence,
            "add checksums to the AOF, as comments that Redis skips"),
        .init(
            "aof-disable-auto-gc", .flag, "no", .live, .refused("replaced AOF files are removed at once"),
            .persistence,
            "keep old log files"),
        .init(
            "aof-rewrite-incremental-fsync", .flag, "yes", .live,
            .accepted("rdb-save-incremental-fsync also applies to the AOF base"), .persistence,
            "force to disk in steps"),
        .init(
            "dbfilename", .fileName, "dump.rdb", .guarded, .honoured, .persistence,
            "snapshot file"),
        .init(
            "rdbcompression", .flag, "yes", .live, .honoured, .persistence,
            "compress strings in snapshots with LZF"),
        .init(
            "rdbchecksum", .flag, "yes", .atStart, .honoured, .persistence,
            "end snapshots with a CRC-64 checksum"
        ),
        .init(
            "rdb-save-incremental-fsync", .flag, "yes", .live, .honoured, .persistence,
            "sync snapshots in steps while they are written"),
        .init(
            "rdb-direct-min-size", .bytes, "33554432", .live, .honoured, .persistence,
            "data size from which snapshots use direct I/O"),
        .init(
            "rdb-key-save-delay", .integer(Int64(Int32.min)...Int64(Int32.max)), "0", .live, .honoured,
            .persistence,
            "microseconds to wait after every few keys of a snapshot: for tests"),
        .init(
            "debug-hold-load", .flag, "no", .atStart, .honoured, .persistence,
            "start with the hold point load held, until DEBUG POINT RELEASE: for tests"),
        .init(
            "rdb-del-sync-files", .flag, "no", .live,
            .accepted("the files of a full sync are always deleted when it ends"), .persistence,
            "delete files that only replication needed"),
        .init(
            "sanitize-dump-payload", .choice(["no", "yes", "clients"]), "no", .live,
            .accepted("payloads and files are always checked in full"),
            .persistence, "check what RESTORE brings in full"),
        .init(
            "stop-writes-on-bgsave-error", .flag, "yes", .live, .honoured, .persistence,
            "refuse writes after a failed snapshot"),
    ]
}
