import Synchronization
import Wire

/// A finite byte stream with several readers: the snapshot of a full sync, between the cores and the sockets. Shared.
///
/// Bound: the writer pauses while `isFull`.
package final class SnapshotPipe: Sendable {
    package enum State: UInt8, AtomicRepresentable, Sendable {
        case open
        case complete
        case failed
    }

    private let bytes = Journal()
    private let status = Atomic<State>(.open)

    package init() {}

    /// Bytes written so far.
    package var count: Int { Int(bytes.end) }
    package var state: State { status.load(ordering: .acquiring) }
    package var isFull: Bool { unreadBytes > 8 << 20 }
    /// What the slowest reader has not read.
    package var unreadBytes: Int { Int(bytes.lagMax ?? 0) }
    package var hasReaders: Bool { bytes.lagMax != nil }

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
        return cursor
    }

    /// Appends the reader's next bytes to `buffer`. Returns `.complete` only with the last of them.
    package func read(_ reader: Journal.Cursor, into buffer: inout ByteBuffer, bytesMax: Int) -> State {
        let state = state
        if state == .failed { return state }
        return bytes.read(reader, into: &buffer, bytesMax: bytesMax) == bytes.end ? state : .open
    }

    package func unread(by reader: Journal.Cursor) -> Int { bytes.lag(of: reader) }

    package func close(_ reader: Journal.Cursor) { bytes.close(reader) }
}
