import Hooks
import Journal
import Reactor
import ReplicationProtocol

/// A snapshot for replicas. All that wait when it begins share it. Lives on the first core.
///
/// The cores write their chunks straight into a pipe that the feeds read. Only a replica that must know the length in
/// advance gets a file first.
final class OutgoingSnapshot {
    let requests: [SyncRequest]
    let pipe = SnapshotPipe()
    /// What ends the payload; nil if it goes through a file.
    let endMark: String?
    var hasStartedFeeds = false

    init(_ requests: [SyncRequest]) {
        self.requests = requests
        endMark = requests.allSatisfy(\.options.acceptsEndMark) ? ReplicationHistory.randomID() : nil
    }

    var needsStream: Bool { requests.contains(where: \.options.wantsStream) }
}

/// Copies a finished snapshot file into a pipe. Lives on the first core.
struct SnapshotFileSender: Sendable {
    let path: String
    let length: Int
    let pipe: SnapshotPipe
    var sentBytes = 0
    var isReading = false
}

// On the first core.
extension ReplicationState {
    /// Begins a snapshot for the replicas that wait, unless another is under way. A replica does so between two batches.
    mutating func startFullSyncIfPossible() {
        guard let first = coordinator.syncRequests.first, !coordinator.isBusy, inputs.isPersistenceIdle,
            !inputs.isStopping, inputs.pause != .final,
            !isReplica || isLinkUp && coordinator.hasHistory && coordinator.session?.isApplying != true
        else { return }
        let isAlike = { (request: SyncRequest) in
            request.options.acceptsEndMark == first.options.acceptsEndMark && request.dialect == first.dialect
        }
        let sync = OutgoingSnapshot(coordinator.syncRequests.filter(isAlike))
        coordinator.syncRequests.removeAll(where: isAlike)
        (coordinator.isBusy, coordinator.outgoing) = (true, sync)
        let target = SyncTarget(
            pipe: sync.pipe, isDiskless: sync.endMark != nil, dialect: first.dialect,
            needsStream: sync.needsStream)
        request(.saveSnapshot(target))
        request(.runAgain)
    }

    /// All shards are held: the snapshot shows exactly the journal up to here, and the replicas get what follows.
    /// Returns the AUX fields for them.
    package mutating func startFeeds() -> [(name: String, value: String)] {
        guard let sync = coordinator.outgoing else { return [] }
        if sync.needsStream, !coordinator.hasHistory {
            // Not 0: in elections, that offset stands for a replica without data.
            coordinator.history.leave(for: ReplicationHistory.randomID(), at: journal.offset)
            beginHistory(id: coordinator.history.id, offset: max(1, journal.offset))
        }
        sync.hasStartedFeeds = true
        for request in sync.requests {
            let start = request.options.wantsStream ? journal.openCursor(for: .replicas) : nil
            let line = fullSyncLine(for: request, offset: start?.offset ?? journal.offset)
            let snapshot = (pipe: sync.pipe, reader: sync.pipe.openReader())
            startFeed(of: request, with: FeedStart(preamble: line, snapshot: snapshot, cursor: start?.cursor))
        }
        if let mark = sync.endMark { sync.pipe.write(Array("$EOF:\(mark)\r\n".utf8)) }
        coordinator.isBusy = false
        return [("repl-stream-db", "\(isReplica ? coordinator.streamDatabase.number : 0)")]
    }

    package mutating func snapshotEnded(_ outcome: SyncOutcome) {
        guard let sync = coordinator.outgoing.take() else { return }
        switch outcome {
        case .failed(let failure):
            logger.warning("replication: the snapshot for a full sync failed: \(failure)")
            if let request = sync.requests.first(where: \.options.wantsStream),
                sync.pipe.hasReaders || !sync.hasStartedFeeds
            {
                noteSyncFailure(of: request.address, "its snapshot could not be made")
            }
            sync.pipe.end(as: .failed)
            // A file that cannot be opened ends the snapshot before its feeds start.
            if sync.endMark == nil, !sync.hasStartedFeeds { coordinator.isBusy = false }
            for request in sync.requests { send(.close(request.client), to: request.core) }
        case .streamed(let end):
            sync.pipe.write(end + (sync.endMark ?? "").utf8)
            sync.pipe.end(as: .complete)
        case .written(let path, let length):
            sync.pipe.write(Array("$\(length)\r\n".utf8))
            coordinator.snapshotFiles.append(SnapshotFileSender(path: path, length: length, pipe: sync.pipe))
        }
    }

    mutating func sendSnapshotFiles() {
        for (index, file) in coordinator.snapshotFiles.enumerated() where !file.isReading && !file.pipe.isFull
        {
            coordinator.snapshotFiles[index].isReading = true
            runBlocking { [disk, point = shared.spoolThread.point] in
                let read = Result { () throws(DiskError) -> Int in
                    try point.check()
                    let bytes = try disk.read(
                        file.path, from: file.sentBytes, count: min(1 << 20, file.length - file.sentBytes))
                    guard !bytes.isEmpty else { throw DiskError.notFound }
                    file.pipe.write(bytes)
                    return bytes.count
                }
                return .snapshotFileRead(file, read)
            }
        }
    }

    mutating func continueSending(_ sender: SnapshotFileSender, after read: Result<Int, DiskError>) {
        var file = sender
        coordinator.snapshotFiles.removeAll { $0.pipe === sender.pipe }
        switch read {
        case .success(let count):
            file.sentBytes += count
            if file.sentBytes < file.length, file.pipe.hasReaders {
                return coordinator.snapshotFiles.append(file)
            }
            file.pipe.end(as: .complete)
        case .failure(let error):
            logger.warning("replication: cannot read \(file.path): \(error)")
            file.pipe.end(as: .failed)
        }
        removeSyncFile(file.path)
    }
}
