import Commands
import Hooks
import Keyspace
import Links
import Reactor
import Replication
import Wire

extension CoreState {
    @discardableResult @_specialize(where Result == Void)
    package mutating func withReplication<Result>(_ body: (inout ReplicationState, inout Links) -> Result)
        -> Result
    {
        setReplicationInputs()
        let result = body(&replication, &links)
        performReplicationActions()
        return result
    }

    package mutating func setReplicationInputs() {
        var inputs = ReplicationInputs(
            moment: base.moment, conditions: base.conditions,
            pause: pause.isForGood ? .final : pause.isActive ? .temporary : .none, isStopping: base.isStopping
        )
        inputs.awaitsRoom = awaitsCompression
        if replication.awaitsSnapshots {
            inputs.isPersistenceIdle = !snapshots.isSaving && !base.node.persistence.isLoading
            inputs.usedBytes = base.node.usedBytes
        }
        replication.inputs = inputs
    }

    mutating func runReplicationFeature() {
        guard replication.isInUse else { return }
        if own.shard.reportReclaimed() { replication.noteReclaimed() }
        withReplication { replication, _ in replication.tick() }
        advancePrimaryLink()
        if base.id == .first { withReplication { $0.coordinate(&$1) } }
        if replication.hasWaits { settleReplicaWaits() }
    }

    mutating func replicationFeatureDeadline() -> Instant? {
        guard replication.isInUse else { return nil }
        return replication.deadline(
            at: base.instant, isLoading: snapshots.isLoading, canSendFrames: canSendFrames)
    }

    package mutating func receive(forReplication message: ReplicationMessage) {
        setReplicationInputs()
        replication.receive(message, links: &links, shard: &own.shard)
        performReplicationActions()
    }

    /// An action may call the feature again, as a step on one core does. That call's actions come before the rest of these.
    package mutating func performReplicationActions() {
        if replication.isInUse { base.active.insert(.replication) }
        guard !replication.actions.isEmpty else { return }
        var actions = Actions<ReplicationMessage, ReplicationRequest>()
        swap(&actions, &replication.actions)
        while let action = actions.next() {
            if let request = perform(action, deliver: { $0.receive(forReplication: $1) }) {
                controlPlane.serve(request, on: &self)
            }
        }
        swap(&actions, &replication.actions)
    }

    private mutating func settleReplicaWaits() {
        let offsets = replication.offsetsAwaitingAck()
        withReplication { replication, _ in replication.settleWaits(by: offsets) }
        own.publishEffects(base)
        for client in replication.clientsWithHeldWrites {
            let (index, flags) = (client.index, clients.connections[client.index].flags)
            var held = HeldClient()
            held.isExecuting = flags.contains(.executing) || !clients.connections[index].order.isEmpty
            held.isBlocked = flags.contains(.blocked) && !clients.connections[index].isPaused
            (held.isParked, held.dropsOutput) = (
                blocking.waiters[client] != nil, clients.connections[index].dropsOutput
            )
            replication.settleHeldWrites(
                of: client, held, by: offsets, replies: &clients.connections[index].reply)
            performReplicationActions()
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

    package mutating func updateReplicationConditions() {
        base.conditions.subtract(ReplicationState.ownConditions)
        base.conditions.formUnion(replication.conditions(at: base.instant))
        if own.shard.isReplica != replication.isReplica {
            own.shard.observation.leases.voidAll { _, _ in true }
        }
        // The limits begin to hold, and compression may not have got to the former primary's last writes.
        if own.shard.isReplica, !replication.isReplica {
            own.memory.noteCopy(at: base.instant)
            pause.isForFlush = base.node.persistence.isFlushOverdue(atMillis: base.now.rawValue)
        }
        own.shard.isReplica = replication.isReplica
        own.shard.keepsExpired = pause.isTimed || replication.keepsExpiredKeys
        // An import's last command has left the shard showing expired keys.
        if own.shard.keepsPastDeadlines, !choosesExpiryView, !base.conditions.contains(.loading) {
            own.shard.isReplaying = false
        }
        own.shard.keepsPastDeadlines = replication.importMode.isOn
    }

    /// Before a call touches the shard. The commands of a replica's primary or of an import see expired keys, which clients do not.
    @inline(__always)
    mutating func chooseExpiryView(for flags: CallFlags) {
        if choosesExpiryView { own.shard.chooseExpiryView(for: flags) }
    }

    @inline(__always) var choosesExpiryView: Bool {
        (replication.isReplica || replication.importMode.isOn) && !base.conditions.contains(.loading)
    }

    // MARK: Writes that need replicas

    /// Whether a write is exempt from `min-replicas-to-write` and `sync-replicas`, because it sets up a new primary that
    /// may have no replica yet. A slot migration waits for the target's replicas itself, before it commits.
    private func needsNoReplicas(_ index: ConnectionIndex, _ command: CommandID?) -> Bool {
        guard cluster.isOn, !replication.isReplica, !replication.isDemoting else { return false }
        return clients.connections[index].id == cluster.routes.importClient
            || command == .function && cluster.routes.table.owned.isEmpty
    }

    /// Whether such a write has nothing else against it.
    func lacksOnlyNeedlessReplicas(_ index: ConnectionIndex, _ command: CommandID, _ arguments: Arguments)
        -> Bool
    {
        base.conditions.contains(.lacksReplicas) && needsNoReplicas(index, command)
            && base.conditions.isDisjoint(with: [.busyScript, .loading, .cannotLog, .cannotPersist])
            && regionRefusal(index, command, .write, arguments) == nil
    }

    /// Before a write under `sync-replicas`: holds the connection's replies. Nil if the write may go on.
    @inline(never)
    package mutating func holdReplyForReplicas(_ index: ConnectionIndex, for command: CommandID? = nil)
        -> Progress?
    {
        if needsNoReplicas(index, command) || clients.connections[index].flags.contains(.executing) {
            return nil
        }
        guard !clients.connections[index].flags.contains(.awaitsReplicas) else {
            replication.noteHeldWrite(of: clients.connections[index].socket)
            return nil
        }
        if let waiting = waitForReplies(index) { return waiting }
        clients.connections[index].holdReplies(for: .replicas)
        replication.holdWrites(
            of: clients.connections[index].socket, replyStart: clients.connections[index].reply.buffer.count,
            isSilenced: clients.connections[index].flags.contains(anyOf: .silenced))
        base.active.insert(.replication)
        return nil
    }

    /// Whether a connection with held replies has to wait before this command; if so it is blocked.
    mutating func waitsBehindHeldWrites(
        _ index: ConnectionIndex, _ command: CommandID?, _ arguments: Arguments
    ) -> Bool {
        let flags = clients.connections[index].flags
        var (isBrief, isWrite) = (false, false)
        if let command, case let profile = base.commands.profile(of: command),
            flowsWithData(command, profile, arguments)
        {
            let mayBlock =
                profile.flags.contains(.blocking) && !flags.contains(.inTransaction)
                && command.blocks(arguments)
            isWrite = profile.flags.contains(.write)
            // Invalidations wait for the replicas too, and the reply to a read must not get ahead of them.
            isBrief =
                !mayBlock && command != .client && command != .watch
                && (isWrite || !flags.contains(.tracking))
        }
        guard !flags.contains(.executing),
            replication.blocksBehindHeldWrites(
                clients.connections[index].socket, isBrief: isBrief, isWrite: isWrite)
        else { return false }
        block(index, for: .heldWrites)
        return true
    }

    // MARK: For other features

    mutating func holdExpiry(_ holds: Bool) {
        withReplication { replication, _ in replication.holdExpiry(holds) }
    }

    /// The sum of what the cores have last stored in their panels.
    var publishedKeyCount: Int { base.node.cores.reduce(0) { $0 + $1.keys.load(ordering: .relaxed) } }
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
