import Cluster
import Commands
import Hooks
import PubSub
import Reactor
import Service
import Synchronization
import Wire

extension CoreState {
    /// Constant, so the feature never leaves `active` on a cluster node.
    var isClusterInUse: Bool { cluster.isOn }

    mutating func prepareCluster() {
        own.shard.countKeys(inGroups: Slot.count) { Int(Slot.of(key: $0).rawValue) }
        if cluster.runsBus { replication.refusesSync = true }
    }

    mutating func acceptBusLink(_ socket: SocketID, descriptor: Int32) {
        let link = links.adopt(socket, descriptor: descriptor)
        cluster.accept(link, isProtected: admitsLoopbackOnly, clusterInputs, links: &links)
    }

    /// Sends a pub/sub message to the other members. From any core.
    mutating func publishToCluster(_ message: Publication) {
        base.tell(.first) {
            $0.cluster.publish(
                channel: message.channel, payload: message.payload, isSharded: message.isSharded)
        }
    }

    /// On core 0.
    mutating func acknowledgeMessages(batch: UInt64, of origin: CoreID) {
        cluster.acknowledgeMessages(batch: batch, of: origin)
        controlPlane.performClusterActions(on: &self)
    }

    // MARK: Commands

    /// Comes before admission, so that a replica takes the command too. Nil if it runs on this node's shards.
    mutating func routeTags(_ index: ConnectionIndex, _ command: CommandID, _ arguments: Arguments)
        -> Progress?
    {
        refreshRoutes()
        let isQueued = clients.connections[index].flags.contains(.inTransaction)
        switch cluster.route(tags: command, arguments, isQueued: isQueued, at: base.instant) {
        case .here: return nil
        case .refuse(let error): return reject(index, StatIndex(command)) { $0.error(error) }
        case .everywhere(let invalidation):
            if let waiting = waitForReplies(index) { return waiting }
            cluster.spread(
                invalidation, for: awaitClusterReply(index), clientAt: clients.tcpDescriptor(index))
            let call = Call(
                command, arguments, hash: .none, database: clients.connections[index].database, now: base.now)
            nameWaitingCommand(StatIndex(command), call)
            clients.connections[index].lastCommand = StatIndex(command)
            if !monitors.isEmpty { showMonitors(index, command, arguments) }
            controlPlane.performClusterActions(on: &self)
            return .stopAfter
        }
    }

    /// The connection's other requests wait until the first core answers. The command is counted then.
    package mutating func awaitClusterReply(_ index: ConnectionIndex, isReport: Bool = false)
        -> PendingClusterReply
    {
        PendingClusterReply(
            origin: base.id, number: isReport ? awaitReport(index) : awaitCores(index),
            version: clients.connections[index].reply.version)
    }

    // MARK: Inputs

    package var clusterInputs: ClusterInputs {
        var inputs = ClusterInputs(at: base.moment)
        guard cluster.runsBus else { return inputs }
        let progress = replication.progress(at: base.instant)
        inputs.isServing = base.node.isServing.load(ordering: .acquiring)
        inputs.isStopping = base.isStopping || pause.isForGood
        if base.isStopping,
            base.node.persistence.hasSavedForStop.load(ordering: .relaxed) || aof.keepsAllWrites
        {
            let lastWrite = base.node.cores.reduce(1) { max($0, $1.lastWriteOffset.load(ordering: .relaxed)) }
            let hasUnsentData = !replication.hasHistory && (publishedKeyCount > 0 || base.node.changes > 0)
            inputs.savedOffset =
                hasUnsentData ? ClusterInputs.beyondAllOffsets : min(progress.offset, lastWrite)
        }
        inputs.cannotLog = base.conditions.contains(.cannotLog) || aof.isStalled
        inputs.laggingCopy = progress.laggingCopy
        inputs.flushCount = own.shard.flushCount
        inputs.hasKeys = cluster.servesWithoutData && publishedKeyCount > 0
        (inputs.replicationOffset, inputs.isPrimaryLinkUp) = (progress.offset, progress.isLinkUp)
        inputs.millisSinceContact = progress.millisSinceContact
        inputs.millisSinceStream = progress.millisSinceStream
        inputs.holdsLoadedData = replication.holdsLoadedData
        inputs.loadedPosition = replication.loadedPosition
        return inputs
    }
}

extension NodeContext {
    package var awaitsBus: Bool { cluster?.awaitsBus.load(ordering: .relaxed) == true }
    package var ownsSlots: Bool { cluster?.ownsSlots.load(ordering: .relaxed) == true }
}
