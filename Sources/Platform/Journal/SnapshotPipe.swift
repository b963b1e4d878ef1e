import Bounds
import Synchronization
import Wire

/// A finite byte stream with several readers: the snapshot of a full sync, between the cores and the sockets. Shared.
///
/// Bound: a walk pauses while `isFull`. The old values that writes cause still go in, until `isOverfull`; a reader moves them to its
/// spool before that.
package final class SnapshotPipe: Sendable {
    package enum State: UInt8, AtomicRepresentable, Sendable {
        case open
        case complete
        case failed
    }

    private let bytes = Journal()
    private let status = Atomic<State>(.open)
    /// The position of the slowest reader; negative if there is none. Readers store it, so that the cores, which ask in every slice,
    /// take no lock.
    private let slowest = Atomic<Int64>(-1)
    private let slowestLock = Mutex(())
    /// The cores whose clients' writes wait because of this pipe.
    package let congestedCores = Atomic<Int>(0)

    /// A reader spools what it has not read beyond this. It is more than `isFull`, so the walk itself is not spooled, unless
    /// writes wait: a large key goes in only while the pipe is not full, and their old values queue behind it.
    package var unspooledBytesMax: Int {
        (congestedCores.load(ordering: .relaxed) > 0 ? 1 : 3) * Self.stepBytes
    }
    private static var stepBytes: Int { Bound.varied(4 << 20, atLeast: 16 << 10) }

    package init() {}

    /// Bytes written so far.
    package var count: Int { Int(bytes.end) }
    package var state: State { status.load(ordering: .acquiring) }
    package var isFull: Bool { unreadBytes > 2 * Self.stepBytes }
    package var isOverfull: Bool { unreadBytes > 4 * Self.stepBytes }
    /// What the slowest reader has not read.
    package var unreadBytes: Int {
        let position = slowest.load(ordering: .acquiring)
        return position < 0 ? 0 : Int(bytes.end - position)
    }
    package var hasReaders: Bool { slowest.load(ordering: .acquiring) >= 0 }

    private func noteSlowest() {
        slowestLock.withLock { _ in slowest.store(bytes.slowestPosition ?? -1, ordering: .releasing) }
    }

    /// Returns where the bytes start.
    @discardableResult
    package func write(_ new: RawSpan) -> Int { Int(bytes.append(new, for: .all)) - new.byteCount }

    package func write(_ new: [UInt8]) { write(new.span.raw) }

    package func end(as state: State) { status.store(state, ordering: .releasing) }

    /// A reader at the end, or at a position that another reader has not passed.
    package func openReader(at position: Int = 0) -> Journal.Cursor {
        guard let cursor = bytes.openCursor(atOffset: Int64(position)) else {
            preconditionFailure("a reader is opened at bytes that are gone")
        }
        noteSlowest()
        return cursor
    }

    /// Appends the reader's next bytes to `buffer`. Returns `.complete` only with the last of them.
    package func read(_ reader: Journal.Cursor, into buffer: inout ByteBuffer, bytesMax: Int) -> State {
        let state = state
        if state == .failed { return state }
        let (start, position) = (reader.position, bytes.read(reader, into: &buffer, bytesMax: bytesMax))
        if position > start { noteSlowest() }
        return position == bytes.end ? state : .open
    }

    package func unread(by reader: Journal.Cursor) -> Int { bytes.lag(of: reader) }

    package func close(_ reader: Journal.Cursor) {
        bytes.close(reader)
        noteSlowest()
    }
}
