import Commands
import Durability
import Configuration
import Hooks
import Service
import Glibc
import Journal
import Reactor
import Synchronization

/// A snapshot that is being written. Shared by all cores: each encodes its own shard and writes its chunks into the one
/// file, at offsets taken from one counter.
///
///     first core          every core
///     open the file           prepare the chunks, choose the priority
///     ── one ordered step ──▶ begin the shard's snapshot: the snapshot point
///     write the header ─────▶ walk, encode, write chunks; writes first encode what they change
///          ◀── ended ──────── nothing left, all written
///     write the end, sync, close, rename, sync the folder
package final class SnapshotJob: Sendable {
    /// The file until it is complete.
    let temporaryPath: String
    /// Its folder as it was when the job began: `dir` may change meanwhile.
    let folder: String
    /// The final name.
    let path: String
    var fallbackPath: String { path + ".new" }
    let options: SnapshotOptions
    let hasChecksum: Bool
    /// See `PlainFolders`.
    let isPlain: Bool
    /// Whether it is written with O_DIRECT. For a large file that saves a copy, and the worker threads that the kernel needs for
    /// buffered writes; the price is some padding, and waiting for the disk.
    let isDirect: Bool
    /// Whether the file is synced in steps, so that the final sync has little to do.
    let syncsIncrementally: Bool
    let isInBackground: Bool
    /// The AOF rewrite that this is the base of.
    package let rewrite: AOFRewrite?
    /// The full sync that this is for.
    package let sync: SyncTarget?
    /// Microseconds to wait after every few keys: for tests that want a snapshot to take its time.
    let delayMicros: UInt64
    let startedAt: Instant
    /// The memory that the data took then.
    let dataBytes: Int

    /// Where the next chunk goes. 0 until the header has its place: no chunk is written before.
    let offset = Atomic<Int>(0)
    let file = Mutex<SharedFile?>(nil)
    let writtenBytes = Atomic<Int>(0)
    /// It has failed, and a job in the plain way takes its place.
    let isRepeated = Atomic<Bool>(false)
    let order = Mutex(SnapshotOutputOrder())
    /// Writes of all shards at the snapshot point.
    let changes = Atomic<UInt64>(0)
    /// The sum of each core's peak of unwritten bytes.
    let bytesHeld = Atomic<Int>(0)
    let isFailed = Atomic<Bool>(false)
    /// It was cancelled.
    private let wasGivenUp = Atomic<Bool>(false)
    /// Whether a shard has hash fields with TTLs at the snapshot point.
    let hasFieldTTLs = Atomic<Bool>(false)
    private let shared = Mutex(Shared())

    private struct Shared {
        var pieces = SummedPieces()
        /// Preallocated: it is filled while all clients wait.
        var databases = [Int: (keys: Int, expiring: Int)](minimumCapacity: 16)
        var failure: Failure?
        /// The code of the function libraries, and the AUX fields with the replication ID and offset, at the snapshot point.
        var libraries: [[UInt8]] = []
        var replicationFields: [(name: String, value: String)] = []
        var flushDueMillis: Int64 = 0
    }

    /// What went wrong.
    struct Failure: CustomStringConvertible {
        let step: String
        /// What the disk said, if it was the disk.
        let error: DiskError?

        init(_ step: String, _ error: DiskError? = nil) { (self.step, self.error) = (step, error) }

        var description: String { error.map { "\(step): \($0)" } ?? step }
        /// For clients whose writes are refused because of it.
        var errno: Int32 { error?.errno ?? EIO }
    }

    /// Where a snapshot goes that is not `dbfilename` in `dir`.
    struct Names {
        let folder: String
        let temporary: String
        let final: String
    }

    init(
        settings: SnapshotSettings, isInBackground: Bool, startedAt: Instant, dataBytes: Int,
        names: Names? = nil,
        rewrite: AOFRewrite? = nil, sync: SyncTarget? = nil, plainFolders: PlainFolders = PlainFolders()
    ) {
        self.rewrite = rewrite
        self.sync = sync
        folder = names?.folder ?? workingFolder()
        temporaryPath = "\(folder)/\(names?.temporary ?? SnapshotRemains.name(of: ProcessReport.processID))"
        path =
            "\(folder)/\(names?.final ?? (sync == nil ? settings.fileName : newSyncFileName()))"
        var options = SnapshotOptions()
        options.compresses = settings.compresses
        options.usage = settings.usage
        options.writesRecords = rewrite?.writesRecords ?? false
        options.sumsRecords = settings.hasRecordChecksums
        isPlain = plainFolders.contains(folder)
        isDirect = !isPlain && sync == nil && !options.writesRecords && dataBytes >= settings.directBytesMin
        options.fillsPages = isDirect
        options.dialect = sync?.dialect ?? .redis
        self.options = options
        hasChecksum = settings.hasChecksum
        // Direct writes leave nothing in the page cache to sync.
        syncsIncrementally = settings.syncsIncrementally && !isDirect && !isPlain
        delayMicros = settings.keyDelayMicros
        self.isInBackground = isInBackground
        self.startedAt = startedAt
        self.dataBytes = dataBytes
    }

    /// The replicas' pipe, if this job writes no file.
    var pipe: SnapshotPipe? { sync?.isDiskless == true ? sync?.pipe : nil }

    /// Bytes of the line `$EOF:<mark> CR LF` at the start of that pipe.
    private static let framingBytes = 47

    /// Adds a chunk to that pipe, from any core.
    func send(_ content: borrowing SnapshotContent, to pipe: SnapshotPipe) {
        let start = pipe.write(content.bytes.bytes) - Self.framingBytes
        add(SummedPiece(offset: start, length: content.bytes.count, sum: content.sum.value))
    }

    /// The result for Replication, once the job is over.
    var syncOutcome: SyncOutcome {
        if let failure { return .failed("\(failure)") }
        return pipe == nil ? .written(path: path, length: length) : .streamed(end: end().bytes)
    }

    /// A piece of the file has been written.
    func add(_ piece: SummedPiece) { shared.withLock { $0.pieces.add(piece) } }

    /// A shard's share of a database.
    func add(database: Int, keys: Int, expiring: Int) {
        shared.withLock {
            let known = $0.databases[database] ?? (0, 0)
            $0.databases[database] = (known.keys + keys, known.expiring + expiring)
        }
    }

    /// Fails the job, so that all cores end their shares. The first reason is kept.
    func fail(_ failure: Failure) {
        shared.withLock { if $0.failure == nil { $0.failure = failure } }
        isFailed.store(true, ordering: .releasing)
    }

    func fail(_ step: String, _ error: DiskError? = nil) { fail(Failure(step, error)) }

    /// Cancels the job, which does not count as a failed snapshot.
    func giveUp(_ reason: String) {
        wasGivenUp.store(true, ordering: .relaxed)
        fail("cancelled \(reason)")
    }

    var isGivenUp: Bool { wasGivenUp.load(ordering: .relaxed) }

    /// What went wrong first.
    var failure: Failure? { shared.withLock { $0.failure } }

    /// Keys of all databases at the snapshot point.
    var keys: Int { shared.withLock { $0.databases.values.reduce(0) { $0 + $1.keys } } }

    func ageSeconds(at instant: Instant) -> Int64 {
        Int64(instant.nanoseconds(since: startedAt) / 1_000_000_000)
    }

    /// Takes what the header needs from the snapshot point, while all shards are held. A field for replicas replaces the
    /// position's field of the same name.
    package func notePoint(
        libraries: [[UInt8]], flushDueMillis: Int64, position: [(name: String, value: String)],
        forReplicas: [(name: String, value: String)]
    ) {
        let fields =
            position.filter { field in !forReplicas.contains { $0.name == field.name } } + forReplicas
        shared.withLock {
            ($0.libraries, $0.replicationFields, $0.flushDueMillis) = (libraries, fields, flushDueMillis)
        }
    }

    /// The first bytes of the file.
    func header(auxiliaryFields: [(name: String, value: String)]) -> [UInt8] {
        let (libraries, replicationFields, due) = shared.withLock {
            ($0.libraries, $0.replicationFields, $0.flushDueMillis)
        }
        if options.writesRecords {
            return SnapshotLayout.headerOfRecords(summed: options.sumsRecords)
                + FunctionPayload.commands(loading: libraries)
                + (due == 0 ? [] : FlushRecord.bytes(dueMillis: due))
        }
        let databases = shared.withLock { $0.databases }
        return SnapshotLayout.header(
            facts: auxiliaryFields + replicationFields
                + (due == 0 ? [] : [(FlushRecord.auxiliaryField, "\(due)")]),
            databases: databases.sorted { $0.key < $1.key }.map {
                ($0.key, $0.value.keys, $0.value.expiring)
            },
            dialect: options.dialect, hasFieldTTLs: hasFieldTTLs.load(ordering: .relaxed)
        ) + FunctionPayload.records(of: libraries)
    }

    /// Bytes of the whole file, once all pieces are known.
    var length: Int {
        let end = end()
        return end.offset + end.bytes.count
    }

    /// The last bytes of the file, and where they go.
    func end() -> (bytes: [UInt8], offset: Int) {
        let pieces = shared.withLock { $0.pieces }
        if options.writesRecords {
            return SnapshotLayout.endOfRecords(after: pieces, summed: options.sumsRecords)
        }
        return SnapshotLayout.end(after: pieces, summing: hasChecksum)
    }
}
