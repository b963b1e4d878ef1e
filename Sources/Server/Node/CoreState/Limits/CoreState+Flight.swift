import Bounds
import Buffers
import Commands
import Hooks
import MemoryBudget
import Reactor
import Wire

// The `FlightBudget` on a core: who goes next, and the reads that it is asked about.
//
// A reply's size is known only when its command has run. So a read that may be large goes to its shard as a *trial*, with nothing of its
// connection behind it. Without room, the shard drops a reply that outgrows the allowance, and the read runs again when it has been granted some.
extension CoreState {
    /// How often the budget follows the node's free memory, a core looks whether others have freed some, and whether clients have stalled.
    private static var lookMillis: UInt64 { Bound.varied(1, atLeast: 1) }
    private static var stallCheckMillis: UInt64 { Bound.varied(100, atLeast: 1) }
    /// Without room for copies, so many bytes of a buffer of replies are still copies.
    private static var copiedBytesMin: Int { Bound.varied(16 << 10, atLeast: 1) }

    mutating func resizeFlightBudget() {
        clients.flightLooks.nextResize = base.instant.advanced(byMillis: Self.lookMillis)
        clients.flight.setLimit(
            memoryLimit: replication.configuredMaxMemory, usedBytes: base.node.memory.usedBytes,
            coreCount: base.coreCount)
        clients.requestBuffers.isScarce = clients.flight.isOn
    }

    /// Once a turn under a memory limit.
    mutating func followFlight() {
        if base.instant >= clients.flightLooks.nextResize { resizeFlightBudget() }
        clients.flight.countOrphans(clients.flight.isOn ? own.shard.orphanedPinnedBytes : 0)
        if clients.flight.hasWaiters || clients.flight.isOverrun { closeStalledClients() }
        while let index = clients.flight.nextToGo(at: base.instant) {
            clients.connections[index].getRoom()
            clients.connections[index].lastActiveAt = base.now.rawValue
            if clients.connections[index].wait == .room { clients.unblock(clients.connections[index].socket) }
            limitQueryBuffer(index)
        }
        lookAtRoom()
    }

    /// A connection that the budget counts has no more to send for now.
    @inline(never)
    mutating func recountFlight(_ index: ConnectionIndex) {
        guard clients.connections[index].flags.contains(.awaitsRoom),
            clients.connections[index].isBetweenUploads
        else { return clients.countFlight(index) }
        // Its whole transaction had come before receiving paused.
        clients.useRoom(index)
        limitQueryBuffer(index)
    }

    var flightDeadline: Instant? {
        if clients.flight.waiterCount > 0 { return base.instant.advanced(byMillis: Self.lookMillis) }
        return clients.flight.holders.isEmpty ? nil : base.instant.advanced(byMillis: Self.stallCheckMillis)
    }

    /// Before replies are written, and when a connection's have become large.
    mutating func lookAtRoom() {
        let (isShort, forCopies) = (clients.flight.room == 0, clients.flight.roomForCopies)
        clients.flightLooks.isShort = isShort
        clients.flightLooks.isShortForCopies = isShort && forCopies == 0
        clients.flightLooks.isShortForPins = isShort && clients.flight.hasManyOrphans
        own.shard.copiedBytesMax = max(Self.copiedBytesMin, forCopies)
    }

    private mutating func closeStalledClients() {
        let due = clients.flightLooks.nextStallCheck
        guard base.instant >= due else { return }
        clients.flightLooks.nextStallCheck = base.instant.advanced(byMillis: Self.stallCheckMillis)
        // After a long turn it is this core that has not listened.
        guard base.instant < due.advanced(byMillis: 5 * Self.stallCheckMillis) else { return }
        for index in clients.flight.holders.sorted(by: { $0.offset < $1.offset })
        where clients.hasStalled(index, base) {
            base.statistics.counters.stallDisconnections += 1
            closeForTimeout(index)
        }
    }

    // MARK: Trials, on the connection's core

    /// Whether a read is worth a trial. Strings are pinned instead, as long as that is free. With room, a trial is only for a request that is
    /// alone in its connection's input: in one turn, a crowd can ask another core for far more than there is.
    func mayNeedTrial(_ request: PendingRequest, isAlone: Bool) -> Bool {
        guard let command = request.command else { return false }
        let isLikely =
            clients.flightLooks.isShort
            ? isAlone || clients.connections[request.connection].flags.contains(.hadLargeReply)
            : isAlone && !request.place.isLocal
        guard isLikely else { return false }
        return command == .get || command == .mcread
            ? clients.flightLooks.isShortForPins
            : base.commands.profile(of: command).flags.contains(.readonly)
    }

    /// Routes an admitted request as a trial. Nil if it needs none.
    @inline(never)
    mutating func routeOnTrial(_ request: PendingRequest, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress?
    {
        let index = request.connection
        let flags = clients.connections[index].flags
        let isAlone = clients.flightLooks.isAtLastRequest && clients.connections[index].order.isEmpty
        guard mayNeedTrial(request, isAlone: isAlone), case .firstKey = profile.route,
            profile.keys.first == 1,
            flags.isDisjoint(with: .withoutTrials), !lending.isHolding, !base.isStopping,
            !base.node.renames.hidden.contains(call.command)
        else { return nil }
        var owner = base.owner(of: call.arguments[1])
        if cluster.isOn {
            guard case .core(let serving) = cluster.target else { return nil }
            owner = serving
        }
        if let waiting = waitForReplies(index) { return waiting }
        guard case .send(let permit) = schedule(index, owner == base.id ? .lockedKey : .shard(owner)) else {
            preconditionFailure("a connection that has all its replies can send")
        }
        notePlace(index, owner, isWrite: false)
        clients.connections[index].noteReply(isLarge: false)
        let progress = hop(index, call, to: owner, permit)
        // A read copy has answered.
        if clients.connections[index].order.isEmpty { return progress }
        base.outbox.changeLast(in: base.outbox.lane(to: owner, permit)) { $0.isTrial = true }
        _ = stopUntilAnswered(index)
        return .stopAfter
    }

    /// A trial has found no room. Its request goes back to the front of the connection's input.
    @inline(never)
    mutating func repeatLater(_ arguments: Arguments, of socket: SocketID, ticket: UInt32) {
        guard clients.isCurrent(socket) else { return }
        let index = socket.index
        if !clients.connections[index].isLeaving {
            var request = ReplyWriter()
            request.array(arguments.count)
            for place in 0..<arguments.count { request.bulk(arguments[place]) }
            clients.connections[index].queryBuffer.move(into: exchange(&request.buffer, with: ByteBuffer()))
            clients.connections[index].parser = RequestParser()
            clients.askForRoom(max(FlightBudget.allowance, clients.flightLooks.replyBytes), index, &base)
            if clients.connections[index].flags.contains(.awaitsRoom) { block(index, for: .room) }
        }
        noteSituation("a read waits for room for its reply", if: clients.connections[index].wait == .room)
        fulfil(socket, ticket: ticket, with: RawSpan())
    }

    // MARK: Trials, on the owner of the key

    @inline(never)
    mutating func serveTrial(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID) {
        let start = body.replies.buffer.count
        // A limit on its client's output is larger than the allowance, and applies when it runs again.
        guard start >= clients.flight.room / 2,
            case .connection(let socket, let ticket) = body.requests[index].asker
        else { return serveOne(at: index, &body, of: origin) }
        let (hits, copiedBytesMax) = (own.shard.hitCounts, exchange(&own.shard.copiedBytesMax, with: .max))
        body.replies.limit = start + FlightBudget.allowance - 1
        serveOne(at: index, &body, of: origin, isCharged: false)
        own.shard.copiedBytesMax = copiedBytesMax
        defer { body.replies.limit = .max }
        guard body.replies.isOverLimit else { return }
        body.replies.buffer.truncate(to: start)
        body.requests[index].asker = .lackingRoom(socket, ticket: ticket)
        own.shard.hitCounts = hits
        base.takeBackCall(of: body.requests[index].command)
    }
}

extension Connection.Flags {
    /// It has its room, or its request could not run twice in the same way.
    fileprivate static var withoutTrials: Self {
        [
            .hasRoom, .neverWaitsForRoom, .silenced, .executing, .asking, .dropsOutput, .awaitsReplicas,
            .hasWaitingReads, .inReserve,
        ]
    }
}
