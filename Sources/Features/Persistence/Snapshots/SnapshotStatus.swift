import Hooks
import Logging
import Synchronization

/// What the node knows about its snapshots: statistics for INFO, and what cores tell each other. Shared.
/// Written by the first core, which runs the jobs, unless noted otherwise.
package final class SnapshotStatus: Sendable {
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
    /// Whether the one under way is a BGSAVE rather than a SAVE.
    let isInBackground = Atomic<Bool>(false)
    /// Whether a job is under way, also one for an AOF rewrite or a full sync.
    let isUnderWay = Atomic<Bool>(false)
    /// Good snapshots so far.
    package let saves = Atomic<Int>(0)
    /// Writes of all shards that the last good snapshot contains.
    let changesSaved = Atomic<UInt64>(0)
    /// Keys of the snapshot under way. Every core adds to those that are done.
    let keysTotal = Atomic<Int>(0)
    let keysDone = Atomic<Int>(0)
    /// The most that the last snapshot held in memory.
    let lastBytesHeld = Atomic<Int>(0)

    /// Cores that hold so much of a snapshot that writes have to wait for the disk.
    package let coresCongested = Atomic<Int>(0)

    /// The Unix time at which a delayed `flush_all` is due; 0 if there is none. Any core sets it. It is a part of the data, so snapshots
    /// and the journal have it too.
    package let flushDueMillis = Atomic<Int64>(0)

    package func isFlushOverdue(atMillis now: Int64) -> Bool {
        (1...max(1, now)).contains(flushDueMillis.load(ordering: .relaxed))
    }

    /// Redis and earlier releases do not run that flush. If a primary or the AOF's writer has gone on well past its time, it would
    /// delete what was written since.
    package func dropFlush(ifWrittenAt millis: Int64, _ logger: Logger) {
        guard isFlushOverdue(atMillis: millis - 2000) else { return }
        flushDueMillis.store(0, ordering: .relaxed)
        logger.notice("A delayed flush_all is dropped here: the data has been in use since its time")
    }

    package let points = SnapshotPoints()
    /// The sizes of the last good file, and of the memory that its data took.
    let lastSizes = Mutex<(fileBytes: Int, dataBytes: Int)?>(nil)
    /// The node stops, and its last snapshot has all of its writes.
    package let hasSavedForStop = Atomic<Bool>(false)

    /// The file that is being loaded.
    package let load = Mutex<LoadJob?>(nil)
    /// Set in a node that only tries to load files.
    let trial = Mutex<TrialLoad?>(nil)
    /// How far the last load was when it ended: the cores learn of the end one by one, and an AOF replay counts on from there.
    let loaded: Mutex<LoadFigures>
    /// The temporary file of the job under way: removed if the node ends before it does.
    package let temporaryPath = Mutex<String?>(nil)

    /// Set by the main thread: save, then stop.
    package let isAskedToStop = Atomic<Bool>(false)
    /// Whether it wants a snapshot first.
    package let savesBeforeStop = Atomic<Bool>(false)

    package init(startedSeconds seconds: Int64) {
        lastSaveSeconds = Atomic(seconds)
        loaded = Mutex(
            LoadFigures(startedSeconds: seconds, bytesTotal: 0, bytesLoaded: 0, nowSeconds: seconds))
    }

    /// Whether a BGSAVE, or the snapshot of a save point, is under way.
    var isSavingInBackground: Bool {
        startedSeconds.load(ordering: .relaxed) >= 0 && isInBackground.load(ordering: .relaxed)
    }

    /// Whether a snapshot is being loaded. Takes a lock.
    package var isLoading: Bool { load.withLock { $0 != nil } }

    /// Makes the primary's snapshot the load under way. Each core then begins its part.
    package func registerLoad(of incoming: IncomingSnapshot, coreCount: Int, at moment: Moment) {
        let job = LoadJob(
            path: incoming.path, size: incoming.totalBytes, coreCount: coreCount,
            startedSeconds: moment.now.rawValue / 1000, waiter: nil, startedAt: moment.instant,
            incoming: incoming)
        load.withLock { $0 = job }
    }

    /// Ends the load. Its final progress is stored first, so that INFO always finds either that or the job.
    package func endLoad(nowSeconds: Int64) {
        guard let job = load.withLock({ $0 }) else { return }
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
