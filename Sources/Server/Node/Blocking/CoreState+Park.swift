import BasicContainers
import ClusterProtocol
import Commands
import Hooks
import Keyspace
import Reactor
import Synchronization
import Wire

// A blocking command on its client's core: the first attempt, the wait, and its end.
extension CoreState {
    /// Whether a request may block: not inside a transaction or a script, nor in the primary's stream.
    func mayBlock(_ call: borrowing Call, _ profile: CommandProfile) -> Bool {
        profile.flags.contains(.blocking) && call.flags.isDisjoint(with: [.holdsKeys, .replays, .mayBlock])
            && call.command.blocks(call.arguments)
    }

    /// Runs the command once, as any other; the connection's next request waits for the outcome.
    /// - Parameter checkedOwner: in a slot that is being moved, the core that checks whether the keys are still here.
    mutating func attempt(
        _ index: ConnectionIndex, _ plain: borrowing Call, _ profile: CommandProfile,
        checkedOwner: CoreID? = nil
    ) -> Progress {
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let call = Call(
            plain.command, plain.arguments, hash: plain.hash, database: plain.database, now: plain.now,
            flags: plain.flags.union(.mayBlock), stringLengthMax: tuning.parserLimits.maxBulkLength,
            databaseCount: tuning.databases, random: plain.random)
        let wantsReply = connections[index].flags.isDisjoint(with: .silenced)
        // The outcome must be seen even if the client wants no reply.
        let silence = connections[index].flags.intersection(.silenced)
        connections[index].flags.subtract(silence)
        let start = beginReply(index)
        _ = checkedOwner.map { hop(index, call, to: $0) } ?? routeMany(index, call, profile)
        connections[index].flags.formUnion(silence)
        if !wantsReply { connections[index].passSilence() }
        let isAnswered = connections[index].order.isEmpty
        let wait = connections[index].reply.takeWait()
        if !wantsReply { connections[index].reply.buffer.truncate(to: start) }
        if isAnswered, wait == nil { return .goOn }
        let attempt = Waiter.Attempt(call, wantsReply: wantsReply)
        if let wait {
            park(index, attempt, wait)
        } else {
            blocking.attempts[connections[index].socket] = attempt
            block(index, for: .firstAttempt)
        }
        return .stopAfter
    }

    /// Another core has answered the first attempt, with a reply or with what it waits for.
    @inline(never)
    mutating func concludeAttempt(_ socket: SocketID, ticket: UInt32, with reply: RawSpan, or wait: Wait?) {
        guard let attempt = blocking.attempts.removeValue(forKey: socket) else { return }
        connections[socket.index].wait = .earlierReplies
        fulfil(socket, ticket: ticket, with: attempt.wantsReply ? reply : RawSpan())
        guard let wait else { return unblock(socket) }
        park(socket.index, attempt, wait)
        enforceLimits(socket.index)
    }

    private mutating func park(_ index: ConnectionIndex, _ attempt: Waiter.Attempt, _ wait: Wait) {
        guard !connections[index].isLeaving else { return }
        var cores: [CoreID] = []
        for key in wait.keys where cores.count < coreCount {
            let core = owner(of: attempt.request.arguments[key])
            if !cores.contains(core) { cores.append(core) }
        }
        let waiter = Waiter(
            attempt, wait, socket: connections[index].socket, descriptor: connections[index].descriptor,
            database: connections[index].database, version: connections[index].reply.version,
            account: connections[index].account, origin: id, cores: cores, at: instant)
        if blocking.waiters.isEmpty { blocking.wasReplica = replication.isReplica }
        blocking.waiters[waiter.socket] = waiter
        node.waiterCount.value.add(1, ordering: .relaxed)
        active.insert(.blocking)
        if waiter.deadline != nil { blocking.timed.insert(waiter, at: placeAmongTimed(waiter)) }
        for core in cores { if core == id { enqueue(waiter) } else { tell(core) { $0.enqueue(waiter) } } }
        block(index, for: .keys)
        if let error = obstacle(to: waiter) { endWait(of: waiter.socket, .error(error)) }
    }

    /// Where a waiter stands, or would stand, in `blocking.timed`.
    private func placeAmongTimed(_ waiter: Waiter) -> Int {
        func rank(_ waiter: Waiter) -> (UInt64, UInt64) { (waiter.deadline?.nanoseconds ?? 0, waiter.number) }
        var (low, high) = (0, blocking.timed.count)
        while low < high {
            let middle = (low + high) / 2
            if rank(blocking.timed[middle]) > rank(waiter) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    // MARK: The end of a wait

    /// Ends a client's wait, unless its command is being served at this moment. False if it has none.
    @discardableResult
    mutating func endWait(of socket: SocketID, _ ending: Waiter.Ending) -> Bool {
        guard let waiter = blocking.waiters[socket] else { return false }
        if waiter.end() {
            finishWait(waiter, ending)
        } else if blocking.endings[socket] == nil {
            blocking.endings[socket] = ending
        }
        return true
    }

    /// The connection is being closed.
    mutating func abandonWait(of socket: SocketID) {
        guard connections[socket.index].wait == .firstAttempt || connections[socket.index].wait == .keys
        else { return }
        blocking.attempts[socket] = nil
        endWait(of: socket, .clientLeft)
    }

    mutating func finishWait(_ waiter: Waiter, _ ending: Waiter.Ending) {
        var reply = ReplyWriter(version: waiter.version)
        switch ending {
        case .timeout: reply.nullArray()
        case .error(let text):
            reply.error(text)
            statistics.noteError(reply: reply.buffer.bytes)
        case .clientLeft: if isCurrent(waiter.socket) { closeAfterReply(waiter.socket.index) }
        }
        finishWait(waiter, reply: reply.buffer.bytes, servedBy: nil)
    }

    /// Replies to the client and takes its waiter out of the queues; the core that served it has done so itself.
    mutating func finishWait(_ waiter: Waiter, reply: RawSpan, servedBy server: CoreID?) {
        if blocking.waiters.removeValue(forKey: waiter.socket) != nil {
            node.waiterCount.value.subtract(1, ordering: .relaxed)
        }
        blocking.endings[waiter.socket] = nil
        let place = placeAmongTimed(waiter)
        if place < blocking.timed.count, blocking.timed[place] === waiter { blocking.timed.remove(at: place) }
        for core in waiter.cores where core != server {
            if core == id { dequeue(waiter) } else { tell(core, isQuiet: true) { $0.dequeue(waiter) } }
        }
        guard isCurrent(waiter.socket) else { return }
        let index = waiter.socket.index
        if server != nil, waiter.isWrite { noteWrite(index) }
        let request = waiter.request
        if server != nil {
            tracker(of: index)?.awaitReply(toServed: waiter.command, request.arguments, after: waiter.wait)
        }
        let ticket = connections[index].order.await(isWanted: waiter.wantsReply)
        fulfil(waiter.socket, ticket: ticket, with: reply)
        sendDeferredMessages(of: index)
        unblock(waiter.socket)
    }

    /// Whether some core is running the connection's blocked command. What that publishes may come here before its reply.
    @inline(__always)
    func isBeingServed(_ index: ConnectionIndex) -> Bool {
        connections[index].wait == .keys
            && blocking.waiters[connections[index].socket]?.isClaimed == true
    }

    /// Once a turn while anybody waits: time-outs, and waits that this node can no longer serve.
    @inline(never)
    mutating func lookAfterWaiters() {
        if instant >= waiterQueues.nextSweep {
            waiterQueues.nextSweep = instant.advanced(byMillis: 1000)
            shard.awaited.noteWriteToAll()
        }
        serveDeferredWaiters()
        while let waiter = blocking.timed.last, let deadline = waiter.deadline, deadline <= instant {
            blocking.timed.removeLast()
            endWait(of: waiter.socket, .timeout)
        }
        let routesVersion = UInt64(cluster.routes.version)
        if isStopping || blocking.wasReplica != replication.isReplica
            || blocking.routesVersion != routesVersion
        {
            for waiter in blocking.waiters.values.sorted(by: { $0.number < $1.number }) {
                if isStopping { endWait(of: waiter.socket, .clientLeft) }
                if let error = obstacle(to: waiter) { endWait(of: waiter.socket, .error(error)) }
            }
            (blocking.wasReplica, blocking.routesVersion) = (replication.isReplica, routesVersion)
        }
    }

    /// The error that ends a wait because the user has lost a permission, or the node its slot or its role.
    private mutating func obstacle(to waiter: Waiter) -> String? {
        guard isCurrent(waiter.socket) else { return nil }
        if let error = revocation(of: waiter) { return error }
        if cluster.isOn {
            let copy = waiter.request
            let slot = Slot.of(key: copy.arguments[waiter.wait.keys.lowerBound])
            var request = request(waiter.socket.index, slot, isWrite: waiter.isWrite)
            request.isAsking = true
            if case .refuse(let error) = cluster.routes.table.verdict(on: request) { return error }
        }
        if waiter.isWrite, let refusal = regions.writeRefusal { return refusal }
        let isDemoted =
            replication.isReplica
            && (!blocking.wasReplica || waiter.isWrite && tuning.replication.isReadOnly)
        return isDemoted ? "UNBLOCKED this node has become a replica" : nil
    }

    /// When `lookAfterWaiters` has work next.
    var waitersDeadline: Instant? {
        if shard.awaited.hasWritten { return .past }
        let sweep = waiterQueues.queued.isEmpty ? nil : waiterQueues.nextSweep
        let retry = waiterQueues.deferred.isEmpty ? sweep : instant.advanced(byMillis: 5)
        guard let deadline = blocking.timed.last?.deadline else { return retry }
        return min(deadline, retry ?? deadline)
    }
}

extension CoreState {
    /// CLIENT UNBLOCK client-id [TIMEOUT | ERROR]
    mutating func clientUnblock(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let count = call.arguments.count
        let isError = count == 4 && call.arguments[3].spells("error")
        guard count <= 4 else {
            connections[index].reply.error(
                "ERR unknown subcommand or wrong number of arguments for '", quoting: call.arguments[1],
                "'. Try CLIENT HELP.")
            return .goOn
        }
        guard count == 3 || isError || call.arguments[3].spells("timeout") else {
            connections[index].reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
            return .goOn
        }
        guard let client = Decimal.parse(call.arguments[2]) else {
            connections[index].reply.error("ERR value is not an integer or out of range")
            return .goOn
        }
        let ending: Waiter.Ending =
            isError ? .error("UNBLOCKED client unblocked via CLIENT UNBLOCK") : .timeout
        return askAllCores(for: index) { state in
            state.unblockClient(client, ending)
        } finish: { _, answers, reply in
            reply.integer(answers.contains(true) ? 1 : 0)
        }
    }

    private mutating func unblockClient(_ client: Int64, _ ending: Waiter.Ending) -> Bool {
        for index in connections.indices
        where connections[index].id == client && connections[index].waitsOpenEnded {
            return cancelWait(of: index, ending)
        }
        return false
    }
}
