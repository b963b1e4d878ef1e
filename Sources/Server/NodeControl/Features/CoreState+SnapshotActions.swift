import Commands
import Hooks
import Node
import Persistence
import Reactor
import Service
import Wire

extension CoreState {
    mutating func runSnapshotsFeature() {
        if snapshots.isWalking {
            // All writers wait for the last snapshot, so it does not rest for readers.
            let requests =
                pause.isForGood
                ? 0 : base.statistics.counters.receives &+ base.statistics.counters.hopBatchesServed
            let cycles = snapshots.runSlice(
                on: &own.shard, requestCount: requests,
                awaitsSpace: base.node.replication.spoolSpace.isOverdrawn,
                at: base.instant)
            base.noteLatency(cycles, of: .snapshotSlice)
            performSnapshotActions()
            followCongestion()
        }
        saveFlushes()
        if let ceiling = own.compression.loadCeiling(of: own.shard) {
            snapshots.continueLoading(
                into: &own.shard, upTo: ceiling, stripeWidth: base.stripeWidth, at: base.now)
        }
        performSnapshotActions()
    }

    mutating func snapshotsFeatureDeadline() -> Instant? { snapshots.deadline(at: base.instant) }

    /// Once a millisecond, on the first core.
    mutating func stopIfAsked() {
        guard snapshots.hasStopSignal else { return }
        snapshots.takeUpStopSignal(stopConditions, shardTotals, at: base.moment)
        performSnapshotActions()
    }

    /// Once a second.
    mutating func saveIfDue() {
        guard base.id == .first, !base.isStopping, !base.conditions.contains(.loading) else { return }
        if base.active.contains(.replication) { reserveDiskSpace() }
        snapshots.saveIfDue(shardTotals, at: base.moment)
        performSnapshotActions()
    }

    mutating func save(_ index: ConnectionIndex) -> Progress {
        let result = snapshots.save(reply: &clients.connections[index].reply)
        return follow(result, index)
    }

    mutating func bgsave(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let result = snapshots.bgsave(call.arguments, reply: &clients.connections[index].reply)
        return follow(result, index)
    }

    mutating func lastsave(_ index: ConnectionIndex) {
        snapshots.lastsave(reply: &clients.connections[index].reply)
    }

    mutating func debugReload(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let result = snapshots.debugReload(
            call.arguments, isNodeLoading: base.conditions.contains(.loading),
            reply: &clients.connections[index].reply)
        return follow(result, index)
    }

    mutating func shutdown(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let result = snapshots.shutdown(
            call.arguments, clientID: clients.connections[index].id, stopConditions,
            reply: &clients.connections[index].reply)
        return follow(result, index)
    }

    private mutating func follow(_ result: Snapshots.CommandResult, _ index: ConnectionIndex) -> Progress {
        if case .waits(let purpose) = result {
            let pending = deferReply(index)
            snapshots.submit(purpose, for: pending)
        }
        performSnapshotActions()
        if result == .closes { clients.closeAfterReply(index) }
        return if case .waits = result { .stopAfter } else { .goOn }
    }

    /// Begins the job that writes a rewrite's base. No job may be under way.
    mutating func beginBase(of rewrite: AOFRewrite) {
        _ = snapshots.beginBase(of: rewrite, shardTotals, at: base.moment)
        performSnapshotActions()
    }

    mutating func createSnapshotFile(of job: SnapshotJob) {
        snapshots.createFile(of: job)
        performSnapshotActions()
    }

    mutating func endJob(_ job: SnapshotJob) {
        snapshots.endJob(job, at: base.moment)
        performSnapshotActions()
    }

    /// Begins the snapshot of a full sync. No job may be under way.
    mutating func beginSyncSnapshot(_ target: SyncTarget) {
        snapshots.beginSync(target, shardTotals, at: base.moment)
        performSnapshotActions()
    }

    mutating func beginRegisteredLoad() {
        snapshots.beginRegisteredLoad()
        performSnapshotActions()
    }

    /// Starts the snapshot that was requested during a load, if any.
    mutating func startWhatCameMeanwhile() { deliverToSnapshots(.startQueuedJob) }

    mutating func purgeSnapshotMemory() {
        snapshots.purgeMemory()
        performSnapshotActions()
    }

    /// On the first core: keeps the spools out of the space that the next snapshot or AOF rewrite needs.
    func reserveDiskSpace() {
        let isDue = base.tuning.log.isOn || base.tuning.snapshots.hasSavePoints
        base.node.replication.spoolSpace.reserve(
            snapshots.diskBytesNeeded(forData: base.node.usedBytes, isDue: isDue))
    }

    var snapshotBytesHeld: Int { snapshots.bytesHeld(beside: own.shard) }

    var snapshotBytesPeak: Int { snapshots.bytesHeldMax }

    /// Reads every core's panel, and only the first core needs it.
    private var shardTotals: Snapshots.Totals {
        base.id == .first
            ? Snapshots.Totals(usedBytes: base.node.usedBytes, changes: base.node.changes)
            : Snapshots.Totals()
    }

    private var stopConditions: Snapshots.StopConditions {
        Snapshots.StopConditions(
            busyScriptError: base.node.scripting.running.busyError,
            isWritingInitialAOF: base.node.isBeginningLog,
            hasServed: base.node.isServing.load(ordering: .acquiring), ownsSlots: base.node.ownsSlots)
    }

    mutating func endHandOver() { deliverToSnapshots(.handOverEnded(ownsSlots: base.node.ownsSlots)) }

    mutating func deliverToSnapshots(_ message: Snapshots.Message) {
        snapshots.receive(message, on: &own.shard, totals: shardTotals, at: base.moment)
        performSnapshotActions()
    }

    /// Takes all actions first: one of them may call the feature again, and the actions of that call come before the rest.
    @inline(never)
    mutating func performSnapshotActions() {
        if snapshots.isInUse { base.active.insert(.snapshots) }
        guard !snapshots.actions.isEmpty else { return }
        for action in snapshots.actions.takeAll() {
            if let request = perform(action, deliver: { $0.deliverToSnapshots($1) }) { carryOut(request) }
        }
    }

    private mutating func carryOut(_ request: Snapshots.Request) {
        switch request {
        case .resume(let message): deliverToSnapshots(message)
        case .noteLatency(let cycles, let event): base.noteLatency(cycles, of: event)
        case .fixSnapshotPoint(let job):
            reserveDiskSpace()
            beginStepOnAllShards(mayStartJournal: true) {
                $0.deliverToSnapshots(.beginShare(job))
            } whileHeld: {
                $0.snapshotPointReached(job)
            } finish: {
                $0.deliverToSnapshots(.placeHeader(job))
            }
        case .journalForReplicas: if !replication.isReplica { setStream(true) }
        case .journalForAOF: own.setJournals(true, for: .aof, &base)
        case .syncEnded(let outcome): syncSnapshotEnded(outcome)
        case .replaceManifest(let rewrite, _): commitBase(of: rewrite)
        case .rewriteEnded(let rewrite, let job): noteEnd(of: rewrite, job)
        case .startWaitingRewrite: startRewriteThatWaits()
        case .adoptLibraries(let codes, let job, let outcome):
            deliverToSnapshots(.librariesAdopted(job, outcome, failure: adoptLibraries(codes)))
        case .startLoaded(let loaded):
            replication.notePosition(ofLoaded: loaded)
            continueStart()
        case .fullSyncLoaded(let loaded): fullSyncLoaded(loaded)
        case .beginReload(let job):
            replication.leaveHistoryAfterReload()
            ordering.reloadStep = beginStepOnAllShards(keepsShards: true) {
                $0.deliverToSnapshots(.emptyAndLoad(job))
            } finish: { _ in
            }
        case .endReload:
            beginServing()
            if let step = ordering.reloadStep.take() { letGo(of: step) }
        case .releaseFlushReply(let client, let error): releaseFlushReply(of: client, error: error)
        case .setStopsAtOnce(let isOn): base.node.replication.stopsAtOnce.store(isOn, ordering: .relaxed)
        case .handOver: if cluster.isOn { tellBus(.depart) } else { endHandOver() }
        case .refuseClients: base.node.refuseClients()
        case .admitClients: base.node.admitClients()
        case .holdWrites(let holds): base.tellAllCores { $0.holdWritesForGood(holds) }
        case .countChanges(let message):
            beginStepOnAllShards {
                $0.base.panel.changes.store($0.own.shard.changes, ordering: .relaxed)
            } finish: {
                $0.deliverToSnapshots(message)
            }
        case .closeWithoutReply(let pending):
            guard clients.isCurrent(pending.client) else { return }
            fulfil(pending.client, ticket: pending.ticket, with: ByteBuffer().bytes)
            clients.unblock(pending.client)
            clients.closeAfterReply(pending.client.index)
        case .stopNode:
            // The main thread wakes the other cores and waits for them.
            base.node.isStopping.store(true, ordering: .sequentiallyConsistent)
            Signals.reportCoreEnded()
        case .stopWithFailure: base.node.stopWithFailure()
        }
    }

    /// All shards are held, and the snapshot contains exactly the writes that are in the journal.
    private mutating func snapshotPointReached(_ job: SnapshotJob) {
        let libraries = base.node.scripting.libraries
        if let rewrite = job.rewrite { joinRewrite(rewrite, of: job) }
        let forReplicas = job.sync == nil ? [] : startFeeds()
        job.notePoint(
            libraries: libraries,
            flushDueMillis: base.node.persistence.flushDueMillis.load(ordering: .relaxed),
            position: replication.positionFields(), forReplicas: forReplicas)
    }
}
