import Commands
import Hooks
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
        if let waiting = waitForReplies(index) { return waiting }
        let call = Call(
            plain.command, plain.arguments, hash: plain.hash, database: plain.database, now: plain.now,
            flags: plain.flags.union(.mayBlock), stringLengthMax: base.tuning.parserLimits.maxBulkLength,
            databaseCount: base.tuning.databases, random: plain.random)
        let silence = clients.connections[index].suspendSilence()
        let wantsReply = silence.isEmpty
        let start = clients.beginReply(index)
        if let checkedOwner {
            hopChecked(index, call, to: checkedOwner)
        } else {
            _ = routeMany(index, call, profile)
        }
        clients.connections[index].restoreSilence(silence)
        let isAnswered = clients.connections[index].order.isEmpty
        let wait = clients.connections[index].reply.takeWait()
        if !wantsReply { clients.connections[index].reply.buffer.truncate(to: start) }
        if isAnswered, wait == nil { return .goOn }
        let attempt = Waiter.Attempt(call, wantsReply: wantsReply)
        if let wait {
            base.takeBackBlockingCall(of: call.command)
            park(index, attempt, (wait, RequestCopy(call.arguments)))
        } else {
            blocking.attempts[clients.connections[index].socket] = attempt
            block(index, for: .firstAttempt)
        }
        return .stopAfter
    }

    /// Another core has answered the first attempt, with a reply or with what it waits for.
    @inline(never)
    mutating func concludeAttempt(
        _ socket: SocketID, ticket: UInt32, with reply: RawSpan, or blocked: Waiter.Blocked?
    ) {
        guard let attempt = blocking.attempts.removeValue(forKey: socket) else { return }
        clients.connections[socket.index].awaitOnlyReplies()
        fulfil(socket, ticket: ticket, with: attempt.wantsReply ? reply : RawSpan())
        guard let blocked else { return clients.unblock(socket) }
        park(socket.index, attempt, blocked)
        enforceLimits(socket.index)
    }

    private mutating func park(_ index: ConnectionIndex, _ attempt: Waiter.Attempt, _ blocked: Waiter.Blocked)
    {
        guard !clients.connections[index].isLeaving else { return }
        var cores: [CoreID] = []
        for key in blocked.wait.keys where cores.count < base.coreCount {
            let core = base.owner(of: blocked.request.arguments[key])
            if !cores.contains(core) { cores.append(core) }
        }
        let waiter = Waiter(
            attempt, blocked, socket: clients.connections[index].socket,
            descriptor: clients.connections[index].descriptor,
            database: clients.connections[index].database, version: clients.connections[index].reply.version,
            account: clients.connections[index].account, origin: base.id, cores: cores, at: base.instant)
        if blocking.waiters.isEmpty { blocking.wasReplica = replication.isReplica }
        blocking.waiters[waiter.socket] = waiter
        base.active.insert(.blocking)
        if waiter.deadline != nil { blocking.timed.insert(waiter, at: placeAmongTimed(waiter)) }
        for core in cores {
            if core == base.id {
                own.enqueue(waiter, &base)
            } else {
                base.tell(core) { $0.own.enqueue(waiter, &$0.base) }
            }
        }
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

    /// A waiter that is still preparing comes here again after each step.
    mutating func endWaitIfOverdue(_ waiter: Waiter) {
        guard let deadline = waiter.deadline, deadline <= base.instant,
            blocking.waiters[waiter.socket] === waiter,
            !waiter.isPreparing.load(ordering: .relaxed)
        else { return }
        endWait(of: waiter.socket, .timeout)
    }

    /// The connection is being closed.
    mutating func abandonWait(of socket: SocketID) {
        guard
            clients.connections[socket.index].wait == .firstAttempt
                || clients.connections[socket.index].wait == .keys
        else { return }
        blocking.attempts[socket] = nil
        endWait(of: socket, .clientLeft)
    }

    mutating func finishWait(_ waiter: Waiter, _ ending: Waiter.Ending) {
        var reply = ReplyWriter(version: waiter.version)
        switch ending {
        case .timeout: reply.nullArray()
        case .error(let text): reply.error(text)
        case .clientLeft: if clients.isCurrent(waiter.socket) { clients.closeAfterReply(waiter.socket.index) }
        }
        finishWait(waiter, reply: reply.buffer.bytes, servedBy: nil)
    }

    /// Replies to the client and takes its waiter out of the queues; the core that served it has done so itself.
    mutating func finishWait(_ waiter: Waiter, reply: RawSpan, servedBy server: CoreID?) {
        blocking.waiters[waiter.socket] = nil
        blocking.endings[waiter.socket] = nil
        if reply.byteCount > 0 {
            // An error stands in for a reply that nobody wants.
            let isDropped = !waiter.wantsReply && server != nil
            base.noteEndOfWait(
                of: waiter.command, reply: reply.extracting(first: isDropped ? 0 : reply.byteCount))
        }
        let place = placeAmongTimed(waiter)
        if place < blocking.timed.count, blocking.timed[place] === waiter { blocking.timed.remove(at: place) }
        for core in waiter.cores where core != server {
            if core == base.id {
                own.dequeue(waiter)
            } else {
                base.tell(core, isQuiet: true) { $0.own.dequeue(waiter) }
            }
        }
        guard clients.isCurrent(waiter.socket) else { return }
        let index = waiter.socket.index
        if server != nil, waiter.isWrite { noteWrite(index) }
        let request = waiter.request
        if server != nil {
            tracker(of: index)?.awaitReply(toServed: waiter.command, request.arguments, after: waiter.wait)
        }
        let ticket = clients.connections[index].order.await(isWanted: waiter.wantsReply)
        fulfil(waiter.socket, ticket: ticket, with: reply)
        sendDeferredMessages(of: index)
        clients.unblock(waiter.socket)
    }

    /// Whether some core is running the connection's blocked command. What that publishes may come here before its reply.
    @inline(__always)
    func isBeingServed(_ index: ConnectionIndex) -> Bool {
        clients.connections[index].wait == .keys
            && blocking.waiters[clients.connections[index].socket]?.isClaimed == true
    }

    /// Once a turn while anybody waits: time-outs, and waits that this node can no longer serve.
    @inline(never)
    mutating func lookAfterWaiters() {
        if base.instant >= own.waiterQueues.nextSweep {
            own.waiterQueues.nextSweep = base.instant.advanced(byMillis: 1000)
            own.shard.awaited.noteWriteToAll()
        }
        serveDeferredWaiters()
        own.publishDebtToWaiters(base)
        while let waiter = blocking.timed.last, let deadline = waiter.deadline, deadline <= base.instant {
            blocking.timed.removeLast()
            endWaitIfOverdue(waiter)
        }
        let routesVersion = UInt64(cluster.routes.version)
        if base.isStopping || blocking.wasReplica != replication.isReplica
            || blocking.routesVersion != routesVersion
        {
            for waiter in blocking.waiters.values.sorted(by: { $0.number < $1.number }) {
                if base.isStopping { endWait(of: waiter.socket, .clientLeft) }
                if let error = obstacle(to: waiter) { endWait(of: waiter.socket, .error(error)) }
            }
            (blocking.wasReplica, blocking.routesVersion) = (replication.isReplica, routesVersion)
        }
    }

    /// The error that ends a wait because the user has lost a permission, or the node its slot or its role.
    private mutating func obstacle(to waiter: Waiter) -> String? {
        guard clients.isCurrent(waiter.socket) else { return nil }
        if let error = clients.revocation(of: waiter, base) { return error }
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
            && (!blocking.wasReplica || waiter.isWrite && base.tuning.replication.isReadOnly)
        return isDemoted ? "UNBLOCKED this node has become a replica" : nil
    }

    /// When `lookAfterWaiters` has work next.
    var waitersDeadline: Instant? {
        if own.shard.awaited.hasWritten { return .past }
        let sweep = own.waiterQueues.queued.isEmpty ? nil : own.waiterQueues.nextSweep
        let retry = own.waiterQueues.deferred.isEmpty ? sweep : base.instant.advanced(byMillis: 5)
        guard let deadline = blocking.timed.last?.deadline else { return retry }
        return min(deadline, retry ?? deadline)
    }
}

extension CoreState {
    package mutating func unblockClient(_ client: Int64, _ ending: Waiter.Ending) -> Bool {
        for index in clients.connections.indices
        where clients.connections[index].id == client && clients.connections[index].waitsOpenEnded {
            return cancelWait(of: index, ending)
        }
        return false
    }
}
