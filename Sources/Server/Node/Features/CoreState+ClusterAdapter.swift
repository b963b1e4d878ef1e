import Cluster
import Commands
import Hooks
import Persistence
import PubSub
import Keyspace
import Reactor
import ReplicationProtocol
import Service
import Synchronization
import Wire

extension CoreState {
    /// Constant, so the feature never leaves `active` on a cluster node.
    var isClusterInUse: Bool { cluster.isOn }

    mutating func prepareCluster() {
        shard.countKeys(inGroups: Slot.count) { Int(Slot.of(key: $0).rawValue) }
        if cluster.runsBus { replication.refusesSync = true }
    }

    @inline(never)
    mutating func runClusterFeature() {
        if cluster.hasKeyJobs {
            let isPaused = pause.isActive || conditions.contains(.loading)
            for key in cluster.nextKeysToPurge(on: shard, isPaused: isPaused) where !isKeyLocked(key) {
                cluster.purge(key, from: &shard)
            }
            cluster.continueListing(on: shard, at: instant)
        }
        if !cluster.importConnections.isEmpty {
            for (client, socket) in cluster.importConnections where !isCurrent(socket) {
                cluster.importClosed(client: client)
            }
        }
        if cluster.isSpreadingTags {
            let (user, password) = (tuning.replication.user, tuning.replication.password)
            let login = PeerLogin(user: user, password: password, usesTLS: tuning.tls.coversCluster)
            cluster.continueSpreadingTags(login: login, at: instant, links: &links)
        }
        performClusterActions()
        if migration.isExporting { continueExport() }
        // A node may stop before the next tick, and has to say so.
        guard cluster.isBusDue(at: instant, hasLinkEvents: !links.changedBusLinks.isEmpty || isStopping)
        else { return }
        cluster.runBus(clusterInputs, links: &links)
        performClusterActions()
    }

    mutating func clusterFeatureDeadline() -> Instant? { cluster.deadline(at: instant) }

    mutating func acceptBusLink(_ socket: SocketID, descriptor: Int32) {
        let link = links.adopt(socket, descriptor: descriptor)
        cluster.accept(link, isProtected: admitsLoopbackOnly, clusterInputs, links: &links)
    }

    /// Sends a pub/sub message to the other members. From any core.
    mutating func publishToCluster(_ message: Publication) {
        tell(.first) {
            $0.cluster.publish(
                channel: message.channel, payload: message.payload, isSharded: message.isSharded)
        }
    }

    /// On core 0.
    mutating func acknowledgeMessages(batch: UInt64, of origin: CoreID) {
        cluster.acknowledgeMessages(batch: batch, of: origin)
        performClusterActions()
    }

    /// Answers a request of the bus, on core 0. An answer adds no action, so it may come while actions are being carried out.
    mutating func tellBus(_ event: BusEvent) { cluster.handle(event, clusterInputs) }

    // MARK: Commands

    /// Whether clients see a cluster: of nodes, or of the cores of this one.
    var hasCluster: Bool { cluster.isOn || !node.corePorts.isEmpty }

    /// CLUSTER outside cluster mode.
    mutating func performCluster(_ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call)
    {
        guard hasCluster else { return refuseCluster(index) }
        if ClusterQuery.answerAtOnce(subcommand, call.arguments, reply: &connections[index].reply) { return }
        let view = ClusterView(
            address: cluster.address(forClientAt: tcpDescriptor(index)), ids: node.identity.endpointIDs,
            ports: corePorts(for: index), own: id)
        view.answer(subcommand, reply: &connections[index].reply)
    }

    /// CLUSTER in cluster mode.
    mutating func performClusterMode(
        _ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call
    )
        -> Progress
    {
        if ClusterQuery.answerAtOnce(subcommand, call.arguments, reply: &connections[index].reply) {
            return .goOn
        }
        // It must see the connection's earlier writes.
        let isReport = call.command.onlyReports(call.arguments) && mayReportInPipeline(index)
        let hasRoom =
            isReport
            ? hasRoomForReport(index, isLarge: subcommand != .clusterCountKeysInSlot)
            : connections[index].order.isEmpty
        guard hasRoom else { return stopUntilAnswered(index) }
        let flags = connections[index].flags
        if subcommand == .clusterSlotStats { return slotStatistics(index, call) }
        let query: ClusterQuery
        do throws(ClusterQuery.Failure) {
            query = try ClusterQuery(subcommand, call.arguments, isInTransaction: flags.contains(.executing))
        } catch {
            connections[index].reply.error(error.text)
            return .goOn
        }
        let client = ClusterClient(
            socket: connections[index].socket, id: connections[index].id, descriptor: tcpDescriptor(index),
            isOnCorePort: flags.contains(.corePort), usesOtherPort: usesOtherPort(index))
        let pending = awaitClusterReply(index, isReport: isReport)
        cluster.submit(query, from: client, for: pending)
        if cluster.importConnections[connections[index].id] != nil {
            connections[index].flags.insert(.staysOnCore)
        }
        performClusterActions()
        return isReport ? .goOn : .stopAfter
    }

    private mutating func slotStatistics(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let query = SlotStatsQuery(call.arguments, settings: tuning.traffic, reply: &connections[index].reply)
        guard let query else { return .goOn }
        return askAllCores(for: index, { $0.cluster.answer(query, from: $0.shard) }) {
            query.write($1, slots: $0.cluster.shardSlots, to: &$2)
        }
    }

    /// CLUSTERSCAN
    mutating func clusterScan(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let scan = ClusterScan(
            call.arguments, on: cluster, runID: node.identity.runID, reply: &connections[index].reply)
        guard let scan else { return .goOn }
        return askAllCores(for: index, only: [scan.core], { scan.step(on: $0.shard, at: $0.now) }) {
            scan.write($1[0], served: $0.cluster.shardSlots, to: &$2)
        }
    }

    /// Comes before admission, so that a replica takes the command too. Nil if it runs on this node's shards.
    mutating func routeTags(_ index: ConnectionIndex, _ command: CommandID, _ arguments: Arguments)
        -> Progress?
    {
        refreshRoutes()
        let isQueued = connections[index].flags.contains(.inTransaction)
        switch cluster.route(tags: command, arguments, isQueued: isQueued, at: instant) {
        case .here: return nil
        case .refuse(let error): return reject(index, StatIndex(command)) { $0.error(error) }
        case .everywhere(let invalidation):
            guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
            cluster.spread(invalidation, for: awaitClusterReply(index), clientAt: tcpDescriptor(index))
            let call = Call(command, arguments, hash: .none, database: connections[index].database, now: now)
            nameWaitingCommand(StatIndex(command), call)
            connections[index].lastCommand = StatIndex(command)
            if !monitors.isEmpty { showMonitors(index, command, arguments) }
            performClusterActions()
            return .stopAfter
        }
    }

    /// READONLY, READWRITE
    mutating func setReadOnly(_ index: ConnectionIndex, _ isReadOnly: Bool) {
        guard hasCluster || connections[index].flags.contains(.followsRedirects) else {
            return refuseCluster(index)
        }
        if isReadOnly {
            connections[index].flags.insert(.readOnly)
        } else {
            connections[index].flags.remove(.readOnly)
        }
        connections[index].reply.ok()
    }

    /// ASKING
    mutating func asking(_ index: ConnectionIndex) {
        guard hasCluster else { return refuseCluster(index) }
        // Inside a transaction it has no next request.
        if cluster.isOn, !connections[index].flags.contains(.executing) {
            connections[index].flags.insert(.asking)
        }
        connections[index].reply.ok()
    }

    private mutating func refuseCluster(_ index: ConnectionIndex) {
        connections[index].reply.error("ERR This instance has cluster support disabled")
    }

    private func tcpDescriptor(_ index: ConnectionIndex) -> Int32? {
        connections[index].flags.contains(.unixSocket) ? nil : connections[index].descriptor
    }

    /// The connection's other requests wait until the first core answers. The command is counted then.
    private mutating func awaitClusterReply(_ index: ConnectionIndex, isReport: Bool = false)
        -> PendingClusterReply
    {
        PendingClusterReply(
            origin: id, number: isReport ? awaitReport(index) : awaitCores(index),
            version: connections[index].reply.version)
    }

    // MARK: Actions

    private var clusterInputs: ClusterInputs {
        var inputs = ClusterInputs(at: moment)
        guard cluster.runsBus else { return inputs }
        let progress = replication.progress(at: instant)
        inputs.isServing = node.isServing.load(ordering: .acquiring)
        inputs.isStopping = isStopping || pause.isForGood
        if isStopping, node.persistence.hasSavedForStop.load(ordering: .relaxed) || aof.keepsAllWrites {
            let lastWrite = node.cores.reduce(1) { max($0, $1.lastWriteOffset.load(ordering: .relaxed)) }
            let hasUnsentData = !replication.hasHistory && (publishedKeyCount > 0 || node.changes > 0)
            inputs.savedOffset =
                hasUnsentData ? ClusterInputs.beyondAllOffsets : min(progress.offset, lastWrite)
        }
        inputs.cannotLog = conditions.contains(.cannotLog) || aof.isStalled
        inputs.laggingCopy = progress.laggingCopy
        inputs.flushCount = shard.flushCount
        inputs.hasKeys = cluster.servesWithoutData && publishedKeyCount > 0
        (inputs.replicationOffset, inputs.isPrimaryLinkUp) = (progress.offset, progress.isLinkUp)
        inputs.millisSinceContact = progress.millisSinceContact
        inputs.millisSinceStream = progress.millisSinceStream
        inputs.holdsLoadedData = replication.holdsLoadedData
        inputs.loadedPosition = replication.loadedPosition
        return inputs
    }

    private mutating func receive(cluster message: ClusterMessage) {
        // CLUSTER SHARDS reports the offset. Another core has published its writes before it sent the message.
        publishOutsideOfStep()
        cluster.receive(message, clusterInputs, on: &shard)
        performClusterActions()
    }

    private mutating func performClusterActions() {
        while !cluster.actions.isEmpty, let action = cluster.actions.next() {
            if let request = perform(action, deliver: { $0.receive(cluster: $1) }) { serve(cluster: request) }
        }
    }

    private mutating func serve(cluster request: ClusterRequest) {
        switch request {
        case .refreshRoutes: refreshRoutes()
        case .answer(let pending, let bytes):
            tell(pending.origin) { $0.answer(pending.number) { $1.buffer.append(bytes) } }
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
            tell(origin) { $0.receivePubSub(.delivered(number: batch, receivers: [])) }
        }
    }
}

extension NodeContext {
    var ownsSlots: Bool { cluster?.ownsSlots.load(ordering: .relaxed) == true }
}
