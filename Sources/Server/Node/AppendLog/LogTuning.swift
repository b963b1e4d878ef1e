import Durability
import Configuration

/// The settings of the append-only file that a core reads.
struct LogTuning: Sendable {
    var isOn = false
    var policy = SyncPolicy.everySecond
    var suspendsSyncDuringRewrite = false
    var marksTime = false
    var hasChecksums = true
    var rewritePercentage = 100
    var rewriteBytesMin = 64 << 20
    /// Bytes that the disk has not taken, beyond which writes wait for it.
    var backlogBytesMax = 64 << 20

    init() {}

    /// What a core reads of the settings.
    init(_ settings: Settings) {
        isOn = settings.log.isOn
        policy = settings.log.policy
        suspendsSyncDuringRewrite = settings.log.suspendsSyncDuringRewrite
        marksTime = settings.log.marksTime
        hasChecksums = settings.log.hasChecksums
        rewritePercentage = settings.log.rewritePercentage
        rewriteBytesMin = settings.log.rewriteBytesMin
    }
}
