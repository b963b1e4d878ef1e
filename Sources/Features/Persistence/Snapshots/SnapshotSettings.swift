import Configuration
import Durability
import Keyspace

/// The settings that snapshots and loading go by. Each core has a copy.
package struct SnapshotSettings: Sendable {
    /// `dbfilename`; empty if snapshots are disabled.
    package var fileName = "dump.rdb"
    package var savePoints: [Settings.SavePoint] = []
    var stopsWritesAfterFailure = true
    var compresses = true
    var hasChecksum = true
    /// Whether the records of an AOF base without an RDB preamble have checksums.
    var hasRecordChecksums = false
    /// What a snapshot stores about the use of a key: what the eviction policy goes by, as in Redis.
    var usage = SnapshotOptions.Usage.none
    var directBytesMin = Int.max
    var syncsIncrementally = true
    var keyDelayMicros: UInt64 = 0

    package init() {}

    package init(_ settings: Settings) {
        fileName = settings.snapshotFile
        savePoints = settings.savePoints
        stopsWritesAfterFailure = settings.stopsWritesAfterFailedSave
        compresses = settings.snapshotCompresses
        hasChecksum = settings.snapshotSums
        hasRecordChecksums = settings.log.hasChecksums
        usage =
            switch settings.maxMemoryPolicy {
            case .allKeysLRU, .volatileLRU: .idleTime
            case let policy: policy.tracksFrequency ? .frequency : .none
            }
        directBytesMin = settings.snapshotDirectBytesMin
        syncsIncrementally = settings.snapshotSyncsOnTheWay
        keyDelayMicros = UInt64(max(0, settings.keySaveDelayMicros))
    }
}
