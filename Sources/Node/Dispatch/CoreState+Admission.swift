import Commands
import Statistics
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
            && (mustRefuse(flags, command) || regionRefusal(slot, command, flags, arguments) != nil)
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

    /// While the data is loaded, and after a failed snapshot: what may not run then.
    private func mustRefuse(_ flags: CommandFlags, _ command: CommandID) -> Bool {
        if conditions.contains(.busyScript), !flags.contains(.allowBusy) { return true }
        // A primary that stalls during a full sync must not keep its replica from being redirected.
        if conditions.contains(.fullSync), command == .replicaof || command == .slaveof { return false }
        if conditions.contains(.loading), !flags.contains(.loading) { return true }
        if replicationRefusal(of: flags) != nil { return true }
        if conditions.contains(.cannotLog), flags.contains(.write) { return true }
        return conditions.contains(.cannotPersist) && (flags.contains(.write) || command == .ping)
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
            return removeOverwrittenItem(slot, command, arguments) ?? refuse(slot, command, profile)
        }
        let keys = command.keyIndices(in: arguments).count
        return switch makeRoom(for: EvictionWork.bytesBrought(byteCount: arguments.byteCount, keys: keys)) {
        case .made: nil
        case .none: removeOverwrittenItem(slot, command, arguments) ?? refuse(slot, command, profile)
        case .later: postpone(slot)
        }
    }

    /// Says why a request may not run; of a container it is the subcommand that is refused.
    mutating func refuse(
        _ slot: Int, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments
    ) -> Progress {
        if let flags = flags(of: command, profile, arguments),
            connections[slot].flags.contains(.authenticated),
            !mustRefuse(flags, command), let refusal = regionRefusal(slot, command, flags, arguments)
        {
            return reject(slot, StatIndex(command)) { $0.error(refusal) }
        }
        guard command.isContainer, let subcommand = CommandTable.namedSubcommand(of: command, arguments)
        else {
            return refuse(slot, command, profile)
        }
        return refuse(slot, command, CommandTable.spec(of: subcommand).flags, StatIndex(subcommand))
    }

    /// Says why.
    mutating func refuse(_ slot: Int, _ command: CommandID, _ profile: CommandProfile) -> Progress {
        refuse(slot, command, profile.flags, StatIndex(command))
    }

    private mutating func refuse(
        _ slot: Int, _ command: CommandID, _ commandFlags: CommandFlags, _ index: StatIndex
    ) -> Progress {
        let flags = connections[slot].flags
        if conditions.contains(.busyScript), flags.contains(.authenticated), command != .exec,
            !commandFlags.contains(.allowBusy)
        {
            return yieldToScript(slot, index)
        }
        if flags.contains(.authenticated), !flags.contains(.monitor), !conditions.contains(.loading),
            conditions.contains(.cannotLog), commandFlags.contains(.write)
        {
            let text = "MISCONF Errors writing to the AOF file: \(errorName(logRefusal))"
            return reject(slot, index) {
                $0.error(command == .exec ? Refusal.discarded(text) : text)
            }
        }
        let reason =
            if !flags.contains(.authenticated) {
                Refusal.mustAuthenticate
            } else if flags.contains(.monitor) {
                Refusal.monitorsOnly
            } else if conditions.contains(.loading), !commandFlags.contains(.loading) {
                Refusal.loading
            } else if let refusal = replicationRefusal(of: commandFlags) {
                refusal
            } else if commandFlags.contains(.denyOOM), isOverMemory || !conditions.contains(.cannotPersist) {
                Refusal.outOfMemory
            } else {
                Refusal.cannotPersist
            }
        guard command != .exec else {
            return reject(slot, StatIndex(.exec)) { $0.error(Refusal.discarded("\(reason)")) }
        }
        return reject(slot, index) { $0.error(reason) }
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
