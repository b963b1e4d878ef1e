import Commands
import Hooks
import Node
import Persistence
import Reactor
import Synchronization

extension CoreState {
    mutating func runAOFFeature() {
        if aof.hasReplayWork, let ceiling = own.compression.loadCeiling(of: own.shard) {
            continueReplay(upTo: ceiling)
        }
        if !aof.waits.isEmpty {
            let offsets =
                aof.waitsForReplicas ? replication.offsetsAwaitingAck() : base.node.replication.offsets
            aof.endWaits(
                offsets, isReplica: replication.isReplica, isStopping: base.isStopping, at: base.instant)
        }
        if own.feedsAOF || aof.refusal != 0 { aof.followRefusal() }
        performAOFActions()
        if aof.awaitsFullSync, !base.conditions.contains(.loading), aof.fullSyncEnded() { rewriteIfDue() }
    }

    mutating func aofFeatureDeadline() -> Instant? {
        guard own.feedsAOF else { return aof.deadline }
        return maySleepOverAOF() ? earlier(aof.deadline, aof.writeDeadline) : .past
    }

    /// Follows every call of `aof` that may change it.
    mutating func performAOFActions() {
        base.active.insert(.aof)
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
        case .startFeeding: own.setJournals(true, for: .aof, &base)
        case .stopFeeding: stopFeedingAOF()
        case .restate(let keys):
            for key in keys {
                own.effects.restate(
                    key.name.span.raw, own.shard.hash(key.name.span.raw), in: key.database, at: base.now,
                    on: &own.shard)
            }
        case .setReplaying(let isOn): own.shard.isReplaying = isOn
        case .countReplicas(let wait): aof.answer(wait, replicas: replicaCount(syncedTo: wait.offset))
        case .noteLatency(let cycles, let event): base.noteLatency(cycles, of: event)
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
                state.aof.historyRestored(in: state.circumstances, isExpiryHeld: state.own.shard.isReplaying)
                state.performAOFActions()
            }
        case .beginServing: flushIfOverdue { $0.beginServing() }
        case .stopWithFailure: base.node.stopWithFailure()
        }
    }

    private var circumstances: NodeCircumstances {
        NodeCircumstances(
            moment: base.moment, job: snapshots.job, isLoading: base.conditions.contains(.loading),
            isServing: base.node.isServing.load(ordering: .relaxed), isStopping: base.isStopping,
            isFeeding: own.feedsAOF)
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
        guard base.id == .first else { return }
        aof.rewriteIfDue(
            in: circumstances, dataBytes: base.node.usedBytes, flushCount: UInt64(own.shard.flushCount))
        performAOFActions()
    }

    /// A snapshot job is over: a rewrite that had to wait for it need not wait for the second to end.
    mutating func startRewriteThatWaits() { if aof.isRewriteWaiting { rewriteIfDue() } }

    /// The snapshot point of a rewrite; all shards are held.
    mutating func joinRewrite(_ rewrite: AOFRewrite, of job: SnapshotJob) {
        readJournalForAOF(isCut: true)
        aof.snapshotPointReached(of: rewrite, job, at: base.instant)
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

    mutating func waitaof(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let (isFeeding, isReplica) = (own.feedsAOF, replication.isReplica)
        let parsed = aof.parseWait(
            call.arguments, isFeeding: isFeeding, isReplica: isReplica,
            reply: &clients.connections[index].reply)
        guard let wanted = parsed else { return .goOn }
        own.publishEffects(base)
        let (offset, end) = (base.node.journal.offset, base.node.journal.endForAOF)
        guard wanted.waits, !clients.connections[index].flags.contains(.executing) else {
            return askAllCores(for: index) { state -> Bool in
                guard state.base.id == .first else { return false }
                state.readJournalForAOF()
                return state.aof.hasSynced(upTo: end)
            } finish: { state, answers, reply in
                WaitAOF.write(
                    isSynced: answers.contains(true), replicas: state.replicaCount(syncedTo: offset),
                    to: &reply)
            }
        }
        let pending = deferReply(index)
        aof.beginWait(wanted, for: pending, offset: offset, at: base.instant)
        if wanted.replicas > 0 {
            replication.askForAcks()
            block(index, for: .aof)
        }
        performAOFActions()
        return .stopAfter
    }

    /// How many replicas have the stream up to `offset` on their disks. A replica's own writes reach no other node.
    private func replicaCount(syncedTo offset: Int64) -> Int {
        replication.isReplica ? 0 : base.node.replication.offsets.count(syncedTo: offset)
    }

    /// The data is there: clients need not wait any longer.
    mutating func beginServing() {
        guard !base.node.isStopping.load(ordering: .relaxed) else { return }
        base.tellAllCores {
            $0.base.conditions.remove(.loading)
            $0.base.node.servingCores.add(1, ordering: .releasing)
        }
        base.node.isServing.store(true, ordering: .releasing)
    }

    /// False if held replies may go. Otherwise the writer will wake this core if it holds any. Called after the core has
    /// announced its sleep (`Doorbell`), and before it asks whether the writer is free.
    func maySleepOverAOF() -> Bool {
        if clients.heldReplies.connections.isEmpty { return true }
        if clients.hasAOFStatusChanged(base) { return false }
        if aof.holdsWriter { return true }
        base.node.aof.status.sleepers[base.id.index / 64].value.bitwiseOr(
            1 << (base.id.index % 64), ordering: .releasing)
        // Pairs with the fence in `wakeCoresAwaitingAOF`: we see the new status, or the writer sees our bit.
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        return !clients.hasAOFStatusChanged(base)
    }

    /// The AOF has ended: no reply waits for it any more.
    mutating func stopFeedingAOF() {
        own.setJournals(false, for: .aof, &base)
        clients.flushHeldConnections()
        for index in clients.connections.indices {
            clients.connections[index].heldCount = 0
            clients.connections[index].writtenEnd = 0
        }
    }
}
