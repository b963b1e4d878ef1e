import Configuration
import Durability
import Hooks
import Keyspace
import Reactor
import Wire
import ReplicationProtocol
import Journal
import Persistence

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
    let path = "\(workingFolder())/\(SnapshotRemains.syncName())"
    var fileBytes = 0
    var isWritingFile = false
    /// Set once the file could not be written. The rest stays in memory, up to `memoryBytesMax`.
    var fileError: DiskError?

    /// Receiving pauses while the load is so far behind.
    static let readAheadBytes = 2 << 20
    /// Memory holds a sixteenth of the size of the replica's data, within these bounds.
    static let memoryBytesMin = 8 << 20
    static let memoryBytesMax = 64 << 20

    init(id: String, offset: Int64) {
        (self.id, self.offset) = (id, offset)
        holder = pipe.openReader()
    }
}

extension CoreState {
    private var snapshotReceiver: SnapshotReceiver? {
        if case .fullSync(let receiver) = replication.coordinator.session?.stage { receiver } else { nil }
    }

    mutating func advanceFullSync(_ receiver: SnapshotReceiver, of session: PrimarySession)
        throws(ReplicationError)
    {
        let (link, pipe) = (session.link, receiver.pipe)
        if case .failed(let reason) = receiver.stage { throw ReplicationError(reason) }
        guard session.failure == nil else { return }
        try receiver.transfer.take(from: &link.input) { pipe.write($0) }
        let isComplete = receiver.transfer.isComplete
        if isComplete {
            pipe.end(as: .complete)
            session.heardAt = replicationClock
        }
        var hasRoom = !pipe.isFull
        switch receiver.stage {
        case .starting: countKeys(for: receiver)
        case .receiving(keepsData: true) where !isComplete: hasRoom = buffer(receiver)
        case .receiving: if pipe.count > 0, !link.isClosed { beginLoadIfPossible(receiver) }
        case .loaded(let database) where isComplete:
            removeFile(of: receiver)
            beginHistory(id: receiver.id, offset: receiver.offset)
            replication.coordinator.streamDatabase = database
            return beginStreaming(session)
        case .loaded: if !hasRoom { throw ReplicationError("the primary's snapshot goes on after its end") }
        case .loading: hasRoom = pipe.unreadBytes <= SnapshotReceiver.readAheadBytes
        case .countingKeys, .failed: break
        }
        links.setReceiving(
            isComplete ? link.input.count < PrimarySession.inputBytesMaxWhileLoading : hasRoom, on: link)
        // An empty line tells the primary that this replica is alive.
        guard replicationClock >= session.ackedAt + 1000 else { return }
        session.ackedAt = replicationClock
        let newline: [UInt8] = [0x0A]
        links.send(newline.span.raw, on: link)
    }

    private mutating func countKeys(for receiver: SnapshotReceiver) {
        receiver.stage = .countingKeys
        beginStepOnAllShards { state in
            state.panel.keys.store(state.shard.keyCount, ordering: .relaxed)
        } finish: { state in
            let hasKeys = state.node.cores.contains { $0.keys.load(ordering: .relaxed) > 0 }
            state.snapshotReceiver?.stage = .receiving(
                keepsData: hasKeys && state.tuning.replication.loadMode != .flushFirst)
        }
    }

    /// Moves to the file what is too much for memory. Returns whether more may arrive.
    private mutating func buffer(_ receiver: SnapshotReceiver) -> Bool {
        guard tuning.replication.loadMode != .memory else { return true }
        guard !receiver.isWritingFile else { return false }
        let (pipe, path, start, disk) = (receiver.pipe, receiver.path, receiver.fileBytes, node.disk)
        let held = pipe.unread(by: receiver.holder)
        if let error = receiver.fileError {
            guard held > SnapshotReceiver.memoryBytesMax else { return true }
            receiver.stage = .failed(
                "cannot write \(path): \(error) ('repl-diskless-load flushdb' needs no file)")
            return false
        }
        guard held > SnapshotReceiver.memoryBytesMin,
            held > min(node.usedBytes / 16, SnapshotReceiver.memoryBytesMax)
        else { return true }
        let (count, reader) = (2 << 20, pipe.openReader(at: start))
        receiver.isWritingFile = true
        onDiskThread {
            var piece = ByteBuffer(capacity: count)
            // In steps: the core that receives needs the pipe's lock too.
            for _ in 0..<8 { _ = pipe.read(reader, into: &piece, bytesMax: count / 8) }
            let bytes = piece.bytes.copied()
            return Result { () throws(DiskError) in try disk.commit(path, bytes, at: start, durable: false) }
        } then: { state, outcome in
            guard let receiver = state.snapshotReceiver else { return }
            receiver.isWritingFile = false
            if case .failure(let error) = outcome {
                receiver.fileError = error
                return pipe.close(reader)
            }
            pipe.close(receiver.holder)
            (receiver.holder, receiver.fileBytes) = (reader, start + count)
        }
        return false
    }

    /// Not while a snapshot is taken: it could show half of the new data.
    private mutating func beginLoadIfPossible(_ receiver: SnapshotReceiver) {
        snapshots.cancelSyncSnapshot(because: "this node needs a full sync itself")
        guard !receiver.isWritingFile, !replication.coordinator.isBusy, !snapshots.isSaving,
            !pause.isForGood,
            !node.persistence.isLoading
        else { return }
        let reader = receiver.pipe.openReader(at: receiver.fileBytes)
        receiver.pipe.close(receiver.holder)
        let incoming = IncomingSnapshot(
            path: receiver.path, totalBytes: receiver.transfer.totalBytes ?? 0, fileBytes: receiver.fileBytes,
            pipe: receiver.pipe, reader: reader)
        node.persistence.registerLoad(of: incoming, coreCount: coreCount, at: moment)
        receiver.stage = .loading
        conditions.formUnion([.loading, .fullSync])
        forgetHistory()
        stepAfterPendingWrites { state in
            state.conditions.formUnion([.loading, .fullSync])
        } step: { state in
            state.dropReplicas(because: "this node needs a full sync itself")
            state.stopAOFForFullSync()
            state.shard.emptyForFullSync()
            // Expired keys are loaded too: the stream may still prolong them.
            state.shard.isReplaying = true
            state.beginRegisteredLoad()
        } finish: { _ in
        }
    }

    /// All cores are done with the primary's snapshot. Nothing of a damaged or incomplete one is kept.
    mutating func fullSyncLoaded(_ outcome: LoadedSnapshot) {
        let database = max(0, outcome.auxiliaryFields["repl-stream-db"].flatMap { Int($0) } ?? 0)
        let failure =
            outcome.failure.map {
                "cannot load the primary's snapshot: \($0)"
            }
            ?? (database < tuning.databases
                ? nil : "the primary uses database \(database); raise 'databases'")
        beginStepOnAllShards { state in
            if failure != nil { state.shard.empty() }
            state.shard.isReplaying = false
            state.conditions.subtract([.loading, .fullSync])
        } finish: { state in
            state.node.persistence.endLoad(nowSeconds: state.now.rawValue / 1000)
            if let failure {
                state.snapshotReceiver?.stage = .failed(failure)
            } else {
                state.takePosition(ofSynced: outcome)
                state.snapshotReceiver?.stage = .loaded(
                    streamDatabase: DatabaseIndex(number: database))
                state.logger.notice("replication: full sync done, \(outcome.keysLoaded) keys loaded")
            }
            state.startWhatCameMeanwhile()
            state.rewriteIfDue()
        }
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

    private func removeFile(of receiver: SnapshotReceiver) {
        if receiver.fileBytes > 0 || receiver.fileError != nil { removeSyncFile(receiver.path) }
    }

    /// Removes a temporary file of a full sync, off the core's thread.
    func removeSyncFile(_ path: String) {
        let (disk, logger) = (node.disk, logger)
        node.diskThread.perform {
            do throws(DiskError) {
                try disk.remove(path)
            } catch {
                if error != .notFound { logger.warning("replication: cannot remove \(path): \(error)") }
            }
        }
    }
}
