import Bounds
import Hooks
import Reactor
import Service
import Synchronization
import Wire

/// Bytes that wait for a connection, in their order, and mostly on the disk. One core appends and reads, and never blocks; a thread
/// moves them to and from the files.
///
///     append ─▶ unwritten ─▶ files ─▶ ready ─▶ read
///
/// Bound: `readyBytesMax` of memory and what the caller lets wait to be written; on the disk, `SpoolSpace`.
final class Spool: Sendable {
    private final class Piece: Sendable {
        let bytes: ByteBuffer

        init(_ bytes: consuming ByteBuffer) { self.bytes = bytes }

        func copy(to buffer: inout ByteBuffer) { Self.copy(bytes, to: &buffer) }
        func write(to files: inout SpoolFiles) throws(DiskError) { try Self.write(bytes, to: &files) }

        // A span cannot be taken of a class's property, only of a borrowed parameter.
        private static func copy(_ bytes: borrowing ByteBuffer, to buffer: inout ByteBuffer) {
            buffer.append(bytes.bytes)
        }

        private static func write(_ bytes: borrowing ByteBuffer, to files: inout SpoolFiles) throws(DiskError)
        {
            try files.append(bytes.bytes)
        }
    }

    private struct State {
        var unwritten: [Piece] = []
        var unwrittenBytes = 0
        /// Includes a piece that is being written or read, so that no later byte overtakes it.
        var storedBytes = 0
        var ready: [Piece] = []
        var readyBytes = 0
        var isWorking = false
        var isClosed = false
        /// The disk's free space is to be looked at.
        var wantsMeasure = false
        var writeError: DiskError?
        var readError: DiskError?

        var mayWrite: Bool { !unwritten.isEmpty && writeError == nil && !isClosed }
        var mayRead: Bool {
            storedBytes > 0 && readyBytes < Spool.readyBytesMax && readError == nil && !isClosed
        }

        mutating func takeUnwritten() -> Piece {
            unwrittenBytes -= unwritten[0].bytes.count
            return unwritten.removeFirst()
        }
    }

    static var pieceBytes: Int { Bound.varied(256 << 10, atLeast: 256) }
    private static var unwrittenBytesMax: Int { Bound.fixed(8 << 20, .promised) }
    private static var readyBytesMax: Int { Bound.varied(4 << 20, atLeast: 1024) }

    private let folder: String
    private let thread: DiskThread
    private let space: SpoolSpace
    private let disk: any Disk
    private let state = Mutex(State())
    /// Used by the thread only.
    private let files: Mutex<SpoolFiles>

    init(in folder: String, thread: DiskThread, space: SpoolSpace, disk: any Disk) {
        (self.folder, self.thread, self.space, self.disk) = (folder, thread, space, disk)
        files = Mutex(SpoolFiles(in: folder, name: newSyncFileName()))
    }

    var count: Int { state.withLock { $0.unwrittenBytes + $0.storedBytes + $0.readyBytes } }
    var isEmpty: Bool { count == 0 }
    var hasRoom: Bool {
        state.withLock { $0.writeError == nil && $0.unwrittenBytes < Self.unwrittenBytesMax }
    }
    /// What waits in memory for the disk.
    var unwrittenBytes: Int { state.withLock { $0.unwrittenBytes } }
    var hasFiles: Bool { state.withLock { $0.storedBytes > 0 } }
    /// Why it takes no more. What it has can still be read.
    var writeError: DiskError? { state.withLock { $0.writeError } }

    func append(_ bytes: consuming ByteBuffer) {
        let piece = Piece(bytes)
        change { state in
            state.unwritten.append(piece)
            state.unwrittenBytes += piece.bytes.count
        }
        continueWork()
    }

    /// Appends what is in memory to `buffer`, until that has `bytesMax` or somewhat more.
    /// - Throws: if bytes are lost.
    func read(into buffer: inout ByteBuffer, bytesMax: Int) throws(DiskError) {
        if let error = state.withLock({ $0.readError }) { throw error }
        while buffer.count < bytesMax, let piece = takePiece() { piece.copy(to: &buffer) }
        continueWork()
    }

    /// Brings `SpoolSpace` up to date, although nothing may be appended.
    func measureDisk() {
        state.withLock { $0.wantsMeasure = $0.storedBytes > 0 }
        continueWork()
    }

    /// Frees the memory at once, whatever the thread waits for. The files go on the thread: closing a large one takes long.
    func close() {
        change { state in
            (state.unwritten, state.unwrittenBytes, state.ready, state.readyBytes) = ([], 0, [], 0)
            state.isClosed = true
        }
        thread.perform { self.withFiles { $0.removeAll() } }
    }

    /// Keeps the node's count of memory.
    private func change<Result: Sendable>(_ body: (inout State) -> Result) -> Result {
        state.withLock { state in
            let before = state.unwrittenBytes + state.readyBytes
            let result = body(&state)
            space.memoryBytes.add(state.unwrittenBytes + state.readyBytes - before, ordering: .relaxed)
            return result
        }
    }

    private func takePiece() -> Piece? {
        change { state in
            guard !state.ready.isEmpty else {
                return state.storedBytes == 0 && !state.unwritten.isEmpty ? state.takeUnwritten() : nil
            }
            state.readyBytes -= state.ready[0].bytes.count
            return state.ready.removeFirst()
        }
    }

    // MARK: On the thread

    /// One piece in each direction at a time, so that several spools share the thread.
    private func continueWork() {
        let begins = state.withLock { state in
            guard !state.isWorking, state.mayWrite || state.mayRead || state.wantsMeasure else {
                return false
            }
            state.isWorking = true
            return true
        }
        guard begins else { return }
        thread.perform {
            self.writePiece()
            self.readPiece()
            self.measureIfWanted()
            self.state.withLock { $0.isWorking = false }
            self.continueWork()
        }
    }

    /// Keeps the node's count of disk space.
    private func withFiles(_ body: (inout SpoolFiles) -> Void) {
        files.withLock { files in
            let before = files.bytesOnDisk
            body(&files)
            space.noteGrowth(by: files.bytesOnDisk - before)
        }
    }

    private func measureIfWanted() {
        guard state.withLock({ exchange(&$0.wantsMeasure, with: false) }) else { return }
        do throws(DiskError) { try space.measure(folder, on: disk) } catch {
            state.withLock { $0.writeError = $0.writeError ?? error }
        }
    }

    private func writePiece() {
        let next: Piece? = change { state in
            guard state.mayWrite else { return nil }
            state.storedBytes += state.unwritten[0].bytes.count
            return state.takeUnwritten()
        }
        guard let piece = next else { return }
        var failure: DiskError?
        withFiles { files in
            do throws(DiskError) {
                try thread.point.check()
                try space.admit(piece.bytes.count, in: folder, on: disk)
                try piece.write(to: &files)
            } catch {
                failure = error
            }
        }
        guard let error = failure else { return }
        change { state in
            guard !state.isClosed else { return }
            state.writeError = error
            state.storedBytes -= piece.bytes.count
            state.unwritten.insert(piece, at: 0)
            state.unwrittenBytes += piece.bytes.count
        }
    }

    private func readPiece() {
        guard state.withLock({ $0.mayRead }) else { return }
        var bytes = ByteBuffer(capacity: Self.pieceBytes)
        var failure: DiskError?
        withFiles { files in
            _ = bytes.append(upTo: Self.pieceBytes) { room in
                do throws(DiskError) { return try files.take(into: &room) } catch {
                    failure = error
                    return 0
                }
            }
        }
        let (piece, error) = (Piece(bytes), failure)
        change { state in
            guard error == nil, !state.isClosed else { return state.readError = error }
            state.storedBytes -= piece.bytes.count
            state.ready.append(piece)
            state.readyBytes += piece.bytes.count
        }
    }
}
