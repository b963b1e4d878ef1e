import Durability
import Hooks
import Reactor

/// A client, or the signal to stop, that waits for the first core.
package struct SnapshotWaiter: Sendable {
    package enum Purpose: Sendable, Equatable {
        /// SAVE.
        case save
        /// BGSAVE, which waits for the snapshot point only.
        case backgroundSave(schedules: Bool)
        /// BGSAVE CANCEL.
        case cancel
        /// SHUTDOWN, or the signal. `isForced`: stop even if the snapshot fails.
        case stop(isForced: Bool)
        /// SHUTDOWN FAILOVER, until the hand-over has ended.
        case handOver(saves: Bool, isForced: Bool, isSafe: Bool = false)
        /// The `UnsavedFlushes` of a core.
        case flush(of: CoreID)
        /// DEBUG RELOAD.
        case reload(saves: Bool)
    }

    let purpose: Purpose
    /// Nil for the signal.
    let client: (core: CoreID, reply: PendingReply)?

    var wantsStop: Bool { if case .stop = purpose { true } else { false } }

    /// Whether a snapshot in the background is of no use any more.
    var supersedesBackgroundSave: Bool { if case .flush = purpose { true } else { wantsStop } }
}

/// The state of the snapshot jobs, which run one at a time. Lives on the first core.
struct SnapshotCoordinator {
    var job: SnapshotJob?
    /// Cores whose share of the job is not finished.
    var coresAwaited = 0
    /// Who waits for the end of the job under way, and who came too late for its snapshot point.
    var waiters: [SnapshotWaiter] = []
    var queuedWaiters: [SnapshotWaiter] = []
    /// BGSAVE clients that wait for the snapshot point of the job under way, and those that came during a SAVE or a full sync.
    var pointWaiters: [SnapshotWaiter] = []
    var queuedPointWaiters: [SnapshotWaiter] = []
    /// SHUTDOWN FAILOVER clients.
    var handOverWaiters: [SnapshotWaiter] = []
    /// BGSAVE SCHEDULE: another job follows the one under way.
    var isScheduled = false
    /// The main thread's request to stop has been taken up.
    var isStopping = false

    /// When the step for the snapshot point began, in cycles.
    var stepBegan: UInt64 = 0
    /// The job's age at which its progress is logged next.
    var nextProgressSeconds = Self.progressIntervalSeconds
    static let progressIntervalSeconds: Int64 = 5

    /// The last bytes of the file, while the kernel writes them.
    var lastChunk: SnapshotChunk?
    var plainFolders = PlainFolders()
    /// The folder of that file, while it is open.
    var folder: FileID?
    /// The rename or removal of the job's file that is under way, and when it began, in cycles.
    var naming: FileID?
    var namingBegan: UInt64 = 0
    /// From the creation of the job's file until it has been written, synced and closed.
    var isWriting = false
    var isRenamed = false
    var isRenameRefused = false
    /// The paths of the AOF files that the new base has replaced, while the ring removes them.
    var removals: [FileID: String] = [:]
    var removalsAwaited = 0
}
