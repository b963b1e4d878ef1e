import Admin
import Cluster
import ClusterProtocol
import Commands
import Hooks
import Keyspace
import Links
import Reactor
import Replication
import ReplicationProtocol
import Wire

extension CoreState {
    // MARK: The loop

    var isReplicationInUse: Bool { replication.isInUse }

    mutating func runReplicationFeature() {
        guard replication.isInUse else { return }
        withReplication { replication, _ in replication.tick() }
        advancePrimaryLink()
        if id == .first { withReplication { $0.coordinate(&$1) } }
        if replication.hasWaits { settleReplicaWaits() }
    }

    mutating func replicationFeatureDeadline() -> Instant? {
        guard replication.isInUse else { return nil }
        return replication.deadline(
            at: instant, isLoading: snapshots.isLoading, canSendFrames: canSendFrames)
    }

    // MARK: Calling the feature

    @discardableResult
    mutating func withReplication<Result>(_ body: (inout ReplicationState, inout Links) -> Result) -> Result {
        setReplicationInputs()
        let result = body(&replication, &links)
        performReplicationActions()
        return result
    }

    private mutating func receive(forReplication message: ReplicationMessage) {
        setReplicationInputs()
        replication.receive(message, links: &links, shard: &shard)
        performReplicationActions()
    }

    private mutating func setReplicationInputs() {
        var inputs = ReplicationInputs(
            moment: moment, conditions: conditions,
            pause: pause.isForGood ? .final : pause.isActive ? .temporary : .none, isStopping: isStopping)
        inputs.awaitsRoom = awaitsCompression
        if replication.awaitsSnapshots {
            inputs.isPersistenceIdle = !snapshots.isSaving && !node.persistence.isLoading
            inputs.usedBytes = node.usedBytes
        }
        replication.inputs = inputs
    }

    /// An action may call the feature again, as a step on one core does. That call's actions come before the rest of these.
    mutating func performReplicationActions() {
        if replication.isInUse { active.insert(.replication) }
        guard !replication.actions.isEmpty else { return }
        var actions = Actions<ReplicationMessage, ReplicationRequest>()
        swap(&actions, &replication.actions)
        while let action = actions.next() {
            if let request = perform(action, deliver: { $0.receive(forReplication: $1) }) { serve(request) }
        }
        swap(&actions, &replication.actions)
    }

    private mutating func serve(_ request: ReplicationRequest) {
        switch request {
        case .runAgain: slice.hasLeftWork = true
        case .refreshConditions: updateReplicationConditions()
        case .reapplySettings:
            var configured = tuning
            configured.maxMemory = replication.configuredMaxMemory
            take(configured)
        case .setJournaling(let isOn): setJournalsForReplicas(isOn)
        case .repeatFieldTTLs: (effects.repeatsFieldTTLs, journaling.spare.repeatsFieldTTLs) = (true, true)
        case .setFailoverPause(let isOn): setFailoverPause(isOn)
        case .publishKeyCount: panel.keys.store(shard.keyCount, ordering: .relaxed)
        case .recordPrimary(let value): node.configuration.withLock { $0.assume("replicaof", value) }
        case .count(.promotion): admin.promotions += 1
        case .count(.primaryCommandFailure): statistics.primaryCommandFailures += 1
        case .count(.outputLimitDisconnection): statistics.counters.outputLimitDisconnections += 1

        case .adoptReplica(let replica): adopt(replica)
        case .closeAfterSending(let client): closeAfterReply(client.index)
        case .releaseReplies(let client, let unblocks):
            connections[client.index].flags.remove(.awaitsReplicas)
            addToFlushList(client.index)
            if unblocks { unblock(client) }

        case .openApplier(let client, let descriptor, let database, let isFurther):
            open(client, descriptor: descriptor, through: .main)
            connections[client.index].flags.formUnion([.authenticated, .primaryLink])
            connections[client.index].database = database
            if isFurther { uncount(client.index) }
        case .closeApplier(let client): closed(client)
        case .applyCommands(let ranges, let link, let client): apply(ranges, of: link.input, client.index)
        case .applyRound(let round, let client): apply(round, client.index)
        case .fence: requestFence()

        case .saveSnapshot(let target): beginSyncSnapshot(target)
        case .cancelSnapshot(let reason): snapshots.cancelSyncSnapshot(because: reason)
        case .registerLoad(let snapshot):
            node.persistence.registerLoad(of: snapshot, coreCount: coreCount, at: moment)
        case .beginLoad:
            stopAOFForFullSync()
            shard.emptyForFullSync()
            // Expired keys are loaded too: the stream may still prolong them.
            shard.isReplaying = true
            beginRegisteredLoad()
        case .endLoad:
            node.persistence.endLoad(nowSeconds: now.rawValue / 1000)
            startWhatCameMeanwhile()
            rewriteIfDue()
        case .collectFunctions(let replica):
            let libraries = node.scripting.libraries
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

    // MARK: Settings and conditions

    /// The settings as they apply in the present role.
    mutating func tunedForRole(_ configured: CoreTuning) -> CoreTuning {
        replication.apply(ReplicationTuning(configured))
        var tuned = configured
        tuned.maxMemory = replication.maxMemory
        return tuned
    }

    mutating func updateReplicationConditions() {
        conditions.subtract(ReplicationState.ownConditions)
        conditions.formUnion(replication.conditions(at: instant))
        if shard.isReplica != replication.isReplica { shard.observation.leases.voidAll { _, _ in true } }
        // The limits begin to hold, and compression may not have got to the former primary's last writes.
        if shard.isReplica, !replication.isReplica { memory.noteCopy(at: instant) }
        shard.isReplica = replication.isReplica
        shard.keepsExpired = pause.isTimed || replication.keepsExpiredKeys
        // An import's last command has left the shard showing expired keys.
        if shard.keepsPastDeadlines, !choosesExpiryView, !conditions.contains(.loading) {
            shard.isReplaying = false
        }
        shard.keepsPastDeadlines = replication.importMode.isOn
    }

    /// Whether a connection applies the primary's stream.
    @inline(__always)
    func isPrimaryLink(_ index: ConnectionIndex) -> Bool { connections[index].flags.contains(.primaryLink) }

    /// Before a call touches the shard. The commands of a replica's primary or of an import see expired keys, which clients do not.
    @inline(__always)
    mutating func chooseExpiryView(for flags: CallFlags) {
        if choosesExpiryView { shard.chooseExpiryView(for: flags) }
    }

    @inline(__always) var choosesExpiryView: Bool {
        (replication.isReplica || replication.importMode.isOn) && !conditions.contains(.loading)
    }

    // MARK: Commands

    mutating func performReplication(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let flags = connections[index].flags
        var client = ReplicationClient(id: connections[index].socket, number: connections[index].id)
        client.options = connections[index].identity?.replicaOptions ?? ReplicaOptions()
        client.isInTransaction = flags.contains(.executing)
        client.awaitsReplies = !connections[index].order.isEmpty
        client.isReplica = flags.contains(.replicaLink)
        client.isMonitorOrSubscriber = flags.contains(anyOf: [.monitor, .subscribed])
        setReplicationInputs()
        defer { performReplicationActions() }
        do throws(ReplicationError) {
            let outcome = try replication.perform(
                call.command, call.arguments, for: client, reply: &connections[index].reply)
            return follow(outcome, of: client, index)
        } catch {
            connections[index].reply.error(error.text)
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
        case .retryAfterReplies: return stopUntilAnswered(index)
        case .configured(let options):
            var identity = connections[index].identity ?? ConnectionIdentity()
            identity.replicaOptions = options
            connections[index].identity = identity
        case .joinedReplica:
            connections[index].flags.formUnion([.replicaLink, .replyOff])
            // The replica is one client: its first connection.
            leaveReserve(index)
            uncount(index)
        case .checkNodeID(let nodeID):
            refreshRoutes()
            let own = cluster.isOn ? cluster.routes.nodeID : nil
            ReplicationState.confirm(nodeID: nodeID, own: own, reply: &connections[index].reply)
        case .submit(let command):
            let reply = deferReply(index)
            replication.submit(command, for: reply)
            return .stopAfter
        case .sync(let command):
            let (host, reply) = (SocketAddress.host(of: peerAddress(index)), deferReply(index))
            replication.requestSync(command, for: client, peerHost: host, reply: reply)
            return .stopAfter
        case .wait(let command):
            publishEffects()
            let offset = node.journal.offset
            guard let count = replication.answerAtOnce(command, offset: offset) else {
                let reply = deferReply(index)
                replication.beginWait(command, offset: offset, reply: reply)
                block(index, for: .replicas)
                return .stopAfter
            }
            connections[index].reply.integer(count)
        case .role:
            if mayMissOwnWrites(index) { return stopUntilAnswered(index) }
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
        unblock(client)
        guard isCurrent(client), !connections[index].isLeaving else { return }
        connections[index].flags.formUnion([.replicaLink, .replyOff])
        admin.reserve.keep(replica: client)
        withReplication { replication, _ in replication.openFeed(replica) }
    }

    // MARK: Writes that need replicas

    /// Whether a write is exempt from `min-replicas-to-write` and `sync-replicas`, because it sets up a new primary that
    /// may have no replica yet. A slot migration waits for the target's replicas itself, before it commits.
    private func needsNoReplicas(_ index: ConnectionIndex, _ command: CommandID?) -> Bool {
        guard cluster.isOn, !replication.isReplica, !replication.isDemoting else { return false }
        return connections[index].id == cluster.routes.importClient
            || command == .function && cluster.routes.table.owned.isEmpty
    }

    /// Whether such a write has nothing else against it.
    func lacksOnlyNeedlessReplicas(_ index: ConnectionIndex, _ command: CommandID, _ arguments: Arguments)
        -> Bool
    {
        conditions.contains(.lacksReplicas) && needsNoReplicas(index, command)
            && conditions.isDisjoint(with: [.busyScript, .loading, .cannotLog, .cannotPersist])
            && regionRefusal(index, command, .write, arguments) == nil
    }

    /// Before a write under `sync-replicas`: holds the connection's replies. Nil if the write may go on.
    @inline(never)
    mutating func holdReplyForReplicas(_ index: ConnectionIndex, for command: CommandID? = nil) -> Progress? {
        if needsNoReplicas(index, command) { return nil }
        guard connections[index].flags.isDisjoint(with: [.awaitsReplicas, .executing]) else { return nil }
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        connections[index].flags.insert(.awaitsReplicas)
        replication.holdWrites(
            of: connections[index].socket, replyStart: connections[index].reply.buffer.count)
        active.insert(.replication)
        return nil
    }

    /// Whether a connection with held replies has to wait before this command; if so it is blocked.
    mutating func waitsBehindHeldWrites(_ index: ConnectionIndex, _ command: CommandID?) -> Bool {
        let flags = command.map { commands.profile(of: $0).flags } ?? []
        guard !connections[index].flags.contains(.executing),
            replication.blocksBehindHeldWrites(connections[index].socket, before: flags)
        else { return false }
        block(index, for: .heldWrites)
        return true
    }

    private mutating func settleReplicaWaits() {
        let offsets = replication.offsetsAwaitingAck()
        withReplication { replication, _ in replication.settleWaits(by: offsets) }
        publishEffects()
        for client in replication.clientsWithHeldWrites {
            let (index, flags) = (client.index, connections[client.index].flags)
            var held = HeldClient()
            held.isExecuting = flags.contains(.executing) || !connections[index].order.isEmpty
            held.isBlocked = flags.contains(.blocked) && !connections[index].isPaused
            (held.isParked, held.dropsOutput) = (
                blocking.waiters[client] != nil, connections[index].dropsOutput
            )
            replication.settleHeldWrites(of: client, held, by: offsets, replies: &connections[index].reply)
            performReplicationActions()
        }
    }

    // MARK: For other features

    /// Whether a client's earlier writes may still be on their way to other cores, so that an offset would not count them.
    func mayMissOwnWrites(_ index: ConnectionIndex) -> Bool {
        !connections[index].order.isEmpty && !mayReportInPipeline(index)
    }

    /// Its offset counts all writes that this core has run. The other cores publish theirs before they answer.
    mutating func replicationReport() -> ReplicationReport {
        publishOutsideOfStep()
        return replication.report(at: instant)
    }

    /// The first core's report, with the writes that this core had run but not published when it asked.
    mutating func withOwnWrites(_ report: ReplicationReport) -> ReplicationReport {
        publishOutsideOfStep()
        return report.advanced(to: node.journal.offset)
    }

    mutating func publishOutsideOfStep() {
        if !journaling.isCollecting, !effects.isInTransaction { publishEffects() }
    }

    mutating func holdExpiry(_ holds: Bool) {
        withReplication { replication, _ in replication.holdExpiry(holds) }
    }

    /// The sum of what the cores have last stored in their panels.
    var publishedKeyCount: Int { node.cores.reduce(0) { $0 + $1.keys.load(ordering: .relaxed) } }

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

extension ReplicationTuning {
    init(_ tuning: CoreTuning) {
        self.init(
            tuning.replication, databases: tuning.databases, usesTLS: tuning.tls.coversReplication,
            hasStrictOrder: tuning.hasStrictOrder, outputLimit: tuning.outputLimits.replica,
            maxMemory: tuning.maxMemory)
    }
}

extension Shard {
    @inline(__always)
    mutating func chooseExpiryView(for flags: CallFlags) {
        (isReplaying, servesLocalClient) = (flags.contains(.replays), isReplica && !flags.contains(.replays))
    }
}
