import Buffers
import CacheTables
import Caching
import Commands
import Hooks
import MemoryBudget
import Reactor

extension CoreState {
    /// A reply has been written since `start`: drops it if the client wants none, parks it if others come first,
    /// counts it if it is an error, and sees to it that it is sent.
    @inline(__always)
    mutating func endReply(_ index: ConnectionIndex, since start: Int) {
        if clients.connections[index].flags.contains(anyOf: [.silenced, .shared]) {
            clients.dropReply(index, since: start)
        }
        if !clients.connections[index].order.isEmpty {
            clients.connections[index].park(since: start)
        }
        if clients.connections[index].mayHaveLargeOutput {
            weighOutput(index)
        }
        clients.addToFlushList(index)
    }

    /// A reply of another core has come for the place `ticket` of a connection.
    @inline(__always)
    package mutating func fulfil(_ socket: SocketID, ticket: UInt32, with reply: RawSpan) {
        // Whoever is being closed for the output it does not read gets no more of it.
        guard clients.isCurrent(socket) else { return }
        if clients.connections[socket.index].flags.contains(.tracking) {
            sendInvalidationsBeforeReply(to: socket)
        }
        guard !clients.connections[socket.index].flags.contains(.closing),
            clients.connections[socket.index].wait != .firstAttempt
        else {
            return concludeAttempt(socket, ticket: ticket, with: reply, or: nil)
        }
        let index = socket.index
        clients.lendBuffer(index)
        clients.connections[index].fulfil(ticket, with: reply)
        settleReplies(index)
    }

    /// The same for a command that may block, and then has no reply.
    mutating func fulfil(_ socket: SocketID, ticket: UInt32, with reply: RawSpan, or blocked: Waiter.Blocked?)
    {
        guard let blocked else { return fulfil(socket, ticket: ticket, with: reply) }
        concludeAttempt(socket, ticket: ticket, with: RawSpan(), or: blocked)
    }

    @inline(__always)
    mutating func settleReplies(_ index: ConnectionIndex) {
        if clients.connections[index].flags.contains(.hasWaitingReads) { placeMisses(index) }
        enforceLimits(index)
        if clients.connections[index].flags.contains(anyOf: [.holdsMessages, .awaitsWatch]) {
            followReplies(index)
        }
        if clients.connections[index].outputBytes >= OutputSize.worthChecking { weighOutput(index) }
        clients.addToFlushList(index)
    }

    @inline(never)
    private mutating func followReplies(_ index: ConnectionIndex) {
        if clients.connections[index].order.isEmpty { clients.connections[index].gotAllReplies() }
        releaseMessages(of: index, before: clients.connections[index].order.headTicket)
    }

    /// Whether the replies that are there wait for those that other cores are about to give: a send costs as much as a dozen
    /// requests, so a pipeline of which half is a hop away is answered in one, not in two. (Redis, too, sends nothing before
    /// it has executed all that it received.) Not while replies wait for a disk:
    /// what is held back would begin to wait when they have come.
    @inline(__always)
    mutating func holdsBack(_ index: ConnectionIndex) -> Bool {
        (!clients.connections[index].order.isEmpty || clients.connections[index].awaitsExec)
            && mayHoldBack(index)
    }

    @inline(never)
    private mutating func mayHoldBack(_ index: ConnectionIndex) -> Bool {
        guard !holdsReadsForAOF,
            clients.connections[index].queuedBytes < CoreTuning.heldBackMax,
            clients.connections[index].flags.isDisjoint(with: [.resuming, .waitingForSend]),
            !clients.connections[index].waitsLong
        else { return false }
        return clients.connections[index].order.isEmpty || clients.connections[index].order.holdsBack()
    }

    /// Writes what is no reply (monitor lines, pushes) where it does not break into awaited replies.
    mutating func push(_ socket: SocketID, _ bytes: RawSpan) {
        guard clients.isCurrent(socket) else { return }
        let index = socket.index
        guard clients.connections[index].flags.isDisjoint(with: [.closing, .closingAfterReply, .replyOff])
        else { return }
        // One that reads gets a line of any length.
        if clients.connections[index].outputBytes >= OutputSize.worthChecking {
            limitOutput(index)
            if clients.flight.isOn { clients.countFlight(index) }
            guard !clients.connections[index].flags.contains(.closing) else { return }
        }
        clients.lendBuffer(index)
        let start = clients.connections[index].reply.buffer.count
        clients.connections[index].reply.buffer.append(bytes)
        if !clients.connections[index].order.isEmpty {
            clients.connections[index].park(since: start)
        }
        enforceLimits(index)
        clients.addToFlushList(index)
    }

    /// Output has grown large: either its class has a limit, or the client is made to read before it may ask on.
    private mutating func weighOutput(_ index: ConnectionIndex) {
        if clients.connections[index].flags.contains(anyOf: .unlimited) { return }
        if clients.connections[index].dropsOutput { return clients.connections[index].dropOutput() }
        limitOutput(index)
        if clients.flight.isOn { countLargeOutput(index) }
        let limit = base.tuning.outputLimit(of: clients.connections[index].flags)
        let isShared = clients.connections[index].flags.contains(.shared)
        guard isShared || (limit.hardBytes == 0 && limit.softBytes == 0) else { return }
        let held =
            clients.connections[index].flags.contains(.hasWaitingReads) ? WaitingReads<Never>.heldBytesMax : 0
        let patience = Int(clients.connections[index].patience) << 10 + held
        let most = clients.flightLooks.isShortForCopies && !isShared ? FlightBudget.allowance : .max
        if clients.connections[index].outputBytes >= OutputSize.throttled + patience
            || clients.connections[index].copiedOutputBytes - patience >= most
        {
            throttle(index)
        }
    }

    private mutating func countLargeOutput(_ index: ConnectionIndex) {
        let bytes = clients.connections[index].outputBytes
        guard bytes >= FlightBudget.allowance else { return }
        clients.flight.noteReply(byteCount: bytes)
        clients.countFlight(index)
        lookAtRoom()
        if clients.flightLooks.isShort { clients.connections[index].noteReply(isLarge: true) }
    }

    /// A connection may have so much output standing: beyond its class's limit it is closed.
    mutating func limitOutput(_ index: ConnectionIndex) {
        if clients.connections[index].flags.contains(anyOf: .unlimited) { return }
        if clients.connections[index].flags.contains(.shared) { clients.updateAccount(index, base) }
        if clients.connections[index].isOutputExempt(at: base.now.rawValue) { return }
        let bytes = UInt64(clients.connections[index].outputBytes)
        let limit = base.tuning.outputLimit(of: clients.connections[index].flags)
        if limit.hardBytes > 0, bytes >= limit.hardBytes {
            return disconnect(index, over: .outputBuffer)
        }
        guard limit.softBytes > 0, bytes >= limit.softBytes else {
            clients.connections[index].softLimitSince = 0
            return
        }
        let seconds = UInt32(clamping: base.now.rawValue / 1000)
        if clients.connections[index].softLimitSince == 0 {
            clients.connections[index].softLimitSince = seconds
        } else if Int64(seconds) - Int64(clients.connections[index].softLimitSince) >= limit.softSeconds {
            disconnect(index, over: .outputBuffer)
        }
    }

    /// Takes over the reply to a request with the flag `mayBlock`, if it is a `MissReport` that is not for a proxy.
    @inline(never)
    mutating func takeMissReport(
        _ position: Int, of body: borrowing HopBatch.Body, for client: SocketID, ticket: UInt32
    ) -> Bool {
        let (request, index) = (body.requests[position], client.index)
        guard request.command == .get || request.command == .mcread, clients.isCurrent(client),
            clients.connections[index].flags.isDisjoint(with: [.takesMissReports, .closing]),
            let report = MissReport(body.reply(position))
        else { return false }
        let call = body.call(of: request, at: base.now, base.tuning)
        let read = MissedRead(call, version: request.version, owner: base.owner(of: call.arguments[1]))
        caching.noteMiss(read, report, in: body.reply(position), of: client, ticket: ticket)
        clients.connections[index].holdReplies(for: .missedKeys)
        clients.lendBuffer(index)
        settleReplies(index)
        return true
    }

    /// Writes the misses whose turn has come among the client's replies.
    @inline(never)
    mutating func placeMisses(_ index: ConnectionIndex) {
        while let miss = caching.placeMiss(
            of: clients.connections[index].socket, ticket: clients.connections[index].order.headTicket,
            offset: clients.connections[index].reply.buffer.count, at: base.instant)
        {
            clients.connections[index].fulfil(
                clients.connections[index].order.headTicket, with: miss.span.raw)
        }
    }

    /// Sends the client's output as far as no read of it waits. False if nothing is sent.
    @inline(never)
    mutating func beginSendAheadOfWaitingReads(_ index: ConnectionIndex) -> Bool {
        let client = clients.connections[index].socket
        // A throttled client's write would not be read, and one that has left must not inherit a lease.
        if clients.connections[index].flags.contains(anyOf: [.throttled, .peerClosed]) || base.isStopping {
            caching.endReadWaits(of: client, isClosed: false)
        }
        // An answer waits for the AOF like any other reply.
        if caching.writeAnswers(of: client, into: &clients.connections[index].reply.buffer) {
            clients.connections[index].heldCount = 0
        }
        if let (read, number) = caching.nextRepeat(of: client) {
            let asker = Asker.waitingRead(client, number: number)
            let batch = singleBatch(read.call(at: base.now), from: asker, version: read.version, of: index)
            caching.beginRepeat(batch, of: client, at: base.instant)
        }
        performCachingActions()
        let count = caching.takeSendable(
            own.feedsAOF ? releasable(index) : clients.connections[index].reply.buffer.count, of: client)
        if !caching.hasWaitingReads(client) { clients.connections[index].releaseReplies(from: .missedKeys) }
        if count > 0 { clients.connections[index].beginSend(count) }
        return count > 0
    }
}
