import Configuration
import Durability
import Hooks
import Reactor
import Synchronization

/// What all cores know of the AOF. Shared; written by the first core unless something else is said.
package final class SharedAOF: Sendable {
    package let folder: AOFFolder
    package let status: AOFStatus
    let statistics = AOFStatistics()
    let writer = SharedWriter()

    /// A rewrite is to begin when the snapshot job under way is over.
    let isRewriteScheduled = Atomic<Bool>(false)
    /// The AOF was off and its first base file is being written. Until that is complete, a restart finds only previously saved data.
    let isBeginning = Atomic<Bool>(false)
    /// The AOF is to be on, and begins when another job is over or the previous AOF has ended.
    let awaitsBeginning = Atomic<Bool>(false)
    /// How often CONFIG SET has switched the AOF off. It lets the first core close the old AOF even if `appendonly` is yes again by
    /// the time that core sees the change.
    let timesSwitchedOff = Atomic<Int>(0)
    /// The errno value if the AOF could not be started although `appendonly` is yes; else 0. Writes are refused until it starts.
    let startRefusal = Atomic<Int32>(0)
    /// Whether `appendfsync always` commits by O_DSYNC writes, and whether that has been settled.
    let commitsByWrite = Atomic<Bool>(false)
    let commitIsSettled = Atomic<Bool>(false)

    package let writePoint = HoldPoint("aof-write", diskTask: "write the AOF")
    package let syncPoint = HoldPoint("aof-sync", diskTask: "sync the AOF")
    /// Creates the files of a rewrite, and replaces the manifest.
    package let manifestThread = DiskThread(HoldPoint("aof-manifest", diskTask: "replace the AOF's manifest"))

    /// `StartPreparation` has not decided yet what the node starts from.
    package let isPreparing = Atomic<Bool>(false)
    /// What `StartPreparation` has decided.
    let start = Mutex(AOFStart.off)
    /// When the loading of the AOF began, in seconds since 1970; -1 while none is loaded.
    let loadStartedSeconds = Atomic<Int64>(-1)
    /// The replay under way.
    let replay = Mutex<ReplayJob?>(nil)

    package init(_ settings: Settings.Log, disk: any Disk, coreCount: Int) {
        folder = AOFFolder(name: settings.folderName, names: LogNames(stem: settings.fileName), disk: disk)
        status = AOFStatus(coreCount: coreCount)
    }

    /// The first base file of a new AOF is not complete yet. With `appendonly yes`, a node that stopped would lose acknowledged writes.
    package var lacksFirstBase: Bool {
        isBeginning.load(ordering: .relaxed) || awaitsBeginning.load(ordering: .relaxed)
    }

    /// `appendonly` has gone from yes to no.
    package func noteSwitchedOff() { timesSwitchedOff.add(1, ordering: .relaxed) }
}

/// The history of the node's rewrites, for INFO and for the timing of the next one. Shared; written by the first core.
final class AOFStatistics: Sendable {
    /// When the rewrite under way began, in seconds; -1 if there is none.
    let startedSeconds = Atomic<Int64>(-1)
    let lastDurationSeconds = Atomic<Int64>(-1)
    /// Rewrites that have failed since the last good one.
    let failures = Atomic<Int>(0)
    /// The most memory that the last rewrite held.
    let lastBytesHeld = Atomic<Int>(0)
    /// When the last rewrite was tried, by the monotonic clock.
    let lastTrySeconds = Atomic<Int64>(0)
    let rewrites = Atomic<Int>(0)
    /// Bytes of all files after the last rewrite, or of the base at the start.
    let baseBytes = Atomic<Int>(0)
    /// Bytes of all files as of the last second.
    let bytes = Atomic<Int>(0)
}
