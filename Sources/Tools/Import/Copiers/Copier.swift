import Glibc
import Reactor
import Synchronization
import Wire

/// What the `Importer` and its copiers share.
final class ImportContext: Sendable {
    /// So many shards take a snapshot at a time. More would only make each of them wait, while its writes fill the source's buffer.
    static let copiesMax = 4

    let options: ImportOptions
    /// Nil for memcached.
    let source: Mutex<Layout?>
    let target: Mutex<Layout>
    /// The target has evicted a key since the import began.
    let isEvicting = Atomic(false)
    /// It had not by then.
    let unevictedAt = Mutex(Instant.past)
    /// Changed only while no copier runs.
    let isInImportMode = Atomic(false)
    let listings = MemcachedListings()
    let hasFunctionChange = Atomic(true)
    let copiesUnderWay = Atomic(0)
    /// For the operator. The `Importer` takes them several times a second.
    let notes = Mutex<[String]>([])
    private let nextByteAt = Mutex(Instant.past)

    init(_ options: ImportOptions, source: Layout?, target: Layout) {
        self.options = options
        self.source = Mutex(source)
        self.target = Mutex(target)
    }

    func note(_ text: String) { notes.withLock { $0.append(text) } }

    /// Counts bytes against the rate limit, and returns when they may have come.
    func admit(byteCount: Int) -> Instant {
        guard options.bytesPerSecond > 0 else { return .past }
        return nextByteAt.withLock {
            $0 = max($0, SystemClock.monotonic).advanced(
                byNanoseconds: UInt64(Double(byteCount) * 1e9 / Double(options.bytesPerSecond)))
            return $0
        }
    }
}

/// What a copier shows the `Importer`.
final class CopierPanel: Sendable {
    struct Status {
        /// Keys of the present copy.
        var keyCount = 0
        var expiredCount = 0
        /// Of memcached's keys, those that the target had already.
        var keptCount = 0
        /// Those that memcached's text protocol cannot ask for.
        var unreadableCount = 0
        /// Those that have no TTL on the source, so that their copies get the default.
        var defaultTTLCount = 0
        var writeCount = 0
        /// Writes and keys of databases that were not asked for.
        var otherDatabaseCount = 0
        var hasCopy = false
        /// The target has all of the source's stream up to here.
        var position: (history: String, offset: Int)?
        /// That holds although the target has evicted keys.
        var knowsOfEvictions = false
        /// Deletions do not count: a source that nobody writes to still expires keys.
        var lastWriteAt = Instant.past
        /// Copies since the `Importer` last saw it catch up.
        var copyCount = 0
        var failure: String?
        /// The failure is that the target is full.
        var lacksMemory = false
        var hasEnded = false
    }

    let status = Mutex(Status())
    let mustStop = Atomic(false)
}

/// Copies one shard or server of the source. Lives on its own thread.
class Copier {
    /// With more keys in doubt, nothing more is taken from the source until they are settled.
    private static let doubtsMax = 1000

    let context: ImportContext
    let panel: CopierPanel
    let options: ImportOptions
    let writer: TargetWriter
    /// Why the last keys could not be settled.
    private var problem = ""
    private var settledAt = SystemClock.monotonic
    private var nextSettling = Instant.past
    private var failingSince: Instant?

    init(_ context: ImportContext, _ panel: CopierPanel) {
        (self.context, self.panel, options) = (context, panel, context.options)
        writer = TargetWriter(context)
        writer.idle = { [unowned self] in try idle() }
    }

    /// One attempt. It returns when the copier's work is done.
    func copy() throws { preconditionFailure("each kind of copier has its own way to copy") }

    /// Reads keys from the source, and gives them to the `writer`.
    func reread(_ keys: [[UInt8]]) throws {
        preconditionFailure("each kind of copier has its own way to read")
    }

    /// Forgets what has been copied.
    func startOver() {}

    /// Runs at least once a second while the copier waits.
    func idle() throws { if panel.mustStop.load(ordering: .relaxed) { throw Stopped() } }

    func update(_ change: (inout CopierPanel.Status) -> Void) { panel.status.withLock { change(&$0) } }

    /// The source has answered, so the next failure has its own time limit.
    func noteContact() { failingSince = nil }

    func run() {
        do {
            while try !attempt() { try pause(until: SystemClock.monotonic.advanced(byMillis: 300)) }
        } catch {
            if !(error is Stopped) {
                update { ($0.failure, $0.lacksMemory) = ("\(error)", writer.lacksMemory) }
            }
        }
        update { $0.hasEnded = true }
    }

    private func attempt() throws -> Bool {
        do {
            try copy()
            return true
        } catch let again as CopyAgain {
            context.note("Copying again, because \(again.reason).")
            startOver()
        } catch let failure as LinkError {
            if failingSince == nil { context.note("Trying again: \(failure).") }
            failingSince = failingSince ?? SystemClock.monotonic
            if options.hasTimedOut(since: failingSince ?? .past) {
                throw ImportError("gave up after \(options.timeoutSeconds) s: \(failure)")
            }
        }
        return false
    }

    func pause(until end: Instant) throws {
        while case let nanos = end.nanoseconds(since: SystemClock.monotonic), nanos > 0 {
            usleep(UInt32(min(nanos / 1000, 100_000)))
            try idle()
        }
    }

    /// Keeps to the rate limit after so many bytes have come from the source.
    func pace(byteCount: Int) throws {
        try pause(until: context.admit(byteCount: byteCount))
        try idle()
    }

    /// Sends what the `writer` has, and reads the keys again that are in doubt then. Returns whether none is left.
    /// - Parameter wholly: waits until that is so.
    @discardableResult
    func settle(wholly: Bool = false) throws -> Bool {
        try writer.flush()
        while !writer.doubts.isEmpty {
            if wholly || writer.doubts.count > Self.doubtsMax { try pause(until: nextSettling) }
            guard SystemClock.monotonic >= nextSettling else { return false }
            try rereadDoubts()
            guard !writer.doubts.isEmpty else { break }
            nextSettling = SystemClock.monotonic.advanced(byMillis: 100)
            if options.hasTimedOut(since: settledAt) {
                throw ImportError("gave up after \(options.timeoutSeconds) s: \(problem)")
            }
        }
        settledAt = SystemClock.monotonic
        return true
    }

    private func rereadDoubts() throws {
        var keys = Array(exchange(&writer.doubts, with: []))[...]
        writer.isRepairing = true
        defer { writer.isRepairing = false }
        do {
            while !keys.isEmpty {
                try reread(Array(keys.prefix(512)))
                try writer.flush()
                keys = keys.dropFirst(512)
                if !writer.doubts.isEmpty { throw LinkError(writer.problem) }
            }
        } catch let failure as LinkError {
            try writer.flush()
            writer.doubts.formUnion(keys)
            problem = failure.description
        }
    }
}
