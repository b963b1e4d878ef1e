import Admin
import CacheTables
import Commands
import Hooks
import Node
import Replication
import Wire

extension CoreState {
    /// CLIENT: connections seen from outside. What concerns others asks all cores.
    mutating func performClient(_ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        switch command {
        case .clientList: return clientList(index, call)
        case .clientKill: return clientKill(index, call)
        case .clientPause: return clientPause(index, call)
        case .clientUnpause: return changeAllCores(index) { $0.endPause() }
        case .clientInfo: return clientInfo(index)
        case .clientID: clients.connections[index].reply.integer(Int(clients.connections[index].id))
        case .clientSetName, .clientSetInfo:
            guard let label = ClientLabel(call.arguments, reply: &clients.connections[index].reply) else {
                break
            }
            setLabel(label, of: index)
            clients.connections[index].reply.ok()
        case .clientGetName:
            let name = clients.connections[index].identity?.name ?? []
            if name.isEmpty {
                clients.connections[index].reply.null()
            } else {
                clients.connections[index].reply.bulk(name.span.raw)
            }
        case .clientCapa:
            if SmallCommands.namesRedirect(call.arguments) {
                clients.connections[index].choose(.followsRedirects)
            }
            clients.connections[index].reply.ok()
        case .clientImportSource: return clientImportSource(index, call)
        case .clientReply: clientReply(index, call)
        case .clientNoEvict: switchOption(index, call, .noEvict)
        case .clientNoTouch: switchOption(index, call, .noTouch)
        case .clientGetRedir, .clientTrackingInfo: return performTracking(index, command, call)
        default: CommandReply.help(of: .client, reply: &clients.connections[index].reply)
        }
        return .goOn
    }

    private mutating func clientPause(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard
            let request = ClientPause(call.arguments, at: pauseTime, reply: &clients.connections[index].reply)
        else {
            return .goOn
        }
        // Inside EXEC the client holds keys, so waiting for all writes would deadlock.
        return changeAllCores(index, settlesWrites: !clients.connections[index].flags.contains(.executing)) {
            state in
            state.pause.begin(request.holdsOnlyWrites ? .writes : .everything, until: request.until)
            state.base.active.insert(.pause)
            state.own.shard.keepsExpired = true
        }
    }

    /// Replaces the whole identity: Swift 6.3 leaks the old value of `connections[index].identity?.name = new`.
    mutating func setLabel(_ label: ClientLabel, of index: ConnectionIndex) {
        var identity = clients.connections[index].identity ?? ConnectionIdentity()
        switch label {
        case .name(let word): identity.name = word
        case .libraryName(let word): identity.libraryName = word
        case .libraryVersion(let word): identity.libraryVersion = word
        }
        clients.connections[index].identity = identity
    }

    /// CLIENT REPLY ON | OFF | SKIP. Only ON has a reply; SKIP also takes away that of the next command.
    private mutating func clientReply(_ index: ConnectionIndex, _ call: borrowing Call) {
        let mode = call.arguments[2]
        if mode.spells("on") {
            clients.connections[index].chooseReplies(.on)
            clients.connections[index].reply.ok()
        } else if mode.spells("off") {
            clients.connections[index].chooseReplies(.off)
        } else if mode.spells("skip") {
            clients.connections[index].chooseReplies(.skip)
        } else {
            clients.connections[index].reply.syntaxError()
        }
    }

    /// CLIENT IMPORT-SOURCE ON | OFF | LEASE milliseconds. LEASE answers whether the node was in import mode.
    private mutating func clientImportSource(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let (mode, isLease) = (call.arguments[2], call.arguments[2].spells("lease"))
        if call.arguments.count != (isLease ? 4 : 3) {
            clients.connections[index].reply.error(
                "ERR wrong number of arguments for 'client|import-source' command")
        } else if !isLease, !mode.spells("on") {
            switchOption(index, call, .importSource)
        } else if !isLease, !replication.importMode.isOn {
            clients.connections[index].reply.error("ERR Server is not in import mode")
        } else if clients.connections[index].flags.contains(.restricted),
            !clients.user(of: index, base).mayRun(.configSet)
        {
            // Its writes pass the limits on sizes, as a primary's do.
            clients.connections[index].reply.error("NOPERM only a user who may run CONFIG SET can import")
        } else if base.node.region != nil || own.memory.groups.isInUse,
            !isLease || !call.arguments[3].spells("0")
        {
            clients.connections[index].reply.error(
                "ERR a node of a region, or with limits for key groups, takes no import source")
        } else if !isLease {
            switchOption(index, call, .importSource)
        } else if let millis = Decimal.parse(call.arguments[3]),
            (0...ImportMode.leaseMillisMax).contains(millis)
        {
            return askAllCores(for: index) { state -> Bool in
                let wasOn = state.replication.importMode.isOn
                state.replication.importMode.lease(millis: millis, at: state.base.instant)
                state.updateReplicationConditions()
                return wasOn
            } finish: { _, answers, reply in
                reply.integer(answers.contains(false) ? 0 : 1)
            }
        } else {
            clients.connections[index].reply.error(
                "ERR the lease must be from 0 to \(ImportMode.leaseMillisMax) milliseconds")
        }
        return .goOn
    }

    /// CLIENT NO-EVICT, CLIENT NO-TOUCH: ON | OFF
    private mutating func switchOption(
        _ index: ConnectionIndex, _ call: borrowing Call, _ option: Connection.Option
    ) {
        let mode = call.arguments[2]
        guard mode.spells("on") || mode.spells("off") else {
            return clients.connections[index].reply.syntaxError()
        }
        clients.connections[index].choose(option, mode.spells("on"))
        clients.connections[index].reply.ok()
    }

    /// CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO
    mutating func performTracking(_ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        let client = clients.connections[index].socket
        let change = caching.perform(
            command, call.arguments, of: client, reply: &clients.connections[index].reply)
        guard let change else { return .goOn }
        guard let options = change.options, options.redirect != 0 else {
            setTracking(change.options, target: nil, of: index)
            clients.connections[index].reply.ok()
            return .goOn
        }
        guard base.node.placement.beginSearch() else { return clients.postpone(index) }
        return askAllCores(for: index) {
            $0.addresses(ofClient: UInt64(options.redirect))
        } finish: { state, found, reply in
            state.base.node.placement.endSearch()
            guard let target = found.joined().first else {
                return reply.error(TrackingOptions.missingTarget.text)
            }
            if state.clients.isCurrent(client) { state.setTracking(options, target: target, of: index) }
            reply.ok()
        }
    }

    private mutating func addresses(ofClient wanted: UInt64) -> [ClientAddress] {
        for index in clients.connections.indices
        where clients.connections[index].id == wanted && clients.connections[index].flags.contains(.open)
            && clients.connections[index].flags.isDisjoint(with: [.closing, .replicationLink, .memcached])
        {
            clients.connections[index].bindToCore()
            return [ClientAddress(clients.connections[index].socket, on: base.id)]
        }
        return []
    }

    /// CLIENT UNBLOCK client-id [TIMEOUT | ERROR]
    mutating func clientUnblock(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let count = call.arguments.count
        let isError = count == 4 && call.arguments[3].spells("error")
        guard count <= 4 else {
            clients.connections[index].reply.error(
                "ERR unknown subcommand or wrong number of arguments for '", quoting: call.arguments[1],
                "'. Try CLIENT HELP.")
            return .goOn
        }
        guard count == 3 || isError || call.arguments[3].spells("timeout") else {
            clients.connections[index].reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
            return .goOn
        }
        guard let client = Decimal.parse(call.arguments[2]) else {
            clients.connections[index].reply.error("ERR value is not an integer or out of range")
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
}
