import Bounds
import Configuration
import Hooks
import Journal
import Keyspace
import Links
import Reactor
import ReplicationProtocol
import Service
import Wire

/// A replica's side of a full sync. Lives on the first core.
///
/// An empty replica loads the snapshot as it arrives. One that holds data keeps it until the snapshot is complete, since
/// it may be the only copy if the primary dies meanwhile; what is too much for memory waits in a temporary file.
final class SnapshotReceiver {
    enum Stage {
        case starting
        case countingKeys
        /// Nothing has been changed yet.
        case receiving(keepsData: Bool)
        case loading
        case loaded(streamDatabase: DatabaseIndex)
        case failed(String)
    }

    let id: String
    let offset: Int64
    var stage = Stage.starting
    var transfer = SnapshotTransfer()
    let pipe = SnapshotPipe()
    /// Holds the bytes that are not in the file, until the cores read them.
    var holder: Journal.Cursor
    let path = workingFolder() + "/" + newSyncFileName()
    var fileBytes = 0
    var isWritingFile = false
    /// Set once the file could not be written. The rest stays in memory, up to `memoryBytesMax`.
    var fileError: DiskError?

    /// Receiving pauses while the load is so far behind.
    static var readAheadBytes: Int { Bound.varied(2 << 20, atLeast: 1024) }
    /// Memory holds a sixteenth of the size of the replica's data, within these bounds.
    static var memoryBytesMin: Int { Bound.fixed(8 << 20, .promised) }
    static var memoryBytesMax: Int { Bound.fixed(64 << 20, .promised) }

    init(id: String, offset: Int64) {
        (self.id, self.offset) = (id, offset)
        holder = pipe.openReader()
    }
}

extension ReplicationState {
    static var fullSyncReason: String { "this node needs a full sync itself" }

    var snapshotReceiver: SnapshotReceiver? {
        if case .fullSync(let receiver) = coordinator.session?.stage { receiver } else { nil }
    }

    mutating func advanceFullSync(
        _ receiver: SnapshotReceiver, of session: PrimarySession, _ links: inout Links
    )
        throws(ReplicationError)
    {
        let (link, pipe) = (session.link, receiver.pipe)
        if case .failed(let reason) = receiver.stage { throw ReplicationError(reason) }
        guard session.failure == nil else { return }
        try receiver.transfer.take(from: &link.input) { pipe.write($0) }
        let isComplete = receiver.transfer.isComplete
        if isComplete {
            pipe.end(as: .complete)
            session.heardAt = clock
        }
        var hasRoom = !pipe.isFull
        switch receiver.stage {
        case .starting: countKeys(for: receiver)
        case .receiving(keepsData: true) where !isComplete: hasRoom = buffer(receiver)
        case .receiving: if pipe.count > 0, !link.isClosed { beginLoadIfPossible(receiver) }
        case .loaded(let database) where isComplete:
            removeFile(of: receiver)
            beginHistory(id: receiver.id, offset: receiver.offset)
            coordinator.streamDatabase = database
            coordinator.holdsLaggingCopy = true
            return beginStreaming(session, &links)
        case .loaded: if !hasRoom { throw ReplicationError("the primary's snapshot goes on after its end") }
        case .loading: hasRoom = pipe.unreadBytes <= SnapshotReceiver.readAheadBytes
        case .countingKeys, .failed: break
        }
        links.setReceiving(
            isComplete ? link.input.count < PrimarySession.inputBytesMaxWhileLoading : hasRoom, on: link)
        guard clock >= session.ackedAt + 1000 else { return }
        session.ackedAt = clock
        links.sendSignOfLife(on: link)
    }

    private mutating func countKeys(for receiver: SnapshotReceiver) {
        receiver.stage = .countingKeys
        let tally = KeyTally()
        step(.countKeys(tally), finish: .keysCounted(tally))
    }

    func keysCounted(_ count: Int) {
        snapshotReceiver?.stage = .receiving(keepsData: count > 0 && settings.loadMode != .flushFirst)
    }

    /// Moves to the file what is too much for memory. Returns whether more may arrive.
    private mutating func buffer(_ receiver: SnapshotReceiver) -> Bool {
        guard settings.loadMode != .memory else { return true }
        guard !receiver.isWritingFile else { return false }
        let (pipe, path, start, disk) = (receiver.pipe, receiver.path, receiver.fileBytes, disk)
        let held = pipe.unread(by: receiver.holder)
        if let error = receiver.fileError {
            guard held > SnapshotReceiver.memoryBytesMax else { return true }
            receiver.stage = .failed(
                "cannot write \(path): \(error) ('repl-diskless-load flushdb' needs no file)")
            return false
        }
        guard held > SnapshotReceiver.memoryBytesMin,
            held > min(inputs.usedBytes / 16, SnapshotReceiver.memoryBytesMax)
        else { return true }
        let (count, reader) = (2 << 20, pipe.openReader(at: start))
        receiver.isWritingFile = true
        runBlocking { [point = shared.spoolThread.point] in
            var piece = ByteBuffer(capacity: count)
            // In steps: the core that receives needs the pipe's lock too.
            for _ in 0..<8 { _ = pipe.read(reader, into: &piece, bytesMax: count / 8) }
            var failure: DiskError?
            do throws(DiskError) {
                try point.check()
                try disk.commit(path, piece.bytes.copied(), at: start, durable: false)
            } catch {
                failure = error
            }
            return .pieceWritten(pipe, reader: reader, fileBytes: start + count, failure)
        }
        return false
    }

    /// - Parameter reader: stands behind the piece.
    func pieceWritten(from pipe: SnapshotPipe, reader: Journal.Cursor, fileBytes: Int, error: DiskError?) {
        guard let receiver = snapshotReceiver else { return }
        receiver.isWritingFile = false
        if let error {
            receiver.fileError = error
            return pipe.close(reader)
        }
        pipe.close(receiver.holder)
        (receiver.holder, receiver.fileBytes) = (reader, fileBytes)
    }

    /// Not while a snapshot is taken: it could show half of the new data.
    private mutating func beginLoadIfPossible(_ receiver: SnapshotReceiver) {
        guard inputs.isPersistenceIdle else { return request(.cancelSnapshot(reason: Self.fullSyncReason)) }
        guard !receiver.isWritingFile, !coordinator.isBusy, inputs.pause != .final else { return }
        let reader = receiver.pipe.openReader(at: receiver.fileBytes)
        receiver.pipe.close(receiver.holder)
        let snapshot = IncomingSnapshot(
            path: receiver.path, totalBytes: receiver.transfer.totalBytes ?? 0, fileBytes: receiver.fileBytes,
            pipe: receiver.pipe, reader: reader)
        request(.registerLoad(snapshot))
        receiver.stage = .loading
        setLoading(true)
        forgetHistory()
        step(prepare: .refuseForLoad, .beginLoad)
    }

    /// On any core.
    mutating func setLoading(_ isOn: Bool) {
        actions.append(.setCondition([.loading, .fullSync], isOn: isOn))
    }

    /// All cores are done with the primary's snapshot. Nothing of a damaged or incomplete one is kept.
    package mutating func snapshotLoaded(_ snapshot: LoadedSnapshot) {
        let database = max(0, snapshot.auxiliaryFields["repl-stream-db"].flatMap { Int($0) } ?? 0)
        let failure =
            snapshot.failure.map { "cannot load the primary's snapshot: \($0)" }
            ?? (database < tuning.databases
                ? nil : "the primary uses database \(database); raise 'databases'")
        step(
            .endLoad(keepsData: failure == nil),
            finish: .loadEnded(snapshot, database: database, failure: failure))
    }

    mutating func loadEnded(_ snapshot: LoadedSnapshot, database: Int, failure: String?) {
        if let failure {
            snapshotReceiver?.stage = .failed(failure)
        } else {
            // A Coronet primary's snapshot names the ancestors of its ID.
            if var position = SavedPosition(auxiliaryFields: snapshot.auxiliaryFields)?.position {
                position.isExact = false
                setHistory(to: position)
            }
            snapshotReceiver?.stage = .loaded(streamDatabase: DatabaseIndex(number: database))
            logger.notice("replication: full sync done, \(snapshot.keysLoaded) keys loaded")
        }
        request(.endLoad)
    }

    /// The link is closed. Returns false while other threads still work on the snapshot; a complete one is loaded to its end.
    mutating func abandon(_ receiver: SnapshotReceiver) -> Bool {
        if !receiver.transfer.isComplete { receiver.pipe.end(as: .failed) }
        switch receiver.stage {
        case .countingKeys, .loading: return false
        case .starting, .receiving, .loaded, .failed:
            if !receiver.isWritingFile { removeFile(of: receiver) }
            return !receiver.isWritingFile
        }
    }

    private mutating func removeFile(of receiver: SnapshotReceiver) {
        if receiver.fileBytes > 0 || receiver.fileError != nil { removeSyncFile(receiver.path) }
    }

    /// Removes a temporary file of a full sync, off the core's thread.
    mutating func removeSyncFile(_ path: String) {
        runBlocking { [disk] in
            do throws(DiskError) {
                try disk.remove(path)
                return .fileRemoved(path: path, nil)
            } catch {
                return .fileRemoved(path: path, error)
            }
        }
    }
}
