import BasicContainers
import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

// A batch on the core that owns its keys.
extension CoreState {
    /// Executes requests of another core in their order and sends the batch back.
    mutating func serve(_ batch: HopBatch) {
        precondition(batch.body.replyEnds.isEmpty, "a batch is served once")
        statistics.counters.hopBatchesServed += 1
        statistics.counters.hopsServed &+= UInt64(batch.body.requests.count)
        let stopped = batch.timeOfHolders.map { clock.stop(at: $0) }
        batch.body.loans.areAllowed = true
        serveAll(&batch.body, of: batch.origin, mayWait: true)
        servedBytes += batch.body.replies.buffer.count
        if let stopped { clock.resume(stopped) }
        outbox.post(.replies(batch), to: batch.origin)
    }

    /// Executes all requests of a batch in their order, and writes the replies into the batch.
    /// - Parameter mayWait: false if the requests' keys are locked for them, or have just become free.
    mutating func serveAll(_ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool) {
        // Prefetches all buckets first. Entries and values are prefetched a few requests ahead of the one that runs.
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
            if !request.isServedApart,
                ordering.locks.isIdle && !request.needsMemory
                    || mayRun(at: index, &body, of: origin, mayWait: mayWait)
            {
                if request.attachment == nil {
                    serveOne(request, at: index, &body, of: origin)
                } else {
                    serveAttached(at: index, &body, of: origin, mayWait: mayWait)
                }
            }
            body.replyEnds.append(body.replies.buffer.count)
        }
    }

    /// False if a request is refused, or is set aside: then its reply comes later, in a batch of its own.
    @inline(__always)
    private mutating func mayRun(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool)
        -> Bool
    {
        if mayWait, !ordering.locks.isIdle, waitsForLock(at: index, &body, of: origin) { return false }
        return !body.requests[index].needsMemory || !isOverMemory
            || makeRoom(at: index, &body, of: origin, mayWait: mayWait)
    }

    /// EXEC, WATCH or a script.
    @inline(never)
    private mutating func serveAttached(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool
    ) {
        guard let place = body.requests[index].attachment else { return }
        switch body.attachments[Int(place)] {
        case .exec(let count, let watched): serveExec(at: index, count: count, watched, &body, of: origin)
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
        if request.asker.isShare {
            body.requests[index].firstAnswer = UInt32(truncatingIfNeeded: body.answerLengths.count)
        }
        let spent = serve(
            request, &body.bytes, &body.ranges, &body.replies, &body.answerLengths, charge: charge,
            mayLend: mayLend, of: origin)
        if request.flags.contains(.mayBlock), let wait = body.replies.takeWait() {
            body.waits.append((index, wait))
        }
        if shard.loans != nil { keepLoans(in: &body) }
        if spent >= tuning.noteworthyCycles { noteSlow(spent, at: index, in: &body, of: origin) }
        if shard.awaited.hasWritten, !request.flags.contains(.holdsKeys) { serveWaiters() }
    }

    private var bytesOfLoans: Int {
        @inline(never) get { shard.loans?.reduce(0) { $0 + $1.loan.byteCount } ?? 0 }
    }

    /// Attaches the values that the shard has lent to the reply that is being written. In a transaction, that is the reply to EXEC.
    @inline(never)
    private mutating func keepLoans(in body: inout HopBatch.Body) {
        guard let loans = shard.loans.take(), !loans.isEmpty else { return }
        let (request, start) = (body.replyEnds.count, body.replyStart(body.replyEnds.count))
        body.loans.add(loans.map { LentValue($0, from: id, since: start) }, request: request)
    }

    /// Returns the cycles spent, and leaves lent values in `shard.loans`.
    /// Takes the fields of the batch one by one, since a borrow of the request would keep its replies from being written.
    @inline(__always)
    private mutating func serve(
        _ request: HopRequest, _ bytes: inout ByteBuffer, _ ranges: inout UniqueArray<ArgumentRange>,
        _ replies: inout ReplyWriter, _ answerLengths: inout [Int], charge: ReplyCharge?, mayLend: Bool,
        of origin: CoreID
    ) -> UInt64 {
        chooseExpiryView(for: request.flags)
        replies.version = request.version
        let (start, isShare) = (replies.buffer.count, request.asker.isShare)
        charge?.begin(&replies)
        let arguments = Arguments(
            bytes: bytes.bytes.extracting(request.bytes), ranges: ranges.span.extracting(request.ranges))
        let call = request.call(arguments, at: clock.time, tuning, random: statistics.chance)
        attribute(request, call, of: origin)
        if mayLend, call.lendsValues, request.asker.takesLoans { shard.loans = [] }
        let answersByKey = isShare && call.command == .mget
        if request.flags.contains(.checksKeys),
            let error = redirection(of: call, usesOtherPort: request.usesOtherPort)
        {
            replies.error(error)
        } else if call.isPlainGet, mayLend, case .connection = request.asker {
            if let loan = Executor.get(call, on: &shard, reply: &replies) {
                shard.loans = [PlacedLoan(loan, frameEnd: replies.buffer.count)]
            }
        } else if answersByKey {
            // If this MGET finds a key expired, the DEL must enter the journal in its transaction's block, after any SWAPDB of that
            // transaction.
            let isHeld = effects.isOn && call.flags.contains(.holdsKeys)
            let holder = isHeld ? beginCollecting(forTransactionOf: call) : nil
            Executor.getEach(call, on: &shard, reply: &replies, lengths: &answerLengths)
            if let holder { endCollecting(for: holder) }
        } else {
            // A share of an MSET must not fail, because the other shards store theirs regardless. So it may use the shard's reserve.
            let usesReserve = isShare && call.command == .mset
            if usesReserve { shard.allowReserve(true) }
            if effects.isOn {
                executeJournaled(call, reply: &replies)
            } else {
                Executor.execute(call, on: &shard, reply: &replies)
            }
            if usesReserve { shard.allowReserve(false) }
        }
        endAttribution()
        let spent = noteServed(call, of: request.asker, replies, since: start)
        let lentBytes = shard.loans == nil ? 0 : bytesOfLoans
        noteTraffic(
            call.command, call.arguments, spent, replies.buffer.count &- start &+ lentBytes,
            of: request.asker, on: origin)
        if let charge {
            let keyCount = answersByKey ? call.arguments.count - 1 : 0
            end(charge, of: &replies, since: start, lentBytes: lentBytes, &answerLengths, keyCount: keyCount)
        }
        if isShare, !answersByKey { answerLengths.append(replies.buffer.count - start) }
        return spent
    }

    /// Counts a reply against its client's limit, or abandons it.
    /// - Parameter keyCount: the reply has an answer for each of so many keys.
    @inline(never)
    private mutating func end(
        _ charge: ReplyCharge, of replies: inout ReplyWriter, since start: Int, lentBytes: Int,
        _ answerLengths: inout [Int], keyCount: Int
    ) {
        let isAbandoned = replies.isOverLimit
        charge.end(&replies, since: start, lentBytes: lentBytes)
        guard isAbandoned else { return }
        for placed in shard.loans.take() ?? [] { shard.endLoan(placed.loan) }
        // The error is the first key's answer.
        answerLengths.removeLast(keyCount)
        answerLengths += (0..<keyCount).map { $0 == 0 ? replies.buffer.count - start : 0 }
    }
}

extension HopBatch.Body {
    /// One of its requests, to be executed at `now`.
    @_lifetime(borrow self)
    borrowing func call(of request: HopRequest, at now: UnixMillis, _ tuning: CoreTuning, random: UInt64 = 0)
        -> Call
    {
        request.call(arguments(of: request), at: RequestTime(now: now), tuning, random: random)
    }
}

extension HopRequest {
    @_lifetime(copy arguments) @inline(__always)
    fileprivate func call(_ arguments: Arguments, at time: RequestTime, _ tuning: CoreTuning, random: UInt64)
        -> Call
    {
        Call(
            command, arguments, hash: hash, database: database, now: time.now, lateMillis: time.lateMillis,
            flags: flags,
            stringLengthMax: tuning.parserLimits.maxBulkLength, databaseCount: tuning.databases,
            random: random,
            maxMemory: tuning.maxMemory)
    }
}
