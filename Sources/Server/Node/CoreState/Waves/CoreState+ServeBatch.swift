import Buffers
import Commands
import Hooks
import Keyspace
import MemoryBudget
import Reactor
import Wire

// A batch on the core that owns its keys.
extension CoreState {
    /// Executes requests of another core in their order and sends the batch back.
    mutating func serve(_ batch: consuming HopBatch) {
        precondition(batch.body.answeredCount == 0, "a batch is served once")
        base.statistics.counters.hopBatchesServed += 1
        base.statistics.counters.hopsServed &+= UInt64(batch.body.requests.count)
        let stopped = batch.timeOfHolders.map { base.clock.stop(at: $0) }
        batch.body.mayPin = true
        serveAll(batch)
        servedBytes += batch.body.replies.buffer.count
        if batch.body.replies.buffer.count >= FlightBudget.allowance { countInFlight(batch) }
        if let stopped { base.clock.resume(stopped) }
        let origin = batch.origin
        base.outbox.post(.replies(batch), to: origin)
    }

    @inline(never)
    private mutating func countInFlight(_ batch: HopBatch) {
        guard clients.flight.isOn else { return }
        batch.flightBytes = batch.body.replies.buffer.count
        base.node.memory.flight.addReplies(batch.flightBytes)
        lookAtRoom()
    }

    @inline(__always)
    mutating func serveAll(_ batch: HopBatch) {
        let mayJoin = own.beginServing(batch, hasWaited: false)
        serveAll(&batch.body, of: batch.origin, mayWait: true, mayJoin: mayJoin)
        if mayJoin { own.endServing(batch, base) }
    }

    /// Executes all requests of a batch in their order, and writes the replies into the batch.
    /// - Parameters:
    ///   - mayWait: false if the requests' keys are locked for them, or have just become free.
    ///   - mayJoin: what `ShardOwner.beginServing` has returned.
    mutating func serveAll(
        _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool, mayJoin: Bool = false
    ) {
        let (count, ahead) = (body.requests.count, own.shard.lookahead)
        if count > 1 { own.beginPrefetch(of: body.requests) }
        let firstAnswer = own.answerLengths.count
        base.statistics.cyclesMark = Cycles.now()
        for index in 0..<count {
            if let next = ahead.entry(behind: index, of: count) { own.prefetchEntry(of: body.requests[next]) }
            if let next = ahead.value(behind: index, of: count) { own.prefetchValue(of: body.requests[next]) }
            if !body.requests[index].isServedApart,
                !own.locks.hasSteps && !body.requests[index].needsMemory
                    || mayRun(at: index, &body, of: origin, mayWait: mayWait)
            {
                if mayJoin {
                    serveJoining(at: index, &body, of: origin, mayWait: mayWait)
                } else if own.isPlain(at: index, in: body) {
                    serveOne(at: index, &body, of: origin, isPlain: true)
                } else {
                    serveSpecial(at: index, &body, of: origin, mayWait: mayWait)
                }
                if own.answerLengths.count > firstAnswer {
                    own.endShare(at: index, &body, from: firstAnswer)
                }
            }
            body.endReply()
        }
    }

    /// False if a request is refused, or is set aside: then its reply comes later, in a batch of its own.
    @inline(__always)
    private mutating func mayRun(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool)
        -> Bool
    {
        if mayWait, own.locks.hasSteps, own.waitsForLock(at: index, &body, of: origin, &base) { return false }
        return !body.requests[index].needsMemory || !own.isOverMemory(base)
            || judgeWrite(at: index, &body)
    }

    @inline(never)
    private mutating func serveJoining(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool
    ) {
        own.beginRecords(of: body.requests[index].number)
        let isSettled = own.joinBlock(at: index, &body, base)
        let recorded = own.effects.commandCount
        if own.isPlain(at: index, in: body) {
            serveOne(at: index, &body, of: origin, isPlain: true)
        } else {
            serveSpecial(at: index, &body, of: origin, mayWait: mayWait)
        }
        guard own.blocks.batch.isCollecting else { return }
        if !isSettled, own.shard.hasRemovals || own.effects.commandCount != recorded {
            own.endRead(at: index, &body, hasRecords: own.effects.commandCount != recorded, base)
        }
        guard own.shard.awaited.hasWritten else { return }
        own.leaveBlock(base)
        serveWaiters()
    }

    /// Any request that is not plain.
    @inline(never)
    private mutating func serveSpecial(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool
    ) {
        switch body.attachment(of: body.requests[index]) {
        case nil where body.requests[index].isTrial: serveTrial(at: index, &body, of: origin)
        case nil: serveOne(at: index, &body, of: origin)
        case .exec(let count, let watched): serveExec(at: index, count: count, watched, &body, of: origin)
        case .script(let script): serve(script, at: index, &body)
        case .watch(let watch, let isBehind): serve(watch, at: index, &body, mayWait: mayWait && isBehind)
        }
    }

    /// - Parameter isCharged: its reply counts against its client's limits.
    @inline(never)
    mutating func serveOne(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, isCharged: Bool = true
    ) {
        serveOne(at: index, &body, of: origin, isPlain: false, isCharged: isCharged)
    }

    /// - Parameter isPlain: a constant, so that the compiler leaves out what a plain request does not need.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private mutating func serveOne(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, isPlain: Bool, isCharged: Bool = false
    ) {
        let (charge, mayPin) = (!isCharged ? nil : body.charge(at: index), body.mayPin)
        let spent = serve(
            at: index, &body.requests, &body.replies, charge: charge, mayPin: mayPin, of: origin,
            isPlain: isPlain)
        if !isPlain, body.requests[index].flags.contains(.mayBlock), let wait = body.replies.takeWait() {
            body.note(wait, at: index)
            base.takeBackBlockingCall(of: body.requests[index].command)
        }
        if own.shard.pins != nil { own.keepPins(in: &body, base) }
        if spent >= base.tuning.noteworthyCycles { base.noteSlow(spent, at: index, in: &body, of: origin) }
        if own.shard.awaited.hasWritten, !body.requests[index].flags.contains(.holdsKeys) { serveWaiters() }
    }

    /// Returns the cycles spent, and leaves pinned values in `shard.pins`.
    /// Takes the fields of the batch one by one, since a borrow of the request would keep its replies from being written.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private mutating func serve(
        at index: Int, _ requests: inout RequestBlock, _ replies: inout ReplyWriter, charge: ReplyCharge?,
        mayPin: Bool, of origin: CoreID, isPlain: Bool
    ) -> UInt64 {
        let request = requests[index]
        chooseExpiryView(for: request.flags)
        replies.version = request.version
        let (start, isShare) = (replies.buffer.count, request.asker.isShare)
        charge?.begin(&replies)
        let arguments = requests.arguments(of: request)
        let call = request.call(arguments, at: base.clock.time, base.tuning, random: base.statistics.chance)
        if !isPlain { own.attribute(request, call, of: origin) }
        if mayPin, !call.isPlainGet, call.pinsValues, request.asker.takesPins { own.shard.pins = [] }
        let answersByKey = isShare && call.command == .mget
        if !isPlain, request.flags.contains(.checksKeys),
            let error = redirection(of: call, usesOtherPort: request.usesOtherPort)
        {
            replies.error(error)
        } else if call.isPlainGet, mayPin, case .connection = request.asker {
            if let pin = Executor.get(call, on: &own.shard, reply: &replies) {
                own.shard.pins = [PlacedPin(pin, frameEnd: replies.buffer.count)]
            }
        } else if answersByKey {
            // If this MGET finds a key expired, the DEL must enter the journal in its transaction's block, after any SWAPDB of that
            // transaction.
            let isHeld = own.effects.isOn && call.flags.contains(.holdsKeys)
            let holder = isHeld ? own.beginCollecting(forTransactionOf: call, base) : nil
            own.getEach(call, reply: &replies)
            if let holder { own.endCollecting(for: holder, base) }
        } else {
            // A share of an MSET must not fail, because the other shards store theirs regardless. So it may use the shard's reserve.
            let usesReserve = isShare && call.command == .mset
            if usesReserve { own.shard.allowReserve(true) }
            if own.effects.isOn {
                own.executeJournaled(call, reply: &replies, base)
            } else {
                Executor.execute(call, on: &own.shard, reply: &replies)
            }
            if usesReserve { own.shard.allowReserve(false) }
        }
        if !isPlain { own.endAttribution() }
        let spent = base.noteServed(call, of: request.asker, replies, since: start)
        if own.shard.pins?.isEmpty == true { own.shard.pins = nil }
        let pinnedBytes = own.shard.pins == nil ? 0 : own.bytesOfPins
        noteTraffic(
            call.command, call.arguments, spent, replies.buffer.count &- start &+ pinnedBytes,
            of: request.asker, on: origin)
        if let charge {
            let keyCount = answersByKey ? call.arguments.count - 1 : 0
            own.end(charge, of: &replies, since: start, pinnedBytes: pinnedBytes, keyCount: keyCount)
        }
        if !isPlain, isShare, request.isServedApart, !answersByKey {
            own.answerLengths.append(replies.buffer.count - start)
        }
        return spent
    }
}

extension HopBatch.Body {
    /// One of its requests, to be executed at `now`.
    @_lifetime(borrow self)
    borrowing func call(of request: HopRequest, at now: UnixMillis, _ tuning: CoreTuning) -> Call {
        request.call(arguments(of: request), at: RequestTime(now: now), tuning)
    }
}

extension HopRequest {
    @_lifetime(copy arguments) @inline(__always)
    func call(_ arguments: Arguments, at time: RequestTime, _ tuning: CoreTuning, random: UInt64 = 0) -> Call
    {
        Call(
            command, arguments, hash: hash, database: database, now: time.now, lateMillis: time.lateMillis,
            flags: flags, stringLengthMax: tuning.parserLimits.maxBulkLength, databaseCount: tuning.databases,
            random: random, maxMemory: tuning.maxMemory)
    }
}
