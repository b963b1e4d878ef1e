// Journal: the ordered stream of a node's writes, in Redis's replication format. Every core appends to it; the AOF and
// each replica read it through a cursor. It knows bytes and offsets, not commands.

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
/// A core appends once per turn, under a lock. The stream therefore has no gaps, consumers read long contiguous ranges,
/// and appending allocates nothing once there are segments to reuse. Nobody copies more than `lockedBytesMax` while
/// holding the lock: a larger batch is copied beforehand, and a long read takes the lock several times.
///
/// Bound: bytes are kept for the slowest cursor and for the backlog. Each consumer limits its own lag.
@usableFromInline
package final class Journal: Sendable {
    /// Which consumers receive a range of bytes.
    package struct Audience: OptionSet, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        // In other modules, OptionSet's own versions of these are not specialised and take hundreds of instructions.
        package init() { rawValue = 0 }
        package var isEmpty: Bool { rawValue == 0 }
        package func contains(_ other: Audience) -> Bool { rawValue & other.rawValue == other.rawValue }

        /// The AOF, and whoever else follows the changes to this node's data.
        package static var aof: Audience { Audience(rawValue: 1) }
        package static var replicas: Audience { Audience(rawValue: 2) }
        package static var all: Audience { [.aof, .replicas] }
        /// The source of a slot migration.
        package static var migration: Audience { Audience(rawValue: 4) }
        /// The links to other regions.
        package static var regions: Audience { Audience(rawValue: 8) }
    }

    /// One consumer's place. Valid until it is closed.
    package struct Cursor: Equatable, Sendable {
        let index: Int
    }

    private let store = Mutex(JournalStore())
    private let endPosition = Atomic<Int64>(0)
    private let endOffset = Atomic<Int64>(0)
    @usableFromInline let endOfAOFBytes = Atomic<Int64>(0)

    private static var lockedBytesMax: Int { 128 << 10 }

    package init() {}

    /// The position after the last byte. Takes no lock.
    package var end: Int64 { endPosition.load(ordering: .acquiring) }

    /// The position after the last byte that is meant for the AOF. Takes no lock. Every core reads it in every turn: a call
    /// that is not inlined would retain the journal, which is a write to a shared cache line.
    @inlinable package var endForAOF: Int64 { endOfAOFBytes.load(ordering: .acquiring) }

    /// The replication offset after the last byte. Takes no lock.
    package var offset: Int64 { endOffset.load(ordering: .acquiring) }

    /// `end` and `offset` at one moment.
    package var tip: (position: Int64, offset: Int64) { store.withLock { ($0.end, $0.offset) } }

    // MARK: Appending

    /// Appends whole commands and returns the position after them.
    /// - Parameter databases: the database that the commands start in, and the one they end in. A SELECT is put in
    ///   front unless all of the audience is in the first already. Nil for bytes that need no SELECT.
    @discardableResult
    package func append(_ bytes: RawSpan, for audience: Audience, databases: (first: Int, last: Int)? = nil)
        -> Int64
    {
        guard bytes.byteCount > Self.lockedBytesMax else {
            return append(for: audience, databases: databases) { $0.append(bytes, for: audience) }
        }
        var loose = LooseSegments()
        store.withLock { $0.lendSpare(to: &loose, byteCount: bytes.byteCount) }
        loose.fill(with: bytes)
        return append(for: audience, databases: databases) { $0.adopt(&loose, for: audience) }
    }

    @inline(__always)
    private func append(
        for audience: Audience, databases: (first: Int, last: Int)?, _ add: (inout JournalStore) -> Void
    ) -> Int64 {
        store.withLock { store in
            if let databases { store.select(databases.first, thenEndIn: databases.last, for: audience) }
            add(&store)
            endOffset.store(store.offset, ordering: .releasing)
            endPosition.store(store.end, ordering: .releasing)
            if audience.contains(.aof) { endOfAOFBytes.store(store.end, ordering: .releasing) }
            return store.end
        }
    }

    /// Makes the next write begin with SELECT, for a consumer that starts here.
    package func forgetDatabase() { store.withLock { $0.selected = nil } }

    /// Continues at another replication offset and forgets the backlog. Cursors of replicas must not be read again.
    package func restart(atOffset offset: Int64) {
        store.withLock { store in
            store.restart(atOffset: offset)
            endOffset.store(offset, ordering: .releasing)
        }
    }

    // MARK: Reading

    /// A cursor at the end, with its position and offset. The next write begins with SELECT.
    package func openCursor(for audience: Audience) -> (cursor: Cursor, position: Int64, offset: Int64) {
        store.withLock { store in
            store.selected = nil
            return (store.open(at: store.end, for: audience), store.end, store.offset)
        }
    }

    /// A replica's cursor at a replication offset; nil if the backlog does not reach it.
    package func openCursor(atOffset offset: Int64) -> Cursor? {
        store.withLock { store in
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
        var (limit, wanted) = (limit, bytesMax)
        while true {
            let (before, count) = (buffer.count, min(wanted, Self.lockedBytesMax))
            let position = store.withLock { store in
                // What is appended meanwhile is left for the next call, so that this one ends.
                limit = min(limit, store.end)
                return store.read(cursor.index, into: &buffer, bytesMax: count, upTo: limit)
            }
            wanted -= buffer.count - before
            if position >= limit || wanted <= 0 { return position }
            // A buffer that grows may be copied.
            buffer.reserve(min(wanted, Self.lockedBytesMax))
        }
    }

    /// Moves a replica's cursor past its next whole commands: `bytesMin` or somewhat more, or all that there are. Returns
    /// their offsets, and unless there are none, a new cursor at their start.
    package func split(_ cursor: Cursor, bytesMin: Int) -> (cursor: Cursor?, offsets: Range<Int64>) {
        store.withLock { $0.split(cursor.index, bytesMin: Int64(bytesMin)) }
    }

    /// Bytes that are kept because this cursor has not passed them.
    package func lag(of cursor: Cursor) -> Int { store.withLock { $0.lag(of: cursor.index) } }

    /// The lag of the slowest cursor; nil if there is none.
    package var lagMax: Int? { store.withLock { store in store.slowestPosition.map { Int(store.end - $0) } } }

    package func close(_ cursor: Cursor) { store.withLock { $0.close(cursor.index) } }

    // MARK: The backlog

    /// Keeps so many of the latest bytes for partial resyncs.
    package func setBacklog(bytes: Int) { store.withLock { $0.backlogBytes = Int64(min(bytes, 1 << 60)) } }

    /// The offsets that a partial resync can start from.
    package var backlog: ClosedRange<Int64> { store.withLock { $0.firstOffset...$0.offset } }

    /// Memory held, spare segments included.
    package var memoryBytes: Int { store.withLock { $0.bytes.memoryBytes } }
}
