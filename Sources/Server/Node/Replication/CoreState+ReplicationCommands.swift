import Hooks
import ReplicationProtocol
import Commands
import Wire

// The replication commands, on the core of their connection.
extension CoreState {
    mutating func performReplication(_ index: Int, _ call: borrowing Call) -> Progress {
        do throws(ReplicationError) {
            switch call.command {
            case .replicaof, .slaveof: return try replicaOf(index, call)
            case .psync, .sync: return try requestSync(index, call)
            case .replconf: return try configureReplica(index, call)
            case .wait: return try waitForReplicas(index, call)
            case .failover: return try failover(index, call)
            default:
                return askAllCores(slot: index) {
                    $0.replicationReport
                } finish: { _, reports, reply in
                    reports[0].writeRole(to: &reply)
                }
            }
        } catch {
            connections[index].reply.error(error.text)
            return .goOn
        }
    }

    private func refuseInCluster(_ name: String) throws(ReplicationError) {
        guard node.configuration.withLock({ $0["cluster-enabled"] == "yes" }) else { return }
        throw ReplicationError("ERR \(name) not allowed in cluster mode.")
    }

    /// REPLICAOF host port | NO ONE. Replies once the node has its new role; in a transaction, which may hold keys that
    /// the change needs, it replies at once and the role follows after EXEC.
    private mutating func replicaOf(_ index: Int, _ call: borrowing Call) throws(ReplicationError) -> Progress
    {
        try refuseInCluster("REPLICAOF")
        let address: ServerAddress?
        if call.arguments[1].spells("no"), call.arguments[2].spells("one") {
            address = nil
        } else {
            guard let port = UInt16(call.arguments[2].text) else {
                throw ReplicationError("ERR Invalid master port")
            }
            guard ServerAddress.isHost(call.arguments[1].text) else {
                throw ReplicationError("ERR Invalid master host")
            }
            address = ServerAddress(host: call.arguments[1].text, port: port)
        }
        let isInTransaction = connections[index].flags.contains(.executing)
        let waiter = awaitDirector(index, .begin)
        tell(Self.director) { state in
            let coordinator = state.replication.coordinator
            guard coordinator.failover == nil else {
                return state.reply(to: waiter) {
                    $0.error("ERR REPLICAOF not allowed while failing over." as StaticString)
                }
            }
            let status =
                address != nil && address == coordinator.target
                ? "OK Already connected to specified master" : "OK"
            let answer: @Sendable (inout CoreState) -> Void = { $0.reply(to: waiter) { $0.status(status) } }
            state.setPrimary(address)
            if isInTransaction { answer(&state) } else { coordinator.roleWaiters.append(answer) }
        }
        return .stopAfter
    }

    /// PSYNC id offset [FAILOVER], SYNC
    private mutating func requestSync(_ index: Int, _ call: borrowing Call) throws(ReplicationError)
        -> Progress
    {
        guard !connections[index].flags.contains(.replicaLink) else { return .goOn }
        guard connections[index].flags.isDisjoint(with: [.monitor, .subscribed]) else {
            throw ReplicationError("ERR A monitor or subscriber cannot become a replica")
        }
        if call.arguments.count > 3, call.arguments[3].spells("flow") {
            return try joinFlowGroup(index, call)
        }
        var position: (id: String, offset: Int64)?
        if call.command == .psync {
            guard let next = Decimal.parse(call.arguments[2]) else { throw .notInteger }
            position = (call.arguments[1].text.lowercased(), max(0, next) - 1)
        }
        let isFailover = call.arguments.count > 3 && call.arguments[3].spells("failover")
        if isFailover { try refuseInCluster("PSYNC FAILOVER") }
        let options = connections[index].identity?.replicaOptions ?? ReplicaOptions()
        guard options.wantsKeys || !options.wantsStream else {
            throw ReplicationError("ERR rdb-filter-only requires rdb-only")
        }
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let host = options.host ?? SocketAddress.host(of: peerAddress(index))
        let request = SyncRequest(
            core: id, socket: connections[index].socket, ticket: awaitPlace(slot: index),
            clientID: connections[index].id,
            address: ServerAddress(host: host, port: options.port), options: options, position: position)
        block(slot: index)
        tell(Self.director) { isFailover ? $0.takeOver(for: request) : $0.admitReplica(request) }
        return .stopAfter
    }

    /// REPLCONF option value ... ACK and GETACK have no reply.
    private mutating func configureReplica(_ index: Int, _ call: borrowing Call) throws(ReplicationError)
        -> Progress
    {
        guard call.arguments.count % 2 == 1 else { throw ReplicationError("ERR syntax error") }
        if call.arguments.count > 1, call.arguments[1].spells("ack") || call.arguments[1].spells("getack") {
            guard !connections[index].flags.contains(.executing) else {
                throw ReplicationError("\(Refusal.notInside)")
            }
            noteSignOfLife(on: connections[index].socket)
            if call.arguments[1].spells("ack"), let offset = Decimal.parse(call.arguments[2]) {
                let hasSynced = call.arguments.count > 4 && call.arguments[3].spells("fack")
                acknowledged(
                    offset, synced: hasSynced ? Decimal.parse(call.arguments[4]) : nil,
                    on: connections[index].socket)
            }
            return .goOn
        }
        if call.arguments.count == 3, call.arguments[1].spells("primary-id") {
            refreshRoutes()
            guard cluster.isOn, cluster.routes.nodeID == call.arguments[2].text else {
                throw ReplicationError("\(PrimaryCheck.wrongNodeCode) this is another node")
            }
            connections[index].reply.ok()
            return .goOn
        }
        var identity = connections[index].identity ?? ConnectionIdentity()
        for option in stride(from: 1, to: call.arguments.count, by: 2) {
            try identity.replicaOptions.set(call.arguments[option].text, to: call.arguments[option + 1].text)
        }
        let isOffering =
            identity.replicaOptions.acceptsFlows && usesFlows && identity.replicaOptions.flowOffer == nil
        let offer = isOffering ? FlowOffer(coreCount: coreCount) : nil
        if isOffering { identity.replicaOptions.flowOffer = offer }
        connections[index].identity = identity
        connections[index].reply.status(offer?.status ?? "OK")
        return .goOn
    }

    private mutating func failover(_ index: Int, _ call: borrowing Call) throws(ReplicationError) -> Progress
    {
        try refuseInCluster("FAILOVER")
        var words: [String] = []
        for argument in 1..<call.arguments.count { words.append(call.arguments[argument].text) }
        let request = try FailoverRequest(words)
        let waiter = awaitDirector(index, .begin)
        tell(Self.director) { state in
            let refusal = state.requestFailover(request)
            state.reply(to: waiter) { if let refusal { $0.error(refusal) } else { $0.ok() } }
        }
        return .stopAfter
    }
}
