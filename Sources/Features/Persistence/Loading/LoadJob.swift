import Hooks
import Durability
import Glibc
import Reactor
import Synchronization

/// One snapshot file being loaded: it is read once, and every core stores its own keys. Shared.
package final class LoadJob: Sendable {
    package let path: String
    package let size: Int
    package let startedSeconds: Int64
    package let startedAt: Instant
    /// The client of a DEBUG RELOAD.
    let waiter: SnapshotWaiter?
    /// Set for a full sync. `size` is 0 then if the primary has not said it.
    package let incoming: IncomingSnapshot?

    /// How far each core is.
    package let progress: [LoadProgress]
    /// The AUX field `used-mem`, once it has been read.
    package let usedMemory = Atomic<Int>(0)
    package let queues: LoadQueues<RDBBatch>
    /// Used by the core that `queues` lets read, which also creates it.
    package let loader = Mutex<RDBLoader?>(nil)
    /// The loader's `bytesDone`.
    package let bytesPassed = Atomic<Int>(0)
    private let shared: Mutex<Shared>

    private struct Shared {
        var coresAwaited: Int
        var outcome = Outcome()
    }

    /// The result over all cores.
    package struct Outcome: Sendable {
        package var keysLoaded = 0
        package var keysExpired = 0
        package var failure: RDBReader.Failure?
        package var auxiliaryFields: [String: String] = [:]
        package var libraries: [[UInt8]] = []
        package var moduleRecordsSkipped = 0

        package var summary: LoadedSnapshot {
            LoadedSnapshot(
                auxiliaryFields: auxiliaryFields, keysLoaded: keysLoaded, keysExpired: keysExpired,
                failure: failure.map { "at offset \($0.offset) \($0.error.sentence)" })
        }
    }

    init(
        path: String, size: Int, coreCount: Int, startedSeconds: Int64, waiter: SnapshotWaiter?,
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

    /// The file to load when a node starts: nil if there is none. Throws if it cannot be accessed.
    /// - Parameter end: where the snapshot ends if it is not the whole file.
    package static func atStart(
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
    package var sizeMax: Int { incoming != nil && size == 0 ? 1 << 50 : size }

    /// Bytes of the file that have been processed.
    package var bytesLoaded: Int {
        progress.reduce(bytesPassed.load(ordering: .relaxed)) { $0 + $1.bytes.load(ordering: .relaxed) }
    }

    /// Keys stored so far, and skipped because they had expired.
    package var keysLoaded: Int { progress.reduce(0) { $0 + $1.keysLoaded.load(ordering: .relaxed) } }
    package var keysExpired: Int { progress.reduce(0) { $0 + $1.keysExpired.load(ordering: .relaxed) } }

    /// The first damage in the file is reported, whichever core finds it and when: the cores finish their queues after a failure.
    package func fail(_ failure: RDBReader.Failure) {
        shared.withLock { shared in
            if failure.offset < shared.outcome.failure?.offset ?? .max { shared.outcome.failure = failure }
        }
    }

    /// The loader has reached the end of the snapshot.
    package func endReading(_ loader: borrowing RDBLoader, checksum: UInt64?, end: Int) {
        let (facts, libraries, skipped) = (loader.facts, loader.libraries, loader.moduleRecordsSkipped)
        shared.withLock { shared in
            shared.outcome.auxiliaryFields = facts
            shared.outcome.libraries = libraries
            shared.outcome.moduleRecordsSkipped = skipped
        }
        if end < size { return fail(RDBReader.Failure(.trailingBytes(size - end), at: end)) }
        // Zero stands for a file that was written without one.
        guard let checksum, checksum != 0, checksum != loader.computedChecksum else { return }
        fail(RDBReader.Failure(.checksum(found: checksum, computed: loader.computedChecksum), at: end - 8))
    }

    /// A core is done, or has failed. Returns the outcome if it was the last.
    package func end(of store: borrowing RDBEntryStore) -> Outcome? {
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
package final class LoadProgress: Sendable {
    package let bytes = Atomic<Int>(0)
    package let keysLoaded = Atomic<Int>(0)
    package let keysExpired = Atomic<Int>(0)

    package init() {}
}

extension LoadFigures {
    package init(_ job: LoadJob, nowSeconds: Int64) {
        self.init(
            startedSeconds: job.startedSeconds, bytesTotal: job.size, bytesLoaded: job.bytesLoaded,
            nowSeconds: nowSeconds)
        usedMemory = job.usedMemory.load(ordering: .relaxed)
        (keysLoaded, keysExpired) = (job.keysLoaded, job.keysExpired)
    }
}
