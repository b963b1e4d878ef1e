import Buffers
import Commands
import Hooks
import MemoryBudget

// A wave on its origin.
//
// The problem: MGET, MSET and transactions of such commands must be atomic, but locks would cost them two more round trips.
// The rule: each owner gets its share in the turn's batch, and the fence gives all shares one place and one time.
extension CoreState {
    /// - Parameter permit: nil for the share of a step.
    @inline(__always)
    private mutating func lane(to core: CoreID, _ permit: Pipeline.Permit?) -> Outbox.Lane {
        if let permit { base.outbox.lane(to: core, permit) } else { base.outbox.stepLane(of: core) }
    }

    /// Whether the shards may run their shares of a write without locks. Only a step can be refused with BUSY on all cores at once, and
    /// a region stamps each write in a step of its own.
    var dividesWrites: Bool {
        base.node.scripting.running.isEmpty && (base.mayFormBlocks || !own.expectsJournal)
    }

    // MARK: Commands

    /// Sends a command that divides by key or by shard in the turn's wave.
    mutating func joinWave(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, _ permit: Pipeline.Permit
    ) {
        assert(
            permit.isFenced != call.flags.contains(.holdsKeys), "a fence or locks keep the shares together")
        let account = clients.replyAccount(index, base)
        let client = (
            clients.connections[index].socket, clients.awaitPlace(index, for: call),
            clients.connections[index].reply.version
        )
        if profile.flags.contains(.write) { base.statistics.counters.multiShardCalls &+= 1 }
        divide(call, profile, for: client, account: account, permit)
    }

    /// Gives each core that has keys of a command its share.
    /// - Parameter permit: nil if the shares are the parts of a step.
    mutating func divide(
        _ call: borrowing Call, _ profile: CommandProfile, for client: Step.Client, account: OutputAccount?,
        _ permit: Pipeline.Permit?
    ) {
        let (isWrite, isStep) = (profile.flags.contains(.write), permit == nil)
        let wave = beginRequest(client, isTransaction: false, isWrite: isWrite, permit)
        let command = Int32(ordering.waves[wave].commands.count)
        var request = HopRequest(call, of: .nobody, version: client.version)
        (request.writes, request.isTracked) = (isWrite, caching.tracksHop)
        (request.isAttributed, request.number) = (isStep, base.outbox.takeNumber())
        request.isOutside = isStep && ordering.waves[wave].copies.outside != nil
        splitKeys(of: call, profile)
        for part in ordering.split.cores.indices {
            let core = ordering.split.cores[part]
            if core != base.id, !isStep { base.statistics.counters.hops &+= 1 }
            let lane = lane(to: core, permit)
            let share = ordering.waves[wave].addShare()
            request.asker = .share(client.socket, number: share, command: command, isFirst: part == 0)
            base.outbox.openBatch(in: lane, forWave: wave, timeOfHolders: call.timeOfHolders)
            if request.isOutside { base.outbox[lane].requests.outside = ordering.waves[wave].copies.outside }
            append(part: part, of: call, profile, as: &request, in: lane)
            if !isWrite { base.outbox.chargeLast(in: lane, to: account) }
        }
        ordering.waves[wave].addCommand(call, ordering.split, merge: profile.route.merge, shareOfPart: nil)
        ordering.split.trim()
    }

    /// Appends one part of `ordering.split` to the open batch of a lane.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private mutating func append(
        part: Int, of call: borrowing Call, _ profile: CommandProfile, as request: inout HopRequest,
        in lane: Outbox.Lane
    ) {
        guard ordering.split.isDivided else {
            return base.outbox[lane].requests.append(request, call.arguments)
        }
        let first = ordering.split.firstKeyIndex(of: part)
        request.hash = first == Int(profile.keys.first) ? call.hash : own.shard.hash(call.arguments[first])
        ordering.split.copy(
            part: part, of: call.arguments, step: Int(profile.keys.step), as: request,
            to: &base.outbox[lane].requests)
    }

    /// Returns the number of the wave.
    @inline(__always)
    private mutating func beginRequest(
        _ client: Step.Client, isTransaction: Bool, isWrite: Bool, _ permit: Pipeline.Permit?
    ) -> Int32 {
        let (wave, isFenced) = (ordering.waves.open(isStep: permit == nil), permit?.isFenced == true)
        // The write has been admitted, so a shutdown must wait for it.
        if isWrite, !ordering.waves[wave].hasWrites { base.node.multiWrites.begin(on: base.id) }
        if isWrite || isTransaction, isFenced {
            // Nobody learns of a write across cores before all its records and invalidations are on their way.
            if isWrite, own.writesFormBlocks { base.outbox.writeOrder.needsBlock = true }
            // Only the outbox knows whether a block is open: an earlier write may have begun it, for any reason.
            if base.outbox.writeOrder.needsBlock { base.outbox.makeRoomInBlock(forWave: wave) }
        }
        ordering.waves[wave].begin(for: client, isTransaction: isTransaction, isWrite: isWrite)
        assert(!isFenced || base.office.needsFence, "the permit has asked for the fence")
        if isFenced { base.office.hasTimedWave = true }
        return wave
    }

    // MARK: Transactions

    /// Gives each core one share of a transaction: an EXEC with the commands, or the parts of commands, whose keys that core owns.
    /// - Parameter permit: nil if the shares are the parts of a step.
    mutating func divide(
        _ index: ConnectionIndex, _ transaction: Transaction, _ account: OutputAccount?,
        _ permit: Pipeline.Permit?
    ) {
        let client: Step.Client = (
            clients.connections[index].socket, clients.awaitPlace(index, requestBytes: transaction.usedBytes),
            clients.connections[index].reply.version
        )
        base.statistics.counters.multiShardCalls &+= 1
        let wave = beginRequest(
            client, isTransaction: true, isWrite: transaction.writes, permit)
        var division = exchange(&ordering.execShares, with: ExecShares())
        division.begin(wave: wave, client: client, isWrite: transaction.writes, permit)
        divide(transaction.commands.body, &division, account)
        for (_, lane, exec) in division.shares {
            base.outbox[lane].endExec(at: exec)
            base.outbox[lane].requests[exec].needsMemory = transaction.needsMemory && judgesMemory(of: index)
        }
        ordering.execShares = division
    }

    private mutating func divide(
        _ queued: borrowing HopBatch.Body, _ exec: inout ExecShares,
        _ account: OutputAccount?
    ) {
        for place in queued.requests.indices {
            var request = queued.requests[place]
            request.number = base.outbox.takeNumber()
            let call = queued.call(of: request, at: base.now, base.tuning)
            let profile = base.commands.profile(of: request.command)
            if case .whole(let core) = base.division(of: call, profile).orWhole(on: base.id) {
                let (share, lane) = share(for: CoreID(core), &exec)
                base.outbox[lane].append(request, of: queued)
                base.outbox.changeLast(in: lane) { $0.isServedApart = true }
                base.outbox.chargeLast(in: lane, to: account)
                ordering.waves[exec.wave].addCommand(inShare: share)
                continue
            }
            let command = Int32(ordering.waves[exec.wave].commands.count)
            splitKeys(of: call, profile)
            exec.shareOfPart.removeAll(keepingCapacity: true)
            for part in ordering.split.cores.indices {
                let (share, lane) = share(for: ordering.split.cores[part], &exec)
                let asker = Asker.share(exec.client.socket, number: -1, command: command, isFirst: part == 0)
                var piece = HopRequest(call, of: asker, version: exec.client.version)
                (piece.isServedApart, piece.isTracked, piece.number) = (
                    true, request.isTracked, request.number
                )
                append(part: part, of: call, profile, as: &piece, in: lane)
                base.outbox.chargeLast(in: lane, to: account)
                exec.shareOfPart.append(share)
            }
            ordering.waves[exec.wave].addCommand(
                call, ordering.split, merge: profile.route.merge, shareOfPart: exec.shareOfPart)
            ordering.split.trim()
        }
    }

    /// The transaction's share for a core, which begins with an EXEC.
    private mutating func share(for core: CoreID, _ exec: inout ExecShares)
        -> (number: UInt16, lane: Outbox.Lane)
    {
        if let number = exec.shares.firstIndex(where: { $0.core == core }) {
            return (UInt16(number), exec.shares[number].lane)
        }
        if core != base.id { base.statistics.counters.hops &+= 1 }
        let lane = lane(to: core, exec.permit)
        let asker = Asker.share(
            exec.client.socket, number: ordering.waves[exec.wave].addShare(), command: -1,
            isFirst: exec.shares.isEmpty)
        var request = HopRequest(.exec, of: asker, version: exec.client.version)
        request.writes = exec.isWrite
        base.outbox.openBatch(in: lane, forWave: exec.wave, timeOfHolders: nil)
        exec.shares.append((core, lane, base.outbox[lane].requests.count))
        base.outbox[lane].requests.append(request)
        base.outbox[lane].attach(.exec(count: 0, watched: WatchList()))
        return (UInt16(exec.shares.count - 1), lane)
    }

    // MARK: Replies

    /// Writes and delivers the reply to a divided request, once all of its shares have come back.
    mutating func answer(request number: Int, of wave: Int32) {
        let request = ordering.waves[wave].requests[number]
        let (client, ticket, version) = request.client
        var reply = ordering.borrowWriter(version: version)
        var pinned: [PinnedValue] = []
        ordering.waves[wave].write(number, to: &reply, pinned: &pinned)
        for command in request.commands where request.refusedShare == nil {
            note(ordering.waves[wave].commands[command], of: wave, client)
        }
        if request.isWrite { noteWrite(of: client) }
        // Each share has been within the limit, but all together may not be.
        if reply.buffer.count >= OutputSize.worthChecking || !pinned.isEmpty, !request.isTransaction,
            clients.isCurrent(client), let account = clients.connections[client.index].account,
            !ReplyCharge(account).admit(reply.buffer.count + pinned.byteCount)
        {
            own.endPins(of: exchange(&pinned, with: []), &base)
            reply.buffer.removeAll()
            reply.buffer.append(ReplyCharge.placeholder)
        }
        if reply.buffer.isEmpty {
            repeatLater(request, of: wave)
        } else if pinned.isEmpty {
            fulfil(client, ticket: ticket, with: reply.buffer.bytes)
        } else {
            fulfil(client, ticket: ticket, with: reply.buffer.bytes, pinned: pinned, isSingleRead: false)
        }
        ordering.giveBack(&reply)
    }

    /// Adds a divided command to the logs of slow and large commands. The shards have counted it, but only the origin has all of its
    /// arguments.
    @inline(__always)
    private mutating func note(_ command: Wave.Command, of wave: Int32, _ client: ClientID) {
        guard command.merge != nil else { return }
        let copy = ordering.waves[wave].copies[command.copy]
        guard command.slowCycles > 0 || Int(copy.length) &+ command.replyBytes >= base.tuning.noteworthyBytes
        else {
            return
        }
        var copies = exchange(&ordering.waves[wave].copies, with: RequestBlock())
        noteDone(0, copy.command, copies.arguments(of: copy), command.replyBytes, of: client)
        if command.slowCycles > 0 {
            logSlow(command.slowCycles, copy.command, copies.arguments(of: copy), of: client)
        }
        swap(&copies, &ordering.waves[wave].copies)
    }

    /// A wave keeps all its answers until the slowest core has given its own.
    @inline(never)
    private mutating func countInFlight(wave: Int32) {
        let isKept = clients.flight.isOn && ordering.waves[wave].awaited > 0
        let bytes = isKept ? ordering.waves[wave].answerBytes : 0
        base.node.memory.flight.addReplies(bytes - exchange(&ordering.waves[wave].flightBytes, with: bytes))
    }

    /// Frees a wave for reuse if all of its requests have their replies.
    mutating func recycleIfAnswered(wave: Int32) {
        if ordering.waves[wave].answerBytes >= FlightBudget.allowance { countInFlight(wave: wave) }
        guard ordering.waves[wave].awaited == 0 else { return }
        if ordering.waves[wave].hasWrites { base.node.multiWrites.end(on: base.id) }
        let unused = ordering.waves.recycle(wave)
        if !unused.isEmpty { own.endPins(of: unused, &base) }
    }
}
