import Admin
import Commands
import Hooks
import Node
import Reactor

extension CoreState {
    /// One arm a command. What writes its reply into the connection's reply buffer returns `.goOn`; what asks other
    /// cores returns what `askAllCores` says, and its reply comes when they have answered.
    mutating func runCommand(_ index: ConnectionIndex, _ command: CommandID, _ call: borrowing Call)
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
        case .echo: clients.connections[index].reply.bulk(call.arguments[1])
        case .command:
            CommandReply.write(
                nil, call.arguments, base.node.renames, reply: &clients.connections[index].reply)
        case .debug: return debug(index, call)
        case .info: return info(index, call)
        case .bgsave: return bgsave(index, call)
        case .lastsave: lastsave(index)
        case .save: return save(index)
        case .lolwut: SmallCommands.lolwut(call.arguments, reply: &clients.connections[index].reply)
        case .shutdown: return shutdown(index, call)
        case .time:
            let micros = clients.shownMicros(to: index, present: SystemClock.wallNanos / 1000)
            SmallCommands.time(micros: micros, reply: &clients.connections[index].reply)
        case .mcflush: return scheduleFlush(index, call)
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

    mutating func runSubcommand(
        _ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call
    )
        -> Progress
    {
        switch command {
        case .commandCount, .commandDocs, .commandGetKeys, .commandGetKeysAndFlags, .commandHelp,
            .commandInfo, .commandList:
            CommandReply.write(
                command, call.arguments, base.node.renames, reply: &clients.connections[index].reply)
        case .configHelp, .memoryHelp, .latencyHelp, .slowlogHelp, .functionHelp, .scriptHelp, .regionHelp,
            .aclHelp, .commandlogHelp, .moduleHelp, .hotkeysHelp:
            CommandReply.help(of: command.container, reply: &clients.connections[index].reply)
        case .regionHello, .regionActivate: return performRegion(index, command, call)
        case .configGet: admin.configGet(call.arguments, reply: &clients.connections[index].reply)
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
        case .moduleList: clients.connections[index].reply.emptyArray()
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
