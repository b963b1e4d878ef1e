import Hooks
import Journal
import Keyspace
import ReplicationProtocol

/// What a node has loaded at its start, until its role is settled. Lives on the first core.
///
/// The file may be older than what replicas have seen, so the node writes nothing under the file's replication ID: it begins
/// under a new one, as after a promotion. If it turns out to be a replica before it has written anything, it returns to the old one.
struct LoadedHistory {
    /// Nil if the files did not say, or there were none.
    var saved: SavedPosition?
}

// Keeps the replication ID and offset across a restart. On the first core unless said otherwise.
extension ReplicationState {
    // MARK: Saving

    package var currentPosition: HistoryPosition {
        HistoryPosition(
            id: coordinator.history.id, offset: journal.offset, ancestors: coordinator.history.ancestors,
            isExact: coordinator.hasHistory && !coordinator.isBusy && coordinator.session?.isApplying != true)
    }

    /// Whether the AOF is to record the position even if there is no write.
    package var isPositionDue: Bool {
        get { coordinator.isPositionDue }
        nonmutating set { coordinator.isPositionDue = newValue }
    }

    /// Whether `positionToSave` changes with nothing but the offset, until `isPositionDue`. Then any core can write the AOF.
    package var hasSteadyPosition: Bool {
        !isReplica && !coordinator.isPositionDue && (!isCluster || coordinator.loaded == nil)
    }

    /// The position to store with the data as it is at `offset`. Nil on a node that has had nothing to do with replication.
    package func positionToSave(at offset: Int64) -> SavedPosition? {
        guard offset > 0 || coordinator.hasHistory || isCluster else { return nil }
        var position = currentPosition
        position.offset = offset
        // A cluster node that restarts again before it has served must not look newer for that.
        if let loaded = coordinator.loaded, isCluster || isReplica {
            guard var saved = loaded.saved else { return nil }
            saved.position.isExact = position.isExact && offset == saved.position.offset
            return saved
        }
        var saved = SavedPosition(position, database: isReplica ? coordinator.streamDatabase.number : 0)
        if isReplica, !isCluster { saved.lastWrite = coordinator.lastWrite.end(at: offset) }
        return saved
    }

    /// The AUX fields for a snapshot. All shards are held.
    package func positionFields() -> [(name: String, value: String)] {
        guard let saved = positionToSave(at: journal.offset) else { return [] }
        // A replica that loads this snapshot takes its offset for the last write, so the AOF must reach it too.
        coordinator.isPositionDue = true
        // Whoever resumes a primary's stream from here learns the database from its next write.
        if !isReplica { journal.forgetDatabase() }
        return saved.auxiliaryFields
    }

    /// On any core. Removing an expired key is a write, which would move the offset away from the saved one.
    package mutating func holdExpiry(_ holds: Bool) {
        holdsExpiry = holds
        request(.refreshConditions)
    }

    // MARK: Loading

    /// What the snapshot that the node started from says about its data.
    package var snapshotPosition: SavedPosition? { coordinator.snapshotPosition }

    /// The position of the data that the node started with, until its role is settled.
    package var loadedPosition: HistoryPosition? { coordinator.loaded?.saved?.position }

    /// False once a full sync has replaced the data that the node started with.
    package var holdsLoadedData: Bool { coordinator.holdsLoadedData }

    /// The snapshot that the node starts from has been loaded.
    package func notePosition(ofLoaded snapshot: LoadedSnapshot) {
        var saved = SavedPosition(auxiliaryFields: snapshot.auxiliaryFields)
        if snapshot.keysExpired > 0 { saved?.position.isExact = false }
        coordinator.snapshotPosition = saved
        coordinator.isSnapshotRepaired = SavedPosition.isRevoked(in: snapshot.auxiliaryFields)
    }

    /// The position after the replay of an AOF.
    /// - Parameter marked: what the AOF's annotations say.
    package func positionAfterReplay(marked: SavedPosition?, hasSkippedRecords: Bool) -> SavedPosition? {
        guard !coordinator.isSnapshotRepaired else { return nil }
        var saved = marked ?? coordinator.snapshotPosition
        if marked == nil || hasSkippedRecords { saved?.position.isExact = false }
        return saved
    }

    /// All data is loaded, and no client has been served yet. Returns a step that has to finish before the start goes on.
    package func restoreHistory(_ found: SavedPosition?) -> AllShardsAction<ReplicationMessage>? {
        guard var saved = found else {
            if isCluster { coordinator.loaded = LoadedHistory() }
            return nil
        }
        if saved.database >= tuning.databases { (saved.position.isExact, saved.database) = (false, 0) }
        logger.notice(
            "replication: the loaded data has ID \(saved.position.id) and offset \(saved.position.offset)")
        coordinator.loaded = LoadedHistory(saved: saved)
        coordinator.lastReplicaAt = clock
        setHistory(to: saved.position)
        if saved.position.isExact {
            coordinator.history.branch(to: ReplicationHistory.randomID(), at: saved.position.offset)
        } else {
            leaveHistory(asPrimary: true)
        }
        coordinator.isBusy = true
        let (isExact, tally) = (saved.position.isExact, KeyTally())
        return AllShardsAction(
            onEachCore: ReplicationMessage(content: .resumeStream(isExact: isExact, tally)),
            finish: ReplicationMessage(
                content: .historyRestored(expectedKeys: isExact ? saved.keyCount : nil, tally)))
    }

    /// On every core, in that step.
    mutating func resumeStream(isExact: Bool) {
        setStream(isExact && !isReplica)
        if isCluster { holdExpiry(true) }
    }

    mutating func historyRestored(keys: Int, expected: Int?) {
        coordinator.isBusy = false
        guard let expected, expected != keys else { return }
        coordinator.loaded?.saved?.position.isExact = false
        endStream(because: "the AOF had \(expected) keys when the node stopped")
    }

    /// The data is at this position.
    func setHistory(to position: HistoryPosition) {
        coordinator.history = ReplicationHistory(id: position.id, ancestors: position.ancestors)
        (coordinator.hasHistory, coordinator.lastWrite) = (position.isExact, LastWrite())
        journal.restart(atOffset: position.offset)
        journal.setBacklog(bytes: position.isExact ? settings.backlogBytes : 0)
    }

    /// The node has become a replica before it served as a primary.
    mutating func returnToLoadedHistory() {
        if var saved = coordinator.loaded?.saved {
            saved.position.isExact = coordinator.hasHistory && journal.offset == saved.position.offset
            setHistory(to: saved.position)
            coordinator.lastWrite = LastWrite(saved)
            coordinator.streamDatabase = DatabaseIndex(number: saved.database)
        }
        settleHistory()
    }

    /// The present ID is the one that this node goes on with.
    package mutating func settleHistory() {
        guard coordinator.loaded.take() != nil else { return }
        coordinator.isPositionDue = true
        if isCluster { broadcast(.releaseExpiry) }
    }
}
