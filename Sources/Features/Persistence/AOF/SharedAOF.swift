import Configuration
import Durability
import Hooks
import Reactor
import Synchronization

/// What all cores know of the AOF. Shared; written by the first core unless something else is said.
package final class SharedAOF: Sendable {
    package let folder: LogFolder
    package let status: AOFStatus
    let statistics = AOFStatistics()
    let writer = SharedWriter()

    /// A rewrite is to begin when the snapshot job under way is over.
    let isRewriteScheduled = Atomic<Bool>(false)
    /// The AOF was off and its first base is being written: until that is whole, a restart finds the data as it was before.
    let isBeginning = Atomic<Bool>(false)
    /// The AOF is to be on, and begins when another job is over or the previous AOF has ended.
    let awaitsBeginning = Atomic<Bool>(false)
    /// Written by CONFIG SET. If the first core hears of a switch only when the AOF is on again, it still ends the old one.
    let timesSwitchedOff = Atomic<Int>(0)
    /// The errno value because of which no AOF could begin although there is to be one. Writes are refused until it does.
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
    /// What it has decided.
    let start = Mutex(AOFStart.off)
    /// When the loading of the AOF began, in seconds since 1970; -1 while none is loaded.
    let loadStartedSeconds = Atomic<Int64>(-1)
    /// The replay under way.
    let replay = Mutex<ReplayJob?>(nil)

    package init(_ settings: Settings.Log, disk: any Disk, coreCount: Int) {
        folder = LogFolder(name: settings.folderName, names: LogNames(stem: settings.fileName), disk: disk)
        status = AOFStatus(coreCount: coreCount)
    }

    /// The first base of a new AOF is not whole yet. With `appendonly yes`, a node that stopped would lose acknowledged writes.
    package var lacksFirstBase: Bool {
        isBeginning.load(ordering: .relaxed) || awaitsBeginning.load(ordering: .relaxed)
    }

    /// `appendonly` has gone from yes to no.
    package func noteSwitchedOff() { timesSwitchedOff.add(1, ordering: .relaxed) }

    /// Bytes of records in the AOF's files: what the disk says, without the preallocation.
    var bytesOnDisk: Int { max(0, folder.bytes - status.preallocatedBytes.load(ordering: .relaxed)) }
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
