import Commands
import Hooks
import Keyspace
import Reactor
import Scripting
import Wire

// EXEC: takes the keys, has the commands executed, lets the keys go.
extension CoreState {
    /// EXEC, the short way if there is one; nil if not.
    mutating func beginExec(_ slot: Int) -> Progress? {
        guard let transaction = connections[slot].transaction, !transaction.hasErrors else { return nil }
        if connections[slot].flags.contains(.tracking) {
            sendInvalidationsBeforeReply(to: connections[slot].socket)
            // They may have taken it over a limit.
            if connections[slot].flags.contains(.closing) { return .stopAfter }
        }
        let staysHere = hasLostPermissions(slot, for: transaction)
        let cores = staysHere ? nil : coresToExecute(transaction)
        let mayGoNow = cores.map { mayExecute(on: $0, slot) } ?? connections[slot].order.isEmpty
        guard mayGoNow else { return stopUntilAnswered(slot) }
        if cluster.isOn, let progress = checkSlot(slot, of: transaction) { return progress }
        if !isPrimaryLink(slot), let progress = admit(slot, transaction) { return progress }
        if conditions.contains(.synchronous), transaction.mayWrite, let progress = holdReplyForReplicas(slot)
        {
            return progress
        }
        if transaction.runsScripts, !staysHere, !isPrimaryLink(slot) { return execInPlace(slot, transaction) }
        return cores.map { execDivided(slot, transaction, on: $0) }
    }

    /// Admits a transaction as a whole. Nil if it may go on.
    private mutating func admit(_ slot: Int, _ transaction: Transaction) -> Progress? {
        var demand = demand(transaction.flags)
        var needs: CommandFlags = []
        if pause.isActive || isOverMemory || snapshots.isWalking {
            if transaction.runsScripts { needs = self.needs(ofScriptsIn: transaction.commands.body) }
            let writes =
                needs.union(transaction.flags).contains(.write) || transaction.pausesAsWrite && pause.isTimed
            if isPausable(slot, .exec) { demand.pausesAs = writes ? .write : .readonly }
            if transaction.needsMemory { needs.insert(.denyOOM) }
            if !needs.isEmpty, isOverMemory { demand.bytesOverLimit = transaction.commands.body.bytes.count }
        }
        let admission = admit(demand)
        transaction.lacksMemory = if case .lacksMemory = admission { true } else { false }
        // A script without a shebang line runs on a full node, and is refused only when it adds data.
        if transaction.lacksMemory, !needs.contains(.denyOOM) { return nil }
        return report(admission, to: slot, .exec)
    }

    /// EXEC
    mutating func exec(_ slot: Int) -> Progress {
        guard connections[slot].flags.contains(.inTransaction),
            let transaction = connections[slot].transaction
        else {
            connections[slot].reply.error(Refusal.execWithoutMulti)
            return .goOn
        }
        connections[slot].flags.remove(.inTransaction)
        if transaction.hasErrors {
            forgetTransaction(slot)
            connections[slot].reply.error(Refusal.discarded)
            return .goOn
        }
        if transaction.runsScripts, !transaction.wantsAllKeys {
            chooseShards(of: transaction, for: transaction.commands.body)
        }
        let request = keysToHold(transaction)
        let call = MultiCall(
            executing: transaction, request: request, origin: id, asker: connections[slot].socket, ticket: 0,
            version: .v2, parts: partsToHold(transaction, request), now: now)
        transaction.stage = .holding(call)
        launch(call, isDirect: call.parts.count == 1 && !transaction.runsScripts && !transaction.wantsAllKeys)
        block(slot: slot)
        if !transaction.runsScripts {
            // The replies to MULTI and the queued commands leave in one send with that to EXEC.
            transaction.ticket = connections[slot].order.await(isWanted: false)
            connections[slot].flags.insert(.awaitsAnswers)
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
        for request in requests.requests {
            let arguments = requests.arguments(of: request)
            let indices = request.command.keyIndices(in: arguments)
            for index in indices { keys.append(arguments[index]) }
        }
    }

    private func partsToHold(_ transaction: Transaction, _ request: RequestCopy) -> [MultiPart] {
        let holdsShards = transaction.wantsAllKeys || transaction.runsScripts
        let whole = holdsShards ? transaction.shards.members(coreCount: coreCount) : []
        var parts = whole.map { MultiPart(core: $0, keyIndices: nil) }
        if whole.count == coreCount { return parts }
        var indices: [Int: [Int]] = [:]
        for index in request.ranges.indices {
            indices[owner(of: request.arguments[index]).index, default: []].append(index)
        }
        for core in whole { indices[core.index] = nil }
        parts += indices.sorted { $0.key < $1.key }.map {
            MultiPart(core: CoreID($0.key), keyIndices: $0.value)
        }
        // Commands without keys: somebody has to say that all is well.
        return parts.isEmpty ? [MultiPart(core: id, keyIndices: [])] : parts
    }

    /// All keys are held, and nobody else can touch them.
    mutating func beginExecuting(_ call: MultiCall) {
        guard let transaction = call.transaction else { return }
        if transaction === scripting.stepHolder { return exclusive.stage = .locked(until: nil) }
        if let (request, copy) = transaction.script.take() {
            runScript(request, copy.arguments, under: transaction, repliesAtOnce: false)
            return
        }
        let slot = Int(call.asker.slot)
        guard isCurrent(call.asker) else { return letGo(transaction) }
        if let ticket = transaction.ticket.take() { fulfil(call.asker, ticket: ticket, with: RawSpan()) }
        if connections[slot].flags.contains(.tracking) { sendInvalidationsBeforeReply(to: call.asker) }
        // Gone before anything was done: nothing is.
        guard !connections[slot].flags.contains(.closing) else { return letGo(transaction) }
        let start = beginReply(slot: slot)
        if call.parts.contains(where: \.hasChanged) {
            transaction.writeAbort(to: &connections[slot].reply)
            connections[slot].transaction = nil
            letGo(transaction)
            showExec(slot)
        } else {
            connections[slot].reply.array(transaction.count)
            connections[slot].flags.insert(.executing)
            // What the client has sent since has to wait: it is put aside, not moved.
            swap(&transaction.later, &connections[slot].carry)
            connections[slot].carry = transaction.commandsToCarry()
        }
        endReply(slot: slot, since: start)
        unblock(call.asker)
    }

    /// Whatever a connection runs while it executes belongs to its transaction.
    /// - Returns: what time it is for everybody else; nil if the connection executes none.
    @inline(__always)
    mutating func stopTimeIfExecuting(_ slot: Int) -> UnixMillis? {
        guard connections[slot].flags.contains(.executing), let transaction = connections[slot].transaction
        else { return nil }
        silenceIfLeaving(slot)
        return stopTime(at: transaction.time)
    }

    /// Who has had itself closed by a command of its transaction hears nothing of those behind it.
    mutating func silenceIfLeaving(_ slot: Int) {
        if connections[slot].flags.contains(.closingAfterExecuting) {
            connections[slot].flags.insert(.replyOff)
        }
    }

    /// The last command has been dispatched.
    /// - Parameter isInPlace: the commands never entered the connection's carry.
    mutating func endExecuting(_ slot: Int, isInPlace: Bool = false) -> Progress {
        // Requests to one core each are executed before it hears that the keys are free. But a block needs all effects.
        let mustWait =
            connections[slot].flags.contains(anyOf: .spread)
            || connections[slot].transaction?.call?.hasBlock == true
        guard connections[slot].order.isEmpty || !mustWait else {
            return stopUntilAnswered(slot)
        }
        guard let transaction = connections[slot].transaction else {
            preconditionFailure("a transaction is executed that there is not")
        }
        letGo(transaction, isOnlyHere: isInPlace)
        showExec(slot)
        if connections[slot].flags.contains(.staleUser) { refreshUser(slot, awaitsReply: true) }
        let flags = connections[slot].flags
        connections[slot].flags.subtract([.executing, .closingAfterExecuting, .lostWhileExecuting])
        connections[slot].passSilence()
        sendDeferredMessages(of: slot)
        if flags.contains(.lostWhileExecuting) {
            requestClose(connections[slot].socket)
        } else if flags.contains(.closingAfterExecuting) {
            closeAfterReply(slot: slot)
        } else if isInPlace {
            connections[slot].transaction = nil
            outbox.recycle(transaction.commands)
            return .goOn
        } else {
            // With what it carried before: `takeLater`.
            goOn(slot: slot)
        }
        return .stopAfter
    }

    /// A transaction is over, and the connection goes on: what it carried before comes before what has come since.
    mutating func takeLater(_ slot: Int) {
        guard let transaction = connections[slot].transaction else { return }
        if exchange(&transaction.isInterrupted, with: false) {
            swap(&transaction.later, &connections[slot].carry)
        }
        guard case .over = transaction.stage else { return }
        connections[slot].transaction = nil
        swap(&transaction.later, &connections[slot].carry)
        var since = ByteBuffer()
        let start = transaction.later.moveOut(to: &since)
        if since.count > start { connections[slot].carry.append(since.bytes.from(start)) }
    }

    /// Its keys are free, on all cores.
    mutating func letGo(_ transaction: Transaction, isOnlyHere: Bool = false) {
        guard let call = transaction.call else { return }
        transaction.stage = .over
        let guest = call.transaction === transaction ? nil : exclusive.guest.map { connections[$0].socket }
        // The reply to scripts that have only read must not wait for an AOF that may be failing.
        if transaction.flags.contains(.write) || transaction.hasScriptWritten {
            noteWrite(of: guest ?? call.asker)
        }
        guard guest == nil else { return leaveAsGuest() }
        publishBlock(of: call)
        if call.isWrite { node.multiWrites.end(on: id) }
        if isOnlyHere { advance(call, .release) } else { tell(call, .release) }
    }
}
