import Buffers
import Commands
import Hooks
import MemoryBudget
import Reactor

// EXEC: takes the keys, has the commands executed, lets the keys go.
extension CoreState {
    /// EXEC, the short way if there is one; nil if not.
    mutating func beginExec(_ index: ConnectionIndex) -> Progress? {
        guard let transaction = clients.connections[index].transaction, !transaction.hasErrors else {
            return nil
        }
        if clients.connections[index].flags.contains(.tracking) {
            sendInvalidationsBeforeReply(to: clients.connections[index].socket)
            // They may have taken it over a limit.
            if clients.connections[index].flags.contains(.closing) { return .stopAfter }
        }
        // First, since a transaction in a moving slot has to be a step.
        if cluster.isOn, let progress = checkSlot(index, of: transaction) { return progress }
        let staysHere = clients.hasLostPermissions(index, for: transaction, base)
        let ordersEvents = transaction.writes && isHeard() && transaction.soleCore == nil && base.mayLendShard
        let isDivisible = !staysHere && !ordersEvents && isDivisible(transaction)
        let borrowed = staysHere || !lending.isHolding ? nil : shardsOnLoan(for: transaction, of: index)
        let decision =
            !isDivisible
            ? schedule(index, .allReplies) : borrowed == nil ? schedule(transaction, of: index) : .runHere
        guard decision != .wait else { return stopUntilAnswered(index) }
        if !clients.isPrimaryLink(index), let progress = admit(index, transaction) { return progress }
        if transaction.changesNode, !isChangingNode(index) { return beginNodeChange(index, transaction) }
        if base.conditions.contains(.synchronous), transaction.mayWrite,
            let progress = holdReplyForReplicas(index)
        {
            return progress
        }
        if let borrowed { return execInPlace(index, transaction, on: borrowed, areHere: true) }
        let facts = ExecPlan.Facts(
            isDivisible: isDivisible, runsScripts: transaction.runsScripts,
            needsChecks: staysHere || transaction.changesNode,
            isFromPrimary: clients.isPrimaryLink(index), isLong: transaction.count >= max(16, base.coreCount))
        switch ExecPlan.choose(facts) {
        case .underLocks: return nil
        case .onBorrowedShards: return execInPlace(index, transaction)
        case .byCost:
            guard
                let shards = base.shardsWorthBorrowing(
                    for: transaction.commands.body, inAnyCase: ordersEvents)
            else { return nil }
            return execInPlace(index, transaction, on: shards)
        case .divided:
            execDivided(index, transaction, decision)
            return .goOn
        }
    }

    /// Admits a transaction as a whole. Nil if it may go on.
    private mutating func admit(_ index: ConnectionIndex, _ transaction: Transaction) -> Progress? {
        var demand = demand(transaction.flags)
        if clients.connections[index].flags.contains(.regionLink) {
            demand.refusal = regionRefusal(index, queued: transaction.commands.body)
        }
        var needs: CommandFlags = []
        if pause.isActive || own.isOverMemory(base) || snapshots.isWalking {
            if transaction.runsScripts { needs = self.needs(ofScriptsIn: transaction.commands.body) }
            let writes =
                needs.union(transaction.flags).contains(.write) || transaction.pausesAsWrite && pause.isTimed
            if clients.isPausable(index, .exec) { demand.pausesAs = writes ? .write : .readonly }
            if transaction.needsMemory { needs.insert(.denyOOM) }
            if !needs.isEmpty || transaction.grows, own.isOverMemory(base) {
                var write = PendingWrite(.request, bytes: transaction.commands.body.requests.byteCount)
                write.groups = own.groupsWritten(
                    by: 0..<transaction.count, in: transaction.commands.body, base)
                (write.isRefusable, write.isExcused) = (!needs.isEmpty, hasRoomForLink(index))
                demand.write = write
            }
            (demand.sender, demand.mayWriteAnyGroup) = (index, transaction.runsScripts || transaction.grows)
        }
        noteSituation(
            "a group is full at EXEC", if: own.shard.isGroupStrained && demand.write?.groups.isEmpty == false)
        let admission = admit(demand)
        if let waiting = waitForReplies(index, before: admission) { return waiting }
        transaction.lacksMemory =
            if case .lacksMemory(let refusal) = admission { refusal.limit == .all } else { false }
        // A script without a shebang line runs on a full node, and is refused only when it adds data.
        if transaction.lacksMemory, !needs.contains(.denyOOM) { return nil }
        return report(admission, to: index, .exec)
    }

    /// EXEC
    mutating func exec(_ index: ConnectionIndex) -> Progress {
        guard clients.connections[index].flags.contains(.inTransaction),
            let transaction = clients.connections[index].transaction
        else {
            clients.connections[index].reply.error(Refusal.execWithoutMulti)
            return .goOn
        }
        clients.connections[index].endQueuing()
        if transaction.hasErrors {
            forgetTransaction(index)
            clients.connections[index].reply.error(Refusal.discarded)
            return .goOn
        }
        if transaction.runsScripts, !transaction.wantsAllKeys {
            chooseShards(of: transaction, for: transaction.commands.body)
        }
        let request = keysToHold(transaction)
        let hold = HeldLocks(transaction.shards, for: transaction)
        let step = Step(
            .hold(hold), of: request, parts: partsToHold(transaction, request), isWrite: transaction.mayWrite,
            origin: base.id, at: base.now, answering: (clients.connections[index].socket, 0, .v2))
        (hold.step, clients.connections[index].heldLocks) = (step, hold)
        launch(step, isDirect: step.parts.count == 1 && !transaction.runsScripts && !transaction.wantsAllKeys)
        block(index, for: transaction.runsScripts ? .shards : .transactionKeys)
        if !transaction.runsScripts {
            // The replies to MULTI and the queued commands leave in one send with that to EXEC.
            transaction.ticket = clients.connections[index].order.await(isWanted: false)
        }
        return .stopAfter
    }

    /// The keys of its commands, and those watched.
    private func keysToHold(_ transaction: Transaction) -> RequestCopy {
        var keys = KeyList()
        note(transaction.commands.body, in: &keys)
        for watch in transaction.watched.watches { watch.forEachKey { keys.append($0) } }
        return keys.request
    }

    private func note(_ requests: borrowing HopBatch.Body, in keys: inout KeyList) {
        for place in requests.requests.indices {
            let request = requests.requests[place]
            let arguments = requests.arguments(of: request)
            let indices = request.command.keyIndices(in: arguments)
            for index in indices { keys.append(arguments[index]) }
        }
    }

    private func partsToHold(_ transaction: Transaction, _ request: RequestCopy) -> [Part] {
        let holdsShards = transaction.wantsAllKeys || transaction.runsScripts
        let whole = holdsShards ? transaction.shards.members(coreCount: base.coreCount) : []
        var parts = whole.map { Part(core: $0, keyIndices: nil) }
        if whole.count == base.coreCount { return parts }
        var indices: [Int: [Int]] = [:]
        for index in request.ranges.indices {
            indices[base.owner(of: request.arguments[index]).index, default: []].append(index)
        }
        for core in whole { indices[core.index] = nil }
        parts += indices.sorted { $0.key < $1.key }.map {
            Part(core: CoreID($0.key), keyIndices: $0.value)
        }
        // Commands without keys: somebody has to say that all is well.
        return parts.isEmpty ? [Part(core: base.id, keyIndices: [])] : parts
    }

    /// All keys are held, and nobody else can touch them.
    mutating func begin(_ hold: HeldLocks, of step: Step) {
        let busyError = step.busyError
        if let request = hold.script?.request {
            if let busyError { return refuse(request, under: hold, with: busyError) }
            return beginScript(under: hold)
        }
        guard let transaction = hold.transaction else {
            precondition(
                hold === scripting.stepHolder, "shards are held for a script or for an exclusive step")
            return exclusive.stage = .locked(until: nil)
        }
        if let busyError {
            transaction.redirect = Refusal.discarded(busyError)
            own.endWatches(transaction.watched, &base)
        }
        let (client, index) = (step.client.socket, step.client.socket.index)
        guard clients.isCurrent(client) else { return letGo(of: hold) }
        if let ticket = transaction.ticket.take() { fulfil(client, ticket: ticket, with: RawSpan()) }
        if clients.connections[index].flags.contains(.tracking) { sendInvalidationsBeforeReply(to: client) }
        // Gone before anything was done: nothing is.
        guard !clients.connections[index].isLeaving else { return letGo(of: hold) }
        let start = clients.beginReply(index)
        if step.stage.outcome != .done {
            transaction.writeAbort(to: &clients.connections[index].reply)
            clients.connections[index].detachTransaction()
            letGo(of: hold)
            showExec(index)
        } else {
            clients.connections[index].reply.array(transaction.count)
            clients.connections[index].beginExecuting()
        }
        endReply(index, since: start)
        clients.unblock(client)
    }

    /// Executes the queued commands from the next one on, until the connection has to wait. What it has sent since stays in its query buffer.
    /// - Parameter isInPlace: EXEC itself is being executed, and has got its keys without a message.
    mutating func continueExecuting(_ index: ConnectionIndex, isInPlace: Bool = false) -> Progress {
        // The script client executes too, but its script says when.
        guard let transaction = clients.connections[index].transaction,
            let hold = clients.connections[index].heldLocks
        else {
            return .stopAfter
        }
        base.statistics.cyclesMark = Cycles.now()
        let stopped = base.clock.stop(at: hold.time)
        let isDone = executeQueued(transaction.commands.body, of: transaction, index, mayYield: !isInPlace)
        base.clock.resume(stopped)
        guard isDone else {
            clients.goOn(index)
            return .stopAfter
        }
        // Requests to one core each are executed before it hears that the keys are free. But a block needs all effects.
        let isAnswered = clients.connections[index].order.isEmpty
        guard
            isAnswered
                || clients.connections[index].pipeline.keepsOrderOfMail
                    && hold.step?.hasBlock != true
        else {
            _ = stopUntilAnswered(index)
            return .stopAfter
        }
        letGo(of: hold, isOnlyHere: isInPlace && isAnswered)
        base.outbox.recycle(transaction.commands)
        return endExecuting(index, goesOn: isInPlace && isAnswered)
    }

    /// False if the connection has to wait.
    private mutating func executeQueued(
        _ queued: borrowing HopBatch.Body, of transaction: Transaction, _ index: ConnectionIndex,
        mayYield: Bool
    ) -> Bool {
        while clients.connections[index].flags.isDisjoint(with: .waiting) {
            guard transaction.executed < queued.requests.count else { return true }
            clients.silenceIfLeaving(index)
            let next = queued.requests[transaction.executed]
            let request = PendingRequest(
                connection: index, base: 0, length: next.length, firstRange: 0,
                rangeCount: next.argumentCount, command: next.command, hash: next.hash)
            guard execute(request, queued.arguments(of: next)) != .stopBefore else { return false }
            transaction.executed += 1
            if mayYield, transaction.executed % 256 == 0, !base.slice.takeMore(at: Cycles.now()) {
                clients.putOff(index, &base)
            }
        }
        return false
    }

    /// - Parameter goesOn: the connection's next request may follow at once.
    private mutating func endExecuting(_ index: ConnectionIndex, goesOn: Bool) -> Progress {
        showExec(index)
        if clients.connections[index].flags.contains(.staleUser) { refreshUser(index, awaitsReply: true) }
        let ending = clients.connections[index].endExecuting()
        sendDeferredMessages(of: index)
        if ending == .closes {
            requestClose(clients.connections[index].socket)
        } else if ending == .closesAfterReply {
            clients.closeAfterReply(index)
        } else if goesOn {
            return .goOn
        } else {
            clients.goOn(index)
        }
        return .stopAfter
    }

    /// Frees the keys, on all cores. Those of an exclusive step stay locked until that ends.
    mutating func letGo(of hold: HeldLocks, isOnlyHere: Bool = false) {
        guard let step = hold.step.take() else { return }
        let visitor =
            step.work.heldLocks === hold ? nil : exclusive.activeClient.map { clients.connections[$0].socket }
        // The reply to scripts that have only read must not wait for an AOF that may be failing.
        if hold.transaction?.flags.contains(.write) == true || hold.hasScriptWritten {
            noteWrite(of: visitor ?? step.client.socket)
        }
        guard visitor == nil else { return leaveExclusiveStep() }
        publishBlock(of: step)
        if step.isWrite { base.node.multiWrites.end(on: base.id) }
        letGo(of: step, isOnlyHere: isOnlyHere)
    }
}
