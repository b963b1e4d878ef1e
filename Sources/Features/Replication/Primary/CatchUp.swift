import Bounds
import Configuration
import Hooks
import Journal
import Reactor
import ReplicationProtocol
import Service
import Wire

/// What a feed has from the snapshot point of a full sync until its replica is close to the end of the stream. Lives on the feed's core.
///
/// For that time the writes, and the old values that they put into the snapshot, wait on the disk, so memory does not grow with the
/// duration. The replica notices nothing of it, and can be any server.
final class CatchUp {
    let snapshot: Spool
    let stream: Spool
    /// If the stream goes out in frames: flow 0, which takes all of them for now.
    var firstFlow: FlowSender?
    /// The lag with which it passed the output limit; nil once the spool has taken that.
    var burstBytes: Int?
    /// How much of the snapshot waited for the disk at the last look; nil while that is within the limit.
    var overflow: (bytes: Int, at: Int64)?

    /// The journal keeps so much of the stream in memory.
    static var lagBytesMax: Int { Bound.varied(8 << 20, atLeast: 1024) }

    init(_ shared: SharedReplication, disk: any Disk) {
        let folder = workingFolder()
        snapshot = Spool(in: folder, thread: shared.spoolThread, space: shared.spoolSpace, disk: disk)
        stream = Spool(in: folder, thread: shared.spoolThread, space: shared.spoolSpace, disk: disk)
    }

    var spooledBytes: Int { snapshot.count + stream.count }

    /// One write can be larger than the output limit. A spool that works gets the time to take it, until as much again has come.
    func absorbs(lag: Int, over limit: Int) -> Bool {
        let burst = burstBytes ?? lag
        burstBytes = burst
        return stream.writeError == nil && lag - burst < limit
    }

    /// Why a spool has not taken its bytes.
    static func obstacle(to spool: Spool, of subject: String) -> String {
        spool.writeError.map {
            "\(subject) cannot be spooled in dir, where spools may take half of the free space that snapshots do not need: \($0)"
        } ?? "the disk of dir is slower than the writes"
    }
}

extension ReplicationState {
    /// Once a turn: moves to the spools what a feed is too far behind with.
    package func spool(_ feed: ReplicaFeed) {
        guard let catchUp = feed.catchUp else { return }
        // Writes would wait for the pipe, so the spool takes from it whether or not the disk keeps up.
        if let (pipe, reader) = feed.snapshot {
            while pipe.unread(by: reader) > pipe.unspooledBytesMax {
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

    /// Whether so much of the snapshot waits for the disk that its reader has to go. One command can hand out many old values at
    /// once, so a disk that works gets time for them.
    func isOverflowing(_ catchUp: CatchUp) -> Bool {
        let hard = Int(clamping: tuning.outputLimit.hardBytes)
        let (bytes, limit) = (catchUp.snapshot.unwrittenBytes, hard > 0 ? max(hard, 32 << 20) : 256 << 20)
        guard bytes > limit else {
            catchUp.overflow = nil
            return false
        }
        if catchUp.snapshot.writeError != nil || bytes / 8 > limit { return true }
        if let last = catchUp.overflow {
            guard clock - last.at >= Int64(HoldPoint.stallSeconds) * 1000 else { return false }
            if bytes >= last.bytes { return true }
        }
        catchUp.overflow = (bytes, clock)
        return false
    }

    /// Well below any limit. What the backlog keeps anyway costs nothing.
    private var unspooledBytesMax: Int {
        let limits = [tuning.outputLimit.hardBytes, tuning.outputLimit.softBytes]
        let bytes = limits.reduce(CatchUp.lagBytesMax) { $1 > 0 ? min($0, Int(clamping: $1 / 4)) : $0 }
        return max(bytes, settings.backlogBytes / 2)
    }

    private func readJournal(for feed: ReplicaFeed, into buffer: inout ByteBuffer) {
        if let cursor = feed.cursor {
            let position = journal.read(
                cursor, into: &buffer, bytesMax: ReplicaFeed.sendBytesMax, upTo: feed.noticePosition ?? .max)
            guard position >= feed.noticePosition ?? .max else { return }
            feed.noticePosition = nil
            buffer.append(word: UInt64(CatchUpProgress.notice), length: 1)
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

    /// The next bytes of a feed's stream. Frames go out through the group's senders once nothing is spooled any more.
    mutating func readStream(of feed: ReplicaFeed, into buffer: inout ByteBuffer) throws(DiskError) {
        if let catchUp = feed.catchUp {
            guard catchUp.stream.isEmpty else {
                return try catchUp.stream.read(into: &buffer, bytesMax: ReplicaFeed.sendBytesMax)
            }
            // Until its first acknowledgement a replica may be loading. SYNC has none.
            let hasLoaded = feed.acknowledgedOffset >= 0 || feed.request.position == nil
            if hasLoaded, lag(of: feed) <= unspooledBytesMax { endSpooling(of: feed) }
        }
        readJournal(for: feed, into: &buffer)
        guard feed.catchUp == nil, let group = feed.group else { return }
        startFirstFlow(of: group)
        if feed.noticePosition.take() != nil { senders.first { $0.client == feed.client }?.owesNotice = true }
    }

    private mutating func endSpooling(of feed: ReplicaFeed) {
        if let sender = endCatchUp(of: feed) {
            sender.group.endCatchUp()
            senders.append(sender)
        }
        let client = feed.request.clientID
        shared.changeRoster { $0.noteCatchUp(of: client, spooledBytes: nil) }
        judgeProgress(of: feed, mayDrop: false)
    }

    /// Puts a replica online that has caught up. One that does not gain on the writes is dropped, unless this is in the middle of a send.
    mutating func judgeProgress(of feed: ReplicaFeed, mayDrop: Bool = true) {
        // SYNC has no acknowledgements.
        let unsent = Int64(feed.catchUp?.stream.count ?? 0)
        let applied = feed.request.position == nil ? journal.offset - unsent : feed.appliedOffset
        guard feed.stage == .catchingUp, let applied else { return }
        let verdict = feed.progress.judge(
            applied: applied, end: journal.offset, isSpooling: feed.catchUp != nil,
            now: clock, timeoutMillis: settings.timeoutMillis)
        if verdict == .notGaining, mayDrop {
            let lag = FixedText.size(Int(journal.offset - applied))
            fail(
                feed,
                because:
                    "it has not gained on the writes within repl-timeout, and is \(lag) behind: its link, the replica or the disk of dir is too slow"
            )
        }
        guard verdict == .caughtUp else { return }
        set(feed, to: .online)
        if feed.request.options.awaitsCatchUpNotice { feed.noticePosition = journal.tip.position }
        let address = feed.request.address
        shared.syncFailure.withLock { if $0?.replica == address { $0 = nil } }
    }

    /// Frees the spools. Returns flow 0, which may be in the middle of a frame.
    func endCatchUp(of feed: ReplicaFeed) -> FlowSender? {
        guard let catchUp = feed.catchUp.take() else { return nil }
        catchUp.snapshot.close()
        catchUp.stream.close()
        return catchUp.firstFlow
    }

    /// Once a tick.
    mutating func checkCatchUp(of feed: ReplicaFeed) {
        judgeProgress(of: feed)
        guard let catchUp = feed.catchUp else { return }
        let (client, bytes) = (feed.request.clientID, catchUp.spooledBytes)
        shared.lockedRoster.withLock { $0.noteCatchUp(of: client, spooledBytes: bytes) }
        for spool in [catchUp.snapshot, catchUp.stream] { spool.measureDisk() }
        guard shared.spoolSpace.isOverdrawn, catchUp.snapshot.hasFiles || catchUp.stream.hasFiles else {
            return
        }
        fail(feed, because: "its spool takes space in dir that a snapshot or the AOF needs")
    }
}
