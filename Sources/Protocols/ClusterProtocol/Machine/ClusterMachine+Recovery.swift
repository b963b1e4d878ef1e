import ReplicationProtocol

/// A primary after a restart.
///
/// If it came back before anybody noticed, its replicas would resynchronize and lose whatever it has lost. So it serves neither
/// clients nor replicas until it has compared its copy with each replica's (`BestCopy`). If one has a better copy, it declares
/// itself failed, with an ordinary FAIL message that Redis members act on too, and the usual election follows.
struct Recovery {
    /// What it has loaded.
    var copy = DataCopy(source: .file, hasKeys: true)
    /// It keeps an AOF, and has found none: it does not give up on a replica that is down.
    var hasLostAOF = false
    var hasWarned = false
    /// Since when it has been waiting for an election.
    var yieldedAt: Int64?
    var declaredAt: Int64?

    var isEmpty: Bool { !copy.hasKeys }
    var hasNothing: Bool { isEmpty && copy.position == nil }
}

extension Member {
    /// A restarted primary that is empty, or knows of a better copy. The age of a replica's copy is then no obstacle.
    var wantsToBeReplaced: Bool { hasLostData || restartFlags.contains(.yielding) }
}

extension ClusterMachine {
    /// The node has loaded its data and joins the bus.
    /// - Parameters:
    ///   - occupied: the slots in which it has keys.
    ///   - isDurable: every write was on disk before it was acknowledged.
    ///   - position: the replication position in its files.
    package func start(
        occupied: SlotSet, isDurable: Bool, keepsAOF: Bool = false, position: HistoryPosition? = nil
    ) {
        tickedAt = now
        let hasKeys = !occupied.isEmpty
        let copy = DataCopy(
            source: isDurable && hasKeys ? .syncedFile : .file, hasKeys: hasKeys, position: position)
        if recovery != nil {
            rejoinAt = now + 2000
            recovery = Recovery(copy: copy, hasLostAOF: keepsAOF && !hasKeys && position == nil)
        }
        // A replica that had just changed groups has loaded another shard's keys.
        if let head = primary(of: myself), !occupied.intersection(head.slots).isEmpty { loadedCopy = copy }
        if myself.isPrimary { adopt(discardStrayKeys(in: occupied.subtracting(myself.slots))) }
        migrations.resumeCommit()
    }

    /// Keys outside this node's slots are kept: it takes the slots that have no owner, and marks the others as importing.
    private func adopt(_ strays: SlotSet) {
        guard !strays.isEmpty else { return }
        var unowned = strays
        for owner in members {
            for slot in owner.slots.intersection(strays).ranges.joined() { config.importing[slot] = owner.id }
            unowned = unowned.subtracting(owner.slots)
        }
        assign(unowned, to: myself)
        warn(
            "loaded keys in \(strays.count) slots of which this node was not the owner: took \(unowned.count) "
                + "unassigned slots and marked the others as importing")
    }

    var restartFlags: RestartFlags {
        guard hasStarted else { return myself.isReplica ? [.reportsCopy, .loading] : .loading }
        if let recovery { return recovery.yieldedAt == nil ? .recovering : [.recovering, .yielding] }
        guard myself.isReplica else { return [] }
        return loadedCopy == nil ? .reportsCopy : [.reportsCopy, .hasLoadedCopy]
    }

    func learnRestartState(of sender: Member, _ message: BusMessage) {
        sender.restartFlags = message.restartFlags
        if sender.id == myself.primaryID, !isAskedForCopy { reportedCopy = nil }
        if case .heartbeat(let heartbeat) = message.body { sender.copy = heartbeat.copy }
        guard message.primaryID == myself.id else { return }
        let hasEarlierData =
            message.restartFlags.contains(.hasLoadedCopy) || sender.wasMissed && message.offset > 0
        sender.wasMissed = false
        // It was down or cut off when this node gave up waiting, and nothing has been written since.
        guard servesWithoutData, hasEarlierData, myself.isVoter,
            sender.primaryID == myself.id, !message.flags.has(.noFailover)
        else { return }
        (servesWithoutData, hasNews) = (false, true)
        recovery = Recovery(copy: DataCopy(source: .file, hasKeys: false))
    }

    // MARK: Replica

    /// Whether the node should call `report`, at every tick.
    package var isAskedForCopy: Bool {
        primary(of: myself)?.restartFlags.contains(.recovering) == true
            && (hasCopy || loadedCopy == nil && advertisedOffset > 0)
    }

    package func report(_ copy: DataCopy) {
        guard isAskedForCopy, copy != reportedCopy, let head = primary(of: myself) else { return }
        reportedCopy = copy
        announce(to: [head])
    }

    /// A full sync has begun to replace the data. Once that is complete, and until it has caught up, it counts as a file does.
    package func forgetLoadedCopy(for lagging: HistoryPosition? = nil) {
        loadedCopy = lagging.map { DataCopy(source: .file, hasKeys: true, position: $0) }
    }

    var copyForPrimary: DataCopy? { isAskedForCopy ? reportedCopy : loadedCopy }

    /// The age of a file is unknown, so a replica stands with it only if its primary has nothing better.
    var standsWithLoadedCopy: Bool { loadedCopy != nil && primary(of: myself)?.wantsToBeReplaced == true }

    // MARK: Primary

    /// Nil while the replica has not said what it holds.
    private func compare(_ own: DataCopy, with replica: Member) -> BestCopy? {
        let flags = replica.restartFlags
        guard replica.heardAt != nil, !flags.contains(.loading) else { return nil }
        guard replica.offset > 0 || flags.contains(.hasLoadedCopy) else {
            return BestCopy(primary: own, replica: nil)
        }
        if flags.contains(.reportsCopy) { return replica.copy.map { BestCopy(primary: own, replica: $0) } }
        // Redis and older versions announce only an offset.
        let position = HistoryPosition(id: "", offset: replica.offset)
        return BestCopy(primary: own, replica: DataCopy(source: .memory, hasKeys: true, position: position))
    }

    func continueRecovery() {
        guard var current = recovery else { return }
        guard myself.isVoter else { return recovery = nil }
        let rows = replicas(of: myself).filter { !$0.flags.has(.noFailover) }.map {
            (replica: $0, row: compare(current.copy, with: $0))
        }
        // A FAIL flag from nodes.conf says nothing about the present, so only silence counts.
        func isSilent(_ replica: Member) -> Bool { age(replica.pingSentAt ?? now) > options.nodeTimeout }
        let winners = rows.filter { $0.row?.replicaWins == true && !$0.replica.flags.isUnreachable }
        // A copy from a file waits for the other replicas, whose files may be newer.
        let areAllKnown = rows.allSatisfy { $0.row != nil || isSilent($0.replica) }
        if let best = winners.first(where: { areAllKnown || $0.replica.copy?.source ?? .memory == .memory }) {
            if current.yieldedAt == nil {
                notice("restarted: yielding to replica \(best.replica.id): \(best.row?.reason ?? "")")
            }
            return yieldToReplica()
        }
        let open = rows.filter { $0.row?.replicaWins ?? (current.copy.source != .syncedFile) }
        guard open.allSatisfy({ isSilent($0.replica) }), now >= rejoinAt, reachesMajority else { return }
        if let missing = open.first, current.hasLostAOF {
            guard !current.hasWarned else { return }
            warn(
                "restarted without its AOF: waiting for replica \(missing.replica.id), which may have the data; "
                    + "to serve without it, send CLUSTER FORGET \(missing.replica.id) to this node")
            current.hasWarned = true
            return recovery = current
        }
        for (replica, row) in rows {
            let reason = row?.replicaWins == false ? row?.reason : nil
            notice("restarted: not yielding to replica \(replica.id): \(reason ?? "it does not answer")")
        }
        for entry in open { entry.replica.wasMissed = true }
        (recovery, servesWithoutData) = (nil, current.hasNothing)
        announce(to: replicas(of: myself))
    }

    private func yieldToReplica() {
        guard var current = recovery else { return }
        if current.yieldedAt == nil || !reachesMajority { current.yieldedAt = now }
        // With no data of its own there is nothing to gain from giving up.
        guard current.isEmpty || age(current.yieldedAt) < 4 * electionRetryTime else {
            warn("no replica took over; continuing as primary with the data loaded from disk")
            return recovery = nil
        }
        let isDue = age(current.declaredAt) >= 300
        if isDue { current.declaredAt = now }
        recovery = current
        guard isDue else { return }
        let declaration = message(.fail, .fail(myself.id))
        send(declaration, to: peers)
        // It waits for a replica that it hears, so that one must be told even if it cannot be dialled.
        for replica in replicas(of: myself) where !replica.isConnected {
            if let link = replica.inbound { send(declaration, on: link) }
        }
    }
}
