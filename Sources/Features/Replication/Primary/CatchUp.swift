import Configuration
import Hooks
import Journal
import Reactor
import ReplicationProtocol
import Service
import Wire

/// What a feed has from the snapshot point of a full sync until its replica has caught up. Lives on the feed's core.
///
/// For that time the writes, and the old values that they put into the snapshot, wait on the disk, so memory does not grow with the
/// duration. The replica notices nothing of it, and can be any server.
final class CatchUp {
    let snapshot: Spool
    let stream: Spool
    /// If the stream goes out in frames: flow 0, which takes all of them for now.
    var firstFlow: FlowSender?
    /// Ticks in which clients' writes have waited for this reader, whose spool has failed.
    var congestedTicks = 0
    /// The lag with which it passed the output limit; nil once the spool has taken that.
    var burstBytes: Int?

    /// The journal keeps so much of the stream in memory.
    static let lagBytesMax = 8 << 20
    static let congestedTicksMax = 10

    init(thread: DiskThread) {
        let folder = workingFolder()
        (snapshot, stream) = (Spool(in: folder, thread: thread), Spool(in: folder, thread: thread))
    }

    var spooledBytes: Int { snapshot.count + stream.count }

    /// One write can be larger than the output limit. A spool that works gets the time to take it, until as much again has come.
    func absorbs(lag: Int, over limit: Int) -> Bool {
        let burst = burstBytes ?? lag
        burstBytes = burst
        return stream.writeError == nil && lag - burst < limit
    }

    /// Why the stream has not been spooled.
    var obstacle: String {
        stream.writeError.map { "the writes \(Self.text(of: $0))" }
            ?? "the disk of dir is slower than the writes"
    }

    static func text(of error: DiskError) -> String {
        "cannot be spooled in dir, where a spool may take half of the free space: \(error)"
    }
}

extension ReplicationState {
    /// Once a turn: moves to the spools what a feed is too far behind with.
    package func spool(_ feed: ReplicaFeed) {
        guard let catchUp = feed.catchUp else { return }
        if let (pipe, reader) = feed.snapshot {
            while pipe.unread(by: reader) > SnapshotPipe.spoolsAbove, catchUp.snapshot.hasRoom {
                var piece = ByteBuffer()
                _ = pipe.read(reader, into: &piece, bytesMax: Spool.pieceBytes)
                if piece.isEmpty { break }
                catchUp.snapshot.append(piece)
            }
        }
        while lag(of: feed) > unspooledBytesMax, catchUp.stream.hasRoom {
            var piece = ByteBuffer()
            readJournal(for: feed, into: &piece)
            if piece.isEmpty { break }
            catchUp.stream.append(piece)
        }
        if lag(of: feed) <= unspooledBytesMax { catchUp.burstBytes = nil }
    }

    /// Well below any limit. What the backlog keeps anyway costs nothing.
    private var unspooledBytesMax: Int {
        let limits = [tuning.outputLimit.hardBytes, tuning.outputLimit.softBytes]
        let bytes = limits.reduce(CatchUp.lagBytesMax) { $1 > 0 ? min($0, Int(clamping: $1 / 4)) : $0 }
        return max(bytes, settings.backlogBytes / 2)
    }

    private func readJournal(for feed: ReplicaFeed, into buffer: inout ByteBuffer) {
        if let cursor = feed.cursor {
            journal.read(cursor, into: &buffer, bytesMax: ReplicaFeed.sendBytesMax)
        } else if let sender = feed.catchUp?.firstFlow {
            _ = fill(sender, upTo: journal.tip.offset, into: &buffer)
        }
    }

    /// The next bytes of a feed's snapshot. Returns `.complete` only with the last of them.
    func readSnapshot(
        _ pipe: SnapshotPipe, _ reader: Journal.Cursor, of feed: ReplicaFeed, into buffer: inout ByteBuffer
    ) throws(DiskError) -> SnapshotPipe.State {
        guard let spool = feed.catchUp?.snapshot, !spool.isEmpty, pipe.state != .failed else {
            return pipe.read(reader, into: &buffer, bytesMax: ReplicaFeed.sendBytesMax)
        }
        try spool.read(into: &buffer, bytesMax: ReplicaFeed.sendBytesMax)
        return .open
    }

    /// The next bytes of a feed's stream. Frames go out through the group's senders once the replica has caught up.
    mutating func readStream(of feed: ReplicaFeed, into buffer: inout ByteBuffer) throws(DiskError) {
        if let catchUp = feed.catchUp {
            guard catchUp.stream.isEmpty else {
                return try catchUp.stream.read(into: &buffer, bytesMax: ReplicaFeed.sendBytesMax)
            }
            // Until its first acknowledgement a replica may be loading. SYNC has none.
            let hasLoaded = feed.acknowledgedOffset >= 0 || feed.request.position == nil
            if hasLoaded, lag(of: feed) <= unspooledBytesMax { noteCaughtUp(feed) }
        }
        readJournal(for: feed, into: &buffer)
        if feed.catchUp == nil, let group = feed.group { startFirstFlow(of: group) }
    }

    private mutating func noteCaughtUp(_ feed: ReplicaFeed) {
        if let sender = endCatchUp(of: feed) {
            sender.group.endCatchUp()
            senders.append(sender)
        }
        let (client, address) = (feed.request.clientID, feed.request.address)
        shared.changeRoster { $0.noteCatchUp(of: client, spooledBytes: nil) }
        shared.syncFailure.withLock { if $0?.replica == address { $0 = nil } }
    }

    /// Frees the spools. Returns flow 0, which may be in the middle of a frame.
    func endCatchUp(of feed: ReplicaFeed) -> FlowSender? {
        guard let catchUp = feed.catchUp.take() else { return nil }
        catchUp.snapshot.close()
        catchUp.stream.close()
        return catchUp.firstFlow
    }

    /// Once a tick. Without a spool, writes wait for a slow reader; that must not last.
    mutating func checkCatchUp(of feed: ReplicaFeed) {
        guard let catchUp = feed.catchUp else { return }
        let (client, bytes) = (feed.request.clientID, catchUp.spooledBytes)
        shared.lockedRoster.withLock { $0.noteCatchUp(of: client, spooledBytes: bytes) }
        guard let error = catchUp.snapshot.writeError, let (pipe, reader) = feed.snapshot,
            pipe.congestedCores.load(ordering: .relaxed) > 0,
            pipe.unread(by: reader) > SnapshotPipe.spoolsAbove
        else { return }
        catchUp.congestedTicks += 1
        guard catchUp.congestedTicks >= CatchUp.congestedTicksMax else { return }
        fail(feed, because: "writes wait for it, and the snapshot \(CatchUp.text(of: error))")
    }
}
