import Admin
import Commands
import Reactor
import Service

extension CoreState {
    /// Commands of the connection and the server: answered by the core that holds the connection, some of them
    /// after asking all cores.
    mutating func performHere(_ slot: Int, _ call: borrowing Call, _ profile: CommandProfile) -> Progress {
        if call.command == .publish || call.command == .spublish { return publishMessage(slot, call) }
        if call.command.runsScript { return beginScript(slot, call) }
        if call.command == .cluster, isPrimaryLink(slot) { return flushSlot(slot, call) }
        let start = beginReply(slot: slot)
        var progress = Progress.goOn
        var index = StatIndex(call.command)
        let waitingBefore = control.clientCount
        switch CommandTable.resolve(call.arguments, of: call.command, reply: &connections[slot].reply) {
        case .refused:
            noteRefused(slot, call)
            noteError(slot: slot, at: start)
            endReply(slot: slot, since: start)
            return .goOn
        case .subcommand(_, .memoryUsage): return memoryUsage(slot, call)
        case .subcommand(_, .clusterFlushSlot)
        where cluster.isOn && node.region == nil && !connections[slot].flags.contains(.executing):
            return flushSlot(slot, call)
        case .subcommand(_, let subcommand):
            index = StatIndex(subcommand)
            connections[slot].lastCommand = index
            progress = perform(slot, subcommand, call)
        case .command(let command):
            connections[slot].lastCommand = index
            progress = perform(slot, command, call)
        }
        // What has to wait is executed, and counted, later.
        if case .stopBefore = progress { return progress }
        if control.clientCount != waitingBefore {
            nameWaitingCommand(index, call)
        } else {
            noteExecution(slot, of: index, replySince: start, call)
        }
        // Whoever asked the other cores has taken a place for a reply that is yet to come.
        if case .goOn = progress {
            endReply(slot: slot, since: keepConfirmations(slot, call.command, since: start))
        }
        silenceIfLeaving(slot)
        return progress
    }

    /// One arm a command. What writes its reply into the connection's reply buffer returns `.goOn`; what asks other
    /// cores returns what `askAllCores` says, and its reply comes when they have answered.
    private mutating func perform(_ slot: Int, _ command: CommandID, _ call: borrowing Call) -> Progress {
        switch command {
        case .ping: ping(slot, call)
        case .auth: auth(slot, call)
        case .hello: hello(slot, call)
        case .select: select(slot, call)
        case .reset: reset(slot)
        case .quit: quit(slot)
        case .monitor: return monitor(slot)
        case .readonly: setReadOnly(slot, true)
        case .readwrite: setReadOnly(slot, false)
        case .asking: asking(slot)
        case .migrate: return migrate(slot, call)
        case .multi: multi(slot)
        case .exec: return exec(slot)
        case .discard: discard(slot)
        case .watch: return watch(slot, call)
        case .unwatch: unwatch(slot)
        case .echo: connections[slot].reply.bulk(call.arguments[1])
        case .command: CommandReply.write(nil, call.arguments, node.renames, reply: &connections[slot].reply)
        case .debug: return debug(slot, call)
        case .info: return info(slot, call)
        case .bgsave: return bgsave(slot, call)
        case .lastsave: lastsave(slot)
        case .save: return save(slot)
        case .lolwut: SmallCommands.lolwut(call.arguments, reply: &connections[slot].reply)
        case .shutdown: return shutdown(slot, call)
        case .time: SmallCommands.time(micros: SystemClock.wallNanos / 1000, reply: &connections[slot].reply)
        case .mcflush: scheduleFlush(slot, call)
        case .mcstats: return memcachedStats(slot, call)
        case .waitaof: return waitaof(slot, call)
        case .bgrewriteaof: return bgrewriteaof(slot)
        case .subscribe: subscribe(slot, call, .channel)
        case .unsubscribe: unsubscribe(slot, call, .channel)
        case .psubscribe: subscribe(slot, call, .pattern)
        case .punsubscribe: unsubscribe(slot, call, .pattern)
        case .ssubscribe: subscribe(slot, call, .shardChannel)
        case .sunsubscribe: unsubscribe(slot, call, .shardChannel)
        case .clusterscan: return clusterScan(slot, call)
        case .hotkeys: return performHotKeys(slot, call)
        case .replicaof, .slaveof, .psync, .sync, .replconf, .role, .wait, .failover:
            return performReplication(slot, call)
        default: preconditionFailure("a command has no code here: \(command)")
        }
        return .goOn
    }

    private mutating func perform(_ slot: Int, _ command: SubcommandID, _ call: borrowing Call) -> Progress {
        switch command {
        case .commandCount, .commandDocs, .commandGetKeys, .commandGetKeysAndFlags, .commandHelp,
            .commandInfo, .commandList:
            CommandReply.write(command, call.arguments, node.renames, reply: &connections[slot].reply)
        case .configHelp, .memoryHelp, .latencyHelp, .slowlogHelp, .functionHelp, .scriptHelp, .regionHelp,
            .aclHelp, .commandlogHelp, .moduleHelp, .hotkeysHelp:
            CommandReply.help(of: command.container, reply: &connections[slot].reply)
        case .regionHello, .regionActivate: return performRegion(slot, command, call)
        case .configGet: admin.configGet(call.arguments, reply: &connections[slot].reply)
        case .configSet: return configSet(slot, call)
        case .configResetStat: return changeAllCores(slot) { $0.resetStatistics() }
        case .configRewrite: return beginFileCommand(slot, .rewriteConfiguration)
        case .clientTracking, .clientCaching: return performTracking(slot, command, call)
        case .clientUnblock: return clientUnblock(slot, call)
        case .latencyDoctor, .latencyGraph, .latencyHistogram, .latencyHistory, .latencyLatest, .latencyReset:
            return performLatency(slot, command, call)
        case .memoryDoctor: return memoryDoctor(slot)
        case .memoryPurge: return memoryPurge(slot)
        case .memoryStats: return memoryStats(slot)
        case .slowlogGet, .slowlogLen, .slowlogReset, .commandlogGet, .commandlogLen, .commandlogReset:
            return performSlowLog(slot, command, call)
        case .moduleList: connections[slot].reply.emptyArray()
        case .hotkeysCount: return performHotKeys(slot, call)
        case .hotkeysStart, .hotkeysStop, .hotkeysGet, .hotkeysReset:
            return performProfile(slot, command, call)
        default:
            if command.container == .acl { return performACL(slot, command, call) }
            if command.container == .script || command.container == .function {
                return performScript(slot, command, call)
            }
            if command.container == .pubsub { return reportSubscriptions(slot, command, call) }
            if command.container == .client { return performClient(slot, command, call) }
            precondition(command.container == .cluster, "a subcommand has no code: \(command)")
            if cluster.isOn { return performClusterMode(slot, command, call) }
            performCluster(slot, command, call)
        }
        return .goOn
    }
}
