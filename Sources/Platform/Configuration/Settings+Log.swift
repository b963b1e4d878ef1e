import Durability

extension Settings {
    /// What the directives say of the append-only file.
    public struct Log: Sendable, Equatable {
        /// `appendonly`
        public var isOn: Bool
        /// `appendfsync`
        public var policy: SyncPolicy
        /// `appendfilename`
        public var fileName: String
        /// `appenddirname`
        public var folderName: String
        /// `no-appendfsync-on-rewrite`
        public var suspendsSyncDuringRewrite: Bool
        /// `auto-aof-rewrite-percentage`
        public var rewritePercentage: Int
        /// `auto-aof-rewrite-min-size`
        public var rewriteBytesMin: Int
        /// `aof-load-truncated`
        public var loadsTruncated: Bool
        /// `aof-timestamp-enabled`
        public var marksTime: Bool
        /// `aof-checksums`
        public var hasChecksums: Bool
        /// `aof-use-rdb-preamble`
        public var usesSnapshotBase: Bool
        /// `aof-commit-method`; nil: to be found out.
        public var commitMethod: CommitMethod?
        /// `aof-background-writes`
        package var writesInBackground: Bool

        package init(_ store: SettingsStore) {
            isOn = store.flag("appendonly")
            policy = SyncPolicy(rawValue: store["appendfsync"]) ?? .everySecond
            fileName = store["appendfilename"]
            folderName = store["appenddirname"]
            suspendsSyncDuringRewrite = store.flag("no-appendfsync-on-rewrite")
            rewritePercentage = store.integer("auto-aof-rewrite-percentage")
            rewriteBytesMin = store.integer("auto-aof-rewrite-min-size")
            loadsTruncated = store.flag("aof-load-truncated")
            marksTime = store.flag("aof-timestamp-enabled")
            hasChecksums = store.flag("aof-checksums")
            usesSnapshotBase = store.flag("aof-use-rdb-preamble")
            commitMethod = CommitMethod(rawValue: store["aof-commit-method"])
            writesInBackground = store.flag("aof-background-writes")
        }
    }
}
