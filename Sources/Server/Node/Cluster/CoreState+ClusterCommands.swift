import ClusterProtocol
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

/// A client that waits for another core's answer to a CLUSTER subcommand.
struct PendingClusterReply: Sendable {
    let origin: CoreID
    let round: UInt64
    let version: RESPVersion
    var isReset = false
}

// CLUSTER in cluster mode. Subcommands about keys go to the slot's core, the others to the machine on core 0.
extension CoreState {
    mutating func performClusterMode(_ connection: Int, _ subcommand: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        if subcommand == .clusterKeySlot || subcommand == .clusterHelp {
            performCluster(connection, subcommand, call)
            return .goOn
        }
        // It must see the connection's earlier writes.
        guard connections[connection].order.isEmpty else { return stopUntilAnswered(connection) }
        var arguments: [String] = []
        for index in 2..<call.arguments.count { arguments.append(call.arguments[index].text) }
        let flags = connections[connection].flags
        switch subcommand {
        case .clusterCountKeysInSlot, .clusterGetKeysInSlot: return askForKeys(connection, arguments)
        case .clusterMeet where !RemoteAddress.isNumeric(arguments[0]):
            return fail(connection, "ERR Invalid node address specified: \(arguments[0]):\(arguments[1])")
        // It would wait for keys that the transaction holds.
        case .clusterReset where flags.contains(.executing): return fail(connection, "\(Refusal.notInside)")
        default: break
        }
        var command = ClusterCommand(name: call.arguments[1].text.lowercased(), arguments: arguments)
        command.core = flags.contains(.corePort) ? id.index : nil
        command.usesOtherPort = usesOtherPort(connection)
        command.localIP = clusterAddress(connection)
        command.client = connections[connection].id
        if subcommand == .clusterSyncSlots {
            cluster.importConnections[command.client] = connections[connection].socket
        }
        var pending = awaitClusterReply(connection)
        pending.isReset = subcommand == .clusterReset
        tell(Self.director) { [command, pending] in $0.countKeysAndRun(command, for: pending) }
        return .stopAfter
    }

    private mutating func fail(_ connection: Int, _ error: String) -> Progress {
        connections[connection].reply.error(error)
        return .goOn
    }

    private mutating func countKeysAndRun(_ command: ClusterCommand, for pending: PendingClusterReply) {
        guard command.dependsOnKeys else { return run(command, for: pending) }
        let slot = command.name == "setslot" ? ClusterCommand.slot(command.arguments[0]) : nil
        collectFromCores { state -> Int in
            if let slot { state.shard.keyCount(inGroup: slot) } else { state.shard.keyCount }
        } then: { state, counts in
            var command = command
            command.hasKeys = counts.contains { $0 > 0 }
            state.run(command, for: pending)
        }
    }

    private mutating func run(_ command: ClusterCommand, for pending: PendingClusterReply) {
        guard let bus = cluster.bus else { preconditionFailure("core 0 of a cluster node has the bus") }
        var command = command
        if command.name == "links" { command.unsentBytes = bus.links.mapValues { $0.unsentBytes } }
        prepare(bus)
        let before = bus.machine.fileVersion
        var reply = ReplyWriter(version: pending.version)
        bus.machine.execute(command, reply: &reply)
        let after = bus.machine.fileVersion
        bus.heldReplies.append((pending, reply.buffer.bytes.copied(), after > before ? after : 0))
    }

    /// COUNTKEYSINSLOT slot, GETKEYSINSLOT slot count
    private mutating func askForKeys(_ connection: Int, _ arguments: [String]) -> Progress {
        let numbers = arguments.compactMap { Int($0) }
        guard numbers.count == arguments.count else {
            return fail(connection, "ERR value is not an integer or out of range")
        }
        guard let slot = ClusterCommand.slot(arguments[0]), numbers.allSatisfy({ $0 >= 0 }) else {
            return fail(
                connection, numbers.count == 1 ? "ERR Invalid slot" : "ERR Invalid slot or number of keys")
        }
        let pending = awaitClusterReply(connection)
        tell(owner(of: Slot(UInt16(slot)))) { state in
            if numbers.count == 2 { return state.listKeys(in: slot, atMost: numbers[1], for: pending) }
            let count = state.shard.keyCount(inGroup: slot)
            state.complete(pending) { $0.integer(count) }
        }
        return .stopAfter
    }

    /// Blocks the connection on a control round with one answer, which `complete` gives.
    private mutating func awaitClusterReply(_ connection: Int) -> PendingClusterReply {
        let version = connections[connection].reply.version
        control.begun += 1
        control.rounds[control.begun] = ControlRound(
            asker: connections[connection].socket, ticket: awaitPlace(slot: connection), version: version,
            coreCount: 1,
            settlesWrites: false
        ) { _, answers, reply in
            for case let bytes as [UInt8] in answers { reply.buffer.append(bytes) }
        }
        block(slot: connection)
        return PendingClusterReply(origin: id, round: control.begun, version: version)
    }

    /// From any core.
    mutating func complete(_ pending: PendingClusterReply, _ write: (inout ReplyWriter) -> Void) {
        var reply = ReplyWriter(version: pending.version)
        write(&reply)
        let bytes = reply.buffer.bytes.copied()
        perform(ControlCall(origin: pending.origin, round: pending.round, core: CoreID(0)) { _ in bytes })
    }
}
