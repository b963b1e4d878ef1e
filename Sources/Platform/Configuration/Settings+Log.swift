import Durability

extension Settings {
    /// What the directives say of the append-only file.
    package struct Log: Sendable, Equatable {
        /// `appendonly`
        package var isOn: Bool
        /// `appendfsync`
        package var policy: SyncPolicy
        /// `appendfilename`
        package var fileName: String
        /// `appenddirname`
        package var folderName: String
        /// `no-appendfsync-on-rewrite`
        package var suspendsSyncDuringRewrite: Bool
        /// `auto-aof-rewrite-percentage`
        package var rewritePercentage: Int
        /// `auto-aof-rewrite-min-size`
        package var rewriteBytesMin: Int
        /// `aof-load-truncated`
        package var loadsTruncated: Bool
        /// `aof-timestamp-enabled`
        package var marksTime: Bool
        /// `aof-checksums`
        package var hasChecksums: Bool
        /// `aof-use-rdb-preamble`
        package var usesSnapshotBase: Bool
        /// `aof-commit-method`; nil: to be found out.
        package var commitMethod: CommitMethod?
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
