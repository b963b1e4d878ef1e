import Bounds
import Configuration
import Hooks
import Journal
import Reactor
import ReplicationProtocol
import Synchronization
import Wire

/// What is sent to one replica: a snapshot, perhaps, and then the journal. Lives on the core of its connection.
///
/// Bound: the journal keeps what the replica has not read. At `client-output-buffer-limit replica` it is disconnected; writers
/// never wait for it. During a full sync the bytes wait on the disk instead (`CatchUp`).
package final class ReplicaFeed {
    let request: SyncRequest
    /// Text that goes out before anything else.
    var preamble = ""
    var snapshot: (pipe: SnapshotPipe, reader: Journal.Cursor)?
    var cursor: Journal.Cursor?
    /// Takes the cursor's place if the stream goes over a connection per core.
    var group: FlowGroup?
    /// Set from the snapshot point until nothing is spooled any more.
    var catchUp: CatchUp?
    var progress = CatchUpProgress()
    /// The offset that a partial resync has begun at.
    var resumedAt: Int64?
    /// The replica has caught up, and is told so at this position of the journal, where a command ends.
    var noticePosition: Int64?
    var stage = ReplicaRoster.Stage.awaitingSnapshot
    /// A replica finds a snapshot's end mark only at the end of what it has received, so the stream waits for its ACK.
    var awaitsAck = false
    /// Its last send was full, so more is waiting.
    var isBehind = false
    var acknowledgedOffset: Int64 = -1
    var owed = OwedDeletions()
    /// When it last took a part of the snapshot, or was sent a sign of life.
    var progressAt: Int64
    var overSoftLimitSince: Int64?

    /// Bytes in one send.
    static var sendBytesMax: Int { Bound.varied(512 << 10, atLeast: 64) }

    init(_ request: SyncRequest, now: Int64) { (self.request, progressAt) = (request, now) }

    package var client: ClientID { request.client }

    /// Nil while the replica has not said that it has its snapshot.
    var appliedOffset: Int64? { acknowledgedOffset >= 0 ? acknowledgedOffset : resumedAt }

    /// Whether more follows its last send, so that the core has to hear when that is over.
    package var hasMore: Bool { isBehind || group != nil || stage != .online || noticePosition != nil }
}

/// What a feed sends. The feed owns the cursors once it has this.
struct FeedStart: Sendable {
    let preamble: String
    let snapshot: (pipe: SnapshotPipe, reader: Journal.Cursor)?
    let cursor: Journal.Cursor?
}

/// The stream as one core sees it at the end of a turn.
package struct StreamEnd {
    package let offset: Int64
    /// It has grown since this core's last flush.
    package let isNew: Bool
}

extension ReplicationState {
    private func feed(on client: ClientID) -> ReplicaFeed? { feeds.first { $0.client == client } }

    /// The coordinator has accepted a replica, whose connection carries no more replies.
    package mutating func openFeed(_ request: SyncRequest) {
        let (now, offset) = (clock, journal.offset)
        isInUse = true
        feeds.append(ReplicaFeed(request, now: now))
        shared.changeRoster {
            $0.add(
                request.clientID, address: request.address, role: request.options.role, streamOffset: offset,
                now: now)
        }
        announceFeeds()
    }

    mutating func startFeed(on client: ClientID, with start: FeedStart) {
        guard let feed = feed(on: client) else {
            if let snapshot = start.snapshot { snapshot.pipe.close(snapshot.reader) }
            if let cursor = start.cursor { journal.close(cursor) }
            return
        }
        feed.preamble += start.preamble
        feed.snapshot = start.snapshot
        if start.snapshot != nil { feed.catchUp = CatchUp(shared, disk: disk) }
        if let cursor = start.cursor, let offer = feed.request.options.flowOffer {
            openFlowGroup(for: feed, token: offer.token, cursor: cursor)
        } else {
            feed.cursor = start.cursor
        }
        feed.awaitsAck = start.snapshot != nil && feed.request.options.acceptsEndMark
        guard start.snapshot == nil else { return }
        feed.resumedAt = feed.request.position?.offset
        set(feed, to: .catchingUp)
        judgeProgress(of: feed)
    }

    mutating func set(_ feed: ReplicaFeed, to stage: ReplicaRoster.Stage) {
        let (client, now) = (feed.request.clientID, clock)
        (feed.stage, feed.progressAt) = (stage, now)
        shared.changeRoster { $0.set(client, to: stage, now: now) }
        if stage == .online { broadcast(.refreshConditions) }
    }

    private mutating func announceFeeds() {
        broadcast(
            .feedsChanged(on: id, hasPlainFeeds: feeds.contains { $0.request.options.flowOffer == nil }))
    }

    mutating func noteFeeds(on core: CoreID, arePlain: Bool) {
        isInUse = true
        feedCores.removeAll { $0 == core }
        // What this core has appended before it knew has woken nobody; the answer to this message does.
        if arePlain, core != id { feedCores.append(core) }
    }

    /// A replica's connection is being closed.
    package mutating func closeFeed(on socket: ClientID) {
        guard let feed = feed(on: socket) else { return closeFurtherFlow(on: socket) }
        feeds.removeAll { $0 === feed }
        if let frame = endCatchUp(of: feed)?.frame { journal.close(frame.cursor) }
        if let group = feed.group { closeFlowGroup(group) }
        if let snapshot = feed.snapshot.take() { snapshot.pipe.close(snapshot.reader) }
        if let cursor = feed.cursor.take() { journal.close(cursor) }
        let client = feed.request.clientID
        shared.changeRoster { $0.remove(client) }
        logger.notice("replication: replica \(feed.request.address) disconnected")
        announceFeeds()
        broadcast(.replicaLeft(clientID: client))
    }

    mutating func dropReplicas(because reason: String) {
        for feed in feeds { drop(feed, because: reason) }
    }

    private mutating func drop(_ feed: ReplicaFeed, because reason: String) {
        logger.warning("replication: disconnecting replica \(feed.request.address): \(reason)")
        closeFeed(on: feed.client)
        actions.append(.close(feed.client))
    }

    /// Drops a replica that cannot go on. A sync that ends so is a health condition.
    mutating func fail(_ feed: ReplicaFeed, because reason: String) {
        if feed.stage != .online, feed.request.options.wantsStream {
            noteSyncFailure(of: feed.request.address, reason, isFull: feed.resumedAt == nil)
        }
        drop(feed, because: reason)
    }

    /// REPLCONF ACK
    mutating func acknowledged(_ offset: Int64, synced: Int64?, on socket: ClientID) {
        guard let feed = feed(on: socket), feed.stage.getsStream else { return }
        let (client, now, offset) = (
            feed.request.clientID, clock, min(offset, journal.offset)
        )
        (feed.awaitsAck, feed.acknowledgedOffset) = (false, offset)
        feed.group?.acknowledgedOffset.store(offset, ordering: .relaxed)
        advanceOwedDeletions(of: feed)
        let owed = ignoresInvalidations(feed) ? feed.owed : nil
        shared.changeRoster { roster in
            if let owed { roster.count(client, upTo: owed.coveredOffset, withDeletionsUpTo: owed.paidOffset) }
            roster.acknowledge(client, offset: offset, now: now)
            if let synced { roster.acknowledge(client, syncedOffset: min(synced, offset)) }
        }
        if feed.stage == .catchingUp { judgeProgress(of: feed) }
        // They look at their waits in every turn.
        for core in shared.offsets.takeWaitingCores() where core != id { send(.wake, to: core) }
    }

    mutating func checkTimeouts(of feed: ReplicaFeed) {
        let (waited, timeout) = (clock - feed.progressAt, settings.timeoutMillis)
        switch feed.stage {
        case .awaitingSnapshot:
            guard waited >= 1000, feed.preamble.isEmpty else { return }
            (feed.preamble, feed.progressAt) = ("\n", clock)
        case .receivingSnapshot:
            if waited > timeout { fail(feed, because: "it has not read the snapshot within repl-timeout") }
        case .catchingUp, .online:
            // SYNC has no acknowledgements.
            if feed.request.position != nil, waited > timeout {
                fail(feed, because: "no acknowledgement within repl-timeout")
            }
        }
    }

    /// A replica has sent something, if only an empty line.
    package func noteSignOfLife(on socket: ClientID, at instant: Instant) {
        if let feed = feed(on: socket), feed.stage.getsStream { feed.progressAt = instant.millis }
    }

    /// Bytes that the journal keeps for a client; 0 unless it is a replica.
    package func lag(of client: ClientID) -> Int { feed(on: client).map { lag(of: $0) } ?? 0 }

    func lag(of feed: ReplicaFeed) -> Int {
        feed.cursor.map { journal.lag(of: $0) } ?? feed.group?.lag ?? 0
    }

    /// Whether the replicas of a node that stops have all of its writes.
    package var replicasHaveCaughtUp: Bool {
        shared.stopsAtOnce.load(ordering: .relaxed)
            || feeds.allSatisfy {
                !$0.stage.getsStream || $0.request.position == nil
                    || $0.acknowledgedOffset >= journal.offset
            }
                && senders.allSatisfy {
                    $0.group.acknowledgedOffset.load(ordering: .relaxed) >= journal.offset
                }
    }

    /// The node stops without waiting any longer.
    package func warnOfLaggingReplicas() {
        for feed in feeds where feed.request.position != nil && feed.acknowledgedOffset < journal.offset {
            let state =
                feed.acknowledgedOffset < 0
                ? "finished its full sync"
                : "acknowledged the last \(journal.offset - feed.acknowledgedOffset) bytes of writes"
            logger.warning("replication: stopping, although replica \(feed.request.address) has not \(state)")
        }
    }

    // MARK: Sending

    /// At the end of a turn, when its writes are in the journal. Nil if nothing is to be sent yet. If the stream is new,
    /// Node wakes the `feedCores`.
    /// - Parameter isBatching: the core is busy, or has many clients. A send to a replica costs it as much as one to a client, so it lets writes collect.
    package mutating func beginFlush(isBatching: Bool) -> StreamEnd? {
        if delaysStream { return nil }
        requestAcksIfWanted()
        let offset = journal.tip.offset
        guard offset != servedOffset else { return StreamEnd(offset: offset, isNew: false) }
        servedOffset = offset
        nextSend = isBatching ? inputs.moment.instant.advanced(byMillis: 2) : .past
        if !feeds.isEmpty { noteStream(at: offset) }
        return StreamEnd(offset: offset, isNew: true)
    }

    /// For the lag that INFO reports, which has a resolution of a millisecond.
    package mutating func noteStream(at offset: Int64) {
        let now = clock
        guard now != streamNotedAt || !feeds.isEmpty else { return }
        streamNotedAt = now
        shared.lockedRoster.withLock { $0.noteStream(at: offset, now: now) }
    }

    /// A busy core batches the stream, unless somebody waits for an acknowledgement.
    private var delaysStream: Bool {
        inputs.moment.instant < nextSend && !wantsAcks && feedCores.isEmpty && !isStreamAwaited
            && (1..<64 << 10).contains(journal.tip.offset - servedOffset)
            && feeds.allSatisfy { !$0.isBehind }
    }

    /// A client of any core waits for bytes that this core has not served. An offset of an earlier history may lie beyond the tip.
    var isStreamAwaited: Bool {
        let awaited = shared.awaitedOffset.load(ordering: .sequentiallyConsistent)
        return awaited > servedOffset && awaited <= journal.tip.offset
    }

    private func exceedsLimit(_ feed: ReplicaFeed) -> Bool {
        let (limit, bytes) = (tuning.outputLimit, lag(of: feed))
        // What the backlog keeps anyway costs nothing.
        guard bytes > settings.backlogBytes else {
            feed.overSoftLimitSince = nil
            return false
        }
        if limit.hardBytes > 0, bytes >= limit.hardBytes,
            feed.catchUp?.absorbs(lag: bytes, over: Int(clamping: limit.hardBytes)) != true
        {
            return true
        }
        feed.overSoftLimitSince =
            limit.softBytes > 0 && bytes >= limit.softBytes
            ? feed.overSoftLimitSince ?? clock : nil
        guard let since = feed.overSoftLimitSince else { return false }
        return (clock - since) / 1000 >= limit.softSeconds
    }

    /// Disconnects a replica that is too far behind, and says whether it has.
    package mutating func dropIfOverLimit(_ feed: ReplicaFeed) -> Bool {
        let overflowing = feed.catchUp.flatMap { isOverflowing($0) ? $0.snapshot : nil }
        guard overflowing != nil || exceedsLimit(feed) else { return false }
        request(.count(.outputLimitDisconnection))
        let obstacle =
            overflowing.map { CatchUp.obstacle(to: $0, of: "the snapshot") }
            ?? feed.catchUp.map { CatchUp.obstacle(to: $0.stream, of: "the writes") }
        let cause = obstacle.map { ", because \($0)" } ?? ""
        fail(feed, because: "it is too far behind (client-output-buffer-limit replica)\(cause)")
        return true
    }

    /// Puts a feed's next bytes into its connection's empty buffer. Returns whether there are any to send.
    package mutating func fill(_ feed: ReplicaFeed, into buffer: inout ByteBuffer) -> Bool {
        if !feed.preamble.isEmpty {
            buffer.append(feed.preamble)
            feed.preamble = ""
        }
        do throws(DiskError) {
            if let (pipe, reader) = feed.snapshot {
                if pipe.state != .failed, shared.fullSyncPoint.holds() { return !buffer.isEmpty }
                let before = buffer.count
                let state = try readSnapshot(pipe, reader, of: feed, into: &buffer)
                guard state != .failed else {
                    drop(feed, because: "the snapshot failed")
                    return false
                }
                if feed.stage == .awaitingSnapshot, buffer.count > before {
                    set(feed, to: .receivingSnapshot)
                }
                if feed.stage == .receivingSnapshot { feed.progressAt = clock }
                if state == .complete { endSnapshot(of: feed) }
            } else if !feed.awaitsAck {
                try readStream(of: feed, into: &buffer)
            }
        } catch {
            fail(feed, because: "its spool cannot be read: \(error)")
            return false
        }
        guard !buffer.isEmpty else { return false }
        feed.isBehind = buffer.count >= ReplicaFeed.sendBytesMax
        return true
    }

    private mutating func endSnapshot(of feed: ReplicaFeed) {
        if let snapshot = feed.snapshot.take() { snapshot.pipe.close(snapshot.reader) }
        if feed.cursor == nil, feed.group == nil {
            request(.closeAfterSending(feed.client))
        } else {
            set(feed, to: .catchingUp)
        }
        request(.runAgain)
    }
}
