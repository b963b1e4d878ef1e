import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

extension CoreState {
    // MARK: Sending

    /// Passes a turn's writes to the read copies, the journal and subscribers, before any other core or client can learn of them.
    @inline(__always)
    mutating func prepareMail() {
        if !ordering.locking.isEmpty || !ordering.relay.isEmpty { launchOpenSteps() }
        advanceCaching()
        publishEffects()
        if pubsub.hasWork || !shard.events.isEmpty { flushMessages() }
    }

    /// Puts the turn's messages into the inboxes; `outbox.posted` then lists their recipients.
    mutating func publishMail() {
        ordering.waves.close(isLocking: false)
        office.noteGate(hasWaiting: ordering.locks.hasWaitingAtGate)
        statistics.counters.messagesSent &+= UInt64(outbox.publish(through: &office))
    }

    // MARK: Receiving

    /// Handles the mail that must come before the requests received in this turn (`PostOffice`, rule 4).
    mutating func drainOlderMail() {
        guard office.takeInMail() else { return }
        office.orderMail()
        while office.hasDue, let message = office.takeDue() {
            open(message)
            followTime(to: Cycles.now())
        }
    }

    /// Handles the mail from other cores, and then that from this one. It stops with a sender when the replies reach `servedBytesMax`, and
    /// with all senders when the time slice ends. The remaining mail waits for the next turn, in which the senders that were not served go
    /// first.
    mutating func drainMail() {
        if coreCount > 1 {
            let hasMail = office.takeInMail()
            let cycles = slice.begin()
            if hasMail {
                followTime(to: cycles)
                office.orderMail()
                drainCollectedMail()
            }
            advanceTime()
        }
        deliverToSelf()
    }

    /// Serves the senders that `PostOffice.takeInMail` has found, within the current slice.
    private mutating func drainCollectedMail() {
        var served = 0
        while served < office.senderCount {
            served += 1
            guard drainMail(of: office.sender(served - 1)) else { break }
        }
        office.rotateSenders(by: served)
    }

    /// Handles one sender's mail. Returns false if the time slice has ended.
    private mutating func drainMail(of sender: CoreID) -> Bool {
        servedBytes = 0
        while servedBytes < Self.servedBytesMax, let message = office.take(from: sender) {
            open(message)
            let cycles = Cycles.now()
            followTime(to: cycles)
            if !slice.takeMore(at: cycles) { return false }
        }
        return true
    }

    /// After so many bytes of replies to one core, the other cores and this core's clients are served first.
    private static var servedBytesMax: Int { 8 << 20 }

    /// Handles the mail that this core has sent to itself, including any that this produces.
    mutating func deliverToSelf() {
        while outbox.hasMail(for: id) {
            var messages: [Message] = []
            swap(&messages, &outbox.spare)
            outbox.takeOwn(into: &messages)
            for message in messages { receive(message) }
            messages.removeAll(keepingCapacity: messages.capacity <= HopBatch.requestsMax)
            swap(&messages, &outbox.spare)
        }
        outbox.forgetSelf()
    }

    /// Handles a message from the inbox. A wave runs at its fence's time, and nothing ahead of it may expire a key that was alive then.
    @inline(__always)
    private mutating func open(_ message: Message) {
        // The sender may have seen the node become ready before this core has, and its message may be a write.
        if awaitsStart { beginStartIfPrepared() }
        let wave = office.dueWaveMillis
        if let wave { clock.enterWave(at: UnixMillis(rawValue: wave)) } else { advanceTime() }
        receive(message)
        if wave != nil { clock.leaveWave() }
        office.noteGate(hasWaiting: ordering.locks.hasWaitingAtGate)
    }

    private mutating func receive(_ message: Message) {
        switch message {
        case .requests(let batch): serve(batch)
        case .replies(let batch): deliver(batch)
        case .step(let message, let step): receive(message, of: step)
        case .control(let call):
            guard let call = call as? ControlCall else { preconditionFailure("a control call is Node's") }
            if call.answer == nil { serve(call) } else { finish(call) }
        }
    }

    // MARK: Replies

    /// Hands each reply of a batch that has come back to whoever asked for it.
    mutating func deliver(_ batch: HopBatch) {
        precondition(batch.origin == id, "a batch comes home")
        // A SCAN or RANDOMKEY in a transaction goes on to the next shard, and must do so at the time of that transaction.
        let stopped = batch.timeOfHolders.map { clock.stop(at: $0) }
        deliverAll(batch.body)
        if let stopped { clock.resume(stopped) }
        if batch.body.isAdopting { recycle(carried: exchange(&batch.body.bytes, with: ByteBuffer())) }
        outbox.recycle(batch)
    }

    private mutating func deliverAll(_ body: borrowing HopBatch.Body) {
        precondition(body.replyEnds.count == body.requests.count, "a batch has a reply to each request")
        let bytes = body.replies.buffer.count + body.loans.byteCount
        hopReplyBytes += (bytes / max(1, body.requests.count) - hopReplyBytes) / 4
        body.releaseCharges()
        let firstAnswer = body.wave >= 0 && body.hasShares ? ordering.waves[body.wave].receive(body) : nil
        defer { if firstAnswer != nil { recycleIfAnswered(wave: body.wave) } }
        for index in body.requests.indices {
            switch body.requests[index].asker {
            case .nobody: continue
            case .share(_, let share, _, _):
                guard let firstAnswer,
                    let request = ordering.waves[body.wave].take(Int(share), at: index, of: body, firstAnswer)
                else { continue }
                answer(request: request, of: body.wave)
            case .connection(let socket, let ticket):
                if feedsAOF,
                    body.requests[index].writes
                        || commands.profile(of: body.requests[index].command).flags.contains(.write)
                {
                    noteWrite(of: socket)
                }
                if body.loans.byteCount > 0, let lent = body.loans[index] {
                    let isPlainGet = ![.mget, .mcread, .exec].contains(body.requests[index].command)
                    fulfil(
                        socket, ticket: ticket, with: body.reply(index), lent: lent, isPlainGet: isPlainGet)
                } else if !body.requests[index].flags.contains(.mayBlock) {
                    fulfil(socket, ticket: ticket, with: body.reply(index))
                } else if !takeMissReport(index, of: body, for: socket, ticket: ticket) {
                    let wait = body.waits.first { $0.request == index }?.wait
                    fulfil(socket, ticket: ticket, with: body.reply(index), or: wait)
                }
            case .watching(let socket, let ticket):
                if let place = body.requests[index].attachment,
                    case .watch(let watch, _) = body.attachments[Int(place)]
                {
                    watch.isAwaited = false
                }
                fulfil(socket, ticket: ticket, with: RawSpan())
            case .waitingRead(let socket, let number):
                let isAwaited = caching.receiveRepeat(body.reply(index), number, of: socket, at: instant)
                if isAwaited { settleReplies(socket.index) }
            case .scanning(let socket, let ticket, let shard, _, _):
                scanned(socket, ticket: ticket, shard: shard, index, of: body)
            case .drawing(let socket, let ticket, let next, let empty, _):
                let request = body.requests[index]
                drawn(socket, ticket: ticket, next: next, empty: empty, request, body.reply(index))
            }
        }
    }
}

extension HopBatch.Body {
    /// False if all of its shares have been set aside. Their wave may be over by the time that this batch is back.
    fileprivate var hasShares: Bool { requests.contains { $0.asker.isShare } }
}
