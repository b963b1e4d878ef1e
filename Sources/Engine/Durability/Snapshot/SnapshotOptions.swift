/// How the entries of a snapshot are written.
public struct SnapshotOptions: Sendable {
    /// Compress longer strings (`rdbcompression`).
    public var compresses = true
    /// What is said about the last use of a key.
    public var usage = Usage.none
    /// As commands instead of a snapshot's entries (`aof-use-rdb-preamble no`).
    public var writesRecords = false
    /// The commands have a checksum behind them (`aof-checksums`).
    public var sumsRecords = true
    /// Chunks are padded to whole pages, so that they can be written past the page cache. Not with `writesRecords`.
    public var fillsPages = false
    package var dialect = RDBDialect.redis

    /// What is said about the last use of a key: what the eviction policy goes by, as in Redis.
    public enum Usage: Sendable {
        case none, idleTime, frequency
    }

    /// The defaults.
    public init() {}
}
