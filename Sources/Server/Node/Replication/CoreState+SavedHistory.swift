import Persistence
import Durability
import Hooks
import Keyspace
import Reactor
import ReplicationProtocol
import Wire

/// What a node has loaded at its start, until its role is settled. Lives on the first core.
///
/// The file may be older than what replicas have seen, so the node writes nothing under the file's replication ID: it begins
/// under a new one, as after a promotion. If it turns out to be a replica before it has written anything, it returns to the old one.
struct LoadedHistory {
    /// Nil if the files did not say, or there were none.
    var saved: SavedPosition?
}

// Keeps the replication ID and offset across a restart. On the first core unless said otherwise.
extension CoreState {
    // MARK: Saving

    var currentPosition: HistoryPosition {
        let coordinator = replication.coordinator
        return HistoryPosition(
            id: coordinator.history.id, offset: node.journal.offset, ancestors: coordinator.history.ancestors,
            isExact: coordinator.hasHistory && !coordinator.isBusy && coordinator.session?.isApplying != true)
    }

    /// The position to store with the data as it is at `offset`. Nil on a node that has had nothing to do with replication.
    private func positionToSave(at offset: Int64) -> SavedPosition? {
        let coordinator = replication.coordinator
        guard offset > 0 || coordinator.hasHistory || cluster.isOn else { return nil }
        var position = currentPosition
        position.offset = offset
        // A cluster node that restarts again before it has served must not look newer for that.
        if let loaded = coordinator.loaded, cluster.isOn || replication.isReplica {
            guard var saved = loaded.saved else { return nil }
            saved.position.isExact = position.isExact && offset == saved.position.offset
            return saved
        }
        var saved = SavedPosition(
            position, database: replication.isReplica ? coordinator.streamDatabase.number : 0)
        if replication.isReplica, !cluster.isOn { saved.lastWrite = coordinator.lastWrite.end(at: offset) }
        return saved
    }

    /// The AUX fields for a snapshot. All shards are held.
    func positionFields() -> [(name: String, value: String)] {
        guard let saved = positionToSave(at: node.journal.offset) else { return [] }
        // A replica that loads this snapshot takes its offset for the last write, so the AOF must reach it too.
        replication.coordinator.isPositionDue = true
        // Whoever resumes a primary's stream from here learns the database from its next write.
        if !replication.isReplica { node.journal.forgetDatabase() }
        return saved.auxiliaryFields
    }

    /// The AOF's next batch holds the writes up to `offset`.
    mutating func notePositionInAOF(offset: Int64, isLast: Bool) {
        // During a full sync the AOF still holds the old data.
        guard !conditions.contains(.loading) else { return }
        replication.coordinator.isPositionDue = false
        guard var saved = positionToSave(at: offset) else { return }
        // After a crash the offset only says which writes the file has.
        if !isLast, let lastWrite = saved.lastWrite { saved.position.offset = lastWrite }
        var writer = log.positions
        writer.note(saved.position, in: &log.pending)
        log.positions = writer
        guard isLast, saved.position.isExact else { return }
        if let lastWrite = saved.lastWrite { PositionWriter.noteLastWrite(lastWrite, in: &log.pending) }
        let (keyCount, place) = (publishedKeyCount, batchEnd)
        PositionWriter.noteStop(keyCount: keyCount, database: saved.database, place: place, in: &log.pending)
    }

    /// The sum of what the cores have last stored in their panels.
    var publishedKeyCount: Int { node.cores.reduce(0) { $0 + $1.keys.load(ordering: .relaxed) } }

    /// On any core. Removing an expired key is a write, which would move the offset away from the saved one.
    mutating func holdExpiry(_ holds: Bool) {
        replication.holdsExpiry = holds
        shard.keepsExpired = pause.isTimed || replication.isReplica || holds
    }

    // MARK: Loading

    /// On any core: whether the stream may resume from this snapshot. Its expired keys are then loaded too, because the
    /// other side still has them and they must leave through the stream.
    func mayResume(from job: LoadJob) -> Bool {
        let field = [0xFA, UInt8(SavedPosition.exactField.utf8.count)] + SavedPosition.exactField.utf8
        // The load itself reports a file that cannot be read.
        guard let start = try? node.disk.read(job.path, from: 0, count: min(job.size, 512)) else {
            return false
        }
        return start.indices.contains { start[$0...].starts(with: field) }
    }

    /// The snapshot that the node starts from has been loaded.
    func notePosition(ofLoaded outcome: LoadedSnapshot) {
        var saved = SavedPosition(auxiliaryFields: outcome.auxiliaryFields)
        if outcome.keysExpired > 0 { saved?.position.isExact = false }
        replication.coordinator.snapshotPosition = saved
        replication.coordinator.isSnapshotRepaired = SavedPosition.isRevoked(in: outcome.auxiliaryFields)
    }

    /// The snapshot of a full sync has been loaded. A Coronet primary's names the ancestors of its ID.
    mutating func takePosition(ofSynced outcome: LoadedSnapshot) {
        guard var position = SavedPosition(auxiliaryFields: outcome.auxiliaryFields)?.position else { return }
        position.isExact = false
        setHistory(to: position)
    }

    /// The position after the replay of an AOF.
    func position(afterReplay job: LogReplayJob?) -> SavedPosition? {
        guard let job, !replication.coordinator.isSnapshotRepaired else { return nil }
        let marked = job.splitter.withLock { $0.positions.saved }
        var saved = marked ?? replication.coordinator.snapshotPosition
        if marked == nil || job.recordsPassedOver > 0 { saved?.position.isExact = false }
        return saved
    }

    /// All data is loaded, and no client has been served yet.
    mutating func restoreHistory(
        _ found: SavedPosition?, then next: @escaping @Sendable (inout CoreState) -> Void
    ) {
        let coordinator = replication.coordinator
        guard var saved = found else {
            if cluster.isOn { coordinator.loaded = LoadedHistory() }
            return next(&self)
        }
        if saved.database >= tuning.databases { (saved.position.isExact, saved.database) = (false, 0) }
        logger.notice(
            "replication: the loaded data has ID \(saved.position.id) and offset \(saved.position.offset)")
        coordinator.loaded = LoadedHistory(saved: saved)
        coordinator.lastReplicaAt = replicationClock
        setHistory(to: saved.position)
        if saved.position.isExact {
            coordinator.history.branch(to: ReplicationHistory.randomID(), at: saved.position.offset)
        } else {
            leaveHistory(asPrimary: true)
        }
        coordinator.isBusy = true
        let (hasStream, keyCount) = (saved.position.isExact, saved.keyCount)
        beginStepOnAllShards { state in
            state.panel.keys.store(state.shard.keyCount, ordering: .relaxed)
            state.setStream(hasStream && !state.replication.isReplica)
            if state.cluster.isOn { state.holdExpiry(true) }
        } finish: { state in
            state.replication.coordinator.isBusy = false
            if hasStream, let keyCount, keyCount != state.publishedKeyCount {
                state.replication.coordinator.loaded?.saved?.position.isExact = false
                state.endStream(because: "the AOF had \(keyCount) keys when the node stopped")
            }
            next(&state)
        }
    }

    /// The data is at this position.
    mutating func setHistory(to position: HistoryPosition) {
        let coordinator = replication.coordinator
        coordinator.history = ReplicationHistory(id: position.id, ancestors: position.ancestors)
        (coordinator.hasHistory, coordinator.lastWrite) = (position.isExact, LastWrite())
        node.journal.restart(atOffset: position.offset)
        node.journal.setBacklog(bytes: position.isExact ? tuning.replication.backlogBytes : 0)
    }

    /// The node has become a replica before it served as a primary.
    mutating func returnToLoadedHistory() {
        let coordinator = replication.coordinator
        if var saved = coordinator.loaded?.saved {
            saved.position.isExact = coordinator.hasHistory && node.journal.offset == saved.position.offset
            setHistory(to: saved.position)
            coordinator.lastWrite = LastWrite(saved)
            coordinator.streamDatabase = DatabaseIndex(number: saved.database)
        }
        settleHistory()
    }

    /// The present ID is the one that this node goes on with.
    mutating func settleHistory() {
        guard replication.coordinator.loaded.take() != nil else { return }
        replication.coordinator.isPositionDue = true
        if cluster.isOn { tellAllCores { if !$0.isStopping { $0.holdExpiry(false) } } }
    }

    // MARK: Checking the primary

    /// What to ask the primary before PSYNC; nil while the node cannot connect yet.
    mutating func nextPrimaryCheck() -> PrimaryCheck? {
        let coordinator = replication.coordinator
        if cluster.runsBus {
            return cluster.confirmedPrimaryID.map { PrimaryCheck(nodeID: $0) }
        }
        guard let refusal = FullSyncRefusal(rawValue: tuning.replication.refusedFullSyncs), refusal != .no,
            !coordinator.acceptsAnyPrimary
        else {
            coordinator.holdsKeys = nil
            return PrimaryCheck()
        }
        guard let holdsKeys = coordinator.holdsKeys.take() else {
            lookForKeys { $0.replication.coordinator.holdsKeys = $1 }
            return nil
        }
        guard holdsKeys else { return PrimaryCheck() }
        let own = currentPosition
        return PrimaryCheck(refusing: refusal, own: own, lastWrite: coordinator.lastWrite.end(at: own.offset))
    }

    /// Asks all cores whether they have keys, unless that is under way.
    mutating func lookForKeys(then done: @escaping @Sendable (inout CoreState, Bool) -> Void) {
        guard !replication.coordinator.isLookingForKeys else { return }
        replication.coordinator.isLookingForKeys = true
        collectFromCores {
            $0.shard.keyCount > 0
        } then: { state, answers in
            state.replication.coordinator.isLookingForKeys = false
            done(&state, answers.contains(true))
        }
    }
}
