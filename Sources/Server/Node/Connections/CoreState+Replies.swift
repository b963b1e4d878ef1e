import CacheTables
import Caching
import Commands
import Hooks
import MemoryBudget
import Reactor

extension CoreState {
    /// Where the next reply of this connection begins in its reply buffer.
    @inline(__always)
    mutating func beginReply(slot: Int) -> Int {
        lendBuffer(slot: slot)
        return connections[slot].reply.buffer.count
    }

    /// A reply has been written since `start`: drops it if the client wants none, parks it if others come first,
    /// counts it if it is an error, and sees to it that it is sent.
    @inline(__always)
    mutating func endReply(slot: Int, since start: Int) {
        if connections[slot].flags.contains(anyOf: [.silenced, .shared]) {
            dropReply(slot: slot, since: start)
        }
        if !connections[slot].order.isEmpty {
            connections[slot].park(since: start)
        }
        if connections[slot].queuedBytes &+ connections[slot].order.parkedBytes >= OutputSize.worthChecking {
            weighOutput(slot: slot)
        }
        addToFlushList(slot: slot)
    }

    private mutating func dropReply(slot: Int, since start: Int) {
        if connections[slot].flags.contains(.shared) { connections[slot].replaceReplyOverLimit(since: start) }
        guard connections[slot].flags.contains(anyOf: .silenced) else { return }
        if connections[slot].takeSilence() { connections[slot].reply.buffer.truncate(to: start) }
    }

    /// Takes the place of the reply to a request that others keep until they have answered it.
    mutating func awaitPlace(slot: Int, for call: borrowing Call) -> UInt32 {
        awaitPlace(slot: slot, requestBytes: call.arguments.bytes.byteCount)
    }

    /// Takes the place of a reply that is to come later, to a request that keeps so many bytes until then.
    mutating func awaitPlace(slot: Int, requestBytes: Int = 0) -> UInt32 {
        let isSilenced = connections[slot].flags.contains(anyOf: .silenced) && connections[slot].takeSilence()
        return connections[slot].order.await(requestBytes: requestBytes, isWanted: !isSilenced)
    }

    /// A reply of another core has come for the place `ticket` of a connection.
    mutating func fulfil(_ socket: SocketID, ticket: UInt32, with reply: RawSpan) {
        // Whoever is being closed for the output it does not read gets no more of it.
        guard isCurrent(socket) else { return }
        if connections[Int(socket.slot)].flags.contains(.tracking) {
            sendInvalidationsBeforeReply(to: socket)
        }
        guard connections[Int(socket.slot)].flags.isDisjoint(with: [.closing, .attempting]) else {
            return concludeAttempt(socket, ticket: ticket, with: reply, or: nil)
        }
        let slot = Int(socket.slot)
        lendBuffer(slot: slot)
        connections[slot].fulfil(ticket, with: reply)
        settleReplies(slot)
    }

    /// The same for a command that may block, and then has no reply.
    mutating func fulfil(_ socket: SocketID, ticket: UInt32, with reply: RawSpan, or wait: Wait?) {
        guard let wait else { return fulfil(socket, ticket: ticket, with: reply) }
        concludeAttempt(socket, ticket: ticket, with: RawSpan(), or: wait)
    }

    @inline(__always)
    mutating func settleReplies(_ slot: Int) {
        if connections[slot].flags.contains(.hasWaitingReads) { placeMisses(slot) }
        enforceLimits(slot)
        if connections[slot].order.isEmpty { connections[slot].flags.subtract([.spread, .awaitsWatch]) }
        if connections[slot].outputBytes >= OutputSize.worthChecking { weighOutput(slot: slot) }
        addToFlushList(slot: slot)
    }

    /// Whether the replies that are there wait for those that other cores are about to give: a send costs as much as a dozen
    /// requests, so a pipeline of which half is a hop away is answered in one, not in two. (Redis, too, sends nothing before
    /// it has executed all that it received.) Not while replies wait for a disk:
    /// what is held back would begin to wait when they have come.
    @inline(__always)
    mutating func holdsBack(slot: Int) -> Bool {
        let awaitsExec = connections[slot].flags.isSuperset(of: [.inTransaction, .awaitsAnswers])
        guard !connections[slot].order.isEmpty || awaitsExec, !holdsReadsForAOF,
            connections[slot].queuedBytes < CoreTuning.heldBackMax,
            connections[slot].flags.isDisjoint(with: [.resuming, .waitingForSend]),
            connections[slot].flags.intersection([.blocked, .awaitsAnswers]) != .blocked
        else { return false }
        return connections[slot].order.isEmpty || connections[slot].order.holdsBack()
    }

    /// Writes what is no reply (monitor lines, pushes) where it does not break into awaited replies.
    mutating func push(_ socket: SocketID, _ bytes: RawSpan) {
        guard isCurrent(socket) else { return }
        let slot = Int(socket.slot)
        guard connections[slot].flags.isDisjoint(with: [.closing, .closingAfterReply, .replyOff])
        else { return }
        // One that reads gets a line of any length.
        if connections[slot].outputBytes >= OutputSize.worthChecking {
            limitOutput(slot: slot)
            guard !connections[slot].flags.contains(.closing) else { return }
        }
        lendBuffer(slot: slot)
        let start = connections[slot].reply.buffer.count
        connections[slot].reply.buffer.append(bytes)
        if !connections[slot].order.isEmpty {
            connections[slot].park(since: start)
        }
        enforceLimits(slot)
        addToFlushList(slot: slot)
    }

    /// Output has grown large: either its class has a limit, or the client is made to read before it may ask on.
    private mutating func weighOutput(slot: Int) {
        if connections[slot].flags.contains(anyOf: .unlimited) { return }
        if connections[slot].dropsOutput { return connections[slot].dropOutput() }
        limitOutput(slot: slot)
        let limit = tuning.outputLimit(of: connections[slot].flags)
        let isShared = connections[slot].flags.contains(.shared)
        guard isShared || (limit.hardBytes == 0 && limit.softBytes == 0) else { return }
        let held = connections[slot].flags.contains(.hasWaitingReads) ? WaitingReads<Never>.heldBytesMax : 0
        let patience = Int(connections[slot].patience) << 10 + held
        if connections[slot].outputBytes >= OutputSize.throttled + patience { throttle(slot: slot) }
    }

    /// A connection may have so much output standing: beyond its class's limit it is closed.
    mutating func limitOutput(slot: Int) {
        if connections[slot].flags.contains(anyOf: .unlimited) { return }
        if connections[slot].flags.contains(.shared) { updateAccount(slot) }
        if connections[slot].isOutputExempt(at: now.rawValue) { return }
        let bytes = UInt64(connections[slot].outputBytes)
        let limit = tuning.outputLimit(of: connections[slot].flags)
        if limit.hardBytes > 0, bytes >= limit.hardBytes {
            return disconnect(slot, over: .outputBuffer)
        }
        guard limit.softBytes > 0, bytes >= limit.softBytes else {
            connections[slot].softLimitSince = 0
            return
        }
        let seconds = UInt32(clamping: now.rawValue / 1000)
        if connections[slot].softLimitSince == 0 {
            connections[slot].softLimitSince = seconds
        } else if Int64(seconds) - Int64(connections[slot].softLimitSince) >= limit.softSeconds {
            disconnect(slot, over: .outputBuffer)
        }
    }

    /// Takes over the reply to a request with the flag `mayBlock`, if it is a `MissReport` that is not for a proxy.
    @inline(never)
    mutating func takeMissReport(
        _ position: Int, of body: borrowing HopBatch.Body, for client: SocketID, ticket: UInt32
    ) -> Bool {
        let (request, index) = (body.requests[position], Int(client.slot))
        guard request.command == .get || request.command == .mcread, isCurrent(client),
            connections[index].flags.isDisjoint(with: [.takesMissReports, .closing]),
            let report = MissReport(body.reply(position))
        else { return false }
        let call = body.call(of: request, at: now, tuning)
        let read = MissedRead(call, version: request.version, owner: owner(of: call.arguments[1]))
        caching.noteMiss(read, report, in: body.reply(position), of: client, ticket: ticket)
        connections[index].flags.insert(.hasWaitingReads)
        lendBuffer(slot: index)
        settleReplies(index)
        return true
    }

    /// Writes the misses whose turn has come among the client's replies.
    @inline(never)
    mutating func placeMisses(_ index: Int) {
        while let miss = caching.placeMiss(
            of: connections[index].socket, ticket: connections[index].order.headTicket,
            offset: connections[index].reply.buffer.count, at: instant)
        {
            connections[index].fulfil(connections[index].order.headTicket, with: miss.span.raw)
        }
    }

    /// Sends the client's output as far as no read of it waits. False if nothing is sent.
    @inline(never)
    mutating func beginSendAheadOfWaitingReads(_ index: Int) -> Bool {
        let client = connections[index].socket
        // A throttled client's write would not be read, and one that has left must not inherit a lease.
        if connections[index].flags.contains(anyOf: [.throttled, .peerClosed]) || isStopping {
            caching.endReadWaits(of: client, isClosed: false)
        }
        // An answer waits for the AOF like any other reply.
        if caching.writeAnswers(of: client, into: &connections[index].reply.buffer) {
            connections[index].heldCount = 0
        }
        if let (read, number) = caching.nextRepeat(of: client) {
            let asker = Asker.waitingRead(client, number: number)
            let batch = singleBatch(read.call(at: now), from: asker, version: read.version, of: index)
            caching.beginRepeat(batch, of: client, at: instant)
        }
        performCachingActions()
        let count = caching.takeSendable(
            feedsAOF ? releasable(slot: index) : connections[index].reply.buffer.count, of: client)
        if !caching.hasWaitingReads(client) { connections[index].flags.remove(.hasWaitingReads) }
        if count > 0 { connections[index].beginSend(count) }
        return count > 0
    }
}
