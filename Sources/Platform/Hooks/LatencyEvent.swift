/// An event of the latency monitor.
package enum LatencyEvent: Hashable, CaseIterable, Sendable {
    case command, fastCommand, expireCycle, evictionCycle, evictionDel, activeDefragCycle
    case aofWrite, aofWritePendingFsync, aofWriteActiveChild, aofWriteAlone, aofFsyncAlways, aofFstat,
        aofRename
    /// The shards agree on the point of a snapshot, where Redis forks.
    case fork
    /// One slice of a snapshot: scanning, encoding and handing over.
    case snapshotSlice
    case rdbUnlinkTempFile
    /// A slow turn, by its longest phase.
    case turn(TurnPhase)

    package static let allCases: [LatencyEvent] =
        [
            .command, .fastCommand, .expireCycle, .evictionCycle, .evictionDel, .activeDefragCycle, .aofWrite,
            .aofWritePendingFsync,
            .aofWriteActiveChild, .aofWriteAlone, .aofFsyncAlways, .aofFstat, .aofRename, .fork,
            .snapshotSlice, .rdbUnlinkTempFile,
        ] + TurnPhase.allCases.map(turn)

    /// What LATENCY calls it.
    package var name: String {
        switch self {
        case .command: "command"
        case .fastCommand: "fast-command"
        case .expireCycle: "expire-cycle"
        case .evictionCycle: "eviction-cycle"
        case .evictionDel: "eviction-del"
        case .activeDefragCycle: "active-defrag-cycle"
        case .aofWrite: "aof-write"
        case .aofWritePendingFsync: "aof-write-pending-fsync"
        case .aofWriteActiveChild: "aof-write-active-child"
        case .aofWriteAlone: "aof-write-alone"
        case .aofFsyncAlways: "aof-fsync-always"
        case .aofFstat: "aof-fstat"
        case .aofRename: "aof-rename"
        case .fork: "fork"
        case .snapshotSlice: "snapshot-slice"
        case .rdbUnlinkTempFile: "rdb-unlink-temp-file"
        case .turn(let phase): "turn-\(phase.name)"
        }
    }

    package static func named(_ name: String) -> LatencyEvent? { allCases.first { $0.name == name } }
}
