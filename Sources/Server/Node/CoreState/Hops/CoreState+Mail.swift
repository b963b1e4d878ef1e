import Bounds
import Commands
import Hooks
import Keyspace
import Reactor

extension CoreState {
    // MARK: Sending

    /// Passes a turn's writes to the read copies, the journal and subscribers, before any other core or client can learn of them.
    @inline(__always)
    mutating func prepareMail() {
        advanceCaching()
        own.publishEffects(base)
        if pubsub.hasWork || !own.shard.events.isEmpty { flushMessages() }
    }

    /// Puts the turn's messages into the inboxes; `outbox.posted` then lists their recipients.
    mutating func publishMail() {
        ordering.waves.close(isStep: false)
        own.noteGate(&base)
        base.statistics.counters.messagesSent &+= UInt64(base.outbox.publish(through: &base.office))
    }

    // MARK: Receiving

    /// Handles the mail that must come before the requests received so far (`PostOffice`, rule 4). It follows each read from sockets.
    mutating func drainOlderMail() {
        guard base.office.takeInMail() else { return }
        base.office.orderMail()
        while base.office.hasDue, let message = base.office.takeDue(&base.outbox.spare) {
            open(message)
            base.followTime(to: Cycles.now())
        }
    }

    /// Handles the mail from other cores, and then that from this one. It stops with a sender when the replies reach `servedBytesMax`, and
    /// with all senders when the time slice ends. The remaining mail waits for the next turn, in which the senders that were not served go
    /// first.
    mutating func drainMail() {
        if base.coreCount > 1 {
            let hasMail = base.office.takeInMail()
            let cycles = base.slice.begin()
            if hasMail {
                base.followTime(to: cycles)
                base.office.orderMail()
                drainCollectedMail()
            }
            base.advanceTime()
        }
        deliverToSelf()
    }

    /// Serves the senders that `PostOffice.takeInMail` has found, within the current slice.
    private mutating func drainCollectedMail() {
        var served = 0
        while served < base.office.senderCount {
            served += 1
            guard drainMail(of: base.office.sender(served - 1)) else { break }
        }
        base.office.rotateSenders(by: served)
    }

    /// Handles one sender's mail. Returns false if the time slice has ended.
    private mutating func drainMail(of sender: CoreID) -> Bool {
        servedBytes = 0
        while servedBytes < Self.servedBytesMax,
            let message = base.office.take(from: sender, &base.outbox.spare)
        {
            open(message)
            let cycles = Cycles.now()
            base.followTime(to: cycles)
            if !base.slice.takeMore(at: cycles) { return false }
        }
        return true
    }

    /// After so many bytes of replies to one core, the other cores and this core's clients are served first.
    private static var servedBytesMax: Int { Bound.varied(8 << 20, atLeast: 16) }

    /// Handles the mail that this core has sent to itself, including any that this produces.
    mutating func deliverToSelf() {
        while base.outbox.hasMail(for: base.id) {
            var mail = base.outbox.takeOwn()
            while let message = mail.open(&base.outbox.spare) { receive(message) }
        }
    }

    /// Handles a message from the inbox. A wave runs at its fence's time, and nothing ahead of it may expire a key that was alive then.
    @inline(__always)
    private mutating func open(_ message: consuming Message) {
        // The sender may have seen the node become ready before this core has, and its message may be a write.
        if awaitsStart { beginStartIfPrepared() }
        let wave = base.office.dueWaveMillis
        if let wave { base.clock.enterWave(at: UnixMillis(rawValue: wave)) } else { base.advanceTime() }
        let mayEndWaits = message.mayEndWaits
        receive(message)
        if wave != nil { base.clock.leaveWave() }
        own.noteGate(&base)
        guard mayEndWaits else { return }
        if own.locks.hasSteps, base.active.contains(.blocking) { own.noteDebtToWaiters(base) }
        base.office.noteWakingHandled()
    }

    private mutating func receive(_ message: consuming Message) {
        #if DEBUG
            base.office.witness?(copy message)
        #endif
        handle(message)
    }

    @inline(__always)
    mutating func handle(_ message: consuming Message) {
        switch consume message {
        case .requests(let batch): serve(batch)
        case .replies(let batch): deliver(batch)
        case .appended(let block): noteAppended(block)
        case .step(let message, let step): receive(message, of: step)
        case .control(let call):
            guard let call = call as? ControlCall else { preconditionFailure("a control call is Node's") }
            if call.answer == nil { serve(call) } else { finish(call) }
        }
    }

    // MARK: Replies

    /// Hands each reply of a batch that has come back to whoever asked for it.
    mutating func deliver(_ batch: HopBatch) {
        precondition(batch.origin == base.id, "a batch comes home")
        if batch.flightBytes > 0 {
            base.node.memory.flight.addReplies(-exchange(&batch.flightBytes, with: 0))
        }
        if batch.block != nil, holdReplies(of: batch) { return }
        // A SCAN or RANDOMKEY in a transaction goes on to the next shard, and must do so at the time of that transaction.
        let stopped = batch.timeOfHolders.map { base.clock.stop(at: $0) }
        deliverAll(batch.body)
        if let stopped { base.clock.resume(stopped) }
        if batch.body.isAdopting { clients.recycle(buffered: batch.body.requests.takeOutside(), base) }
        base.outbox.recycle(batch)
    }

    private mutating func deliverAll(_ body: borrowing HopBatch.Body) {
        let count = body.requests.count
        precondition(body.answeredCount == count, "a batch has a reply to each request")
        let bytes = body.replies.buffer.count &+ body.pinnedBytes
        clients.hopReplyBytes &+= ((count > 1 ? bytes / count : bytes) &- clients.hopReplyBytes) / 4
        body.releaseCharges()
        if count == 1, body.requests[0].command == .leaseGet, refusesLeaseReply(in: body) { return }
        deliver(0..<count, of: body)
    }

    mutating func deliver(_ requests: Range<Int>, of body: borrowing HopBatch.Body) {
        // If all of its shares have been set aside, their wave may be over by now.
        var (index, hasShares) = (requests.lowerBound, false)
        while index < requests.upperBound {
            switch body.requests[index].asker {
            case .nobody: break
            case .share(_, let share, _, _):
                if !hasShares, body.hasSlowCommands { ordering.waves[body.wave].noteSlowCommands(of: body) }
                hasShares = true
                if let request = ordering.waves[body.wave].take(Int(share), at: index, of: body) {
                    answer(request: request, of: body.wave)
                }
            case .connection(let socket, _) where !body.hasPins && clients.takesRepliesAtOnce(socket):
                let end = deliverRun(from: index, before: requests.upperBound, of: body, to: socket)
                if end > index { index = end &- 1 } else { deliverOne(index, of: body) }
            default: deliverOne(index, of: body)
            }
            index &+= 1
        }
        if hasShares { recycleIfAnswered(wave: body.wave) }
    }

    /// Delivers the ordinary replies that follow each other for one connection, and looks at the connection once for all of them.
    /// Returns where they end.
    @inline(__always)
    private mutating func deliverRun(
        from first: Int, before end: Int, of body: borrowing HopBatch.Body, to client: SocketID
    )
        -> Int
    {
        var index = first
        while index < end, case .connection(client, let ticket) = body.requests[index].asker,
            !body.requests[index].flags.contains(.mayBlock)
        {
            if index == first { clients.lendBuffer(client.index) }
            if own.feedsAOF { noteIfWrite(body.requests[index], of: client) }
            clients.connections[client.index].fulfil(ticket, with: body.reply(index))
            index &+= 1
        }
        if index > first { settleReplies(client.index) }
        return index
    }

    @inline(__always)
    private mutating func noteIfWrite(_ request: HopRequest, of client: SocketID) {
        if request.writes || base.commands.profile(of: request.command).flags.contains(.write) {
            noteWrite(of: client)
        }
    }

    /// Any reply but that to a share.
    @inline(never)
    private mutating func deliverOne(_ index: Int, of body: borrowing HopBatch.Body) {
        let request = body.requests[index]
        switch request.asker {
        case .nobody, .share: break
        case .connection(let socket, let ticket):
            if own.feedsAOF { noteIfWrite(request, of: socket) }
            if body.hasPins, let pinned = body.pins(at: index) {
                let isSingleRead = request.command.readsOneValue(body.arguments(of: request))
                fulfil(
                    socket, ticket: ticket, with: body.reply(index), pinned: pinned,
                    isSingleRead: isSingleRead)
            } else if !request.flags.contains(.mayBlock) {
                fulfil(socket, ticket: ticket, with: body.reply(index))
            } else if !takeMissReport(index, of: body, for: socket, ticket: ticket) {
                let blocked = body.wait(at: index).map { ($0, RequestCopy(body.arguments(of: request))) }
                fulfil(socket, ticket: ticket, with: body.reply(index), or: blocked)
            }
        case .watching(let socket, let ticket):
            if case .watch(let watch, _) = body.attachment(of: request) { watch.isAwaited = false }
            fulfil(socket, ticket: ticket, with: RawSpan())
        case .lackingRoom(let socket, let ticket):
            repeatLater(body.arguments(of: request), of: socket, ticket: ticket)
        case .waitingRead(let socket, let number):
            takeRepeat(body.reply(index), number, of: socket)
        case .scanning(let socket, let ticket, let shard, _, _):
            scanned(socket, ticket: ticket, shard: shard, index, of: body)
        }
    }
}
