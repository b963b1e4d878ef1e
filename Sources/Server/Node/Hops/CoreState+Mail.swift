import BasicContainers
import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

extension CoreState {
    // MARK: Sending

    /// What has to be done about a turn's writes before anybody hears of them.
    @inline(__always)
    mutating func prepareMail() {
        if !ordering.run.isEmpty || !ordering.pairs.isEmpty { launchOpenSteps() }
        advanceCaching()
        publishEffects()
        if pubsub.hasWork || !shard.events.isEmpty { flushMessages() }
    }

    /// Puts the turn's messages into the inboxes; `outbox.posted` then lists their recipients.
    mutating func publishMail() {
        statistics.counters.messagesSent &+= UInt64(outbox.publish(through: &office))
    }

    // MARK: Receiving

    /// Handles the mail that must come before the requests received in this turn (`PostOffice`, rule 4).
    mutating func drainOlderMail() {
        guard office.collect() else { return }
        while let message = office.takeDue() {
            if awaitsStart { beginStartIfPrepared() }
            receive(message)
            followTime(to: Cycles.now())
        }
    }

    /// Works off what other cores, and this one itself, have said: of each so much that the replies to it stay bounded. They
    /// leave at the end of the turn; the rest has its turn after that. Nor does it take longer than a slice, but for a
    /// message or two: then whoever comes behind is the first next time.
    mutating func drainMail() {
        if coreCount > 1 {
            slice.begin()
            if office.collect() { drainCollectedMail() }
        }
        deliverToSelf()
    }

    /// Serves the senders that `PostOffice.collect` has found, within the current slice.
    private mutating func drainCollectedMail() {
        var served = 0
        while served < office.senderCount {
            served += 1
            guard drainMail(of: office.sender(served - 1)) else { break }
        }
        office.rotateSenders(by: served)
    }

    /// Works off what one core has said. False if there is no time left for others.
    private mutating func drainMail(of sender: CoreID) -> Bool {
        servedBytes = 0
        while servedBytes < Self.servedBytesMax, let message = office.take(from: sender) {
            // Whoever writes knows that the node is prepared.
            if awaitsStart { beginStartIfPrepared() }
            receive(message)
            let cycles = Cycles.now()
            followTime(to: cycles)
            if !slice.takeMore(at: cycles) { return false }
        }
        return true
    }

    /// Bytes of replies to one core after which the others, and our own clients, come first.
    private static var servedBytesMax: Int { 8 << 20 }

    /// Mail to oneself. Handling it may produce more; all of it is worked off.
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

    private mutating func receive(_ message: Message) {
        switch message {
        case .requests(let batch): serve(batch)
        case .replies(let batch): deliver(batch)
        case .step(let message, let step): receive(message, of: step)
        case .control(let call):
            guard let call = call as? ControlCall else { preconditionFailure("a control call is Node's") }
            if call.answer == nil { perform(call) } else { finish(call) }
        }
    }

    // MARK: Serving others

    /// Executes requests of another core in their order and sends the batch back.
    private mutating func serve(_ batch: HopBatch) {
        precondition(batch.body.replyEnds.isEmpty, "a batch is served once")
        statistics.counters.hopBatchesServed += 1
        statistics.counters.hopsServed &+= UInt64(batch.body.requests.count)
        let realTime = batch.timeOfHolders.map { stopTime(at: $0) }
        batch.body.loans.areAllowed = true
        serveAll(&batch.body, of: batch.origin)
        servedBytes += batch.body.replies.buffer.count
        if let realTime { letTimePass(from: realTime) }
        outbox.post(.replies(batch), to: batch.origin)
    }

    /// Executes all requests of a batch in their order; the replies stand in it then.
    mutating func serveAll(_ body: inout HopBatch.Body, of origin: CoreID) {
        // All buckets, then entries and values while others are served, as for our own requests.
        for index in body.requests.indices {
            shard.prefetchBucket(body.requests[index].hash, in: body.requests[index].database)
        }
        let (count, ahead) = (body.requests.count, shard.lookahead)
        for index in 0..<min(ahead.entry, count) { prefetchEntry(of: body.requests[index]) }
        for index in 0..<min(ahead.value, count) { prefetchValue(of: body.requests[index]) }
        statistics.cyclesMark = Cycles.now()
        for index in body.requests.indices {
            if let next = ahead.entry(behind: index, of: count) { prefetchEntry(of: body.requests[next]) }
            if let next = ahead.value(behind: index, of: count) { prefetchValue(of: body.requests[next]) }
            let request = body.requests[index]
            if request.attachment != nil || request.isServedApart {
                serveAttached(at: index, &body, of: origin, mayWait: true)
            } else if !ordering.locks.isIdle,
                mustWait(
                    body.call(of: request, at: now, tuning, random: statistics.chance), from: request.asker,
                    version: request.version, of: origin, account: body.charge(at: index)?.account,
                    usesOtherPort: request.usesOtherPort)
            {
                if request.isTracked {
                    attribute(request, body.call(of: request, at: now, tuning), of: origin)
                }
                endAttribution()
                // Its reply comes later, in a batch of its own; this one has none for it.
                body.requests[index].asker = .nobody
            } else {
                serveOne(request, at: index, &body, of: origin)
            }
            body.replyEnds.append(body.replies.buffer.count)
        }
    }

    /// EXEC, WATCH or a script. The commands of a transaction have run with their EXEC.
    @inline(never)
    mutating func serveAttached(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool)
    {
        guard let place = body.requests[index].attachment else { return }
        switch body.attachments[Int(place)] {
        case .exec(let count, let watched):
            serveExec(at: index, count: count, watched, &body, of: origin, mayWait: mayWait)
        case .script(let script): serve(script, at: index, &body)
        case .watch(let watch, let isBehind): serve(watch, at: index, &body, mayWait: mayWait && isBehind)
        }
    }

    @inline(__always)
    private func prefetchEntry(of request: HopRequest) {
        shard.prefetchEntry(request.hash, in: request.database)
    }

    @inline(__always)
    private func prefetchValue(of request: HopRequest) {
        shard.prefetchValue(request.hash, in: request.database)
    }

    @inline(__always)
    mutating func serveOne(
        _ request: HopRequest, at index: Int, _ body: inout HopBatch.Body, of origin: CoreID
    ) {
        let (charge, mayLend) = (body.charge(at: index), body.loans.areAllowed)
        let (loan, spent, isTorn) = serve(
            request, &body.bytes, &body.ranges, &body.replies, charge: charge, mayLend: mayLend, of: origin)
        if isTorn { body.requests[index].isTorn = true }
        if request.flags.contains(.mayBlock), let wait = body.replies.takeWait() {
            body.waits.append((index, wait))
        }
        if let loan { body.loans.add(loan, from: id, request: index) }
        if spent >= tuning.noteworthyCycles { noteSlow(spent, at: index, in: &body, of: origin) }
        if shard.awaited.hasWritten, !request.flags.contains(.holdsKeys) { serveWaiters() }
    }

    /// Takes the fields of the batch one by one, since a borrow of the request would keep its replies from being written.
    @inline(__always)
    private mutating func serve(
        _ request: HopRequest, _ bytes: inout ByteBuffer, _ ranges: inout UniqueArray<ArgumentRange>,
        _ replies: inout ReplyWriter, charge: ReplyCharge?, mayLend: Bool, of origin: CoreID
    ) -> (loan: ValueLoan?, cycles: UInt64, isTorn: Bool) {
        chooseExpiryView(for: request.flags)
        replies.version = request.version
        let start = replies.buffer.count
        charge?.begin(&replies)
        let arguments = Arguments(
            bytes: bytes.bytes.extracting(request.bytes), ranges: ranges.span.extracting(request.ranges))
        let call = request.call(arguments, at: request.asker.time(at: now), tuning, random: statistics.chance)
        attribute(request, call, of: origin)
        var loan: ValueLoan?
        if request.flags.contains(.checksKeys),
            let error = redirection(of: call, usesOtherPort: request.usesOtherPort)
        {
            replies.error(error)
        } else if call.isPlainGet, mayLend, case .connection = request.asker {
            loan = Executor.get(call, on: &shard, reply: &replies)
        } else if effects.isOn {
            executeJournaled(call, reply: &replies)
        } else {
            Executor.execute(call, on: &shard, reply: &replies)
        }
        endAttribution()
        let spent = noteServed(call, of: request.asker, replies, since: start)
        let count = replies.buffer.count &- start &+ (loan?.byteCount ?? 0)
        noteTraffic(call.command, call.arguments, spent, count, of: request.asker, on: origin)
        charge?.end(&replies, since: start, lentBytes: loan?.byteCount ?? 0)
        guard case .gathering(_, _, let began, _) = request.asker, mayBeTorn(call, began: began) else {
            return (loan, spent, false)
        }
        replies.buffer.truncate(to: start)
        return (loan, spent, true)
    }

    // MARK: Replies

    /// Replies have come back: each goes to its place.
    private mutating func deliver(_ batch: HopBatch) {
        precondition(batch.origin == id, "a batch comes home")
        // A step to the next shard is asked for at the same time.
        let realTime = batch.timeOfHolders.map { stopTime(at: $0) }
        deliverAll(batch.body)
        if let realTime { letTimePass(from: realTime) }
        if batch.body.isAdopting { recycle(carried: exchange(&batch.body.bytes, with: ByteBuffer())) }
        outbox.recycle(batch)
    }

    private mutating func deliverAll(_ body: borrowing HopBatch.Body) {
        precondition(body.replyEnds.count == body.requests.count, "a batch has a reply to each request")
        let bytes = body.replies.buffer.count + body.loans.byteCount
        hopReplyBytes += (bytes / max(1, body.requests.count) - hopReplyBytes) / 4
        body.releaseCharges()
        for index in body.requests.indices {
            switch body.requests[index].asker {
            case .nobody, .share: continue
            case .connection(let socket, let ticket):
                if body.loans.byteCount > 0, deliverLoan(index, of: body, to: socket, ticket) { continue }
                if feedsAOF,
                    body.requests[index].writes
                        || commands.profile(of: body.requests[index].command).flags.contains(.write)
                {
                    noteWrite(of: socket)
                }
                if !body.requests[index].flags.contains(.mayBlock) {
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
            case .gathering(let id, _, _, let part):
                gathered(id, part: part, reply: body.reply(index), isTorn: body.requests[index].isTorn)
            }
        }
    }
}

extension HopBatch.Body {
    /// One of its requests, to be executed at `now`.
    @_lifetime(borrow self)
    borrowing func call(of request: HopRequest, at now: UnixMillis, _ tuning: CoreTuning, random: UInt64 = 0)
        -> Call
    {
        request.call(arguments(of: request), at: now, tuning, random: random)
    }
}

extension HopRequest {
    @_lifetime(copy arguments) @inline(__always)
    fileprivate func call(_ arguments: Arguments, at now: UnixMillis, _ tuning: CoreTuning, random: UInt64)
        -> Call
    {
        Call(
            command, arguments, hash: hash, database: database, now: now, flags: flags,
            stringLengthMax: tuning.parserLimits.maxBulkLength, databaseCount: tuning.databases,
            random: random,
            maxMemory: tuning.maxMemory)
    }
}
