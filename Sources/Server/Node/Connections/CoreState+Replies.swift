import Buffers
import CacheTables
import Caching
import Commands
import Hooks
import MemoryBudget
import Reactor
import Service

extension CoreState {
    /// Where the next reply of this connection begins in its reply buffer.
    @inline(__always)
    mutating func beginReply(_ index: ConnectionIndex) -> Int {
        lendBuffer(index)
        return connections[index].reply.buffer.count
    }

    /// A reply has been written since `start`: drops it if the client wants none, parks it if others come first,
    /// counts it if it is an error, and sees to it that it is sent.
    @inline(__always)
    mutating func endReply(_ index: ConnectionIndex, since start: Int) {
        if connections[index].flags.contains(anyOf: [.silenced, .shared]) {
            dropReply(index, since: start)
        }
        if !connections[index].order.isEmpty {
            connections[index].park(since: start)
        }
        if connections[index].mayHaveLargeOutput {
            weighOutput(index)
        }
        addToFlushList(index)
    }

    private mutating func dropReply(_ index: ConnectionIndex, since start: Int) {
        if connections[index].flags.contains(.shared) {
            connections[index].replaceReplyOverLimit(since: start)
        }
        guard connections[index].flags.contains(anyOf: .silenced) else { return }
        if connections[index].takeSilence() { connections[index].reply.buffer.truncate(to: start) }
    }

    /// Takes the place of the reply to a request that others keep until they have answered it.
    @inline(__always)
    mutating func awaitPlace(_ index: ConnectionIndex, for call: borrowing Call) -> UInt32 {
        connections[index].lastCommand = StatIndex(call)
        return awaitPlace(index, requestBytes: call.arguments.bytes.byteCount)
    }

    /// Takes the place of a reply that is to come later, to a request that keeps so many bytes until then.
    mutating func awaitPlace(_ index: ConnectionIndex, requestBytes: Int = 0) -> UInt32 {
        let isSilenced =
            connections[index].flags.contains(anyOf: .silenced) && connections[index].takeSilence()
        return connections[index].order.await(requestBytes: requestBytes, isWanted: !isSilenced)
    }

    /// A reply of another core has come for the place `ticket` of a connection.
    @inline(__always)
    mutating func fulfil(_ socket: SocketID, ticket: UInt32, with reply: RawSpan) {
        // Whoever is being closed for the output it does not read gets no more of it.
        guard isCurrent(socket) else { return }
        if connections[socket.index].flags.contains(.tracking) {
            sendInvalidationsBeforeReply(to: socket)
        }
        guard !connections[socket.index].flags.contains(.closing),
            connections[socket.index].wait != .firstAttempt
        else {
            return concludeAttempt(socket, ticket: ticket, with: reply, or: nil)
        }
        let index = socket.index
        lendBuffer(index)
        connections[index].fulfil(ticket, with: reply)
        settleReplies(index)
    }

    /// The same for a command that may block, and then has no reply.
    mutating func fulfil(_ socket: SocketID, ticket: UInt32, with reply: RawSpan, or wait: Wait?) {
        guard let wait else { return fulfil(socket, ticket: ticket, with: reply) }
        concludeAttempt(socket, ticket: ticket, with: RawSpan(), or: wait)
    }

    @inline(__always)
    mutating func settleReplies(_ index: ConnectionIndex) {
        if connections[index].flags.contains(.hasWaitingReads) { placeMisses(index) }
        enforceLimits(index)
        if connections[index].flags.contains(anyOf: [.hasDependencies, .awaitsWatch]) {
            settleDependencies(index)
        }
        if connections[index].outputBytes >= OutputSize.worthChecking { weighOutput(index) }
        addToFlushList(index)
    }

    /// Whether the replies that are there wait for those that other cores are about to give: a send costs as much as a dozen
    /// requests, so a pipeline of which half is a hop away is answered in one, not in two. (Redis, too, sends nothing before
    /// it has executed all that it received.) Not while replies wait for a disk:
    /// what is held back would begin to wait when they have come.
    @inline(__always)
    mutating func holdsBack(_ index: ConnectionIndex) -> Bool {
        (!connections[index].order.isEmpty || connections[index].awaitsExec) && mayHoldBack(index)
    }

    @inline(never)
    private mutating func mayHoldBack(_ index: ConnectionIndex) -> Bool {
        guard !holdsReadsForAOF,
            connections[index].queuedBytes < CoreTuning.heldBackMax,
            connections[index].flags.isDisjoint(with: [.resuming, .waitingForSend]),
            !connections[index].waitsLong
        else { return false }
        return connections[index].order.isEmpty || connections[index].order.holdsBack()
    }

    /// Writes what is no reply (monitor lines, pushes) where it does not break into awaited replies.
    mutating func push(_ socket: SocketID, _ bytes: RawSpan) {
        guard isCurrent(socket) else { return }
        let index = socket.index
        guard connections[index].flags.isDisjoint(with: [.closing, .closingAfterReply, .replyOff])
        else { return }
        // One that reads gets a line of any length.
        if connections[index].outputBytes >= OutputSize.worthChecking {
            limitOutput(index)
            guard !connections[index].flags.contains(.closing) else { return }
        }
        lendBuffer(index)
        let start = connections[index].reply.buffer.count
        connections[index].reply.buffer.append(bytes)
        if !connections[index].order.isEmpty {
            connections[index].park(since: start)
        }
        enforceLimits(index)
        addToFlushList(index)
    }

    /// Output has grown large: either its class has a limit, or the client is made to read before it may ask on.
    private mutating func weighOutput(_ index: ConnectionIndex) {
        if connections[index].flags.contains(anyOf: .unlimited) { return }
        if connections[index].dropsOutput { return connections[index].dropOutput() }
        limitOutput(index)
        let limit = tuning.outputLimit(of: connections[index].flags)
        let isShared = connections[index].flags.contains(.shared)
        guard isShared || (limit.hardBytes == 0 && limit.softBytes == 0) else { return }
        let held = connections[index].flags.contains(.hasWaitingReads) ? WaitingReads<Never>.heldBytesMax : 0
        let patience = Int(connections[index].patience) << 10 + held
        if connections[index].outputBytes >= OutputSize.throttled + patience { throttle(index) }
    }

    /// A connection may have so much output standing: beyond its class's limit it is closed.
    mutating func limitOutput(_ index: ConnectionIndex) {
        if connections[index].flags.contains(anyOf: .unlimited) { return }
        if connections[index].flags.contains(.shared) { updateAccount(index) }
        if connections[index].isOutputExempt(at: now.rawValue) { return }
        let bytes = UInt64(connections[index].outputBytes)
        let limit = tuning.outputLimit(of: connections[index].flags)
        if limit.hardBytes > 0, bytes >= limit.hardBytes {
            return disconnect(index, over: .outputBuffer)
        }
        guard limit.softBytes > 0, bytes >= limit.softBytes else {
            connections[index].softLimitSince = 0
            return
        }
        let seconds = UInt32(clamping: now.rawValue / 1000)
        if connections[index].softLimitSince == 0 {
            connections[index].softLimitSince = seconds
        } else if Int64(seconds) - Int64(connections[index].softLimitSince) >= limit.softSeconds {
            disconnect(index, over: .outputBuffer)
        }
    }

    /// Takes over the reply to a request with the flag `mayBlock`, if it is a `MissReport` that is not for a proxy.
    @inline(never)
    mutating func takeMissReport(
        _ position: Int, of body: borrowing HopBatch.Body, for client: SocketID, ticket: UInt32
    ) -> Bool {
        let (request, index) = (body.requests[position], client.index)
        guard request.command == .get || request.command == .mcread, isCurrent(client),
            connections[index].flags.isDisjoint(with: [.takesMissReports, .closing]),
            let report = MissReport(body.reply(position))
        else { return false }
        let call = body.call(of: request, at: now, tuning)
        let read = MissedRead(call, version: request.version, owner: owner(of: call.arguments[1]))
        caching.noteMiss(read, report, in: body.reply(position), of: client, ticket: ticket)
        connections[index].flags.insert(.hasWaitingReads)
        lendBuffer(index)
        settleReplies(index)
        return true
    }

    /// Writes the misses whose turn has come among the client's replies.
    @inline(never)
    mutating func placeMisses(_ index: ConnectionIndex) {
        while let miss = caching.placeMiss(
            of: connections[index].socket, ticket: connections[index].order.headTicket,
            offset: connections[index].reply.buffer.count, at: instant)
        {
            connections[index].fulfil(connections[index].order.headTicket, with: miss.span.raw)
        }
    }

    /// Sends the client's output as far as no read of it waits. False if nothing is sent.
    @inline(never)
    mutating func beginSendAheadOfWaitingReads(_ index: ConnectionIndex) -> Bool {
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
            feedsAOF ? releasable(index) : connections[index].reply.buffer.count, of: client)
        if !caching.hasWaitingReads(client) { connections[index].flags.remove(.hasWaitingReads) }
        if count > 0 { connections[index].beginSend(count) }
        return count > 0
    }
}
