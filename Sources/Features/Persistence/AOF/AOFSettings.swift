import Configuration
import Durability

/// The settings of the append-only file that a core reads.
package struct AOFSettings: Sendable {
    package var isOn = false
    package var policy = SyncPolicy.everySecond
    var suspendsSyncDuringRewrite = false
    var marksTime = false
    var writesInBackground = false
    var hasChecksums = true
    var usesSnapshotBase = true
    /// `aof-commit-method`; nil to time both methods and use the faster one.
    var commitMethod: CommitMethod?
    var rewritePercentage = 100
    var rewriteBytesMin = 64 << 20
    /// With more unwritten AOF bytes than this, write commands wait for the disk.
    package var backlogBytesMax = 64 << 20

    package init() {}

    package init(_ settings: Settings) {
        isOn = settings.log.isOn
        policy = settings.log.policy
        suspendsSyncDuringRewrite = settings.log.suspendsSyncDuringRewrite
        writesInBackground = settings.log.writesInBackground
        marksTime = settings.log.marksTime
        hasChecksums = settings.log.hasChecksums
        usesSnapshotBase = settings.log.usesSnapshotBase
        commitMethod = settings.log.commitMethod
        rewritePercentage = settings.log.rewritePercentage
        rewriteBytesMin = settings.log.rewriteBytesMin
    }
}
