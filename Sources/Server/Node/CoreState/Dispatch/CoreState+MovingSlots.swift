import Cluster
import ClusterProtocol
import Commands
import Hooks
import Wire

// While a slot moves key by key, a key that is missing here may be on the other node. So work runs only if all keys that it depends on
// are here: those of a command, a transaction and its watches, a script's calls, and a woken client.
extension CoreState {
    /// On the slot's core, right before a call with `checksKeys` would execute: the error to give instead.
    @inline(never)
    mutating func redirection(of call: borrowing Call, usesOtherPort: Bool) -> String? {
        var keys = NeededKeys()
        note(call.command, call.arguments, in: &keys)
        let first = call.command.slotKeyIndices(in: call.arguments)[0]
        var request = RoutingTable.Request(slot: Int(Slot.of(key: call.arguments[first]).rawValue))
        request.isWrite = base.commands.profile(of: call.command).flags.contains(.write)
        // The call has been admitted with what its connection had said.
        (request.isAsking, request.acceptsReplica) = (true, true)
        request.isOnCorePort = call.flags.contains(.redirectsToCore)
        request.usesOtherPort = usesOtherPort
        return redirection(of: request, keys: keys)
    }

    func note(_ command: CommandID, _ arguments: Arguments, in keys: inout NeededKeys) {
        for index in command.slotKeyIndices(in: arguments) { keys.names.insert(arguments[index].copied()) }
        if command.readsUndeclaredKeys(arguments) { keys.hasUnknown = true }
    }

    private mutating func redirection(of request: RoutingTable.Request, keys: NeededKeys) -> String? {
        refreshRoutes()
        var present = 0
        for key in keys.names where own.hasKey(key.span.raw, base) { present += 1 }
        let missing = keys.names.count - present + (keys.hasUnknown ? 1 : 0)
        return cluster.routes.table.redirection(of: request, present: present, missing: missing)
    }

    // MARK: Transactions

    /// WATCH begins only if its keys are here. One that leaves afterwards is noticed by EXEC.
    mutating func watch(
        _ index: ConnectionIndex, _ call: borrowing Call, checkedBy owner: CoreID,
        _ decision: Pipeline.Decision
    ) -> Progress {
        let (copy, client, database) = (
            RequestCopy(call.arguments), clients.connections[index].socket, call.database
        )
        let flags: CallFlags = clients.connections[index].flags.contains(.corePort) ? .redirectsToCore : []
        let usesOtherPort = clients.usesOtherPort(index, base)
        return askAllCores(for: index, only: [owner]) { state -> [String] in
            let call = Call(
                .watch, copy.arguments, hash: .none, database: database, now: state.base.now, flags: flags)
            return state.redirection(of: call, usesOtherPort: usesOtherPort).map { [$0] } ?? []
        } finish: { state, answers, reply in
            if let error = answers.joined().first { return reply.error(error) }
            if state.clients.isCurrent(client) {
                let call = Call(.watch, copy.arguments, hash: .none, database: database, now: state.base.now)
                state.beginWatches(client.index, call, decision, isBehind: false)
            }
            reply.ok()
        }
    }

    /// Adds the watched keys of the transaction's slot to those that must be here. False if a key of another slot is watched that
    /// may have changed on another node.
    func noteWatches(of transaction: Transaction, in slot: Slot?, _ keys: inout NeededKeys?) -> Bool {
        var areServed = true
        for watch in transaction.watched.watches {
            watch.forEachKey { key in
                let own = Slot.of(key: key)
                guard own != slot else {
                    keys?.names.insert(key.copied())
                    return
                }
                var request = RoutingTable.Request(slot: Int(own.rawValue))
                request.acceptsReplica = true
                if cluster.routes.table.verdict(on: request) != .serve { areServed = false }
            }
        }
        return areServed
    }

    /// On each core that holds keys of a transaction: whether it is redirected instead of executed.
    mutating func isRedirected(_ transaction: Transaction) -> Bool {
        guard let check = transaction.routing.check,
            base.owner(of: Slot(UInt16(check.request.slot))) == base.id
        else {
            return false
        }
        transaction.redirect = redirection(of: check.request, keys: check.keys)
        return transaction.redirect != nil
    }

    // MARK: Scripts

    /// Whether a call of a script in a moving slot may use its keys. A key stays safe once it has been found, because the script holds it.
    mutating func hasKeys(for command: CommandID, _ words: Arguments, of run: inout RunningScript) -> Bool {
        var needed = NeededKeys()
        if command != .spublish { note(command, words, in: &needed) }
        guard !needed.hasUnknown else { return false }
        for key in needed.names where !run.foundKeys.contains(key) && Slot.of(key: key.span.raw) == run.slot {
            let owner = base.owner(of: key.span.raw)
            guard owner == base.id || lending.isHolding && lending.loans[owner] != nil,
                withShard(of: owner, { $0.own.hasKey(key.span.raw, $0.base) })
            else { return false }
            run.foundKeys.insert(key)
        }
        return true
    }

    // MARK: Blocked clients

    /// The error for a client that a write has woken, if one of its keys is not here.
    mutating func refusal(ofWoken call: borrowing Call) -> String? {
        guard cluster.isOn, case let slot = Slot.of(key: call.arguments[call.keyIndices[0]]),
            cluster.routes.table.isMoving(Int(slot.rawValue))
        else { return nil }
        guard let error = redirection(of: call, usesOtherPort: false) else { return nil }
        // Without any of their keys the others go on waiting, but XREADGROUP would say that its group is gone.
        return error == RoutingTable.tryAgain || call.command == .xreadgroup ? RoutingTable.tryAgain : nil
    }
}
