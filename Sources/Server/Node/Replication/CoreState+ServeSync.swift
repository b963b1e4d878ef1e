import Persistence
import Hooks
import Journal
import Durability
import Reactor
import ReplicationProtocol

/// PSYNC or SYNC, on its way to the coordinator.
struct SyncRequest: Sendable {
    let core: CoreID
    let socket: SocketID
    /// The place of an error reply.
    let ticket: UInt32
    let clientID: UInt64
    let address: ServerAddress
    let options: ReplicaOptions
    /// What the replica holds; nil for SYNC.
    let position: (id: String, offset: Int64)?

    var dialect: RDBDialect {
        switch options.server {
        case .redis8: .redis
        case .valkey9: .valkey
        case .coronet, .other: .compatible
        }
    }
}

/// For INFO stats.
struct SyncCounts: Sendable {
    var full = 0
    var partialAccepted = 0
    var partialRefused = 0
}

// The coordinator's side of having replicas: who gets which kind of sync, pings, and the backlog's life.
extension CoreState {
    /// `PSYNC … FAILOVER`: the primary hands over to this replica, and follows it.
    mutating func takeOver(for request: SyncRequest) {
        guard replication.isReplica else {
            return refuse(request, "ERR PSYNC FAILOVER can't be sent to a master.")
        }
        guard replication.coordinator.hasHistory, request.position?.id == replication.coordinator.history.id
        else {
            return refuse(request, "ERR PSYNC FAILOVER replid must match my replid.")
        }
        becomePrimary { $0.admitReplica(request) }
    }

    mutating func admitReplica(_ request: SyncRequest) {
        let coordinator = replication.coordinator
        replication.isInUse = true
        if coordinator.isBusy { return coordinator.roleWaiters.append { $0.admitReplica(request) } }
        if coordinator.failover != nil {
            return refuse(request, "NOMASTERLINK Can't SYNC while failing over")
        }
        if replication.refusesSync {
            return refuse(
                request,
                "NOMASTERLINK Can't SYNC: this cluster node's data may be older than its replicas'")
        }
        if replication.isReplica || coordinator.target != nil, !replication.isLinkUp {
            return refuse(request, "NOMASTERLINK Can't SYNC while not connected with my master")
        }
        coordinator.lastReplicaAt = replicationClock
        settleHistory()
        if request.dialect != .compatible {
            tellAllCores { state in
                state.effects.repeatsFieldTTLs = true
                state.journaling.spare.repeatsFieldTTLs = true
            }
        }
        tell(request.core) { $0.openFeed(request) }
        guard request.options.wantsKeys else { return sendEmptySnapshot(to: request) }
        if let position = request.position, position.id != "?", request.options.wantsStream {
            if coordinator.hasHistory, coordinator.history.contains(id: position.id, offset: position.offset),
                let cursor = node.journal.openCursor(atOffset: position.offset)
            {
                coordinator.syncCounts.partialAccepted += 1
                logger.notice(
                    "replication: partial resync of replica \(request.address) from offset \(position.offset)"
                )
                let line =
                    request.options.acceptsNewID ? "+CONTINUE \(coordinator.history.id)\r\n" : "+CONTINUE\r\n"
                return tell(request.core) {
                    $0.startFeed(on: request.socket, preamble: line, snapshot: nil, cursor: cursor)
                }
            }
            coordinator.syncCounts.partialRefused += 1
        }
        coordinator.syncCounts.full += 1
        logger.notice("replication: replica \(request.address) needs a full sync")
        coordinator.syncRequests.append(request)
    }

    private mutating func refuse(_ request: SyncRequest, _ error: String) {
        let waiter = SaveWaiter(purpose: .begin, asker: (request.core, request.socket, request.ticket, .v2))
        reply(to: waiter) { $0.error(error) }
    }

    /// For `rdb-filter-only`: a snapshot without keys.
    private mutating func sendEmptySnapshot(to request: SyncRequest) {
        let header =
            SnapshotLayout.header(facts: [], databases: [])
            + FunctionPayload.records(of: node.scripting.libraries)
        let bytes = header + SnapshotLayout.end(after: SummedPieces(), summing: false).bytes
        let pipe = SnapshotPipe()
        let reader = pipe.openReader()
        pipe.write(Array("$\(bytes.count)\r\n".utf8) + bytes)
        pipe.end(as: .complete)
        let line = fullSyncLine(for: request, offset: node.journal.offset)
        tell(request.core) {
            $0.startFeed(on: request.socket, preamble: line, snapshot: (pipe, reader), cursor: nil)
        }
    }

    func fullSyncLine(for request: SyncRequest, offset: Int64) -> String {
        request.position == nil ? "" : "+FULLRESYNC \(replication.coordinator.history.id) \(offset)\r\n"
    }

    /// Once a tick.
    mutating func lookAfterReplicas() {
        let (coordinator, settings) = (replication.coordinator, tuning.replication)
        coordinator.rates.sample(
            at: replicationClock, commands: 0,
            input: UInt64(node.replication.bytesReceived.load(ordering: .relaxed)),
            output: UInt64(node.replication.bytesSent.load(ordering: .relaxed)))
        let good = goodReplicaCount
        if good != coordinator.goodReplicas { tellAllCores { $0.updateReplicationConditions() } }
        coordinator.goodReplicas = good
        guard replication.hasStream, !coordinator.isBusy else { return }
        guard node.replication.roster.replicas.isEmpty else {
            coordinator.lastReplicaAt = replicationClock
            // After the last save, a PING would put the replicas ahead of the file.
            guard replicationClock >= coordinator.pingedAt + settings.pingMillis, !pause.isForGood,
                !isStopping
            else { return }
            (coordinator.pingedAt, coordinator.isPositionDue) = (replicationClock, true)
            return sendToReplicas(Self.pingCommand)
        }
        coordinator.pingedAt = replicationClock
        guard settings.backlogSeconds > 0,
            (replicationClock - coordinator.lastReplicaAt) / 1000 >= settings.backlogSeconds
        else { return }
        endStream(because: "no replica within repl-backlog-ttl")
    }

    /// Frees the backlog. Whoever follows this node next gets a full sync.
    mutating func endStream(because reason: String) {
        logger.notice("replication: backlog freed: \(reason)")
        replication.coordinator.isBusy = true
        beginStepOnAllShards { state in
            state.dropReplicas(because: reason)
            state.setStream(false)
        } finish: { state in
            state.leaveHistory(asPrimary: true)
            state.replication.coordinator.isBusy = false
        }
    }

    /// On any core: adds a command that changes no data to the stream. During a failover the offset has to stand still.
    func sendToReplicas(_ command: [UInt8]) {
        guard replication.hasStream, !pause.isForFailover else { return }
        node.journal.append(command.span.raw, for: .replicas)
    }

    private static let pingCommand = Array("*1\r\n$4\r\nPING\r\n".utf8)
}
