import Journal
import Synchronization
import Durability
import Reactor
import ReplicationProtocol

/// A snapshot job for replicas. All that wait when it begins share one walk. Shared.
///
/// The cores write their chunks straight into a pipe that the feeds read. Only a replica that must know the length in
/// advance gets a file first.
final class OutgoingSnapshot: Sendable {
    let requests: [SyncRequest]
    let pipe = SnapshotPipe()
    /// What ends the payload; nil if it goes through a file.
    let endMark: String?
    let auxiliaryFields = Mutex<[(name: String, value: String)]>([])
    let hasFieldTTLs = Atomic<Bool>(false)

    init(_ requests: [SyncRequest]) {
        self.requests = requests
        endMark = requests.allSatisfy(\.options.acceptsEndMark) ? ReplicationHistory.randomID() : nil
    }

    var needsStream: Bool { requests.contains(where: \.options.wantsStream) }

    /// Bytes of `$EOF:<mark> CR LF`.
    private static let framingBytes = 47

    /// Adds a chunk, from any core.
    func write(_ content: borrowing SnapshotContent, of job: SnapshotJob) {
        let start = pipe.write(content.bytes.bytes) - Self.framingBytes
        job.add(SummedPiece(offset: start, length: content.bytes.count, sum: content.sum.value))
    }
}

/// Copies a finished snapshot file into a pipe. Lives on the first core.
struct SnapshotFileSender {
    let path: String
    let length: Int
    let pipe: SnapshotPipe
    var sentBytes = 0
    var isReading = false
}

extension SnapshotJob {
    /// The replicas' snapshot, if this job writes no file.
    var diskless: OutgoingSnapshot? { sync?.endMark == nil ? nil : sync }
}

extension CoreState {
    /// Begins a snapshot for the replicas that wait, unless another is under way. A replica does so between two batches.
    mutating func startFullSyncIfPossible() {
        let coordinator = replication.coordinator
        guard let first = coordinator.syncRequests.first, !coordinator.isBusy, snapshots.director.job == nil,
            !isStopping, !pause.isForGood,
            !replication.isReplica
                || replication.isLinkUp && coordinator.hasHistory && coordinator.session?.isApplying != true,
            node.persistence.load.withLock({ $0 == nil })
        else { return }
        let isAlike = { (request: SyncRequest) in
            request.options.acceptsEndMark == first.options.acceptsEndMark && request.dialect == first.dialect
        }
        let sync = OutgoingSnapshot(coordinator.syncRequests.filter(isAlike))
        coordinator.syncRequests.removeAll(where: isAlike)
        coordinator.isBusy = true
        let job = beginJob(isInBackground: true, sync: sync)
        if sync.endMark == nil { openSnapshotFile(of: job, .replace) } else { fixSnapshotPoint(of: job) }
    }

    /// All shards are held: the snapshot shows exactly the journal up to here, and the replicas get what follows.
    mutating func startFeeds(of sync: OutgoingSnapshot) {
        let coordinator = replication.coordinator
        if sync.needsStream, !coordinator.hasHistory {
            // Not 0: in elections, that offset stands for a replica without data.
            coordinator.history.leave(for: ReplicationHistory.randomID(), at: node.journal.offset)
            beginHistory(id: coordinator.history.id, offset: max(1, node.journal.offset))
        }
        let database = replication.isReplica ? coordinator.streamDatabase.number : 0
        sync.auxiliaryFields.withLock { $0 = [("repl-stream-db", "\(database)")] }
        for request in sync.requests {
            let start = request.options.wantsStream ? node.journal.openCursor(for: .replicas) : nil
            let line = fullSyncLine(for: request, offset: start?.offset ?? node.journal.offset)
            let reader = sync.pipe.openReader()
            tell(request.core) {
                $0.startFeed(
                    on: request.socket, preamble: line, snapshot: (sync.pipe, reader), cursor: start?.cursor)
            }
        }
        if let mark = sync.endMark { sync.pipe.write(Array("$EOF:\(mark)\r\n".utf8)) }
        coordinator.isBusy = false
    }

    /// On every core: hands on the chunks that are ready, and lets the walk wait for the slowest replica.
    func send(_ share: inout SnapshotShare, to sync: OutgoingSnapshot) {
        guard share.mayWalk, !share.job.isFailed.load(ordering: .relaxed) else { return }
        let (job, encoder) = (share.job, share.encoder)
        for _ in 0..<SnapshotShare.sendsMax {
            let isSent = share.placeChunk(core: id.index, of: coreCount) { chunk in
                sync.write(chunk.content, of: job)
                encoder.recycle(chunk)
            }
            if !isSent { break }
        }
        if !sync.pipe.hasReaders { share.job.fail("all of its replicas have disconnected") }
    }

    /// The job is over.
    mutating func conclude(_ sync: OutgoingSnapshot, of job: SnapshotJob) {
        if job.failure == nil, sync.hasFieldTTLs.load(ordering: .relaxed) {
            for request in sync.requests where request.options.server == .other && request.options.wantsStream
            {
                logger.warning(
                    """
                    replication: replica \(request.address) has not announced support for hash-field TTLs; \
                    unless it is Coronet, those fields will not expire there
                    """)
            }
        }
        if let failure = job.failure {
            logger.warning("replication: the snapshot for a full sync failed: \(failure)")
            sync.pipe.end(as: .failed)
            // A file that cannot be opened ends the job before its feeds start.
            if sync.endMark == nil, sync.auxiliaryFields.withLock({ $0.isEmpty }) {
                replication.coordinator.isBusy = false
            }
            for request in sync.requests { tell(request.core) { $0.requestClose(request.socket) } }
        } else if let mark = sync.endMark {
            sync.pipe.write(job.end().bytes + mark.utf8)
            sync.pipe.end(as: .complete)
        } else {
            sync.pipe.write(Array("$\(job.length)\r\n".utf8))
            replication.coordinator.snapshotFiles.append(
                SnapshotFileSender(path: job.path, length: job.length, pipe: sync.pipe))
        }
    }

    mutating func sendSnapshotFiles() {
        let (coordinator, disk) = (replication.coordinator, node.disk)
        for (index, file) in coordinator.snapshotFiles.enumerated() where !file.isReading && !file.pipe.isFull
        {
            coordinator.snapshotFiles[index].isReading = true
            onDiskThread {
                Result { () throws(DiskError) -> Int in
                    let bytes = try disk.read(
                        file.path, from: file.sentBytes, count: min(1 << 20, file.length - file.sentBytes))
                    guard !bytes.isEmpty else { throw DiskError.notFound }
                    file.pipe.write(bytes)
                    return bytes.count
                }
            } then: {
                $0.continueSending(file, after: $1)
            }
        }
    }

    private func continueSending(_ sender: SnapshotFileSender, after read: Result<Int, DiskError>) {
        var file = sender
        replication.coordinator.snapshotFiles.removeAll { $0.pipe === sender.pipe }
        switch read {
        case .success(let count):
            file.sentBytes += count
            if file.sentBytes < file.length, file.pipe.hasReaders {
                return replication.coordinator.snapshotFiles.append(file)
            }
            file.pipe.end(as: .complete)
        case .failure(let error):
            logger.warning("replication: cannot read \(file.path): \(error)")
            file.pipe.end(as: .failed)
        }
        removeSyncFile(file.path)
    }
}
