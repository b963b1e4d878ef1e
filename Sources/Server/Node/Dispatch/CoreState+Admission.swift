import Commands
import Hooks
import MemoryBudget
import Service
import Keyspace
import Reactor
import Wire

extension CoreState {
    /// Whether the command may not run for this connection now: not authenticated, for example. Memory is another matter.
    @inline(__always)
    mutating func mustRefuse(
        _ slot: Int, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments
    ) -> Bool {
        let standing = connections[slot].flags.intersection([.authenticated, .monitor])
        if standing == .authenticated, conditions.isEmpty { return false }
        return mustRefuse(slot, command, profile, arguments, to: standing)
    }

    @inline(never)
    private func mustRefuse(
        _ slot: Int, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments,
        to standing: Connection.Flags
    ) -> Bool {
        if standing == .authenticated, lacksOnlyNeedlessReplicas(slot, command, arguments) { return false }
        guard !isPrimaryLink(slot), let flags = flags(of: command, profile, arguments) else { return false }
        if standing != .authenticated, mustRefuse(flags, to: standing) { return true }
        return !conditions.isEmpty && !connections[slot].flags.contains(.executing)
            && (obstacle(to: command, flags) != nil || regionRefusal(slot, command, flags, arguments) != nil)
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

    /// What refuses a client's command, with the two exceptions that its flags do not express.
    private func obstacle(to command: CommandID, _ flags: CommandFlags) -> Obstacle? {
        // A primary that stalls during a full sync must not keep its replica from being redirected.
        let redirects = conditions.contains(.fullSync) && (command == .replicaof || command == .slaveof)
        if let obstacle = conditions.obstacle(to: redirects ? flags.union(.loading) : flags) {
            return obstacle
        }
        // As in Redis, so that health checks notice.
        return command == .ping && conditions.contains(.cannotPersist) ? .cannotPersist : nil
    }

    /// The error reply for an obstacle. Nil while a script is not overdue yet: the request then waits for the next turn.
    func error(for obstacle: Obstacle) -> String? {
        switch obstacle {
        case .busyScript: node.scripting.running.busyError
        case .loading: "\(Refusal.loading)"
        case .cannotLog: "MISCONF Errors writing to the AOF file: \(errorName(logRefusal))"
        case .readOnlyReplica: "READONLY You can't write against a read only replica."
        case .lacksReplicas: "NOREPLICAS Not enough good replicas to write."
        case .staleReplica: "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
        case .cannotPersist: "\(Refusal.cannotPersist)"
        }
    }

    /// Whether the node's state or its region's role refuses work with these flags.
    func refuses(_ flags: CommandFlags) -> Bool {
        conditions.obstacle(to: flags) != nil || flags.contains(.write) && regions.writeRefusal != nil
    }

    /// The error reply for such work; nil if it is not refused, or only has to wait for a script.
    func refusal(of flags: CommandFlags) -> String? {
        if let obstacle = conditions.obstacle(to: flags) { return error(for: obstacle) }
        return flags.contains(.write) ? regions.writeRefusal : nil
    }

    private func mustRefuse(_ flags: CommandFlags, to standing: Connection.Flags) -> Bool {
        if !standing.contains(.authenticated) { return !flags.contains(.noAuth) }
        return !flags.isDisjoint(with: [.readonly, .write])
    }

    /// The shards use more than `maxmemory`. The other cores' share is as of the start of the turn.
    @inline(__always)
    var isOverMemory: Bool {
        tuning.maxMemory > 0 && pressure.isOver
    }

    /// The node is above its limit, or would be with the value that a request brings.
    @inline(__always)
    func isOverMemory(with arguments: Arguments) -> Bool {
        isOverMemory || arguments.bytes.byteCount > Self.largeBytes && isTooLarge(arguments)
    }

    /// Smaller values are let in to the last.
    private static var largeBytes: Int { 64 << 10 }

    /// Where nothing is evicted, a value that does not fit would keep all later writes out.
    @inline(never)
    private func isTooLarge(_ arguments: Arguments) -> Bool {
        guard tuning.maxMemory > 0, tuning.eviction.policy == .noEviction else { return false }
        let bytes = arguments.byteCount
        return bytes > Self.largeBytes && pressure.used + bytes > tuning.maxMemory
    }

    /// The node is above its limit: what becomes of a write for which there is no room now; nil if there is.
    @inline(never)
    mutating func lacksRoom(
        _ slot: Int, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments
    ) -> Progress? {
        // A transaction has been let in as a whole. And what has to wait because of CLIENT PAUSE is looked at again afterwards.
        if connections[slot].flags.contains(.executing) || pause.isTimed { return nil }
        // A container's profile has the flags of all its subcommands.
        if command.isContainer, flags(of: command, profile, arguments)?.contains(.denyOOM) != true {
            return nil
        }
        if isTooLarge(arguments) {
            return removeOverwrittenItem(slot, command, arguments) ?? refuseForMemory(slot, command)
        }
        let keys = command.keyIndices(in: arguments).count
        return switch makeRoom(for: WriteCost.bytesBrought(byteCount: arguments.byteCount, keys: keys)) {
        case .made: nil
        case .none: removeOverwrittenItem(slot, command, arguments) ?? refuseForMemory(slot, command)
        case .later: postpone(slot)
        }
    }

    /// Says why a request may not run; of a container it is the subcommand that is refused.
    mutating func refuse(
        _ slot: Int, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments
    ) -> Progress {
        let subcommand =
            command.isContainer && arguments.count > 1
            ? CommandTable.namedSubcommand(of: command, arguments) : nil
        let flags = subcommand.map { CommandTable.spec(of: $0).flags } ?? profile.flags
        let error: String? =
            if !connections[slot].flags.contains(.authenticated) {
                "\(Refusal.mustAuthenticate)"
            } else if connections[slot].flags.contains(.monitor),
                mustRefuse(flags, to: [.authenticated, .monitor])
            {
                "\(Refusal.monitorsOnly)"
            } else if let obstacle = obstacle(to: command, flags) {
                // As in Redis, a lack of memory is named before a failed snapshot.
                obstacle == .cannotPersist && flags.contains(.denyOOM) && isOverMemory && !mayEvict
                    ? "\(Refusal.outOfMemory)" : self.error(for: obstacle)
            } else {
                regionRefusal(slot, command, flags, arguments)
            }
        return refuse(slot, subcommand.map { StatIndex($0) } ?? StatIndex(command), with: error)
    }

    mutating func refuseForMemory(_ slot: Int, _ command: CommandID) -> Progress {
        refuse(slot, StatIndex(command), with: "\(Refusal.outOfMemory)")
    }

    /// Replies with a refusal; without one, the request is tried again in the next turn. A refused EXEC ends its transaction.
    mutating func refuse(_ slot: Int, _ index: StatIndex, with error: String?) -> Progress {
        guard let error else { return postpone(slot) }
        guard index == StatIndex(.exec) else { return reject(slot, index) { $0.error(error) } }
        forgetTransaction(slot)
        return reject(slot, index) { $0.error(Refusal.discarded(error)) }
    }

    /// An empty line, or a request of no words: nothing but what CLIENT REPLY SKIP silences.
    mutating func passEmpty(_ slot: Int) -> Progress {
        if connections[slot].flags.contains(.replicaLink) { noteSignOfLife(on: connections[slot].socket) }
        if connections[slot].flags.contains(anyOf: .silenced) { connections[slot].passSilence() }
        return .goOn
    }

    /// There is no such command.
    mutating func rejectUnknown(_ slot: Int, _ arguments: Arguments) -> Progress {
        // A browser lured into posting here speaks HTTP: none of its lines may run as a command.
        if arguments[0].spells("post") || arguments[0].spells("host:") {
            requestClose(connections[slot].socket)
            return .stopAfter
        }
        let start = beginReply(slot: slot)
        CommandTable.unknownCommand(arguments, reply: &connections[slot].reply)
        connections[slot].lastCommand = .unknown
        noteError(slot: slot, at: start)
        endReply(slot: slot, since: start)
        return .goOn
    }

    /// The command takes another number of arguments.
    mutating func rejectCount(_ slot: Int, _ command: CommandID) -> Progress {
        // As in Redis: whoever gets EXEC wrong has nothing to execute any more, and watches nothing.
        if command == .exec { forgetTransaction(slot) }
        return reject(slot, StatIndex(command)) {
            CommandTable.wrongArgumentCount(CommandTable.spec(of: command), reply: &$0)
        }
    }

    /// Whether the request names a subcommand that is none or has another number of arguments; if so, says so.
    mutating func refusesSubcommand(_ slot: Int, _ call: borrowing Call) -> Bool {
        let start = beginReply(slot: slot)
        guard case .refused = CommandTable.resolve(call.arguments, reply: &connections[slot].reply) else {
            return false
        }
        noteRefused(slot, call)
        noteError(slot: slot, at: start)
        endReply(slot: slot, since: start)
        return true
    }

    /// Answers with an error instead of executing.
    mutating func reject(
        _ slot: Int, _ index: StatIndex, _ write: (inout ReplyWriter) -> Void
    ) -> Progress {
        let start = beginReply(slot: slot)
        write(&connections[slot].reply)
        connections[slot].lastCommand = index
        if index != .unknown { statistics.byCommand[Int(index.rawValue)].rejected += 1 }
        noteError(slot: slot, at: start)
        endReply(slot: slot, since: start)
        return .goOn
    }
}
