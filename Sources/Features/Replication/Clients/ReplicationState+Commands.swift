import Commands
import Hooks
import Links
import ReplicationProtocol
import Wire

/// What the replication commands know about the client that sends them.
package struct ReplicationClient {
    package let id: ClientID
    /// Its ID in CLIENT LIST.
    package let number: UInt64
    /// What it has said with REPLCONF.
    package var options = ReplicaOptions()
    package var isInTransaction = false
    package var isReplica = false
    package var isMonitorOrSubscriber = false

    package init(id: ClientID, number: UInt64) { (self.id, self.number) = (id, number) }
}

/// What is left for Node to do about a replication command.
package enum ReplicationCommandOutcome {
    /// It has been answered, or has no reply.
    case done
    /// REPLCONF has been answered. The connection keeps these options.
    case configured(ReplicaOptions)
    /// The connection has become a further one of a replica, and carries no more replies.
    case joinedReplica
    /// The reply comes from `confirm(nodeID:own:)`.
    case checkNodeID(String)
    /// The first core answers: defer the reply and `submit` this.
    case submit(CoordinatorCommand)
    /// PSYNC or SYNC: defer the reply and `requestSync`.
    case sync(SyncCommand)
    /// WAIT: publish this core's writes, then ask `answerAtOnce`.
    case wait(WaitCommand)
    /// ROLE: the reply comes from the first core's report.
    case role
}

/// A command that changes the node's role.
package enum CoordinatorCommand: Sendable {
    case replicaOf(NodeAddress?, isInTransaction: Bool)
    case failover(FailoverRequest)
}

/// The arguments of PSYNC or SYNC.
package struct SyncCommand {
    let position: (id: String, offset: Int64)?
    let isFailover: Bool
}

/// A client of any core that waits for the coordinator's reply.
struct Asker: Sendable {
    let core: CoreID
    let reply: PendingReply
}

// The replication commands, on the core of their connection unless said otherwise.
extension ReplicationState {
    /// Throws the error reply.
    package mutating func perform(
        _ command: CommandID, _ arguments: Arguments, for client: ReplicationClient, reply: inout ReplyWriter
    ) throws(ReplicationError) -> ReplicationCommandOutcome {
        switch command {
        case .replicaof, .slaveof: return try replicaOf(arguments, client)
        case .psync, .sync: return try sync(command, arguments, client, &reply)
        case .replconf: return try replconf(arguments, client, &reply)
        case .wait: return try wait(arguments, client)
        case .failover:
            try refuseInCluster("FAILOVER")
            var words: [String] = []
            for index in 1..<arguments.count { words.append(arguments[index].text) }
            return .submit(.failover(try FailoverRequest(words)))
        default: return .role
        }
    }

    private func refuseInCluster(_ name: String) throws(ReplicationError) {
        if isCluster { throw ReplicationError("ERR \(name) not allowed in cluster mode.") }
    }

    // MARK: REPLICAOF and FAILOVER

    /// REPLICAOF host port | NO ONE
    private func replicaOf(_ arguments: Arguments, _ client: ReplicationClient) throws(ReplicationError)
        -> ReplicationCommandOutcome
    {
        try refuseInCluster("REPLICAOF")
        if arguments[1].spells("no"), arguments[2].spells("one") {
            return .submit(.replicaOf(nil, isInTransaction: client.isInTransaction))
        }
        guard let port = UInt16(arguments[2].text) else { throw ReplicationError("ERR Invalid master port") }
        let host = arguments[1].text
        guard NodeAddress.isHost(host) else { throw ReplicationError("ERR Invalid master host") }
        return .submit(
            .replicaOf(NodeAddress(host: host, port: port), isInTransaction: client.isInTransaction))
    }

    package mutating func submit(_ command: CoordinatorCommand, for reply: PendingReply) {
        send(.command(command, from: Asker(core: id, reply: reply)), to: .first)
    }

    /// On the first core. REPLICAOF replies once the node has its new role; in a transaction, which may hold keys that
    /// the change needs, it replies at once and the role follows after EXEC.
    mutating func perform(_ command: CoordinatorCommand, for asker: Asker, _ links: inout Links) {
        switch command {
        case .failover(let request):
            let refusal = requestFailover(request, &links)
            reply(to: asker) { if let refusal { $0.error(refusal) } else { $0.ok() } }
        case .replicaOf where coordinator.failover != nil:
            reply(to: asker) { $0.error("ERR REPLICAOF not allowed while failing over." as StaticString) }
        case .replicaOf(let address, let isInTransaction):
            let isKnown = address != nil && address == coordinator.target
            let status = isKnown ? "OK Already connected to specified master" : "OK"
            setPrimary(address, &links)
            if isInTransaction {
                reply(to: asker) { $0.status(status) }
            } else {
                coordinator.roleWaiters.append(.reply(to: asker, status: status))
            }
        }
    }

    mutating func reply(to asker: Asker, _ write: (inout ReplyWriter) -> Void) {
        var writer = ReplyWriter(version: asker.reply.version)
        write(&writer)
        send(.reply(asker.reply, writer.buffer.bytes.copied()), to: asker.core)
    }

    // MARK: PSYNC and SYNC

    /// PSYNC id offset [FAILOVER], SYNC
    private mutating func sync(
        _ command: CommandID, _ arguments: Arguments, _ client: ReplicationClient, _ reply: inout ReplyWriter
    ) throws(ReplicationError) -> ReplicationCommandOutcome {
        guard !client.isReplica else { return .done }
        guard !client.isMonitorOrSubscriber else {
            throw ReplicationError("ERR A monitor or subscriber cannot become a replica")
        }
        if arguments.count > 3, arguments[3].spells("flow") {
            return try joinFlowGroup(arguments, client, &reply)
        }
        var position: (id: String, offset: Int64)?
        if command == .psync {
            guard let next = Decimal.parse(arguments[2]) else { throw .notInteger }
            position = (arguments[1].text.lowercased(), max(0, next) - 1)
        }
        let isFailover = arguments.count > 3 && arguments[3].spells("failover")
        if isFailover { try refuseInCluster("PSYNC FAILOVER") }
        guard client.options.wantsKeys || !client.options.wantsStream else {
            throw ReplicationError("ERR rdb-filter-only requires rdb-only")
        }
        return .sync(SyncCommand(position: position, isFailover: isFailover))
    }

    /// - Parameter peerHost: where the connection comes from.
    package mutating func requestSync(
        _ command: SyncCommand, for client: ReplicationClient, peerHost: String, reply: PendingReply
    ) {
        let request = SyncRequest(
            asker: Asker(core: id, reply: reply), clientID: client.number,
            address: NodeAddress(host: client.options.host ?? peerHost, port: client.options.port),
            options: client.options, position: command.position)
        send(.sync(request, isFailover: command.isFailover), to: .first)
    }

    // MARK: REPLCONF

    /// REPLCONF option value ... ACK and GETACK have no reply.
    private mutating func replconf(
        _ arguments: Arguments, _ client: ReplicationClient, _ reply: inout ReplyWriter
    ) throws(ReplicationError) -> ReplicationCommandOutcome {
        guard arguments.count % 2 == 1 else { throw ReplicationError("ERR syntax error") }
        if arguments.count > 1, arguments[1].spells("ack") || arguments[1].spells("getack") {
            guard !client.isInTransaction else {
                throw ReplicationError("ERR Command not allowed inside a transaction")
            }
            noteSignOfLife(on: client.id, at: inputs.moment.instant)
            if arguments[1].spells("ack"), let offset = Decimal.parse(arguments[2]) {
                let hasSynced = arguments.count > 4 && arguments[3].spells("fack")
                acknowledged(offset, synced: hasSynced ? Decimal.parse(arguments[4]) : nil, on: client.id)
            }
            return .done
        }
        if arguments.count == 3, arguments[1].spells("primary-id") { return .checkNodeID(arguments[2].text) }
        var options = client.options
        for index in stride(from: 1, to: arguments.count, by: 2) {
            try options.set(arguments[index].text, to: arguments[index + 1].text)
        }
        let isOffering = options.acceptsFlows && usesFlows && options.flowOffer == nil
        let offer = isOffering ? FlowOffer(coreCount: coreCount) : nil
        if isOffering { options.flowOffer = offer }
        let announcesCatchUp = options.awaitsCatchUpNotice && !client.options.awaitsCatchUpNotice
        reply.status((offer?.status ?? "OK") + (announcesCatchUp ? " \(CatchUpProgress.offer)" : ""))
        return .configured(options)
    }

    /// REPLCONF primary-id: a cluster replica makes sure that the address still belongs to its primary.
    /// - Parameter own: this node's cluster ID; nil outside cluster mode.
    package static func confirm(nodeID: String, own: String?, reply: inout ReplyWriter) {
        if nodeID == own {
            reply.ok()
        } else {
            reply.error("\(PrimaryCheck.wrongNodeCode) this is another node")
        }
    }
}
