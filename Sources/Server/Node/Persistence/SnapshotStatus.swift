import Synchronization
import Persistence

/// What the node knows about its snapshots: figures for INFO, and what cores tell each other. Shared; all of it atomic.
/// Written by the first core, which runs the jobs, unless something else is said.
final class SnapshotStatus: Sendable {
    /// When the last good snapshot was finished, in seconds; at first, when the node started.
    let lastSaveSeconds: Atomic<Int64>
    /// When the last attempt began, in seconds.
    let lastTrySeconds = Atomic<Int64>(0)
    /// Whether the last snapshot in the background failed.
    let hasFailed = Atomic<Bool>(false)
    /// How long the last one took; -1 before there was one.
    let lastDurationSeconds = Atomic<Int64>(-1)
    /// When the one under way began, in seconds; -1 when there is none.
    let startedSeconds = Atomic<Int64>(-1)
    /// Whether somebody waits for the one under way (SAVE), or nobody does (BGSAVE).
    let isInBackground = Atomic<Bool>(false)
    /// Whether a job is under way, a rewrite of the log too.
    let isUnderWay = Atomic<Bool>(false)
    /// Good snapshots so far.
    let saves = Atomic<Int>(0)
    /// Writes of all shards that the last good snapshot contains.
    let changesSaved = Atomic<UInt64>(0)
    /// Keys of the snapshot under way. Every core adds to those that are done.
    let keysTotal = Atomic<Int>(0)
    let keysDone = Atomic<Int>(0)
    /// The most that the last snapshot held in memory.
    let lastBytesHeld = Atomic<Int>(0)

    /// Cores that hold so much of a snapshot, or of the log, that writes have to wait for the disk: each counts itself once for
    /// either.
    let coresCongested = Atomic<Int>(0)

    /// The file that is being loaded.
    let load = Mutex<LoadJob?>(nil)
    /// How far the last load was when it ended: the cores hear of that one after the other, and a log goes on from there.
    let loaded: Mutex<LoadFigures>
    /// The temporary file of the job under way: removed if the node ends before it does.
    let temporaryPath = Mutex<String?>(nil)

    /// Set by the main thread: save, then stop.
    let isAskedToStop = Atomic<Bool>(false)
    /// Whether it wants a snapshot first.
    let savesBeforeStop = Atomic<Bool>(false)

    init(startedSeconds seconds: Int64) {
        lastSaveSeconds = Atomic(seconds)
        loaded = Mutex(
            LoadFigures(startedSeconds: seconds, bytesTotal: 0, bytesLoaded: 0, nowSeconds: seconds))
    }

    /// A load is over. INFO goes by its last figures before it misses the job.
    func end(_ job: LoadJob, nowSeconds: Int64) {
        let figures = LoadFigures(job, nowSeconds: nowSeconds)
        loaded.withLock { $0 = figures }
        load.withLock { $0 = nil }
    }

    /// How far the load under way is, or the last one was.
    func loadFigures(nowSeconds: Int64) -> LoadFigures {
        let job = load.withLock { $0 }
        return job.map { LoadFigures($0, nowSeconds: nowSeconds) } ?? loaded.withLock { $0 }
    }
}
