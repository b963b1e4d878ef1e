import Admin
import Commands
import Hooks
import Links
import Node
import Reactor
import Replication
import ReplicationProtocol
import Wire

extension CoreState {
    mutating func serve(_ request: ReplicationRequest) {
        switch request {
        case .runAgain: base.slice.hasLeftWork = true
        case .refreshConditions: updateReplicationConditions()
        case .reapplySettings:
            var configured = base.tuning
            configured.maxMemory = replication.configuredMaxMemory
            take(configured)
        case .setJournaling(let isOn): own.setJournalsForReplicas(isOn, &base)
        case .setFailoverPause(let isOn): setFailoverPause(isOn)
        case .publishKeyCount: base.panel.keys.store(own.shard.keyCount, ordering: .relaxed)
        case .recordPrimary(let value): base.node.configuration.withLock { $0.assume("replicaof", value) }
        case .count(.promotion): admin.promotions += 1
        case .count(.primaryCommandFailure): base.statistics.primaryCommandFailures += 1
        case .count(.outputLimitDisconnection): base.statistics.counters.outputLimitDisconnections += 1

        case .adoptReplica(let replica): adopt(replica)
        case .closeAfterSending(let client): clients.closeAfterReply(client.index)
        case .releaseReplies(let client, let unblocks):
            clients.connections[client.index].releaseReplies(from: .replicas)
            clients.addToFlushList(client.index)
            if unblocks { clients.unblock(client) }

        case .openApplier(let client, let descriptor, let database, let isFurther):
            open(client, descriptor: descriptor, through: .main)
            clients.connections[client.index].becomePrimaryLink(in: database)
            if isFurther { clients.uncount(client.index, base) }
        case .closeApplier(let client): closed(client)
        case .applyCommands(let ranges, let link, let client): apply(ranges, of: link.input, client.index)
        case .applyPhase(let phase, let client): apply(phase, client.index)
        case .fence: base.requestFence()

        case .saveSnapshot(let target): beginSyncSnapshot(target)
        case .cancelSnapshot(let reason): snapshots.cancelSyncSnapshot(because: reason)
        case .registerLoad(let snapshot):
            base.node.persistence.registerLoad(of: snapshot, coreCount: base.coreCount, at: base.moment)
        case .beginLoad:
            stopAOFForFullSync()
            own.shard.emptyForFullSync()
            // Expired keys are loaded too: the stream may still prolong them.
            own.shard.isReplaying = true
            beginRegisteredLoad()
        case .endLoad:
            base.node.persistence.endLoad(nowSeconds: base.now.rawValue / 1000)
            startWhatCameMeanwhile()
            rewriteIfDue()
        case .collectFunctions(let replica):
            let libraries = base.node.scripting.libraries
            withReplication { replication, _ in replication.sendFunctions(libraries, to: replica) }

        case .confirmPrimary:
            guard let nodeID = cluster.confirmedPrimaryID else { break }
            withReplication { [own = cluster.routes.nodeID] in $0.connect(toNode: nodeID, as: own, &$1) }
        case .handOver(let successor, let offset): tellBus(.handOver(to: successor, offset: offset))
        case .linkEstablished: cluster.noteSynced()
        case .promoted(let change): tellBus(.promoted(roleChange: change))
        case .writesPaused(let offset): tellBus(.writesPaused(offset: offset))
        case .keysFound(let hasKeys):
            tellBus(.copy(DataCopy(source: .memory, hasKeys: hasKeys, position: replication.currentPosition)))
        }
    }

    mutating func performReplication(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let flags = clients.connections[index].flags
        var client = ReplicationClient(
            id: clients.connections[index].socket, number: clients.connections[index].id)
        client.options = clients.connections[index].identity?.replicaOptions ?? ReplicaOptions()
        client.isInTransaction = flags.contains(.executing)
        client.isReplica = flags.contains(.replicaLink)
        client.isMonitorOrSubscriber = flags.contains(anyOf: [.monitor, .subscribed])
        setReplicationInputs()
        defer { performReplicationActions() }
        do throws(ReplicationError) {
            let outcome = try replication.perform(
                call.command, call.arguments, for: client, reply: &clients.connections[index].reply)
            return follow(outcome, of: client, index)
        } catch {
            clients.connections[index].reply.error(error.text)
            return .goOn
        }
    }

    private mutating func follow(
        _ outcome: ReplicationCommandOutcome, of client: ReplicationClient, _ index: ConnectionIndex
    )
        -> Progress
    {
        switch outcome {
        case .done: break
        case .configured(let options):
            var identity = clients.connections[index].identity ?? ConnectionIdentity()
            identity.replicaOptions = options
            clients.connections[index].identity = identity
        case .joinedReplica:
            clients.connections[index].becomeReplicaLink()
            // The replica is one client: its first connection.
            leaveReserve(index)
            clients.uncount(index, base)
        case .checkNodeID(let nodeID):
            refreshRoutes()
            let own = cluster.isOn ? cluster.routes.nodeID : nil
            ReplicationState.confirm(nodeID: nodeID, own: own, reply: &clients.connections[index].reply)
        case .submit(let command):
            let reply = deferReply(index)
            replication.submit(command, for: reply)
            return .stopAfter
        case .sync(let command):
            let (host, reply) = (SocketAddress.host(of: clients.peerAddress(index)), deferReply(index))
            replication.requestSync(command, for: client, peerHost: host, reply: reply)
            return .stopAfter
        case .wait(let command):
            own.publishEffects(base)
            let offset = base.node.journal.offset
            guard let count = replication.answerAtOnce(command, offset: offset) else {
                let reply = deferReply(index)
                replication.beginWait(command, offset: offset, reply: reply)
                block(index, for: .replicas)
                return .stopAfter
            }
            clients.connections[index].reply.integer(count)
        case .role:
            return report(for: index, from: [.first]) {
                $0.replicationReport()
            } finish: { state, reports, reply in
                state.withOwnWrites(reports[0]).writeRole(to: &reply)
            }
        }
        return .goOn
    }

    private mutating func adopt(_ replica: SyncRequest) {
        let (client, index) = (replica.reply.client, replica.reply.client.index)
        fulfil(client, ticket: replica.reply.ticket, with: ByteBuffer().bytes)
        clients.unblock(client)
        guard clients.isCurrent(client), !clients.connections[index].isLeaving else { return }
        clients.connections[index].becomeReplicaLink()
        admin.reserve.keep(replica: client)
        withReplication { replication, _ in replication.openFeed(replica) }
    }

    /// Its offset counts all writes that this core has run. The other cores publish theirs before they answer.
    mutating func replicationReport() -> ReplicationReport {
        own.publishOutsideOfStep(base)
        return replication.report(at: base.instant)
    }

    /// The first core's report, with the writes that this core had run but not published when it asked.
    mutating func withOwnWrites(_ report: ReplicationReport) -> ReplicationReport {
        own.publishOutsideOfStep(base)
        return report.advanced(to: base.node.journal.offset)
    }

    mutating func setStream(_ isOn: Bool) {
        withReplication { replication, _ in replication.setStream(isOn) }
    }

    mutating func startFeeds() -> [(name: String, value: String)] {
        withReplication { replication, _ in replication.startFeeds() }
    }

    mutating func syncSnapshotEnded(_ outcome: SyncOutcome) {
        withReplication { replication, _ in replication.snapshotEnded(outcome) }
    }

    mutating func fullSyncLoaded(_ snapshot: LoadedSnapshot) {
        withReplication { replication, _ in replication.snapshotLoaded(snapshot) }
    }

    /// All data is loaded, and no client has been served yet.
    mutating func restoreHistory(
        _ found: SavedPosition?, then next: @escaping @Sendable (inout CoreState) -> Void
    ) {
        guard let step = withReplication({ replication, _ in replication.restoreHistory(found) }) else {
            return next(&self)
        }
        beginStepOnAllShards {
            $0.receive(forReplication: step.onEachCore)
        } finish: { state in
            if let message = step.finish { state.receive(forReplication: message) }
            next(&state)
        }
    }
}
