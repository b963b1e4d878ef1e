import Admin
import Commands
import Hooks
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
        case .clientID: connections[index].reply.integer(Int(connections[index].id))
        case .clientSetName, .clientSetInfo:
            guard let label = ClientLabel(call.arguments, reply: &connections[index].reply) else { break }
            setLabel(label, of: index)
            connections[index].reply.ok()
        case .clientGetName:
            let name = connections[index].identity?.name ?? []
            if name.isEmpty {
                connections[index].reply.null()
            } else {
                connections[index].reply.bulk(name.span.raw)
            }
        case .clientCapa:
            if SmallCommands.namesRedirect(call.arguments) {
                connections[index].flags.insert(.followsRedirects)
            }
            connections[index].reply.ok()
        case .clientImportSource: return clientImportSource(index, call)
        case .clientReply: clientReply(index, call)
        case .clientNoEvict: switchFlag(index, call, .noEvict)
        case .clientNoTouch: switchFlag(index, call, .noTouch)
        case .clientGetRedir, .clientTrackingInfo: return performTracking(index, command, call)
        default: CommandReply.help(of: .client, reply: &connections[index].reply)
        }
        return .goOn
    }

    private mutating func clientPause(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard let request = ClientPause(call.arguments, at: pauseTime, reply: &connections[index].reply)
        else {
            return .goOn
        }
        // Inside EXEC the client holds keys, so waiting for all writes would deadlock.
        return changeAllCores(index, settlesWrites: !connections[index].flags.contains(.executing)) { state in
            state.pause.begin(request.holdsOnlyWrites ? .writes : .everything, until: request.until)
            state.active.insert(.pause)
            state.shard.keepsExpired = true
        }
    }

    /// Replaces the whole identity: Swift 6.3 leaks the old value of `connections[index].identity?.name = new`.
    mutating func setLabel(_ label: ClientLabel, of index: ConnectionIndex) {
        var identity = connections[index].identity ?? ConnectionIdentity()
        switch label {
        case .name(let word): identity.name = word
        case .libraryName(let word): identity.libraryName = word
        case .libraryVersion(let word): identity.libraryVersion = word
        }
        connections[index].identity = identity
    }

    /// Makes room for what a client says of itself.
    mutating func identify(_ index: ConnectionIndex) {
        if connections[index].identity == nil { connections[index].identity = ConnectionIdentity() }
    }

    /// CLIENT REPLY ON | OFF | SKIP. Only ON has a reply; SKIP also takes away that of the next command.
    private mutating func clientReply(_ index: ConnectionIndex, _ call: borrowing Call) {
        let mode = call.arguments[2]
        if mode.spells("on") {
            if connections[index].afterExec == .stays {
                connections[index].flags.subtract([.replyOff, .replySkipThis])
            }
            connections[index].reply.ok()
        } else if mode.spells("off") {
            connections[index].flags.insert(.replyOff)
        } else if mode.spells("skip") {
            if !connections[index].flags.contains(.replyOff) {
                connections[index].flags.insert(.replySkipNext)
            }
        } else {
            connections[index].reply.syntaxError()
        }
    }

    /// CLIENT IMPORT-SOURCE ON | OFF | LEASE milliseconds. LEASE answers whether the node was in import mode.
    private mutating func clientImportSource(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let (mode, isLease) = (call.arguments[2], call.arguments[2].spells("lease"))
        if call.arguments.count != (isLease ? 4 : 3) {
            connections[index].reply.error("ERR wrong number of arguments for 'client|import-source' command")
        } else if !isLease, !mode.spells("on") {
            switchFlag(index, call, .importSource)
        } else if !isLease, !replication.importMode.isOn {
            connections[index].reply.error("ERR Server is not in import mode")
        } else if connections[index].flags.contains(.restricted), !user(of: index).mayRun(.configSet) {
            // Its writes pass the limits on sizes, as a primary's do.
            connections[index].reply.error("NOPERM only a user who may run CONFIG SET can import")
        } else if node.region != nil || memory.groups.isInUse, !isLease || !call.arguments[3].spells("0") {
            connections[index].reply.error(
                "ERR a node of a region, or with limits for key groups, takes no import source")
        } else if !isLease {
            switchFlag(index, call, .importSource)
        } else if let millis = Decimal.parse(call.arguments[3]),
            (0...ImportMode.leaseMillisMax).contains(millis)
        {
            return askAllCores(for: index) { state -> Bool in
                let wasOn = state.replication.importMode.isOn
                state.replication.importMode.lease(millis: millis, at: state.instant)
                state.updateReplicationConditions()
                return wasOn
            } finish: { _, answers, reply in
                reply.integer(answers.contains(false) ? 0 : 1)
            }
        } else {
            connections[index].reply.error(
                "ERR the lease must be from 0 to \(ImportMode.leaseMillisMax) milliseconds")
        }
        return .goOn
    }

    /// CLIENT NO-EVICT, CLIENT NO-TOUCH: ON | OFF
    private mutating func switchFlag(
        _ index: ConnectionIndex, _ call: borrowing Call, _ flag: Connection.Flags
    ) {
        let mode = call.arguments[2]
        if mode.spells("on") {
            connections[index].flags.insert(flag)
        } else if mode.spells("off") {
            connections[index].flags.remove(flag)
        } else {
            return connections[index].reply.syntaxError()
        }
        connections[index].reply.ok()
    }
}
