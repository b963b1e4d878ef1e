import Admin
import Commands
import Hooks
import Reactor
import Service

extension CoreState {
    /// Commands of the connection and the server: answered by the core that holds the connection, some of them
    /// after asking all cores.
    mutating func performHere(
        _ connection: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    ) -> Progress {
        if call.command == .publish || call.command == .spublish { return publishMessage(connection, call) }
        if call.command.runsScript { return beginScript(connection, call) }
        if call.command == .cluster, isPrimaryLink(connection) { return flushSlot(connection, call) }
        let start = beginReply(connection)
        var progress = Progress.goOn
        var index = StatIndex(call.command)
        let waitingBefore = control.clientCount
        switch CommandTable.resolve(call.arguments, of: call.command, reply: &connections[connection].reply) {
        case .refused:
            noteRefused(connection, call)
            noteError(connection, at: start)
            endReply(connection, since: start)
            return .goOn
        case .subcommand(_, .memoryUsage): return memoryUsage(connection, call)
        case .subcommand(_, .clusterFlushSlot)
        where cluster.isOn && node.region == nil && !connections[connection].flags.contains(.executing):
            return flushSlot(connection, call)
        case .subcommand(_, let subcommand):
            index = StatIndex(subcommand)
            connections[connection].lastCommand = index
            progress = runSubcommand(connection, subcommand, call)
        case .command(let command):
            connections[connection].lastCommand = index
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
            endReply(connection, since: keepConfirmations(connection, call.command, since: start))
        }
        silenceIfLeaving(connection)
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
        default: return runCommand(index, command, call)
        }
        return .goOn
    }

    /// One arm a command. What writes its reply into the connection's reply buffer returns `.goOn`; what asks other
    /// cores returns what `askAllCores` says, and its reply comes when they have answered.
    private mutating func runCommand(_ index: ConnectionIndex, _ command: CommandID, _ call: borrowing Call)
        -> Progress
    {
        switch command {
        case .auth: auth(index, call)
        case .hello: hello(index, call)
        case .reset: reset(index)
        case .quit: quit(index)
        case .monitor: return monitor(index)
        case .readonly: setReadOnly(index, true)
        case .readwrite: setReadOnly(index, false)
        case .asking: asking(index)
        case .migrate: return migrate(index, call)
        case .echo: connections[index].reply.bulk(call.arguments[1])
        case .command: CommandReply.write(nil, call.arguments, node.renames, reply: &connections[index].reply)
        case .debug: return debug(index, call)
        case .info: return info(index, call)
        case .bgsave: return bgsave(index, call)
        case .lastsave: lastsave(index)
        case .save: return save(index)
        case .lolwut: SmallCommands.lolwut(call.arguments, reply: &connections[index].reply)
        case .shutdown: return shutdown(index, call)
        case .time: SmallCommands.time(micros: SystemClock.wallNanos / 1000, reply: &connections[index].reply)
        case .mcflush: scheduleFlush(index, call)
        case .mcstats: return memcachedStats(index, call)
        case .waitaof: return waitaof(index, call)
        case .bgrewriteaof: return bgrewriteaof(index)
        case .subscribe: subscribe(index, call, .channel)
        case .unsubscribe: unsubscribe(index, call, .channel)
        case .psubscribe: subscribe(index, call, .pattern)
        case .punsubscribe: unsubscribe(index, call, .pattern)
        case .ssubscribe: subscribe(index, call, .shardChannel)
        case .sunsubscribe: unsubscribe(index, call, .shardChannel)
        case .clusterscan: return clusterScan(index, call)
        case .hotkeys: return performHotKeys(index, call)
        case .replicaof, .slaveof, .psync, .sync, .replconf, .role, .wait, .failover:
            return performReplication(index, call)
        default: preconditionFailure("a command has no code here: \(command)")
        }
        return .goOn
    }

    private mutating func runSubcommand(
        _ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call
    )
        -> Progress
    {
        switch command {
        case .commandCount, .commandDocs, .commandGetKeys, .commandGetKeysAndFlags, .commandHelp,
            .commandInfo, .commandList:
            CommandReply.write(command, call.arguments, node.renames, reply: &connections[index].reply)
        case .configHelp, .memoryHelp, .latencyHelp, .slowlogHelp, .functionHelp, .scriptHelp, .regionHelp,
            .aclHelp, .commandlogHelp, .moduleHelp, .hotkeysHelp:
            CommandReply.help(of: command.container, reply: &connections[index].reply)
        case .regionHello, .regionActivate: return performRegion(index, command, call)
        case .configGet: admin.configGet(call.arguments, reply: &connections[index].reply)
        case .configSet: return configSet(index, call)
        case .configResetStat: return changeAllCores(index) { $0.resetStatistics() }
        case .configRewrite: return beginFileCommand(index, .rewriteConfiguration)
        case .clientTracking, .clientCaching: return performTracking(index, command, call)
        case .clientUnblock: return clientUnblock(index, call)
        case .latencyDoctor, .latencyGraph, .latencyHistogram, .latencyHistory, .latencyLatest, .latencyReset:
            return performLatency(index, command, call)
        case .memoryCurve: return memoryCurve(index, call)
        case .memoryDoctor: return memoryDoctor(index)
        case .memoryPurge: return memoryPurge(index)
        case .memorySample: return memorySample(index, call)
        case .memoryStats: return memoryStats(index)
        case .slowlogGet, .slowlogLen, .slowlogReset, .commandlogGet, .commandlogLen, .commandlogReset:
            return performSlowLog(index, command, call)
        case .moduleList: connections[index].reply.emptyArray()
        case .hotkeysCount: return performHotKeys(index, call)
        case .hotkeysStart, .hotkeysStop, .hotkeysGet, .hotkeysReset:
            return performProfile(index, command, call)
        default:
            if command.container == .acl { return performACL(index, command, call) }
            if command.container == .script || command.container == .function {
                return performScript(index, command, call)
            }
            if command.container == .pubsub { return reportSubscriptions(index, command, call) }
            if command.container == .client { return performClient(index, command, call) }
            precondition(command.container == .cluster, "a subcommand has no code: \(command)")
            if cluster.isOn { return performClusterMode(index, command, call) }
            performCluster(index, command, call)
        }
        return .goOn
    }
}
