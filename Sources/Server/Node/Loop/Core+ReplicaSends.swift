import Hooks
import Reactor
import Replication
import ReplicationProtocol
import Wire

// The sends on the connections of replicas. Replication fills their buffers.
extension Core where Ring: ~Copyable {
    /// After the turn's writes are in the journal: sends to this core's replicas, and wakes the cores that feed others.
    @inline(never)
    mutating func flushFeeds() {
        let isBatching = state.clients.pacing.isBusy || state.clients.pacing.isCrowded
        let end = state.withReplication { replication, _ in replication.beginFlush(isBatching: isBatching) }
        guard let end else { return }
        if end.isNew {
            for core in state.replication.feedCores where state.base.office.mustWake(core) {
                ring.wake(state.peers[core.index])
            }
        }
        for feed in state.replication.feeds where state.fill(feed) {
            sendStream(on: feed.client, isAwaited: feed.hasMore)
        }
        flushFlows(upTo: end.offset, isNew: end.isNew)
    }

    /// Sends frames over this core's connections. Another core is woken only for what is left after that.
    private mutating func flushFlows(upTo offset: Int64, isNew: Bool) {
        var hasSent = false
        for sender in state.replication.senders where state.fill(sender, upTo: offset) {
            hasSent = true
            sendStream(on: sender.client, isAwaited: sender.hasMore(before: offset))
        }
        guard isNew || hasSent else { return }
        if hasSent { state.replication.noteStream(at: offset) }
        for group in state.replication.flowGroups {
            let cores = group.coresToWake(before: offset)
            if let core = cores.next { wakeIfAsleep(core) }
            if let core = cores.feed { wakeIfAsleep(core) }
        }
    }

    private mutating func sendStream(on socket: SocketID, isAwaited: Bool) {
        let index = socket.index
        state.base.node.replication.noteSent(bytes: state.clients.connections[index].reply.buffer.count)
        state.clients.connections[index].beginSend()
        // The buffer belongs to the connection and is not touched before `.sent`, `.sendFailed` or `.closed`.
        unsafe ring.send(socket, state.clients.connections[index].inFlight.unsafeBytes, isAwaited: isAwaited)
    }
}

extension CoreState {
    var canSendFrames: Bool {
        replication.senders.contains {
            clients.isFreeToSend($0.client) && $0.hasBytesToSend(before: base.node.journal.tip.offset)
        }
    }

    fileprivate mutating func fill(_ feed: ReplicaFeed) -> Bool {
        defer { performReplicationActions() }
        replication.spool(feed)
        guard !replication.dropIfOverLimit(feed), clients.isFreeToSend(feed.client) else { return false }
        let index = feed.client.index
        clients.lendBuffer(index)
        return replication.fill(feed, into: &clients.connections[index].reply.buffer)
    }

    fileprivate mutating func fill(_ sender: FlowSender, upTo offset: Int64) -> Bool {
        let probes = sender.takeProbe(at: base.instant)
        guard probes || sender.hasMore(before: offset), clients.isFreeToSend(sender.client) else {
            return false
        }
        let index = sender.client.index
        clients.lendBuffer(index)
        if replication.fill(sender, upTo: offset, into: &clients.connections[index].reply.buffer) {
            return true
        }
        if probes { Frame.appendHeader(for: Frame.probe, to: &clients.connections[index].reply.buffer) }
        return probes
    }
}
