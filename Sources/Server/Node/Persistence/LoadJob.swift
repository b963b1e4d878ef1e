import Durability
import Glibc
import Reactor
import Synchronization

/// One snapshot file being loaded: it is read once, and every core stores its own keys. Shared.
final class LoadJob: Sendable {
    let path: String
    let size: Int
    let startedSeconds: Int64
    let startedAt: Instant
    /// Who waits for it; nil at the start of the node, which ends if it fails.
    let waiter: SaveWaiter?
    /// Set for a full sync. `size` is 0 then if the primary has not said it.
    let incoming: IncomingSnapshot?

    /// How far each core is.
    let progress: [LoadProgress]
    /// What the server that wrote the file used then, once the file has said it.
    let usedMemory = Atomic<Int>(0)
    let queues: LoadQueues<RDBBatch>
    /// Used by the core that `queues` lets read, which also creates it.
    let loader = Mutex<RDBLoader?>(nil)
    /// The loader's `bytesDone`.
    let bytesPassed = Atomic<Int>(0)
    private let shared: Mutex<Shared>

    private struct Shared {
        var coresAwaited: Int
        var outcome = Outcome()
    }

    /// What all cores together have come to.
    struct Outcome: Sendable {
        var keysLoaded = 0
        var keysExpired = 0
        var failure: RDBReader.Failure?
        var facts: [String: String] = [:]
        var libraries: [[UInt8]] = []
        var moduleRecordsSkipped = 0
    }

    init(
        path: String, size: Int, coreCount: Int, startedSeconds: Int64, waiter: SaveWaiter?,
        startedAt: Instant, incoming: IncomingSnapshot? = nil
    ) {
        self.incoming = incoming
        self.path = path
        self.size = size
        self.startedSeconds = startedSeconds
        self.startedAt = startedAt
        self.waiter = waiter
        progress = (0..<coreCount).map { _ in LoadProgress() }
        queues = LoadQueues(coreCount: coreCount)
        shared = Mutex(Shared(coresAwaited: coreCount))
    }

    /// The file to load when a node starts: nil where there is none. Throws where it cannot be looked at.
    /// - Parameter end: where the snapshot ends if it is not the whole file.
    static func atStart(
        _ path: String, upTo end: Int? = nil, on disk: any Disk, coreCount: Int
    ) throws(DiskError) -> LoadJob? {
        let size: Int
        do throws(DiskError) {
            size = try disk.size(path)
        } catch {
            if error.errno == ENOENT { return nil }
            throw error
        }
        return LoadJob(
            path: path, size: end ?? size, coreCount: coreCount,
            startedSeconds: SystemClock.wallNanos / 1_000_000_000, waiter: nil,
            startedAt: SystemClock.monotonic)
    }

    /// The size, or more than any if the primary has not said it.
    var sizeMax: Int { incoming != nil && size == 0 ? 1 << 50 : size }

    /// Bytes of the file that have been worked off.
    var bytesLoaded: Int {
        progress.reduce(bytesPassed.load(ordering: .relaxed)) { $0 + $1.bytes.load(ordering: .relaxed) }
    }

    /// Keys stored so far, and passed over because their time was over.
    var keysLoaded: Int { progress.reduce(0) { $0 + $1.keysLoaded.load(ordering: .relaxed) } }
    var keysExpired: Int { progress.reduce(0) { $0 + $1.keysExpired.load(ordering: .relaxed) } }

    /// The first damage in the file is reported, whichever core finds it and when: the cores finish their queues after a failure.
    func fail(_ failure: RDBReader.Failure) {
        shared.withLock { shared in
            if failure.offset < shared.outcome.failure?.offset ?? .max { shared.outcome.failure = failure }
        }
    }

    /// The loader has reached the end of the snapshot.
    func endReading(_ loader: borrowing RDBLoader, checksum: UInt64?, end: Int) {
        let (facts, libraries, skipped) = (loader.facts, loader.libraries, loader.moduleRecordsSkipped)
        shared.withLock { shared in
            shared.outcome.facts = facts
            shared.outcome.libraries = libraries
            shared.outcome.moduleRecordsSkipped = skipped
        }
        if end < size { return fail(RDBReader.Failure(.trailingBytes(size - end), at: end)) }
        // Zero stands for a file that was written without one.
        guard let checksum, checksum != 0, checksum != loader.computedChecksum else { return }
        fail(RDBReader.Failure(.checksum(found: checksum, computed: loader.computedChecksum), at: end - 8))
    }

    /// A core is done, or has failed. Answers the outcome if it was the last.
    func end(of store: borrowing RDBEntryStore) -> Outcome? {
        let (loaded, expired) = (store.keysLoaded, store.keysExpired)
        return shared.withLock { shared in
            shared.coresAwaited -= 1
            shared.outcome.keysLoaded += loaded
            shared.outcome.keysExpired += expired
            return shared.coresAwaited == 0 ? shared.outcome : nil
        }
    }
}

/// How far a core is with a file, for INFO. Written by that core.
final class LoadProgress: Sendable {
    let bytes = Atomic<Int>(0)
    let keysLoaded = Atomic<Int>(0)
    let keysExpired = Atomic<Int>(0)
}

/// One core's part in loading. Lives on its core.
final class LoadShare {
    let job: LoadJob
    var store: RDBEntryStore
    /// The batch that is being stored, and how many of its items are.
    var batch: RDBBatch?
    var itemsDone = 0
    /// There is nothing to do until another core wakes this one, or more of a full sync arrives.
    var isStarved = false

    init(_ job: LoadJob, coreCount: Int) {
        self.job = job
        store = RDBEntryStore(fileSize: job.sizeMax, coreCount: coreCount)
        // No file size vouches for the key count that a stream announces.
        if job.incoming != nil { store.presizedKeysMax = 1 << 23 }
    }
}
