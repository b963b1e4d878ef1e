import Hooks
import ReplicationProtocol
import Commands

/// How far a node has followed its primary, for elections.
struct ReplicationProgress {
    let offset: Int64
    let isLinkUp: Bool
    /// Nil while the node holds no complete copy.
    let millisSinceContact: Int64?
}

// Changing between primary and replica. On the first core unless said otherwise.
extension CoreState {
    var replicationProgress: ReplicationProgress {
        let coordinator = replication.coordinator
        return ReplicationProgress(
            offset: coordinator.hasHistory ? node.journal.offset : 0,
            isLinkUp: replication.isLinkUp && coordinator.session?.link.isClosed == false,
            millisSinceContact: coordinator.lastContact.map { replicationClock - $0 })
    }

    mutating func followPrimary(host: String, port: UInt16) {
        setPrimary(ServerAddress(host: host, port: port))
    }

    /// Applies what has been received, then takes writes.
    mutating func becomePrimary(then done: @escaping @Sendable (inout CoreState) -> Void = { _ in }) {
        setPrimary(nil)
        replication.coordinator.roleWaiters.append(done)
    }

    mutating func setPrimary(_ address: ServerAddress?) {
        let coordinator = replication.coordinator
        replication.isInUse = true
        slice.hasLeftWork = true
        guard address != coordinator.target else { return }
        (coordinator.formerTarget, coordinator.acceptsAnyPrimary) = (coordinator.target, true)
        setLinkUp(false)
        (coordinator.target, coordinator.retryAt, coordinator.failures, coordinator.lastError) = (
            address, 0, 0, ""
        )
        if let session = coordinator.session { links.close(session.link, reason: "no longer its replica") }
        node.configuration.withLock { store in
            // A cluster keeps its roles in nodes.conf.
            guard store["cluster-enabled"] != "yes" else { return }
            store.assume("replicaof", address.map { "\($0.host) \($0.port)" } ?? "")
        }
    }

    /// On every core, when it is made: takes the role that `replicaof` gives it.
    mutating func takeConfiguredRole() {
        let settings = tuning.replication
        if !settings.primaryHost.isEmpty {
            (replication.isInUse, replication.isReplica) = (true, true)
            replication.coordinator.target = ServerAddress(
                host: settings.primaryHost, port: settings.primaryPort)
        }
        tuning = tunedForRole(tuning)
        updateReplicationConditions()
    }

    /// On any core: the settings as they apply in the present role.
    mutating func tunedForRole(_ configured: CoreTuning) -> CoreTuning {
        var tuned = configured
        replication.configuredMaxMemory = configured.maxMemory
        if replication.isReplica { tuned.maxMemory = 0 }
        if replication.coordinator.hasHistory {
            node.journal.setBacklog(bytes: tuned.replication.backlogBytes)
        }
        return tuned
    }

    /// Takes the next step toward the wanted role, and serves the link to the primary and replicas that wait.
    mutating func coordinateReplication() {
        let coordinator = replication.coordinator
        advancePrimarySession()
        if coordinator.failover != nil { advanceFailover() }
        if !coordinator.snapshotFiles.isEmpty { sendSnapshotFiles() }
        guard !coordinator.isBusy, !isStopping else { return }
        guard replication.isReplica == (coordinator.target != nil) else {
            guard coordinator.session == nil else { return }
            // On one core the step is over at once, and nothing else would wake the loop.
            slice.hasLeftWork = true
            return replication.isReplica ? promote() : demote()
        }
        coordinator.formerTarget = nil
        let waiters = coordinator.roleWaiters
        coordinator.roleWaiters = []
        for waiter in waiters { waiter(&self) }
        if let end = coordinator.pauseEnd, replicationClock >= end { endFailoverPause() }
        guard !conditions.contains(.loading) else { return }
        if replication.isReplica, coordinator.loaded != nil { returnToLoadedHistory() }
        if let target = coordinator.target, replication.isReplica, coordinator.session == nil,
            replicationClock >= coordinator.retryAt, let check = nextPrimaryCheck()
        {
            connect(toPrimary: target, check: check)
        }
        startFullSyncIfPossible()
    }

    /// Writes that have been admitted finish first: executed later, they would be in no stream.
    private mutating func demote() {
        replication.coordinator.isBusy = true
        stepAfterPendingWrites { state in
            state.replication.isDemoting = true
            state.updateReplicationConditions()
        } step: { state in
            state.assumeRole(isReplica: true)
        } finish: { state in
            let coordinator = state.replication.coordinator
            (coordinator.isBusy, coordinator.lastContact, coordinator.downSince) = (false, nil, nil)
            state.logger.notice("replication: this node is now a replica")
        }
    }

    private mutating func promote() {
        let coordinator = replication.coordinator
        let offset = node.journal.offset
        if coordinator.hasHistory {
            coordinator.history.branch(to: ReplicationHistory.randomID(), at: offset)
        } else {
            leaveHistory(asPrimary: true)
        }
        let hasStream = coordinator.hasHistory
        (coordinator.isBusy, coordinator.lastReplicaAt) = (true, replicationClock)
        node.journal.forgetDatabase()
        beginStepOnAllShards { state in
            state.dropReplicas(because: "the replication ID changes")
            state.assumeRole(isReplica: false)
            state.setStream(hasStream)
            state.shard.raiseVersions(at: state.now)
        } finish: { state in
            state.replication.coordinator.isBusy = false
            state.admin.promotions += 1
            state.logger.notice("replication: this node is now a primary, from offset \(offset)")
        }
    }

    /// On every core, in an all-shard step.
    private mutating func assumeRole(isReplica: Bool) {
        chooseExpiryView(for: [])
        if isReplica { setStream(false) }
        (replication.isInUse, replication.isReplica, replication.isDemoting) = (true, isReplica, false)
        var configured = tuning
        configured.maxMemory = replication.configuredMaxMemory
        take(configured)
    }

    /// On every core, in an all-shard step: whether its writes go to replicas from now on.
    mutating func setStream(_ isOn: Bool) {
        (replication.isInUse, replication.hasStream) = (true, isOn)
        setJournalsForReplicas(isOn)
    }

    /// A full sync is about to replace the data.
    mutating func forgetHistory() {
        let coordinator = replication.coordinator
        leaveHistory(asPrimary: false)
        coordinator.history = ReplicationHistory(id: ReplicationHistory.randomID())
        coordinator.holdsLoadedData = false
    }

    /// The data no longer matches its offset exactly: the next sync, up or down, is a full one.
    /// - Parameter asPrimary: it goes on to take writes that no offset counts. A new ID and one more byte say that it is newer
    ///   than its replicas.
    mutating func leaveHistory(asPrimary: Bool) {
        let (coordinator, offset) = (replication.coordinator, node.journal.offset)
        (coordinator.hasHistory, coordinator.lastContact) = (false, nil)
        coordinator.lastWrite = LastWrite()
        node.journal.setBacklog(bytes: 0)
        guard asPrimary else { return }
        coordinator.history.leave(for: ReplicationHistory.randomID(), at: offset)
        if offset > 0 { node.journal.restart(atOffset: offset + 1) }
    }

    /// DEBUG RELOAD replaces the data outside the stream, so whoever shared its history needs a full sync.
    mutating func leaveHistoryAfterReload() {
        guard replication.coordinator.hasHistory else { return }
        replication.coordinator.roleWaiters.append { state in
            if state.replication.hasStream { return state.endStream(because: "DEBUG RELOAD") }
            state.replication.coordinator.session?.failure = "DEBUG RELOAD"
            state.dropPrimaryLink()
            state.leaveHistory(asPrimary: false)
        }
    }

    /// The data is now this history up to `offset`.
    mutating func beginHistory(id: String, offset: Int64) {
        let ancestors = replication.coordinator.history.ancestors
        setHistory(to: HistoryPosition(id: id, offset: offset, ancestors: ancestors, isExact: true))
        replication.coordinator.pingedAt = replicationClock
    }

    // MARK: What a role refuses

    /// On any core, after a change of role, link, settings or replicas.
    mutating func updateReplicationConditions() {
        let settings = tuning.replication
        conditions.subtract([.readOnlyReplica, .staleReplica, .lacksReplicas, .synchronous])
        shard.isReplica = replication.isReplica
        shard.keepsExpired = pause.isTimed || replication.isReplica || replication.holdsExpiry
        if replication.isReplica || replication.isDemoting {
            if settings.isReadOnly { conditions.insert(.readOnlyReplica) }
            if !settings.servesStaleData, !replication.isLinkUp { conditions.insert(.staleReplica) }
            return
        }
        if settings.syncReplicas > 0 { conditions.insert(.synchronous) }
        if settings.replicasMin > 0, goodReplicaCount < settings.replicasMin {
            conditions.insert(.lacksReplicas)
        }
    }

    var goodReplicaCount: Int {
        node.replication.roster.count(
            heardWithinSeconds: tuning.replication.lagSecondsMax, now: replicationClock)
    }

}
