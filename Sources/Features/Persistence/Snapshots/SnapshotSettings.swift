import Configuration
import Durability
import Keyspace

/// The settings that snapshots and loading go by. Each core has a copy.
package struct SnapshotSettings: Sendable {
    /// `dbfilename`; empty if snapshots are disabled.
    var fileName = "dump.rdb"
    var savePoints: [Settings.SavePoint] = []
    var stopsWritesAfterFailure = true
    var compresses = true
    var hasChecksum = true
    /// Whether the records of an AOF base without an RDB preamble have checksums.
    var hasRecordChecksums = false
    /// What a snapshot stores about the use of a key: what the eviction policy goes by, as in Redis.
    var usage = SnapshotOptions.Usage.none
    var directBytesMin = 32 << 20
    var syncsIncrementally = true
    var keyDelayMicros: UInt64 = 0
    var databases = 16

    package init() {}

    /// Whether the node saves without being asked.
    package var hasSavePoints: Bool { !savePoints.isEmpty && !fileName.isEmpty }

    package init(_ settings: Settings) {
        fileName = settings.snapshotFile
        savePoints = settings.savePoints
        stopsWritesAfterFailure = settings.stopsWritesAfterFailedSave
        databases = settings.databases
        compresses = settings.snapshotCompresses
        hasChecksum = settings.snapshotSums
        hasRecordChecksums = settings.log.hasChecksums
        usage =
            switch settings.maxMemoryPolicy {
            case .allKeysLRU, .volatileLRU, .allKeysLRM, .volatileLRM: .idleTime
            case let policy: policy.tracksFrequency ? .frequency : .none
            }
        directBytesMin = settings.snapshotDirectBytesMin
        syncsIncrementally = settings.snapshotSyncsOnTheWay
        keyDelayMicros = UInt64(max(0, settings.keySaveDelayMicros))
    }
}
