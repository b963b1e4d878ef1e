import Journal
import Reactor
import Wire
import ReplicationProtocol

/// What is sent to one replica: a snapshot, perhaps, and then the journal. Lives on the core of its connection.
///
/// Bound: the journal keeps what the replica has not read. At `client-output-buffer-limit replica` it is disconnected; writers
/// never wait for it. The snapshot does not count: its walk waits for the replica, and writes add each key to it once at most.
final class ReplicaFeed {
    let request: SyncRequest
    /// Text that goes out before anything else.
    var preamble = ""
    var snapshot: (pipe: SnapshotPipe, reader: Journal.Cursor)?
    var cursor: Journal.Cursor?
    /// Takes the cursor's place if the stream goes over a connection per core.
    var group: FlowGroup?
    var stage = ReplicaRoster.Stage.awaitingSnapshot
    /// A replica finds a snapshot's end mark only at the end of what it has received, so the stream waits for its ACK.
    var awaitsAck = false
    /// Its last send was full, so more is waiting.
    var isBehind = false
    var acknowledgedOffset: Int64 = -1
    /// When it last took a part of the snapshot, or was sent a sign of life.
    var progressAt: Int64
    var overSoftLimitSince: Int64?

    /// Bytes in one send.
    static let sendBytesMax = 512 << 10

    init(_ request: SyncRequest, now: Int64) { (self.request, progressAt) = (request, now) }

    var index: Int { Int(request.socket.slot) }
}

extension CoreState {
    func feed(on socket: SocketID) -> ReplicaFeed? { replication.feeds.first { $0.request.socket == socket } }

    /// The coordinator has accepted a replica: its connection carries no more replies.
    mutating func openFeed(_ request: SyncRequest) {
        fulfil(request.socket, ticket: request.ticket, with: ByteBuffer().bytes)
        unblock(request.socket)
        guard isCurrent(request.socket), !connections[Int(request.socket.slot)].isLeaving else { return }
        connections[Int(request.socket.slot)].flags.formUnion([.replicaLink, .replyOff])
        let (now, offset) = (replicationClock, node.journal.offset)
        replication.isInUse = true
        replication.feeds.append(ReplicaFeed(request, now: now))
        node.replication.acknowledgements.withLock {
            $0.roster.add(request.clientID, address: request.address, streamOffset: offset, now: now)
        }
        announceFeeds()
    }

    /// Gives a feed what it sends. It owns the cursors from now on.
    mutating func startFeed(
        on socket: SocketID, preamble: String, snapshot: (pipe: SnapshotPipe, reader: Journal.Cursor)?,
        cursor: Journal.Cursor?
    ) {
        guard let feed = feed(on: socket) else {
            if let snapshot { snapshot.pipe.close(snapshot.reader) }
            if let cursor { node.journal.close(cursor) }
            return
        }
        feed.preamble += preamble
        feed.snapshot = snapshot
        if let cursor, let offer = feed.request.options.flowOffer {
            openFlowGroup(for: feed, token: offer.token, cursor: cursor)
        } else {
            feed.cursor = cursor
        }
        feed.awaitsAck = snapshot != nil && feed.request.options.acceptsEndMark
        if snapshot == nil { set(feed, to: .online) }
    }

    private mutating func set(_ feed: ReplicaFeed, to stage: ReplicaRoster.Stage) {
        let (client, clock) = (feed.request.clientID, replicationClock)
        (feed.stage, feed.progressAt) = (stage, clock)
        node.replication.acknowledgements.withLock { $0.roster.set(client, to: stage, now: clock) }
        if stage == .online { tellAllCores { $0.updateReplicationConditions() } }
    }

    private mutating func announceFeeds() {
        let (core, hasFeeds) = (id, replication.feeds.contains { $0.request.options.flowOffer == nil })
        tellAllCores { state in
            state.replication.isInUse = true
            state.replication.feedCores.removeAll { $0 == core }
            guard hasFeeds, state.id != core else { return }
            // What it has appended before it knew has woken nobody; the answer to this message does.
            state.replication.feedCores.append(core)
        }
    }

    /// A replica's connection is being closed.
    mutating func closeFeed(on socket: SocketID) {
        guard let feed = feed(on: socket) else { return closeFurtherFlow(on: socket) }
        replication.feeds.removeAll { $0 === feed }
        if let group = feed.group { closeFlowGroup(group) }
        if let snapshot = feed.snapshot.take() { snapshot.pipe.close(snapshot.reader) }
        if let cursor = feed.cursor.take() { node.journal.close(cursor) }
        let client = feed.request.clientID
        node.replication.acknowledgements.withLock { $0.roster.remove(client) }
        logger.notice("replication: replica \(feed.request.address) disconnected")
        announceFeeds()
        tellAllCores { state in
            state.replication.coordinator.syncRequests.removeAll { $0.clientID == client }
            state.updateReplicationConditions()
        }
    }

    mutating func dropReplicas(because reason: String) {
        for feed in replication.feeds { drop(feed, because: reason) }
    }

    mutating func drop(_ feed: ReplicaFeed, because reason: String) {
        logger.warning("replication: disconnecting replica \(feed.request.address): \(reason)")
        closeFeed(on: feed.request.socket)
        requestClose(feed.request.socket)
    }

    /// REPLCONF ACK
    mutating func acknowledged(_ offset: Int64, synced: Int64? = nil, on socket: SocketID) {
        guard let feed = feed(on: socket), feed.stage == .online else { return }
        let (client, now, offset) = (
            feed.request.clientID, replicationClock, min(offset, node.journal.offset)
        )
        (feed.awaitsAck, feed.acknowledgedOffset) = (false, offset)
        feed.group?.acknowledgedOffset.store(offset, ordering: .relaxed)
        let waiting = node.replication.acknowledgements.withLock { shared in
            shared.roster.acknowledge(client, offset: offset, now: now)
            if let synced { shared.roster.acknowledge(client, syncedOffset: min(synced, offset)) }
            defer { shared.waitingCores.removeAll() }
            return shared.waitingCores
        }
        // They look at their waits in every turn.
        for core in waiting.sorted(by: { $0.index < $1.index }) where core != id { tell(core) { _ in } }
    }

    mutating func checkTimeouts(of feed: ReplicaFeed) {
        let (waited, timeout) = (replicationClock - feed.progressAt, tuning.replication.timeoutMillis)
        switch feed.stage {
        case .awaitingSnapshot:
            guard waited >= 1000, feed.preamble.isEmpty else { return }
            (feed.preamble, feed.progressAt) = ("\n", replicationClock)
        case .receivingSnapshot:
            if waited > timeout { drop(feed, because: "it has not read the snapshot within repl-timeout") }
        case .online:
            // SYNC has no acknowledgements.
            if feed.request.position != nil, waited > timeout {
                drop(feed, because: "no acknowledgement within repl-timeout")
            }
        }
    }

    /// A replica has sent something, if only an empty line.
    func noteSignOfLife(on socket: SocketID) {
        if let feed = feed(on: socket), feed.stage == .online { feed.progressAt = replicationClock }
    }

    /// Whether the replicas of a node that stops have all of its writes.
    var replicasHaveCaughtUp: Bool {
        node.replication.stopsAtOnce.load(ordering: .relaxed)
            || replication.feeds.allSatisfy {
                $0.stage != .online || $0.request.position == nil
                    || $0.acknowledgedOffset >= node.journal.offset
            }
                && replication.senders.allSatisfy {
                    $0.group.acknowledgedOffset.load(ordering: .relaxed) >= node.journal.offset
                }
    }

    // MARK: Sending

    /// For the lag that INFO reports, which has a resolution of a millisecond.
    mutating func noteStream(at offset: Int64) {
        let now = replicationClock
        guard now != replication.streamNotedAt || !replication.feeds.isEmpty else { return }
        replication.streamNotedAt = now
        node.replication.acknowledgements.withLock { $0.roster.noteStream(at: offset, now: now) }
    }

    /// A core that batches its clients' requests batches the stream too, unless somebody waits for an acknowledgement.
    fileprivate var delaysStream: Bool {
        instant < replication.nextSend && !replication.wantsAcks && replication.feedCores.isEmpty
            && (1..<64 << 10).contains(node.journal.offset - replication.servedOffset)
            && replication.feeds.allSatisfy { !$0.isBehind }
    }

    private mutating func exceedsLimit(_ feed: ReplicaFeed) -> Bool {
        let limit = tuning.outputLimits.replica
        let bytes = feed.cursor.map { node.journal.lag(of: $0) } ?? feed.group?.lag ?? 0
        // What the backlog keeps anyway costs nothing.
        guard bytes > tuning.replication.backlogBytes else {
            feed.overSoftLimitSince = nil
            return false
        }
        if limit.hardBytes > 0, bytes >= limit.hardBytes { return true }
        feed.overSoftLimitSince =
            limit.softBytes > 0 && bytes >= limit.softBytes
            ? feed.overSoftLimitSince ?? replicationClock : nil
        guard let since = feed.overSoftLimitSince else { return false }
        return (replicationClock - since) / 1000 >= limit.softSeconds
    }

    /// Puts a feed's next bytes into its connection's reply buffer. Returns whether there are any to send.
    fileprivate mutating func fill(_ feed: ReplicaFeed) -> Bool {
        let index = feed.index
        if exceedsLimit(feed) {
            statistics.counters.outputLimitDisconnections += 1
            drop(feed, because: "it is too far behind (client-output-buffer-limit replica)")
            return false
        }
        guard !connections[index].flags.contains(.sending), connections[index].reply.buffer.isEmpty else {
            return false
        }
        lendBuffer(slot: index)
        if !feed.preamble.isEmpty {
            connections[index].reply.buffer.append(feed.preamble)
            feed.preamble = ""
        }
        if let snapshot = feed.snapshot {
            let before = connections[index].reply.buffer.count
            let state = snapshot.pipe.read(
                snapshot.reader, into: &connections[index].reply.buffer, bytesMax: ReplicaFeed.sendBytesMax)
            if feed.stage == .awaitingSnapshot, connections[index].reply.buffer.count > before {
                set(feed, to: .receivingSnapshot)
            }
            if feed.stage == .receivingSnapshot { feed.progressAt = replicationClock }
            switch state {
            case .open: break
            case .failed:
                drop(feed, because: "the snapshot failed")
                return false
            case .complete:
                snapshot.pipe.close(snapshot.reader)
                feed.snapshot = nil
                if feed.cursor == nil, feed.group == nil {
                    closeAfterReply(slot: index)
                } else {
                    set(feed, to: .online)
                }
                slice.hasLeftWork = true
            }
        } else if let cursor = feed.cursor, !feed.awaitsAck {
            let journal = node.journal
            journal.read(cursor, into: &connections[index].reply.buffer, bytesMax: ReplicaFeed.sendBytesMax)
        } else if let group = feed.group, !feed.awaitsAck {
            startFirstFlow(of: group)
        }
        return !connections[index].reply.buffer.isEmpty
    }
}

extension Core where Ring: ~Copyable {
    /// After the turn's writes are in the journal: sends to this core's replicas, and wakes the cores that feed others.
    @inline(never)
    mutating func flushFeeds() {
        if state.delaysStream { return }
        state.requestAcksIfWanted()
        let offset = state.node.journal.offset
        let isNew = offset != state.replication.servedOffset
        if isNew {
            state.replication.servedOffset = offset
            state.replication.nextSend =
                state.pacing.chosen == .none ? .past : state.instant.advanced(byMicros: 500)
            for core in state.replication.feedCores where state.office.mustWake(core) {
                ring.wake(state.peers[core.index])
            }
            if !state.replication.feeds.isEmpty { state.noteStream(at: offset) }
        }
        for feed in state.replication.feeds where state.fill(feed) {
            feed.isBehind = state.connections[feed.index].reply.buffer.count >= ReplicaFeed.sendBytesMax
            sendStream(on: feed.request.socket, isAwaited: feed.isBehind || feed.group != nil)
        }
        flushFlows(upTo: offset, isNew: isNew)
    }

    /// Sends what has been put into the reply buffer of a replica's connection.
    mutating func sendStream(on socket: SocketID, isAwaited: Bool) {
        let index = Int(socket.slot)
        state.node.replication.bytesSent.add(state.connections[index].reply.buffer.count, ordering: .relaxed)
        state.connections[index].beginSend()
        // The buffer belongs to the connection and is not touched before `.sent`, `.sendFailed` or `.closed`.
        unsafe ring.send(socket, state.connections[index].inFlight.unsafeBytes, isAwaited: isAwaited)
    }
}
