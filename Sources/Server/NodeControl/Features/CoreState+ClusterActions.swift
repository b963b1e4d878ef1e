import Cluster
import Commands
import Hooks
import Node
import PubSub
import Reactor
import Wire

extension CoreState {
    @inline(never)
    mutating func runClusterFeature() {
        if cluster.hasKeyJobs {
            let isPaused = pause.isActive || base.conditions.contains(.loading)
            for key in cluster.nextKeysToPurge(on: own.shard, isPaused: isPaused) where !own.isKeyLocked(key)
            {
                cluster.purge(key, from: &own.shard)
            }
            cluster.continueListing(on: own.shard, at: base.instant)
        }
        if !cluster.importConnections.isEmpty {
            for (client, socket) in cluster.importConnections where !clients.isCurrent(socket) {
                cluster.importClosed(client: client)
            }
        }
        if cluster.isSpreadingTags {
            let (user, password) = (base.tuning.replication.user, base.tuning.replication.password)
            let login = PeerLogin(user: user, password: password, usesTLS: base.tuning.tls.coversCluster)
            cluster.continueSpreadingTags(login: login, at: base.instant, links: &links)
        }
        performClusterActions()
        if migration.isExporting { continueExport() }
        // A node may stop before the next tick, and has to say so.
        guard
            cluster.isBusDue(
                at: base.instant, hasLinkEvents: !links.changedBusLinks.isEmpty || base.isStopping)
        else { return }
        cluster.runBus(clusterInputs, links: &links)
        performClusterActions()
    }

    mutating func clusterFeatureDeadline() -> Instant? { cluster.deadline(at: base.instant) }

    /// Answers a request of the bus, on core 0. An answer adds no action, so it may come while actions are being carried out.
    mutating func tellBus(_ event: BusEvent) { cluster.handle(event, clusterInputs) }

    /// Whether clients see a cluster: of nodes, or of the cores of this one.
    var hasCluster: Bool { cluster.isOn || !base.node.corePorts.isEmpty }

    /// CLUSTER outside cluster mode.
    mutating func performCluster(_ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call)
    {
        guard hasCluster else { return refuseCluster(index) }
        if ClusterQuery.answerAtOnce(subcommand, call.arguments, reply: &clients.connections[index].reply) {
            return
        }
        let view = ClusterView(
            address: cluster.address(forClientAt: clients.tcpDescriptor(index)),
            ids: base.node.identity.endpointIDs,
            ports: clients.corePorts(for: index, base), own: base.id,
            isTLS: clients.connections[index].flags.contains(.tls))
        view.answer(subcommand, reply: &clients.connections[index].reply)
    }

    /// CLUSTER in cluster mode.
    mutating func performClusterMode(
        _ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call
    )
        -> Progress
    {
        if ClusterQuery.answerAtOnce(subcommand, call.arguments, reply: &clients.connections[index].reply) {
            return .goOn
        }
        let isReport = call.command.onlyReports(call.arguments) && clients.mayReportInPipeline(index, base)
        guard clients.hasRoomForReport(index, isLarge: subcommand != .clusterCountKeysInSlot) else {
            return stopUntilAnswered(index)
        }
        let flags = clients.connections[index].flags
        if subcommand == .clusterSlotStats { return slotStatistics(index, call) }
        let query: ClusterQuery
        do throws(ClusterQuery.Failure) {
            query = try ClusterQuery(subcommand, call.arguments, isInTransaction: flags.contains(.executing))
        } catch {
            clients.connections[index].reply.error(error.text)
            return .goOn
        }
        let client = ClusterClient(
            socket: clients.connections[index].socket, id: clients.connections[index].id,
            descriptor: clients.tcpDescriptor(index),
            isOnCorePort: flags.contains(.corePort), usesOtherPort: clients.usesOtherPort(index, base),
            isTLS: flags.contains(.tls))
        let pending = awaitClusterReply(index, isReport: isReport)
        cluster.submit(query, from: client, for: pending)
        if cluster.importConnections[clients.connections[index].id] != nil {
            clients.connections[index].bindToCore()
        }
        performClusterActions()
        return isReport ? .goOn : .stopAfter
    }

    private mutating func slotStatistics(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let query = SlotStatsQuery(
            call.arguments, settings: base.tuning.traffic, reply: &clients.connections[index].reply)
        guard let query else { return .goOn }
        return askAllCores(for: index, { $0.cluster.answer(query, from: $0.own.shard) }) {
            query.write($1, slots: $0.cluster.shardSlots, to: &$2)
        }
    }

    /// CLUSTERSCAN
    mutating func clusterScan(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let scan = ClusterScan(
            call.arguments, on: cluster, runID: base.node.identity.runID,
            reply: &clients.connections[index].reply)
        guard let scan else { return .goOn }
        return askAllCores(for: index, only: [scan.core], { scan.step(on: $0.own.shard, at: $0.base.now) }) {
            scan.write($1[0], served: $0.cluster.shardSlots, to: &$2)
        }
    }

    /// READONLY, READWRITE
    mutating func setReadOnly(_ index: ConnectionIndex, _ isReadOnly: Bool) {
        guard hasCluster || clients.connections[index].flags.contains(.followsRedirects) else {
            return refuseCluster(index)
        }
        clients.connections[index].choose(.readOnly, isReadOnly)
        clients.connections[index].reply.ok()
    }

    /// ASKING
    mutating func asking(_ index: ConnectionIndex) {
        guard hasCluster else { return refuseCluster(index) }
        // Inside a transaction it has no next request.
        if cluster.isOn, !clients.connections[index].flags.contains(.executing) {
            clients.connections[index].choose(.asking)
        }
        clients.connections[index].reply.ok()
    }

    private mutating func refuseCluster(_ index: ConnectionIndex) {
        clients.connections[index].reply.error("ERR This instance has cluster support disabled")
    }

    private mutating func receive(cluster message: ClusterMessage) {
        // CLUSTER SHARDS reports the offset. Another core has published its writes before it sent the message.
        own.publishOutsideOfStep(base)
        cluster.receive(message, clusterInputs, on: &own.shard)
        performClusterActions()
    }

    mutating func performClusterActions() {
        while !cluster.actions.isEmpty, let action = cluster.actions.next() {
            if let request = perform(action, deliver: { $0.receive(cluster: $1) }) { serve(cluster: request) }
        }
    }

    private mutating func serve(cluster request: ClusterRequest) {
        switch request {
        case .refreshRoutes: refreshRoutes()
        case .answer(let pending, let bytes):
            base.tell(pending.origin) { $0.answer(pending.number) { $1.buffer.append(bytes) } }
        case .refuseSync(let refuses):
            replication.refusesSync = refuses
            if !refuses { withReplication { replication, _ in replication.settleHistory() } }
        case .follow(let host, let port):
            withReplication { $0.setPrimary(NodeAddress(host: host, port: port), &$1) }
        case .becomePrimary(let change): withReplication { $0.becomePrimary(change: change, &$1) }
        case .pauseWrites(let millis):
            withReplication { replication, _ in replication.pauseWritesForCluster(millis: millis) }
        case .resumeWrites: withReplication { replication, _ in replication.resumeWrites() }
        case .departed: endHandOver()
        case .describeCopy: withReplication { replication, _ in replication.lookForKeys() }
        case .settleWrites(let job):
            stepAfterPendingWrites(
                { $0.refreshRoutes() }, step: { _ in }, finish: { $0.tellBus(.writesSettled(job: job)) })
        case .export(let action): performForExport(action)
        case .deliver(let channel, let payload, let isSharded):
            broadcast(Publication(channel: channel, payload: payload, isSharded: isSharded))
        case .acknowledgeMessages(let batch, let origin):
            base.tell(origin) { $0.receivePubSub(.delivered(number: batch, receivers: [])) }
        }
    }
}
