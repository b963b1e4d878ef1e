import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

// A batch on the core that owns its keys.
extension CoreState {
    /// Executes requests of another core in their order and sends the batch back.
    mutating func serve(_ batch: consuming HopBatch) {
        precondition(batch.body.answeredCount == 0, "a batch is served once")
        statistics.counters.hopBatchesServed += 1
        statistics.counters.hopsServed &+= UInt64(batch.body.requests.count)
        let stopped = batch.timeOfHolders.map { clock.stop(at: $0) }
        batch.body.mayLend = true
        serveAll(&batch.body, of: batch.origin, mayWait: true)
        servedBytes += batch.body.replies.buffer.count
        if let stopped { clock.resume(stopped) }
        let origin = batch.origin
        outbox.post(.replies(batch), to: origin)
    }

    /// Executes all requests of a batch in their order, and writes the replies into the batch.
    /// - Parameter mayWait: false if the requests' keys are locked for them, or have just become free.
    mutating func serveAll(_ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool) {
        let (count, ahead) = (body.requests.count, shard.lookahead)
        if count > 1 { beginPrefetch(of: body.requests) }
        let firstAnswer = answerLengths.count
        statistics.cyclesMark = Cycles.now()
        for index in 0..<count {
            if let next = ahead.entry(behind: index, of: count) { prefetchEntry(of: body.requests[next]) }
            if let next = ahead.value(behind: index, of: count) { prefetchValue(of: body.requests[next]) }
            if !body.requests[index].isServedApart,
                locks.isIdle && !body.requests[index].needsMemory
                    || mayRun(at: index, &body, of: origin, mayWait: mayWait)
            {
                if isPlain(at: index, in: body) {
                    serveOne(at: index, &body, of: origin, isPlain: true)
                } else if body.requests[index].attachment == nil {
                    serveOne(at: index, &body, of: origin)
                } else {
                    serveAttached(at: index, &body, of: origin, mayWait: mayWait)
                }
                if answerLengths.count > firstAnswer {
                    endShare(at: index, &body, from: firstAnswer)
                }
            }
            body.endReply()
        }
    }

    /// Prefetches all buckets. Entries and values are prefetched a few requests ahead of the one that runs.
    @inline(__always)
    private func beginPrefetch(of requests: borrowing RequestBlock) {
        for index in requests.indices {
            shard.prefetchBucket(requests[index].hash, in: requests[index].database)
        }
        let ahead = shard.lookahead
        for index in 0..<min(ahead.entry, requests.count) { prefetchEntry(of: requests[index]) }
        for index in 0..<min(ahead.value, requests.count) { prefetchValue(of: requests[index]) }
    }

    /// Moves the lengths of a share's answers behind its reply, if there are several.
    @inline(__always)
    private mutating func endShare(at index: Int, _ body: inout HopBatch.Body, from first: Int) {
        let count = answerLengths.count &- first
        if count > 1 {
            body.requests[index].answerCount = UInt32(count)
            for place in first..<answerLengths.count {
                let length = UInt64(truncatingIfNeeded: answerLengths[place])
                body.replies.buffer.append(word: length, length: 8)
            }
        }
        if first == 0 { answerLengths.removeAll(keptMax: 1 << 12) }
        answerLengths.truncate(to: first)
    }

    /// False if a request is refused, or is set aside: then its reply comes later, in a batch of its own.
    @inline(__always)
    private mutating func mayRun(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool)
        -> Bool
    {
        if mayWait, !locks.isIdle, waitsForLock(at: index, &body, of: origin) { return false }
        return !body.requests[index].needsMemory || !isOverMemory
            || judgeWrite(at: index, &body)
    }

    /// EXEC, WATCH or a script.
    @inline(never)
    private mutating func serveAttached(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool
    ) {
        switch body.attachment(of: body.requests[index]) {
        case nil: break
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

    /// Whether a request has none of the features that `serveOne` would have to look at.
    @inline(__always)
    private func isPlain(at index: Int, in body: borrowing HopBatch.Body) -> Bool {
        body.requests[index].attachment == nil && !body.hasCharges && !shard.observation.isActive
            && body.requests[index].flags.rawValue
                & (CallFlags.checksKeys.rawValue | CallFlags.mayBlock.rawValue) == 0
    }

    @inline(never)
    mutating func serveOne(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID) {
        serveOne(at: index, &body, of: origin, isPlain: false)
    }

    /// - Parameter isPlain: a constant, so that the compiler leaves out what a plain request does not need.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private mutating func serveOne(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, isPlain: Bool
    ) {
        let (charge, mayLend) = (isPlain ? nil : body.charge(at: index), body.mayLend)
        let spent = serve(
            at: index, &body.requests, &body.replies, charge: charge, mayLend: mayLend, of: origin,
            isPlain: isPlain)
        if !isPlain, body.requests[index].flags.contains(.mayBlock), let wait = body.replies.takeWait() {
            body.note(wait, at: index)
        }
        if shard.loans != nil { keepLoans(in: &body) }
        if spent >= tuning.noteworthyCycles { noteSlow(spent, at: index, in: &body, of: origin) }
        if shard.awaited.hasWritten, !body.requests[index].flags.contains(.holdsKeys) { serveWaiters() }
    }

    private var bytesOfLoans: Int {
        @inline(never) get { shard.loans?.reduce(0) { $0 + $1.loan.byteCount } ?? 0 }
    }

    /// Attaches the values that the shard has lent to the reply that is being written. In a transaction, that is the reply to EXEC.
    @inline(never)
    private mutating func keepLoans(in body: inout HopBatch.Body) {
        guard let loans = shard.loans.take(), !loans.isEmpty else { return }
        let start = body.replyStart(Int(body.answeredCount))
        body.lend(loans.map { LentValue($0, from: id, since: start) })
    }

    /// Returns the cycles spent, and leaves lent values in `shard.loans`.
    /// Takes the fields of the batch one by one, since a borrow of the request would keep its replies from being written.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private mutating func serve(
        at index: Int, _ requests: inout RequestBlock, _ replies: inout ReplyWriter, charge: ReplyCharge?,
        mayLend: Bool, of origin: CoreID, isPlain: Bool
    ) -> UInt64 {
        let request = requests[index]
        chooseExpiryView(for: request.flags)
        replies.version = request.version
        let (start, isShare) = (replies.buffer.count, request.asker.isShare)
        charge?.begin(&replies)
        let arguments = requests.arguments(of: request)
        let call = request.call(arguments, at: clock.time, tuning, random: statistics.chance)
        if !isPlain { attribute(request, call, of: origin) }
        if mayLend, call.lendsValues, request.asker.takesLoans { shard.loans = [] }
        let answersByKey = isShare && call.command == .mget
        if !isPlain, request.flags.contains(.checksKeys),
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
            getEach(call, reply: &replies)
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
        if !isPlain { endAttribution() }
        let spent = noteServed(call, of: request.asker, replies, since: start)
        if shard.loans?.isEmpty == true { shard.loans = nil }
        let lentBytes = shard.loans == nil ? 0 : bytesOfLoans
        noteTraffic(
            call.command, call.arguments, spent, replies.buffer.count &- start &+ lentBytes,
            of: request.asker, on: origin)
        if let charge {
            let keyCount = answersByKey ? call.arguments.count - 1 : 0
            end(charge, of: &replies, since: start, lentBytes: lentBytes, keyCount: keyCount)
        }
        if !isPlain, isShare, request.isServedApart, !answersByKey {
            answerLengths.append(replies.buffer.count - start)
        }
        return spent
    }

    @inline(__always)
    private mutating func getEach(_ call: borrowing Call, reply: inout ReplyWriter) {
        Executor.getEach(call, on: &shard, reply: &reply) { answerLengths.append($0) }
    }

    /// Counts a reply against its client's limit, or abandons it.
    /// - Parameter keyCount: the reply has an answer for each of so many keys.
    @inline(never)
    private mutating func end(
        _ charge: ReplyCharge, of replies: inout ReplyWriter, since start: Int, lentBytes: Int, keyCount: Int
    ) {
        let isAbandoned = replies.isOverLimit
        charge.end(&replies, since: start, lentBytes: lentBytes)
        guard isAbandoned else { return }
        for placed in shard.loans.take() ?? [] { shard.endLoan(placed.loan) }
        // The error is the first key's answer.
        let first = answerLengths.count - keyCount
        for key in 0..<keyCount {
            answerLengths[first + key] = key == 0 ? replies.buffer.count - start : 0
        }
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
