import Bounds
import Commands
import Durability
import Hooks
import Reactor
import Synchronization
import Wire

/// The replay of an AOF: its files are read once, and every core executes what concerns its own keys. Shared.
///
/// Each core gets its records in file order, so cores coordinate only where a command moves data between their keys (RENAME, COPY,
/// BITOP ... in a file written by redis-server, or with another number of cores). At such a record, each core involved publishes the
/// values of its keys, waits for the others, and applies its own part of the result. That cannot deadlock: a record is queued for all
/// its cores at once, and the earliest one waits for no other.
package final class ReplayJob: Sendable {
    /// A file, and where its records end.
    struct File: Sendable {
        let path: String
        /// The offset of the first record, after the RDB preamble if there is one.
        var start = 0
        let end: Int
        /// For an incremental file with a `core` in the manifest: that core, and the sequence number of its generation's first file.
        var writer: (core: Int, generation: Int64)?
    }

    let files: [File]
    let bytes: Int
    /// Bytes of the snapshot that has been loaded before.
    let baseBytes: Int
    let startedAt: Instant
    let disk: any Disk
    let coreCount: Int
    /// How hash slots are dealt out to the cores (`Slot.owner`).
    private let stripeWidth: Int?
    let databaseCount: Int
    let queues: LoadQueues<ReplayBatch>
    /// Used by the core that `queues` lets read.
    let splitter = Mutex(ReplaySplitter())
    private let shared: Mutex<Shared>
    /// Bytes that each core has processed.
    private let bytesDone: [LoadProgress]

    func owner(of key: RawSpan) -> CoreID {
        coreCount == 1
            ? .first : CoreID(Slot.of(key: key).owner(amongCores: coreCount, stripeWidth: stripeWidth))
    }

    /// Whether the record at `place`, in another core's file of the same generation as `file`, has survived and will be replayed.
    func holds(_ place: LogPlace, besides file: File) -> Bool {
        guard let writer = file.writer else { return true }
        let other = files.first { $0.writer.map { $0 == (place.core, writer.generation) } ?? false }
        return other.map { place.end <= $0.end } ?? false
    }

    /// A record has failed because a shard is full.
    let lacksMemory = Atomic<Bool>(false)

    /// Records that change nothing, because they answer an error.
    private let skipped = Atomic<Int>(0)
    /// So many of them are logged one by one.
    static var skippedLoggedMax: Int { Bound.fixed(20, .reporting) }

    /// Counts a skipped record. Returns how many there are.
    func countSkipped() -> Int { skipped.add(1, ordering: .relaxed).newValue }

    var recordsSkipped: Int { skipped.load(ordering: .relaxed) }

    /// Bytes of the files that have been processed.
    var bytesLoaded: Int { bytesDone.reduce(0) { $0 + $1.bytes.load(ordering: .relaxed) } }

    /// Counts `count` more bytes as processed by `core`.
    func note(_ count: Int, by core: CoreID) { bytesDone[core.index].bytes.add(count, ordering: .relaxed) }

    private struct Shared {
        var coresAwaited: Int
        var failure: String?
        /// Why the splitter has stopped. The records before that are still executed, and may fail first.
        var readFailure: String?
        /// The key images that the cores have published for records that they execute together.
        var tables: [Exchange: Table] = [:]
    }

    /// One round of a record that several cores execute together.
    struct Exchange: Hashable {
        let block: ObjectIdentifier
        let offset: Int
        let round: Int
    }

    private struct Table {
        var images: [(index: Int, image: KeyImage)] = []
        var given = 0
        var taken = 0
    }

    init(
        files: [File], baseBytes: Int, disk: any Disk, coreCount: Int, stripeWidth: Int?, databaseCount: Int,
        startedAt: Instant
    ) {
        self.files = files
        self.baseBytes = baseBytes
        queues = LoadQueues(coreCount: coreCount)
        self.disk = disk
        (self.coreCount, self.stripeWidth, self.databaseCount) = (coreCount, stripeWidth, databaseCount)
        self.startedAt = startedAt
        bytes = files.reduce(0) { $0 + $1.end - $1.start }
        bytesDone = (0..<coreCount).map { _ in LoadProgress() }
        shared = Mutex(Shared(coresAwaited: coreCount))
    }

    var hasFailed: Bool { shared.withLock { $0.failure != nil } }

    func failReading(_ failure: String) { shared.withLock { $0.readFailure = failure } }

    /// Notes that a core has finished or failed. Returns whether it was the last core, which reports the result, and the failure so far.
    func end(failure: String?) -> (isLast: Bool, failure: String?) {
        shared.withLock { shared in
            shared.coresAwaited -= 1
            if shared.failure == nil { shared.failure = failure }
            return (shared.coresAwaited == 0, shared.failure ?? shared.readFailure)
        }
    }

    /// Publishes the images of one core's keys for a record that several cores execute together.
    func give(_ images: [(index: Int, image: KeyImage)], to exchange: Exchange) {
        shared.withLock { shared in
            shared.tables[exchange, default: Table()].images += images
            shared.tables[exchange, default: Table()].given += 1
        }
    }

    /// The images of all of the record's keys, in key order; nil until all `cores` cores have published theirs. The last core to take
    /// them frees them.
    func take(_ exchange: Exchange, cores: Int) -> [KeyImage]? {
        shared.withLock { shared in
            guard var table = shared.tables[exchange], table.given == cores else { return nil }
            table.taken += 1
            shared.tables[exchange] = table.taken == cores ? nil : table
            return table.images.sorted { $0.index < $1.index }.map(\.image)
        }
    }
}
