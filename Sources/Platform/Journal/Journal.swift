// Journal: the ordered stream of a node's writes, in Redis's replication format. Every core appends to it; the AOF and
// each replica read it through a cursor. It knows bytes and offsets, not commands.

import Bounds
import Glibc
import Synchronization
import Wire

/// A node's stream of writes. Shared by all cores.
///
///     position  0 ──────────────────────────────────────────────▶ end
///               │ SET a  SET b │ PING     │ MULTI … EXEC │ …
///     audience  │ all          │ replicas │ all          │
///
/// A *position* counts every byte and never goes back. An *offset* counts the bytes that replicas receive: it is the
/// replication offset of INFO and PSYNC, and a full sync sets it anew.
///
/// A core appends once per turn, in three steps that take no lock and wait for no other core:
///
/// 1. It reserves a range with one atomic addition (`Reservations`). `end` and `offset` count it from here on.
/// 2. It copies its bytes to the segments of that range (`Segment`).
/// 3. It commits the range (`CommitPoint`). Readers see it once all earlier ranges are committed too: `tip`.
///
/// So a cut, such as a snapshot point or the offset that WAIT asks for, is taken at `end`, and whoever decides whether
/// there is something to read looks at `tip`. A core that has appended wakes the readers, also for the later ranges that
/// its own had held up.
///
/// The lock guards bookkeeping, and no records are copied under it except to pack a backlog (`BacklogPacking`). A writer takes it when the audience or the
/// database changes, or when no segment is ready. A reader takes it to give segments back, and when it is far behind.
///
/// Bound: bytes are kept for the slowest cursor and for the backlog. Each consumer limits its own lag.
@usableFromInline
package final class Journal: Sendable {
    /// Which consumers receive a range of bytes.
    @usableFromInline
    package struct Audience: OptionSet, Sendable {
        @usableFromInline package let rawValue: UInt8

        @inlinable package init(rawValue: UInt8) { self.rawValue = rawValue }

        // In other modules, OptionSet's own versions of these are not specialised and take hundreds of instructions.
        @inlinable package init() { rawValue = 0 }
        @inlinable package var isEmpty: Bool { rawValue == 0 }
        @inlinable
        package func contains(_ other: Audience) -> Bool { rawValue & other.rawValue == other.rawValue }

        /// The AOF, and whoever else follows the changes to this node's data.
        @inlinable package static var aof: Audience { Audience(rawValue: 1) }
        package static var replicas: Audience { Audience(rawValue: 2) }
        package static var all: Audience { [.aof, .replicas] }
        /// The source of a slot migration.
        package static var migration: Audience { Audience(rawValue: 4) }
        /// The links to other regions.
        package static var regions: Audience { Audience(rawValue: 8) }
    }

    /// One consumer's place. Valid until it is closed. One core at a time reads it.
    package struct Cursor: Equatable, Sendable {
        let shared: CursorPosition
        let audience: Audience

        package static func == (left: Cursor, right: Cursor) -> Bool { left.shared === right.shared }

        var position: Int64 {
            let position = shared.value.load(ordering: .acquiring)
            precondition(position >= 0, "a closed journal cursor is used")
            return position
        }

        @discardableResult
        func advance(to position: Int64) -> Int64 {
            shared.value.max(position, ordering: .acquiringAndReleasing).newValue
        }
    }

    @usableFromInline let front = JournalFront()
    private let restarts = Atomic<Int>(0)
    private let store = Mutex(JournalStore())
    #if DEBUG
        /// Sees all that is appended, for the simulation.
        package let witness = Mutex<(@Sendable ([UInt8]) -> Void)?>(nil)
    #endif

    package init() {}

    /// The position after the last reserved byte.
    package var end: Int64 { front.reservations.end }

    /// The position after the last reserved byte that is meant for the AOF. Every core reads it in every turn: a call that
    /// is not inlined would retain the journal, which is a write to a shared cache line.
    @inlinable package var endForAOF: Int64 { front.reservations.endForAOF }

    /// The replication offset at `end`.
    package var offset: Int64 {
        let end = end
        return front.latestRun.covering(end)?.offset(at: end) ?? withStore { $0.offset }
    }

    /// The position up to which cursors can read. An append ends there.
    package var readableEnd: Int64 { front.commits.position }

    /// `readableEnd` and the replication offset there.
    package var tip: (position: Int64, offset: Int64) {
        let position = readableEnd
        if let run = front.latestRun.covering(position) { return (position, run.offset(at: position)) }
        return withStore { store in
            let position = store.committed(front)
            return (position, store.offset(at: position))
        }
    }

    /// How often `restart` has been called. If that is the same after reading an offset as before, it is of the same history.
    package var restartCount: Int { restarts.load(ordering: .acquiring) }

    /// Blocks until all that is reserved now can be read: as long as another core's copy takes. Only for rare steps that
    /// cannot be put off, such as the end of an AOF file.
    package func awaitWriters() {
        let end = end
        while readableEnd < end { usleep(20) }
    }

    @inline(__always)
    private func withStore<Result: Sendable>(_ body: (inout JournalStore) -> Result) -> Result {
        store.withLock { store in
            store.advance(to: front.reservations.end)
            return body(&store)
        }
    }

    private func segment(_ number: Int64) -> Segment {
        front.index.find(number)
            ?? withStore { store in
                store.trim(front)
                return store.segments.segment(number, front.index)
            }
    }

    // MARK: Appending

    /// Appends whole commands and returns the position after them.
    /// - Parameter databases: the database that the commands start in, and the one they end in. A SELECT is put in
    ///   front unless all of the audience is in the first already. Nil for bytes that need no SELECT.
    @discardableResult
    package func append(_ bytes: RawSpan, for audience: Audience, databases: (first: Int, last: Int)? = nil)
        -> Int64
    {
        guard bytes.byteCount > 0 else { return end }
        let range = reserve(bytes.byteCount, for: audience, databases: databases)
        commit(bytes, to: range)
        return range.upperBound
    }

    /// A range whose last `count` bytes the caller has to `commit`.
    func reserve(_ count: Int, for audience: Audience, databases: (first: Int, last: Int)?) -> Range<Int64> {
        if databases?.first == databases?.last,
            let start = front.reservations.reserve(count, for: audience, in: databases?.first)
        {
            return start..<start + Int64(count)
        }
        return store.withLock { $0.reserve(count, for: audience, databases: databases, front) }
    }

    func commit(_ bytes: RawSpan, to range: Range<Int64>) {
        #if DEBUG
            witness.withLock { $0 }?(bytes.copied())
        #endif
        let end = range.upperBound
        Segment.write(bytes, at: end - Int64(bytes.byteCount), appendEnd: end) { segment($0) }
        front.commits.finish(range)
        // Without a reader, nobody else would free a large append.
        if bytes.byteCount > Segment.bytes * 16 { withStore { $0.trim(front) } }
    }

    /// Makes the next write begin with SELECT, for a consumer that starts here.
    package func forgetDatabase() { withStore { $0.forgetDatabase(front) } }

    /// Continues at another replication offset and forgets the backlog. Cursors of replicas must not be read again.
    package func restart(atOffset offset: Int64) {
        restarts.add(1, ordering: .releasing)
        withStore { $0.restart(atOffset: offset, front) }
    }

    // MARK: Reading

    /// A cursor at the end, with its position and offset. The next write begins with SELECT.
    package func openCursor(for audience: Audience) -> (cursor: Cursor, position: Int64, offset: Int64) {
        withStore { store in
            store.forgetDatabase(front)
            return (store.open(at: store.end, for: audience), store.end, store.offset)
        }
    }

    /// A replica's cursor at a replication offset; nil if the backlog does not reach it.
    package func openCursor(atOffset offset: Int64) -> Cursor? {
        withStore { store in
            store.trim(front)
            guard let position = store.position(ofOffset: offset) else { return nil }
            return store.open(at: position, for: .replicas)
        }
    }

    /// Appends the cursor's next bytes to `buffer` and returns its new position. It ends on a command boundary unless
    /// `bytesMax` stops it.
    /// - Parameter limit: a position not to read past.
    @discardableResult
    package func read(
        _ cursor: Cursor, into buffer: inout ByteBuffer, bytesMax: Int = .max, upTo limit: Int64 = .max
    ) -> Int64 {
        let (start, limit) = (cursor.position, min(limit, readableEnd))
        var (position, wanted) = (start, Int64(bytesMax))
        while position < limit, wanted > 0 {
            let run: (audience: Audience, end: Int64) =
                front.latestRun.covering(position).map { ($0.audience, limit) }
                ?? withStore { $0.audience(at: position) }
            var count = min(limit, run.end) - position
            if !run.audience.isDisjoint(with: cursor.audience) {
                count = min(count, wanted)
                Segment.read(position..<position + count, into: &buffer) { segment($0) }
                wanted -= count
            }
            position += count
        }
        guard position > start else { return start }
        position = cursor.advance(to: position)
        if position / Segment.bytes != start / Segment.bytes { withStore { $0.trim(front) } }
        return position
    }

    /// Moves a replica's cursor past its next whole commands: `bytesMin` or somewhat more, or all that can be read. Returns
    /// their offsets, and unless there are none, a new cursor at their start.
    package func split(_ cursor: Cursor, bytesMin: Int) -> (cursor: Cursor?, offsets: Range<Int64>) {
        withStore { $0.split(cursor, bytesMin: Int64(bytesMin), front) }
    }

    /// Bytes that are kept because this cursor has not passed them.
    package func lag(of cursor: Cursor) -> Int {
        let position = cursor.shared.value.load(ordering: .acquiring)
        return position < 0 ? 0 : Int(end - position)
    }

    /// The position of the slowest cursor; nil if there is none.
    package var slowestPosition: Int64? { withStore { $0.slowestPosition } }

    /// How much a consumer that is so far behind should read in a turn. A fixed amount would fall behind a node that writes more.
    package static func sliceBytes(forLag lag: Int64) -> Int {
        Int(min(max(Bound.varied(128 << 10, atLeast: 64), lag / 8), Bound.varied(8 << 20, atLeast: 64)))
    }

    package func close(_ cursor: Cursor) { withStore { $0.close(cursor, front) } }

    // MARK: The backlog

    /// Keeps so many of the latest bytes for partial resyncs.
    package func setBacklog(bytes: Int) {
        withStore { store in
            store.backlogBytes = Int64(min(bytes, 1 << 60))
            store.trim(front)
        }
    }

    /// The offsets that a partial resync can start from.
    package var backlog: ClosedRange<Int64> {
        withStore { store in
            store.trim(front)
            return store.firstOffset...store.offset
        }
    }

    /// How many appends have taken the lock.
    package var lockedAppendCount: Int { withStore { $0.appendCount } }

    /// Memory held, spare segments included.
    package var memoryBytes: Int { withStore { $0.segments.memoryBytes } }
}
