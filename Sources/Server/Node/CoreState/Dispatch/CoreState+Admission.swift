import Commands
import Hooks
import MemoryBudget
import Service
import Wire

extension CoreState {
    /// Admits a client's command, to run or to be queued. Nil if it may go on.
    @inline(__always)
    mutating func admit(
        _ index: ConnectionIndex, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments,
        isQueued: Bool = false
    ) -> Progress? {
        let isOverLimit =
            !profile.flags.isDisjoint(with: .addingData)
            ? own.isOverMemory(with: command, arguments, base)
            : isQueued && command.runsScript && own.isOverMemory(base)
                && scripting.code.needs(of: command, arguments).contains(.denyOOM)
        if command == .restorePiece { clients.connections[index].choose(.sendsCopies) }
        if isCopy(index, command) { own.memory.noteCopy(at: base.instant) }
        guard
            isOverLimit || !base.conditions.isEmpty && !clients.isPrimaryLink(index) || pause.isActive
                || snapshots.isWalking
                || clients.connections[index].flags.intersection([.authenticated, .monitor]) != .authenticated
        else { return nil }
        return admit(index, command, profile, arguments, isQueued: isQueued, isOverLimit: isOverLimit)
    }

    @inline(never)
    private mutating func admit(
        _ index: ConnectionIndex, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments,
        isQueued: Bool,
        isOverLimit: Bool
    ) -> Progress? {
        let subcommand =
            command.isContainer && arguments.count > 1
            ? CommandTable.namedSubcommand(of: command, arguments) : nil
        let flags = flags(of: command, profile, arguments)
        let name = subcommand.map { StatIndex($0) } ?? StatIndex(command)
        if let flags, let error = clients.refusalOfClient(index, flags) {
            return refuse(index, name, with: "\(error)")
        }
        // Writes that no pause holds add to a snapshot's backlog too.
        if snapshots.isWalking, profile.flags.contains(.write), !clients.isPausable(index, command) {
            weighHeld()
        }
        // A transaction has been admitted as a whole.
        if clients.connections[index].flags.contains(.executing) { return nil }
        if clients.connections[index].flags.contains(.followsRedirects),
            base.conditions.contains(.readOnlyReplica),
            let flags,
            let error = admin.redirection(
                of: flags, readsHere: clients.connections[index].flags.contains(.readOnly))
        {
            return refuse(index, name, with: error)
        }
        var demand = flags.map { self.demand(of: index, command, $0, arguments) } ?? Demand(flags: .unrefused)
        if isQueued, command.runsScript, !clients.isPrimaryLink(index),
            let declared = scripting.code.declaredFlags(of: command, arguments)
        {
            demand.flags = demand.flags.including(declared)
            demand.refusal = demand.refusal ?? self.demand(declared).refusal
        }
        // In Redis it may write its result into the key.
        if command == .pfcount, pause.isTimed { demand.pausesAs?.insert(.write) }
        if isQueued, profile.flags.contains(.noMulti) || Self.takesAllShards(command) {
            demand.pausesAs = nil
        }
        if isOverLimit, command.runsScript || flags?.isDisjoint(with: .addingData) == false {
            let isImport = cluster.isOn && clients.connections[index].id == cluster.routes.importClient
            var write = own.pendingWrite(
                isImport ? .slot : isCopy(index, command) ? .copy : .request, of: command, arguments,
                keys: (isQueued ? .set : command).keyIndices(in: arguments).count)
            write.isRefusable = command.runsScript || flags?.contains(.denyOOM) == true
            // A merged deletion is a DEL. The sending region bounds their number.
            write.isExcused =
                hasRoomForLink(index) || command == .regionMerge && MergeState.isDeletion(arguments[2])
            write.tooSmallLimit = own.tooSmallLimit(for: command, arguments, base)
            if !clients.isPrimaryLink(index) { (demand.write, demand.sender) = (write, index) }
        }
        var admission = admit(demand)
        if let waiting = waitForReplies(index, before: admission) { return waiting }
        switch admission {
        case .lacksMemory:
            if let progress = runRefusedItem(index, command, arguments) { return progress }
        // As in Redis, a lack of memory is named before a failed snapshot.
        case .refused
        where demand.flags.contains(.denyOOM) && base.tuning.maxMemory > 0 && own.pressure(base).isOver
            && !own.mayEvict(mode)
            && base.conditions.obstacle(to: demand.flags) == .cannotPersist:
            admission = .refused("\(Refusal.outOfMemory)")
        default: break
        }
        return report(admission, to: index, command, as: name)
    }

    /// A command's demand, with the exceptions that its flags do not express.
    private func demand(
        of index: ConnectionIndex, _ command: CommandID, _ flags: CommandFlags, _ arguments: Arguments
    )
        -> Demand
    {
        var demand = Demand(flags: .unrefused, pausesAs: clients.isPausable(index, command) ? flags : nil)
        guard !base.conditions.isEmpty, !clients.isPrimaryLink(index),
            !lacksOnlyNeedlessReplicas(index, command, arguments)
        else { return demand }
        // A primary that stalls during a full sync must not keep its replica from being redirected.
        let redirects = base.conditions.contains(.fullSync) && (command == .replicaof || command == .slaveof)
        demand.flags = redirects ? flags.union(.loading) : flags
        // PING fails as in Redis, so that health checks notice.
        demand.refusal =
            command == .ping && base.conditions.contains(.cannotPersist)
            ? "\(Refusal.cannotPersist)" : regionRefusal(index, command, flags, arguments)
        return demand
    }

    /// What a request may do: of a container its subcommand says so. Nil where it names none that there is, or has the wrong number
    /// of arguments: whoever asks so is told, whatever the circumstances, and does not come again. Clients that introduce themselves
    /// (CLIENT SETINFO) would else not get in.
    func flags(
        of command: CommandID, _ profile: CommandProfile, _ arguments: Arguments
    ) -> CommandFlags? {
        guard command.isContainer, arguments.count > 1 else { return profile.flags }
        return CommandTable.namedSubcommand(of: command, arguments).map { CommandTable.spec(of: $0).flags }
    }

    /// Replies with a refusal. A refused EXEC ends its transaction.
    mutating func refuse(_ connection: ConnectionIndex, _ index: StatIndex, with error: String) -> Progress {
        guard index == StatIndex(.exec) else { return reject(connection, index) { $0.error(error) } }
        forgetTransaction(connection)
        return reject(connection, index) { $0.error(Refusal.discarded(error)) }
    }

    /// An empty line, or a request of no words: nothing but what CLIENT REPLY SKIP silences.
    mutating func passEmpty(_ index: ConnectionIndex) -> Progress {
        if clients.connections[index].flags.contains(.replicaLink) {
            replication.noteSignOfLife(on: clients.connections[index].socket, at: base.instant)
        }
        if clients.connections[index].flags.contains(anyOf: .silenced) {
            clients.connections[index].passSilence()
        }
        return .goOn
    }

    /// There is no such command.
    mutating func rejectUnknown(_ index: ConnectionIndex, _ arguments: Arguments) -> Progress {
        // A browser lured into posting here speaks HTTP: none of its lines may run as a command.
        if arguments[0].spells("post") || arguments[0].spells("host:") {
            requestClose(clients.connections[index].socket)
            return .stopAfter
        }
        let start = clients.beginReply(index)
        CommandTable.unknownCommand(arguments, reply: &clients.connections[index].reply)
        clients.connections[index].lastCommand = .unknown
        clients.noteError(index, at: start, &base)
        endReply(index, since: start)
        return .goOn
    }

    /// The command takes another number of arguments.
    mutating func rejectCount(_ index: ConnectionIndex, _ command: CommandID) -> Progress {
        // As in Redis: whoever gets EXEC wrong has nothing to execute any more, and watches nothing.
        if command == .exec { forgetTransaction(index) }
        return reject(index, StatIndex(command)) {
            CommandTable.wrongArgumentCount(CommandTable.spec(of: command), reply: &$0)
        }
    }

    /// Whether the request names a subcommand that is none or has another number of arguments; if so, says so.
    mutating func refusesSubcommand(_ index: ConnectionIndex, _ call: borrowing Call) -> Bool {
        let start = clients.beginReply(index)
        guard
            case .refused = CommandTable.resolve(
                call.arguments, of: call.command, reply: &clients.connections[index].reply)
        else {
            return false
        }
        clients.noteRefused(index, call, &base)
        clients.noteError(index, at: start, &base)
        endReply(index, since: start)
        return true
    }

    /// Answers with an error instead of executing.
    mutating func reject(
        _ connection: ConnectionIndex, _ index: StatIndex, _ write: (inout ReplyWriter) -> Void
    ) -> Progress {
        let start = clients.beginReply(connection)
        write(&clients.connections[connection].reply)
        clients.connections[connection].lastCommand = index
        if index != .unknown { base.statistics.byCommand[Int(index.rawValue)].rejected += 1 }
        clients.noteError(connection, at: start, &base)
        endReply(connection, since: start)
        return .goOn
    }
}
