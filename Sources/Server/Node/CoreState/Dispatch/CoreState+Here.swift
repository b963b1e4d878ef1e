import Admin
import Commands
import Hooks
import Service

extension CoreState {
    /// Commands of the connection and the server: answered by the core that holds the connection, some of them
    /// after asking all cores.
    mutating func performHere(
        _ connection: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    ) -> Progress {
        if call.command == .publish || call.command == .spublish { return publishMessage(connection, call) }
        if call.command.runsScript { return beginScript(connection, call) }
        if !call.command.isPipelinedWithData(call.arguments), administrationMustWait(connection, call) {
            return stopUntilAnswered(connection)
        }
        if call.command == .script, clients.isPrimaryLink(connection) {
            // A `FlushRecord`: a replica applies no other.
            return controlPlane.runCommand(connection, .mcflush, call, on: &self)
        }
        if call.command == .cluster, clients.isPrimaryLink(connection) { return flushSlot(connection, call) }
        let start = clients.beginReply(connection)
        var progress = Progress.goOn
        var index = StatIndex(call.command)
        let waitingBefore = control.clientCount
        switch CommandTable.resolve(
            call.arguments, of: call.command, reply: &clients.connections[connection].reply)
        {
        case .refused:
            clients.noteRefused(connection, call, &base)
            clients.noteError(connection, at: start, &base)
            endReply(connection, since: start)
            return .goOn
        case .subcommand(_, .memoryUsage): return memoryUsage(connection, call)
        case .subcommand(_, .clusterFlushSlot)
        where cluster.isOn && base.node.region == nil
            && !clients.connections[connection].flags.contains(.executing):
            return flushSlot(connection, call)
        case .subcommand(_, let subcommand):
            index = StatIndex(subcommand)
            clients.connections[connection].lastCommand = index
            progress = controlPlane.runSubcommand(connection, subcommand, call, on: &self)
        case .command(let command):
            clients.connections[connection].lastCommand = index
            progress = runSessionCommand(connection, command, call)
        }
        // What has to wait is executed, and counted, later.
        if case .stopBefore = progress { return progress }
        if control.clientCount != waitingBefore {
            nameWaitingCommand(index, call)
        } else {
            noteExecution(connection, of: index, replySince: start, call)
        }
        // Whoever asked the other cores has taken a place for a reply that is yet to come.
        if case .goOn = progress, control.clientCount == waitingBefore {
            endReply(connection, since: clients.keepConfirmations(connection, call.command, since: start))
        }
        clients.silenceIfLeaving(connection)
        return progress
    }

    /// The commands that applications send among their requests for data. All others are administration.
    private mutating func runSessionCommand(
        _ index: ConnectionIndex, _ command: CommandID, _ call: borrowing Call
    ) -> Progress {
        switch command {
        case .ping: ping(index, call)
        case .select: select(index, call)
        case .multi: multi(index)
        case .exec: return exec(index)
        case .discard: discard(index)
        case .watch: return watch(index, call)
        case .unwatch: unwatch(index)
        default: return controlPlane.runCommand(index, command, call, on: &self)
        }
        return .goOn
    }

    // MARK: PING and SELECT

    /// PING [message]
    mutating func ping(_ index: ConnectionIndex, _ call: borrowing Call) {
        switch call.arguments.count {
        case 1...2
        where clients.connections[index].flags.contains(.subscribed)
            && clients.connections[index].reply.version == .v2:
            clients.connections[index].reply.array(2)
            clients.connections[index].reply.bulk("pong" as StaticString)
            clients.connections[index].reply.bulk(
                call.arguments.count == 2 ? call.arguments[1] : call.arguments[0].extracting(0..<0))
        case 1: clients.connections[index].reply.pong()
        case 2: clients.connections[index].reply.bulk(call.arguments[1])
        default:
            CommandTable.wrongArgumentCount(
                CommandTable.spec(of: .ping), reply: &clients.connections[index].reply)
        }
    }

    /// SELECT index
    mutating func select(_ connection: ConnectionIndex, _ call: borrowing Call) {
        let index = SmallCommands.database(
            call.arguments[1], of: base.tuning.databases, &clients.connections[connection].reply)
        guard let index else { return }
        clients.connections[connection].select(index)
        clients.connections[connection].reply.ok()
    }
}
