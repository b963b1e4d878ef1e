import Hooks
import Journal
import ReplicationProtocol
import Wire

// A primary's side of a link with a connection per core.
extension ReplicationState {
    // MARK: Opening and closing

    /// The stream of a feed goes out in frames. The group owns the cursor from now on.
    mutating func openFlowGroup(for feed: ReplicaFeed, token: String, cursor: Journal.Cursor) {
        let group = FlowGroup(
            token: token, request: feed.request, cursor: cursor, journal: journal, coreCount: coreCount,
            isCatchingUp: feed.catchUp != nil)
        feed.group = group
        feed.catchUp?.firstFlow = FlowSender(group: group, number: 0, client: feed.client)
        shared.flowGroups.withLock { $0[feed.request.clientID] = group }
        broadcast(.flowGroupOpened(group))
    }

    /// After a partial resync, the feed's connection becomes flow 0.
    mutating func startFirstFlow(of group: FlowGroup) {
        guard !senders.contains(where: { $0.client == group.request.client }) else { return }
        group.start(0)
        senders.append(FlowSender(group: group, number: 0, client: group.request.client))
    }

    /// PSYNC token number FLOW [ANYWHERE]
    mutating func joinFlowGroup(
        _ arguments: Arguments, _ client: ReplicationClient, _ reply: inout ReplyWriter
    ) throws(ReplicationError) -> ReplicationCommandOutcome {
        guard let number = Decimal.parse(arguments[2]) else { throw .notInteger }
        let anywhere = arguments.count == 5 && arguments[4].spells("anywhere")
        guard anywhere || arguments.count == 4 else { throw ReplicationError("ERR syntax error") }
        let token = arguments[1].text
        guard let group = shared.flowGroups.withLock({ $0.values.first { $0.token == token } }),
            let admission = group.admit(Int(number), on: id, anywhere: anywhere)
        else { throw ReplicationError("ERR No such replication link") }
        switch admission {
        case .badNumber: throw ReplicationError("ERR The connection number is in use or out of range")
        case .elsewhere:
            reply.status(FlowHandshake.elsewhereStatus)
            return .done
        case .joined:
            let sender = FlowSender(group: group, number: Int(number), client: client.id)
            sender.preamble = "+\(FlowHandshake.joinedStatus)\r\n"
            isInUse = true
            senders.append(sender)
            return .joinedReplica
        }
    }

    /// The group's feed is being closed.
    mutating func closeFlowGroup(_ group: FlowGroup) {
        group.close()
        shared.flowGroups.withLock { $0[group.request.clientID] = nil }
        removeSender(on: group.request.client)
        broadcast(.flowGroupClosed(group))
    }

    /// On every core.
    mutating func closeSenders(of group: FlowGroup) {
        flowGroups.removeAll { $0 === group }
        for sender in senders where sender.group === group {
            removeSender(on: sender.client)
            actions.append(.close(sender.client))
        }
    }

    /// A further connection is being closed. Its frames may be lost, so the whole link ends.
    mutating func closeFurtherFlow(on socket: ClientID) {
        guard let group = removeSender(on: socket)?.group else { return }
        group.close()
        send(.close(group.request.client), to: group.request.core)
    }

    @discardableResult
    private mutating func removeSender(on socket: ClientID) -> FlowSender? {
        guard let index = senders.firstIndex(where: { $0.client == socket }) else { return nil }
        let sender = senders.remove(at: index)
        if let frame = sender.frame.take() { journal.close(frame.cursor) }
        return sender
    }

    // MARK: Sending

    /// Whether the stream has grown by bytes for which this core has neither sent a frame nor woken another core.
    var hasUnseenFrames: Bool {
        guard !flowGroups.isEmpty else { return false }
        let offset = journal.tip.offset
        return offset != servedOffset && flowGroups.contains { $0.untakenBytes(before: offset) > 0 }
    }

    /// Puts a sender's next frames into its connection's empty buffer. Returns whether there are any to send.
    package func fill(_ sender: FlowSender, upTo offset: Int64, into buffer: inout ByteBuffer) -> Bool {
        let group = sender.group
        if !sender.preamble.isEmpty {
            buffer.append(sender.preamble)
            sender.preamble = ""
        }
        while buffer.count < FlowSchedule.leadBytesMax {
            let wasUnfinished = sender.frame != nil
            if !wasUnfinished, exchange(&sender.owesNotice, with: false) {
                Frame.appendHeader(for: 0..<0, to: &buffer)
            }
            if !wasUnfinished, group.untakenBytes(before: offset) > 0 {
                sender.frame = group.takeFrame(for: sender.number)
                if let frame = sender.frame {
                    Frame.appendHeader(for: frame.offsets, to: &buffer)
                }
            }
            guard let (cursor, offsets) = sender.frame else { break }
            let count = min(offsets.count, ReplicaFeed.sendBytesMax)
            journal.read(cursor, into: &buffer, bytesMax: count)
            let rest = offsets.lowerBound + Int64(count)..<offsets.upperBound
            sender.frame = rest.isEmpty ? nil : (cursor, rest)
            if rest.isEmpty { journal.close(cursor) }
            if wasUnfinished || !rest.isEmpty {
                group.noteUnfinished(sender.number, at: rest.isEmpty ? nil : rest.lowerBound)
            }
        }
        if !buffer.isEmpty { sender.noteSend(at: inputs.moment.instant) }
        return !buffer.isEmpty
    }
}
