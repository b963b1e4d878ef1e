import Commands
import Journal
import Reactor
import ReplicationProtocol
import Wire

// A primary's side of a link with a connection per core.
extension CoreState {
    // MARK: Opening and closing

    /// The stream of a feed goes out in frames. The group owns the cursor from now on.
    mutating func openFlowGroup(for feed: ReplicaFeed, token: String, cursor: Journal.Cursor) {
        let group = FlowGroup(
            token: token, request: feed.request, cursor: cursor, journal: node.journal, coreCount: coreCount)
        feed.group = group
        node.replication.flowGroups.withLock { $0[feed.request.clientID] = group }
        tellAllCores { state in
            state.replication.isInUse = true
            state.replication.flowGroups.append(group)
        }
    }

    /// The feed's snapshot is behind it: its connection becomes flow 0.
    mutating func startFirstFlow(of group: FlowGroup) {
        guard !replication.senders.contains(where: { $0.socket == group.request.socket }) else { return }
        group.start(0)
        replication.senders.append(FlowSender(group: group, number: 0, socket: group.request.socket))
    }

    /// PSYNC token number FLOW [ANYWHERE]
    mutating func joinFlowGroup(_ index: Int, _ call: borrowing Call) throws(ReplicationError) -> Progress {
        guard let number = Decimal.parse(call.arguments[2]) else { throw .notInteger }
        let anywhere = call.arguments.count == 5 && call.arguments[4].spells("anywhere")
        guard anywhere || call.arguments.count == 4 else { throw ReplicationError("ERR syntax error") }
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let token = call.arguments[1].text
        guard let group = node.replication.flowGroups.withLock({ $0.values.first { $0.token == token } }),
            let admission = group.admit(Int(number), on: id, anywhere: anywhere)
        else { throw ReplicationError("ERR No such replication link") }
        switch admission {
        case .badNumber: throw ReplicationError("ERR The connection number is in use or out of range")
        case .elsewhere: connections[index].reply.status(FlowHandshake.elsewhereStatus)
        case .joined:
            let sender = FlowSender(group: group, number: Int(number), socket: connections[index].socket)
            sender.preamble = "+\(FlowHandshake.joinedStatus)\r\n"
            connections[index].flags.formUnion([.replicaLink, .replyOff])
            // The replica is one client: its first connection.
            uncount(slot: index)
            replication.isInUse = true
            replication.senders.append(sender)
        }
        return .goOn
    }

    /// The group's feed is being closed.
    mutating func closeFlowGroup(_ group: FlowGroup) {
        group.close()
        node.replication.flowGroups.withLock { $0[group.request.clientID] = nil }
        removeSender(on: group.request.socket)
        tellAllCores { state in
            state.replication.flowGroups.removeAll { $0 === group }
            for sender in state.replication.senders where sender.group === group {
                state.removeSender(on: sender.socket)
                state.requestClose(sender.socket)
            }
        }
    }

    /// A further connection is being closed. Its frames may be lost, so the whole link ends.
    mutating func closeFurtherFlow(on socket: SocketID) {
        guard let group = removeSender(on: socket)?.group else { return }
        group.close()
        tell(group.request.core) { $0.requestClose(group.request.socket) }
    }

    @discardableResult
    private mutating func removeSender(on socket: SocketID) -> FlowSender? {
        guard let index = replication.senders.firstIndex(where: { $0.socket == socket }) else { return nil }
        let sender = replication.senders.remove(at: index)
        if let frame = sender.frame.take() { node.journal.close(frame.cursor) }
        return sender
    }

    // MARK: Sending

    private func isFree(_ sender: FlowSender) -> Bool {
        !connections[sender.index].flags.contains(.sending) && connections[sender.index].reply.buffer.isEmpty
    }

    /// Whether this core has frames to send, or has not yet seen to it that another does.
    var hasFramesToSend: Bool {
        guard !replication.flowGroups.isEmpty else { return false }
        let offset = node.journal.offset
        if offset != replication.servedOffset,
            replication.flowGroups.contains(where: { $0.untakenBytes(before: offset) > 0 })
        {
            return true
        }
        return replication.senders.contains { sender in
            isFree(sender)
                && (sender.frame != nil || !sender.preamble.isEmpty
                    || sender.group.untakenBytes(before: offset) > 0 && sender.group.maySend(sender.number))
        }
    }

    /// Puts a connection's next frames into its reply buffer. Returns whether there are any to send.
    mutating func fill(_ sender: FlowSender, upTo offset: Int64) -> Bool {
        let (index, group, journal) = (sender.index, sender.group, node.journal)
        guard sender.frame != nil || !sender.preamble.isEmpty || group.untakenBytes(before: offset) > 0,
            isFree(sender)
        else { return false }
        lendBuffer(slot: index)
        if !sender.preamble.isEmpty {
            connections[index].reply.buffer.append(sender.preamble)
            sender.preamble = ""
        }
        while connections[index].reply.buffer.count < FlowSchedule.leadBytesMax {
            let wasUnfinished = sender.frame != nil
            if !wasUnfinished, group.untakenBytes(before: offset) > 0 {
                sender.frame = group.takeFrame(for: sender.number)
                if let frame = sender.frame {
                    Frame.appendHeader(for: frame.offsets, to: &connections[index].reply.buffer)
                }
            }
            guard let (cursor, offsets) = sender.frame else { break }
            let count = min(offsets.count, ReplicaFeed.sendBytesMax)
            journal.read(cursor, into: &connections[index].reply.buffer, bytesMax: count)
            let rest = offsets.lowerBound + Int64(count)..<offsets.upperBound
            sender.frame = rest.isEmpty ? nil : (cursor, rest)
            if rest.isEmpty { journal.close(cursor) }
            if wasUnfinished || !rest.isEmpty {
                group.noteUnfinished(sender.number, at: rest.isEmpty ? nil : rest.lowerBound)
            }
        }
        return !connections[index].reply.buffer.isEmpty
    }
}

extension Core where Ring: ~Copyable {
    /// Sends frames over this core's connections. Another core is woken only for what is left after that.
    /// - Parameter isNew: the stream has grown since this core's last look.
    mutating func flushFlows(upTo offset: Int64, isNew: Bool) {
        var hasSent = false
        for sender in state.replication.senders where state.fill(sender, upTo: offset) {
            hasSent = true
            sendStream(
                on: sender.socket,
                isAwaited: sender.frame != nil || sender.group.untakenBytes(before: offset) > 0)
        }
        guard isNew || hasSent else { return }
        if hasSent { state.noteStream(at: offset) }
        for group in state.replication.flowGroups {
            let untaken = group.untakenBytes(before: offset)
            guard untaken > 0 else { continue }
            if let core = group.nextCore { wakeIfAsleep(core) }
            // For the buffer limit, and to note when the replica began to lag.
            if untaken > FlowSchedule.leadBytesMax { wakeIfAsleep(group.request.core) }
        }
    }
}
