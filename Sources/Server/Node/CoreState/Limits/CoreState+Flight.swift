import Bounds
import Buffers
import Commands
import Hooks
import Keyspace
import MemoryBudget
import Reactor
import Wire

// The `FlightBudget` on a core: who goes next, and the reads that it is asked about.
//
// A reply's size is known only when its command has run. So a read that may be large goes to its shard as a *trial*, with nothing of its
// connection behind it. Without room, the shard drops a reply that outgrows the allowance, and the read runs again when it has been granted some.
// Each share of an MGET is such a trial, and one that is dropped makes the whole command run again.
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
            : isAlone && (!request.place.isLocal || command == .mget && base.coreCount > 1)
        guard isLikely else { return false }
        return switch command {
        case .get, .mcread: clients.flightLooks.isShortForPins
        // Short and compressed values cannot be pinned.
        case .mget:
            clients.flightLooks.isShortForPins || own.compression.isInUse
                || Int(request.rangeCount) * ValuePin.byteCountMin > FlightBudget.allowance
        default: base.commands.profile(of: command).flags.contains(.readonly)
        }
    }

    /// Routes an admitted request as a trial. Nil if it needs none.
    @inline(never)
    mutating func routeOnTrial(_ request: PendingRequest, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress?
    {
        let index = request.connection
        let flags = clients.connections[index].flags
        let isAlone = clients.flightLooks.isAtLastRequest && clients.connections[index].order.isEmpty
        guard mayNeedTrial(request, isAlone: isAlone), flags.isDisjoint(with: .withoutTrials),
            !lending.isHolding, !base.isStopping, !base.node.renames.hidden.contains(call.command),
            let division = division(forTrial: call, profile),
            clients.flightLooks.isShort || division != .whole(core: base.id.index)
        else { return nil }
        if let waiting = waitForReplies(index) { return waiting }
        clients.connections[index].noteReply(isLarge: false)
        if case .whole(let core) = division {
            let owner = CoreID(core)
            let permit = permit(forTrial: owner == base.id ? .lockedKey : .shard(owner), of: index)
            notePlace(index, owner, isWrite: false)
            let progress = hop(index, call, to: owner, permit)
            // A read copy has answered.
            if clients.connections[index].order.isEmpty { return progress }
            markTrial(for: owner, permit)
        } else {
            let permit = permit(forTrial: .shares, of: index)
            joinWave(index, call, profile, permit)
            for part in ordering.split.cores.indices { markTrial(for: ordering.split.cores[part], permit) }
        }
        _ = stopUntilAnswered(index)
        return .stopAfter
    }

    /// Nil for a read that cannot be a trial: it needs locks or every shard, its slot is moving, or it would announce its misses twice.
    private func division(forTrial call: borrowing Call, _ profile: CommandProfile) -> Division? {
        if cluster.isOn, case .checkedCore = cluster.target { return nil }
        if call.command == .mget {
            return base.tuning.keyEvents.contains(.miss) ? nil : base.division(of: call, profile)
        }
        guard case .firstKey = profile.route, profile.keys.first == 1 else { return nil }
        guard cluster.isOn else { return .whole(core: base.owner(of: call.arguments[1]).index) }
        return if case .core(let serving) = cluster.target { .whole(core: serving.index) } else { nil }
    }

    private mutating func permit(forTrial need: Pipeline.Need, of index: ConnectionIndex) -> Pipeline.Permit {
        guard case .send(let permit) = schedule(index, need) else {
            preconditionFailure("a connection that has all its replies can send")
        }
        return permit
    }

    private mutating func markTrial(for core: CoreID, _ permit: Pipeline.Permit) {
        base.outbox.changeLast(in: base.outbox.lane(to: core, permit)) { $0.isTrial = true }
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
            // A large request may have asked for room to arrive in.
            clients.useRoom(index)
            clients.connections[index].repeatRead()
            let replyBytes = max(clients.flight.replyGuess, arguments.count * ValuePin.byteCountMin)
            clients.askForRoom(clients.connections[index].queryBuffer.count + replyBytes, index, &base)
            if clients.connections[index].flags.contains(.awaitsRoom) { block(index, for: .room) }
        }
        noteSituation("a read waits for room for its reply", if: clients.connections[index].wait == .room)
        fulfil(socket, ticket: ticket, with: RawSpan())
    }

    /// The same for a request of a wave.
    @inline(never)
    mutating func repeatLater(_ request: Wave.Request, of wave: Int32) {
        let place = ordering.waves[wave].commands[request.commands.lowerBound].copy
        var copies = exchange(&ordering.waves[wave].copies, with: RequestBlock())
        repeatLater(
            copies.arguments(of: copies[place]), of: request.client.socket, ticket: request.client.ticket)
        swap(&copies, &ordering.waves[wave].copies)
        noteSituation("a read across cores runs again for lack of room", if: true)
    }

    // MARK: Trials, on the owner of the key

    @inline(never)
    mutating func serveTrial(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID) {
        let (request, start) = (body.requests[index], body.replies.buffer.count)
        let arePinsFree = request.command == .mget && !clients.flightLooks.isShortForPins
        guard start >= clients.flight.room / 2, !arePinsFree || start >= clients.flight.roomForCopies else {
            serveOne(at: index, &body, of: origin)
            let shareCount = request.asker.isShare ? base.coreCount : 1
            return clients.flight.noteReply(byteCount: shareCount * (body.replies.buffer.count - start))
        }
        let (hits, answerCount) = (own.shard.hitCounts, own.answerLengths.count)
        if serveWithinAllowance(at: index, &body, of: origin, arePinsFree: arePinsFree) { return }
        own.endPins(of: body.takeBackPins(), &base)
        body.replies.buffer.truncate(to: start)
        own.answerLengths.truncate(to: answerCount)
        own.shard.hitCounts = hits
        if request.asker.isWholeCall { base.takeBackCall(of: request.command) }
        if case .connection(let socket, let ticket) = request.asker {
            body.requests[index].asker = .lackingRoom(socket, ticket: ticket)
        } else {
            body.requests[index].isRefused = true
        }
    }

    /// False if the reply is larger, and has been cut short.
    private mutating func serveWithinAllowance(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, arePinsFree: Bool
    ) -> Bool {
        let copiedBytesMax = exchange(&own.shard.copiedBytesMax, with: arePinsFree ? 0 : .max)
        own.shard.arePinsFree = arePinsFree
        body.replies.limit = body.replies.buffer.count + FlightBudget.allowance - 1
        defer {
            (own.shard.copiedBytesMax, own.shard.arePinsFree, body.replies.limit) = (
                copiedBytesMax, false, .max
            )
        }
        // A limit on its client's output is larger than the allowance. It applies to pins when they arrive.
        serveOne(at: index, &body, of: origin, isCharged: false)
        return !body.replies.isOverLimit
    }
}

extension Connection.Flags {
    /// It has room for its reply, or its request could not run twice in the same way.
    fileprivate static var withoutTrials: Self {
        [
            .repeatsRead, .neverWaitsForRoom, .silenced, .executing, .asking, .dropsOutput, .awaitsReplicas,
            .hasWaitingReads, .inReserve,
        ]
    }
}
