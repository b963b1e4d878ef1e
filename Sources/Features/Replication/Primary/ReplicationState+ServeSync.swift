import Configuration
import Durability
import Hooks
import Journal
import Links
import ReplicationProtocol
import Wire

/// PSYNC or SYNC, on its way to the coordinator.
package struct SyncRequest: Sendable {
    let asker: Asker
    let clientID: UInt64
    let address: NodeAddress
    let options: ReplicaOptions
    /// What the replica holds; nil for SYNC.
    let position: (id: String, offset: Int64)?

    /// The place of an error reply.
    package var reply: PendingReply { asker.reply }
    var core: CoreID { asker.core }
    var client: ClientID { asker.reply.client }

    var dialect: RDBDialect { options.server == .valkey9 ? .valkey : .redis }
}

/// For INFO stats.
package struct SyncCounts: Sendable {
    package var full = 0
    package var partialAccepted = 0
    package var partialRefused = 0
}

// The coordinator's side of having replicas: who gets which kind of sync, pings, and the backlog's life.
extension ReplicationState {
    /// `PSYNC … FAILOVER`: the primary hands over to this replica, and follows it.
    mutating func takeOver(for request: SyncRequest, _ links: inout Links) {
        guard isReplica else {
            return refuse(request, "ERR PSYNC FAILOVER can't be sent to a master.")
        }
        guard coordinator.hasHistory, request.position?.id == coordinator.history.id
        else {
            return refuse(request, "ERR PSYNC FAILOVER replid must match my replid.")
        }
        setPrimary(nil, &links)
        coordinator.roleWaiters.append(.admit(request))
    }

    mutating func admitReplica(_ request: SyncRequest) {
        isInUse = true
        if coordinator.isBusy { return coordinator.roleWaiters.append(.admit(request)) }
        if coordinator.failover != nil {
            return refuse(request, "NOMASTERLINK Can't SYNC while failing over")
        }
        if refusesSync {
            return refuse(
                request,
                "NOMASTERLINK Can't SYNC: this cluster node's data may be older than its replicas'")
        }
        if isReplica || coordinator.target != nil, !isLinkUp {
            return refuse(request, "NOMASTERLINK Can't SYNC while not connected with my master")
        }
        coordinator.lastReplicaAt = clock
        settleHistory()
        send(.adoptReplica(request), to: request.core)
        guard request.options.wantsKeys else { return self.request(.collectFunctions(for: request)) }
        if let position = request.position, position.id != "?", request.options.wantsStream {
            if coordinator.hasHistory, coordinator.history.contains(id: position.id, offset: position.offset),
                let cursor = journal.openCursor(atOffset: position.offset)
            {
                coordinator.syncCounts.partialAccepted += 1
                logger.notice(
                    "replication: partial resync of replica \(request.address) from offset \(position.offset)"
                )
                let line =
                    request.options.acceptsNewID ? "+CONTINUE \(coordinator.history.id)\r\n" : "+CONTINUE\r\n"
                return startFeed(of: request, with: FeedStart(preamble: line, snapshot: nil, cursor: cursor))
            }
            coordinator.syncCounts.partialRefused += 1
        }
        coordinator.syncCounts.full += 1
        logger.notice("replication: replica \(request.address) needs a full sync")
        coordinator.syncRequests.append(request)
    }

    private mutating func refuse(_ request: SyncRequest, _ error: String) {
        reply(to: request.asker) { $0.error(error) }
    }

    mutating func startFeed(of request: SyncRequest, with start: FeedStart) {
        send(.startFeed(request.client, start), to: request.core)
    }

    /// For `rdb-filter-only`: a snapshot without keys.
    /// - Parameter libraries: the code of the function libraries.
    package mutating func sendFunctions(_ libraries: [[UInt8]], to request: SyncRequest) {
        let header = SnapshotLayout.header(facts: [], databases: []) + FunctionPayload.records(of: libraries)
        let bytes = header + SnapshotLayout.end(after: SummedPieces(), summing: false).bytes
        let pipe = SnapshotPipe()
        let reader = pipe.openReader()
        pipe.write(Array("$\(bytes.count)\r\n".utf8) + bytes)
        pipe.end(as: .complete)
        let line = fullSyncLine(for: request, offset: journal.offset)
        startFeed(of: request, with: FeedStart(preamble: line, snapshot: (pipe, reader), cursor: nil))
    }

    func fullSyncLine(for request: SyncRequest, offset: Int64) -> String {
        request.position == nil ? "" : "+FULLRESYNC \(coordinator.history.id) \(offset)\r\n"
    }

    /// Once a tick.
    mutating func lookAfterReplicas() {
        coordinator.rates.sample(
            at: clock, commands: 0,
            input: UInt64(shared.bytesReceived.load(ordering: .relaxed)),
            output: UInt64(shared.bytesSent.load(ordering: .relaxed)))
        let good = goodReplicaCount(at: clock)
        if good != coordinator.goodReplicas { broadcast(.refreshConditions) }
        coordinator.goodReplicas = good
        guard hasStream, !coordinator.isBusy else { return }
        guard shared.roster.replicas.isEmpty else {
            coordinator.lastReplicaAt = clock
            // After the last save, a PING would put the replicas ahead of the file.
            guard clock >= coordinator.pingedAt + settings.pingMillis, inputs.pause != .final,
                !inputs.isStopping
            else { return }
            (coordinator.pingedAt, coordinator.isPositionDue) = (clock, true)
            return sendToReplicas(Self.pingCommand)
        }
        coordinator.pingedAt = clock
        guard settings.backlogSeconds > 0,
            (clock - coordinator.lastReplicaAt) / 1000 >= settings.backlogSeconds
        else { return }
        endStream(because: "no replica within repl-backlog-ttl")
    }

    /// Frees the backlog. Whoever follows this node next gets a full sync.
    mutating func endStream(because reason: String) {
        logger.notice("replication: backlog freed: \(reason)")
        coordinator.isBusy = true
        step(.endStream(reason: reason), finish: .streamEnded)
    }

    /// On any core: adds a command that changes no data to the stream. During a failover the offset has to stand still.
    package func sendToReplicas(_ command: [UInt8]) {
        guard hasStream, !isPausedForFailover else { return }
        journal.append(command.span.raw, for: .replicas)
    }

    private static let pingCommand = Array("*1\r\n$4\r\nPING\r\n".utf8)
}
