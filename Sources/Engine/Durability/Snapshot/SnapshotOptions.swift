/// How the entries of a snapshot are written.
package struct SnapshotOptions: Sendable {
    /// Compress longer strings (`rdbcompression`).
    package var compresses = true
    /// What is said about the last use of a key.
    package var usage = Usage.none
    /// As commands instead of a snapshot's entries (`aof-use-rdb-preamble no`).
    package var writesRecords = false
    /// The commands have a checksum behind them (`aof-checksums`).
    package var sumsRecords = true
    /// Chunks are padded to whole pages, so that they can be written past the page cache. Not with `writesRecords`.
    package var fillsPages = false
    package var dialect = RDBDialect.redis

    /// What is said about the last use of a key: what the eviction policy goes by, as in Redis.
    package enum Usage: Sendable {
        case none, idleTime, frequency
    }

    /// The defaults.
    package init() {}
}
