import Configuration
import Hooks
import Journal
import Keyspace
import Links
import Reactor
import ReplicationProtocol
import Wire

/// How far a node has followed its primary, for elections.
package struct ReplicationProgress {
    package let offset: Int64
    package let isLinkUp: Bool
    /// Nil while the node holds no complete copy that has been in sync.
    package let millisSinceContact: Int64?
    /// Since this primary's stream last flowed, in sync or not. Nil if it never has.
    package let millisSinceStream: Int64?
    /// Set while it holds a complete copy that has yet to catch up.
    package let laggingCopy: HistoryPosition?
}

// Changing between primary and replica. On the first core unless said otherwise.
extension ReplicationState {
    package func progress(at instant: Instant) -> ReplicationProgress {
        ReplicationProgress(
            offset: coordinator.hasHistory ? journal.offset : 0,
            isLinkUp: isLinkUp && coordinator.session?.link.isClosed == false,
            millisSinceContact: millisSinceContact(at: instant),
            millisSinceStream: coordinator.streamedAt.map { instant.millis - $0 },
            laggingCopy: coordinator.holdsLaggingCopy ? currentPosition : nil)
    }

    /// False on a primary that no replica has asked since it lost its position.
    package var hasHistory: Bool { coordinator.hasHistory }

    /// No change of role is under way or due.
    package var hasWantedRole: Bool { !coordinator.isBusy && isReplica == (coordinator.target != nil) }

    /// For the cluster: applies what has been received, then takes writes and requests `.promoted(change:)`.
    package mutating func becomePrimary(change: Int, _ links: inout Links) {
        setPrimary(nil, &links)
        coordinator.roleWaiters.append(.tellCluster(change: change))
    }

    /// Names the primary to follow; nil to be one.
    package mutating func setPrimary(_ address: NodeAddress?, _ links: inout Links) {
        isInUse = true
        request(.runAgain)
        guard address != coordinator.target else { return }
        (coordinator.formerTarget, coordinator.acceptsAnyPrimary) = (coordinator.target, true)
        setLinkUp(false)
        (coordinator.target, coordinator.retryAt, coordinator.holdsLaggingCopy) = (address, 0, false)
        (coordinator.backoff, coordinator.lastError, coordinator.streamedAt) = (Backoff(), "", nil)
        if let session = coordinator.session { links.close(session.link, reason: "no longer its replica") }
        // A cluster keeps its roles in nodes.conf.
        if !isCluster { request(.recordPrimary(address.map { "\($0.host) \($0.port)" } ?? "")) }
    }

    /// Takes the next step toward the wanted role, connects to the primary, and serves replicas that wait. Once a turn.
    package mutating func coordinate(_ links: inout Links) {
        if coordinator.failover != nil { advanceFailover(&links) }
        if !coordinator.snapshotFiles.isEmpty { sendSnapshotFiles() }
        guard !coordinator.isBusy, !inputs.isStopping else { return }
        guard isReplica == (coordinator.target != nil) else {
            guard coordinator.session == nil else { return }
            return isReplica ? promote() : demote()
        }
        coordinator.formerTarget = nil
        if !coordinator.roleWaiters.isEmpty {
            for waiter in exchange(&coordinator.roleWaiters, with: []) { resume(waiter, &links) }
        }
        if let end = coordinator.pauseEnd, clock >= end { endFailoverPause() }
        guard !inputs.conditions.contains(.loading) else { return }
        if isReplica, coordinator.loaded != nil { returnToLoadedHistory() }
        connectIfDue(&links)
        startFullSyncIfPossible()
    }

    private mutating func resume(_ waiter: RoleWaiter, _ links: inout Links) {
        switch waiter {
        case .reply(let asker, let status): reply(to: asker) { $0.status(status) }
        case .admit(let replica): admitReplica(replica)
        case .tellCluster(let change): request(.promoted(change: change))
        case .leaveHistory:
            if hasStream { return endStream(because: "DEBUG RELOAD") }
            coordinator.session?.failure = "DEBUG RELOAD"
            dropPrimaryLink(&links)
            leaveHistory(asPrimary: false)
        }
    }

    /// Writes that have been admitted finish first: executed later, they would be in no stream.
    private mutating func demote() {
        coordinator.isBusy = true
        step(prepare: .stopWrites, .becomeReplica, finish: .demoted)
    }

    /// On the first core: since something has come over an established link to the primary.
    package func millisSinceContact(at instant: Instant) -> Int64? {
        coordinator.lastContact.map { instant.millis - $0 }
    }

    func finishDemotion() {
        (coordinator.isBusy, coordinator.lastContact, coordinator.downSince) = (false, nil, nil)
        logger.notice("replication: this node is now a replica")
    }

    private mutating func promote() {
        let offset = journal.offset
        if coordinator.hasHistory {
            coordinator.history.branch(to: ReplicationHistory.randomID(), at: offset)
        } else {
            leaveHistory(asPrimary: true)
        }
        (coordinator.isBusy, coordinator.lastReplicaAt) = (true, clock)
        journal.forgetDatabase()
        step(.becomePrimary(hasStream: coordinator.hasHistory), finish: .promoted(offset: offset))
    }

    mutating func finishPromotion(at offset: Int64) {
        coordinator.isBusy = false
        request(.count(.promotion))
        logger.notice("replication: this node is now a primary, from offset \(offset)")
    }

    /// On every core, in an all-shard step.
    mutating func assumePrimaryRole(hasStream: Bool, _ shard: inout Shard) {
        dropReplicas(because: "the replication ID changes")
        assumeRole(isReplica: false, &shard)
        setStream(hasStream)
        shard.raiseVersions(at: inputs.moment.now)
    }

    /// On every core, in an all-shard step.
    mutating func assumeRole(isReplica: Bool, _ shard: inout Shard) {
        // The last command of the primary has left the shard showing expired keys.
        if self.isReplica, !inputs.conditions.contains(.loading) { shard.isReplaying = false }
        if isReplica { setStream(false) }
        (isInUse, self.isReplica, isDemoting) = (true, isReplica, false)
        request(.reapplySettings)
    }

    /// On every core, in an all-shard step: whether its writes go to replicas from here on.
    package mutating func setStream(_ isOn: Bool) {
        (isInUse, hasStream) = (true, isOn)
        request(.setJournaling(isOn))
    }

    // MARK: The history

    /// A full sync is about to replace the data.
    func forgetHistory() {
        leaveHistory(asPrimary: false)
        coordinator.history = ReplicationHistory(id: ReplicationHistory.randomID())
        coordinator.holdsLoadedData = false
    }

    /// The data does not match its offset exactly from here on: the next sync, up or down, is a full one.
    /// - Parameter asPrimary: it goes on to take writes that no offset counts. A new ID and one more byte say that it is newer
    ///   than its replicas.
    func leaveHistory(asPrimary: Bool) {
        let offset = journal.offset
        (coordinator.hasHistory, coordinator.lastContact, coordinator.holdsLaggingCopy) = (false, nil, false)
        coordinator.lastWrite = LastWrite()
        journal.setBacklog(bytes: 0)
        guard asPrimary else { return }
        coordinator.history.leave(for: ReplicationHistory.randomID(), at: offset)
        if offset > 0 { journal.restart(atOffset: offset + 1) }
    }

    /// DEBUG RELOAD replaces the data outside the stream, so whoever shared its history needs a full sync.
    package func leaveHistoryAfterReload() {
        if coordinator.hasHistory { coordinator.roleWaiters.append(.leaveHistory) }
    }

    /// The data is this history up to `offset`.
    func beginHistory(id: String, offset: Int64) {
        let ancestors = coordinator.history.ancestors
        setHistory(to: HistoryPosition(id: id, offset: offset, ancestors: ancestors, isExact: true))
        coordinator.pingedAt = clock
    }

    // MARK: What a role refuses

    /// The conditions that `conditions(at:)` decides.
    package static var ownConditions: Conditions {
        [.readOnlyReplica, .staleReplica, .lacksReplicas, .synchronous]
    }

    /// On any core. They change with the role, the link, the settings and the replicas.
    package func conditions(at instant: Instant) -> Conditions {
        var conditions: Conditions = []
        if isReplica || isDemoting {
            if settings.isReadOnly { conditions.insert(.readOnlyReplica) }
            if !settings.servesStaleData, !isLinkUp { conditions.insert(.staleReplica) }
            return conditions
        }
        if settings.syncReplicas > 0 { conditions.insert(.synchronous) }
        if settings.replicasMin > 0, goodReplicaCount(at: instant.millis) < settings.replicasMin {
            conditions.insert(.lacksReplicas)
        }
        return conditions
    }

    /// On any core. A replica's keys expire when its primary deletes them.
    package var keepsExpiredKeys: Bool { isReplica || holdsExpiry || importMode.isOn }

    func goodReplicaCount(at now: Int64) -> Int {
        shared.roster.count(heardWithinSeconds: settings.lagSecondsMax, now: now)
    }
}
