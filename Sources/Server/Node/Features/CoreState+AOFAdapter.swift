import Commands
import Hooks
import Persistence
import Reactor
import Replication
import ReplicationProtocol

extension CoreState {
    var isAOFInUse: Bool { feedsAOF || aof.isInUse }

    /// On the first core: whether the other cores know all that they need to write the AOF.
    var mayShareAOF: Bool {
        feedsAOF && !isStopping && !conditions.contains(.loading) && replication.hasSteadyPosition
    }

    /// Whether this core owns an AOF. Every turn asks, so it is one test of a stored field.
    @inline(__always)
    var writesAOF: Bool { if case .off = aof.writer.standing { false } else { true } }

    mutating func runAOFFeature() {
        if aof.hasReplayWork, let ceiling = compression.loadCeiling(of: shard) {
            continueReplay(upTo: ceiling)
        }
        if !aof.waits.isEmpty {
            let offsets = aof.waitsForReplicas ? replication.offsetsAwaitingAck() : node.replication.offsets
            aof.endWaits(offsets, isReplica: replication.isReplica, isStopping: isStopping, at: instant)
        }
        if feedsAOF || aof.refusal != 0 { aof.followRefusal() }
        performAOFActions()
        if aof.awaitsFullSync, !conditions.contains(.loading), aof.fullSyncEnded() { rewriteIfDue() }
    }

    mutating func aofFeatureDeadline() -> Instant? {
        guard feedsAOF else { return aof.deadline }
        return maySleepOverAOF() ? earlier(aof.deadline, aof.writeDeadline) : .past
    }

    /// Follows every call of `aof` that may change it.
    mutating func performAOFActions() {
        active.insert(.aof)
        while !aof.actions.isEmpty, let action = aof.actions.next() {
            if let request = perform(action, deliver: { $0.receive(aofMessage: $1) }) {
                perform(aofRequest: request)
            }
        }
    }

    private mutating func receive(aofMessage message: AOFState.Message) {
        if message.needsJournalRead { readJournalForAOF() }
        aof.receive(message, in: circumstances)
        performAOFActions()
    }

    private mutating func perform(aofRequest request: AOFState.Request) {
        switch request {
        case .closeCursor: closeAOFCursor(isLast: false)
        case .notePosition: replication.isPositionDue = true
        case .startFeeding: setJournals(true, for: .aof)
        case .stopFeeding: stopFeedingAOF()
        case .restate(let keys):
            for key in keys {
                effects.restate(
                    key.name.span.raw, shard.hash(key.name.span.raw), in: key.database, at: now, on: &shard)
            }
        case .setReplaying(let isOn): shard.isReplaying = isOn
        case .countReplicas(let wait): aof.answer(wait, replicas: replicaCount(syncedTo: wait.offset))
        case .noteLatency(let cycles, let event): noteLatency(cycles, of: event)
        case .beginJob(let rewrite): beginBase(of: rewrite)
        case .openBase: if let job = snapshots.job { createSnapshotFile(of: job) }
        case .endJob: if let job = snapshots.job { endJob(job) }
        case .baseCommitted(let outcome):
            if let job = snapshots.job { deliverToSnapshots(.manifestReplaced(job, outcome)) }
        case .restoreHistory(let replayed):
            var saved = replication.snapshotPosition
            if let replayed {
                saved = replication.positionAfterReplay(
                    marked: replayed.marked, hasSkippedRecords: replayed.hasSkippedRecords)
            }
            restoreHistory(saved) { state in
                state.aof.historyRestored(in: state.circumstances, isExpiryHeld: state.shard.isReplaying)
                state.performAOFActions()
            }
        case .beginServing: beginServing()
        case .stopWithFailure: node.stopWithFailure()
        }
    }

    private var circumstances: NodeCircumstances {
        NodeCircumstances(
            moment: moment, job: snapshots.job, isLoading: conditions.contains(.loading),
            isServing: node.isServing.load(ordering: .relaxed), isStopping: isStopping, isFeeding: feedsAOF)
    }

    // MARK: The journal

    /// Hands the AOF's writer all that is new in the journal, with the replication position that it reaches.
    /// - Parameters:
    ///   - isCut: the file ends here, so it needs all that is reserved.
    ///   - isLast: the node stops.
    mutating func readJournalForAOF(isCut: Bool = false, isLast: Bool = false) {
        publishEffects()
        aof.takeWriterBack()
        guard aof.readsJournal else { return }
        // A new history must not be saved with an offset of the old one.
        if isCut || replication.isPositionDue { node.journal.awaitWriters() }
        guard aof.hasUnreadJournal || isLast || replication.isPositionDue else { return }
        let tip = node.journal.tip
        // During a full sync the AOF still holds the old data.
        let isLoading = conditions.contains(.loading)
        if !isLoading { replication.isPositionDue = false }
        let position = isLoading ? nil : replication.positionToSave(at: tip.offset)
        aof.readJournal(
            upTo: tip.position, position: position, keyCountAtStop: isLast ? publishedKeyCount : nil, at: now)
    }

    mutating func closeAOFCursor(isLast: Bool) {
        readJournalForAOF(isCut: true, isLast: isLast)
        aof.closeCursor()
    }

    // MARK: Switching and rewriting

    mutating func applyAOFSettings() {
        aof.apply(tuning.log, latencyCyclesMin: tuning.latencyCycles)
        performAOFActions()
    }

    /// `CONFIG SET appendonly yes`
    mutating func beginAOF() throws(DiskError) {
        defer { performAOFActions() }
        try aof.begin(in: circumstances)
    }

    /// BGREWRITEAOF
    mutating func bgrewriteaof(_ index: ConnectionIndex) -> Progress {
        let pending = deferReply(index)
        aof.askForRewrite(pending)
        performAOFActions()
        return .stopAfter
    }

    mutating func rewriteIfDue() {
        guard id == .first else { return }
        aof.rewriteIfDue(in: circumstances, dataBytes: node.usedBytes, flushCount: UInt64(shard.flushCount))
        performAOFActions()
    }

    /// A snapshot job is over: a rewrite that had to wait for it need not wait for the second to end.
    mutating func startRewriteThatWaits() { if aof.isRewriteWaiting { rewriteIfDue() } }

    /// The snapshot point of a rewrite; all shards are held.
    mutating func joinRewrite(_ rewrite: AOFRewrite, of job: SnapshotJob) {
        readJournalForAOF(isCut: true)
        aof.snapshotPointReached(of: rewrite, job, at: instant)
        performAOFActions()
    }

    mutating func commitBase(of rewrite: AOFRewrite) {
        aof.commitBase(of: rewrite)
        performAOFActions()
    }

    mutating func noteEnd(of rewrite: AOFRewrite, _ job: SnapshotJob) {
        aof.jobEnded(of: rewrite, job, in: circumstances)
        performAOFActions()
    }

    mutating func stopAOFForFullSync() {
        aof.stopForFullSync(job: snapshots.job)
        performAOFActions()
    }

    // MARK: WAITAOF

    mutating func waitaof(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let (isFeeding, isReplica) = (feedsAOF, replication.isReplica)
        let parsed = aof.parseWait(
            call.arguments, isFeeding: isFeeding, isReplica: isReplica, reply: &connections[index].reply)
        guard let wanted = parsed else { return .goOn }
        // The client's earlier commands may still be on their way to another core.
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        publishEffects()
        let (offset, end) = (node.journal.offset, node.journal.endForAOF)
        guard wanted.waits, !connections[index].flags.contains(.executing) else {
            return askAllCores(for: index) { state -> Bool in
                guard state.id == .first else { return false }
                state.readJournalForAOF()
                return state.aof.hasSynced(upTo: end)
            } finish: { state, answers, reply in
                WaitAOF.write(
                    isSynced: answers.contains(true), replicas: state.replicaCount(syncedTo: offset),
                    to: &reply)
            }
        }
        let pending = deferReply(index)
        aof.beginWait(wanted, for: pending, offset: offset, at: instant)
        if wanted.replicas > 0 {
            replication.askForAcks()
            block(index, for: .aof)
        }
        performAOFActions()
        return .stopAfter
    }

    /// False if the client is not in WAITAOF.
    mutating func cutAOFWaitShort(of client: ClientID) -> Bool {
        guard aof.cutWaitShort(of: client) else { return false }
        performAOFActions()
        return true
    }

    /// How many replicas have the stream up to `offset` on their disks. A replica's own writes reach no other node.
    private func replicaCount(syncedTo offset: Int64) -> Int {
        replication.isReplica ? 0 : node.replication.offsets.count(syncedTo: offset)
    }

    // MARK: The node's start

    /// The first thing that a core does once it is decided what the node starts from; until then clients wait.
    mutating func beginStartIfPrepared() {
        guard !node.aof.isPreparing.load(ordering: .acquiring), !isStopping else {
            conditions.insert(.loading)
            return
        }
        awaitsStart = false
        beginStart()
    }

    mutating func beginStart() {
        let loadJob = node.persistence.load.withLock { $0 }
        if let loadJob { beginLoading(loadJob) }
        if !aof.beginStart(), loadJob?.mayResumeStream(on: node.disk) == true { shard.isReplaying = true }
        performAOFActions()
        if id == .first, loadJob == nil { continueStart() }
    }

    /// The snapshot that the node starts from has been loaded, or there is none. On the first core.
    mutating func continueStart() {
        aof.snapshotLoaded(stripeWidth: stripeWidth, databaseCount: tuning.databases)
        performAOFActions()
    }

    /// The data is there: clients need not wait any longer.
    mutating func beginServing() {
        guard !node.isStopping.load(ordering: .relaxed) else { return }
        tellAllCores {
            $0.conditions.remove(.loading)
            $0.node.servingCores.add(1, ordering: .releasing)
        }
        node.isServing.store(true, ordering: .releasing)
    }
}
