import Commands
import Hooks
import Persistence
import Reactor
import Service
import Wire

extension CoreState {
    // MARK: The loop

    var isSnapshotsInUse: Bool { snapshots.isInUse }

    mutating func runSnapshotsFeature() {
        if snapshots.isWalking {
            // All writers wait for the last snapshot, so it does not rest for readers.
            let requests =
                pause.isForGood ? 0 : statistics.counters.receives &+ statistics.counters.hopBatchesServed
            let cycles = snapshots.runSlice(
                on: &shard, requestCount: requests, awaitsSpace: node.replication.spoolSpace.isOverdrawn,
                at: instant)
            noteLatency(cycles, of: .snapshotSlice)
            performSnapshotActions()
            followCongestion()
        }
        if let ceiling = compression.loadCeiling(of: shard) {
            snapshots.continueLoading(into: &shard, upTo: ceiling, stripeWidth: stripeWidth, at: now)
        }
        performSnapshotActions()
    }

    mutating func snapshotsFeatureDeadline() -> Instant? { snapshots.deadline(at: instant) }

    @inline(never)
    mutating func snapshotFileEvent(_ event: Event) {
        snapshots.handle(event, at: moment)
        performSnapshotActions()
    }

    /// Before a write, while `snapshots.isWalking`.
    mutating func weighHeld() { if snapshots.checkCongestion() { pause.isCongested = true } }

    /// Once a millisecond, on the first core.
    mutating func stopIfAsked() {
        guard snapshots.hasStopSignal else { return }
        snapshots.takeUpStopSignal(stopConditions, shardTotals, at: moment)
        performSnapshotActions()
    }

    /// Once a second.
    mutating func saveIfDue() {
        guard id == .first, !isStopping, !conditions.contains(.loading) else { return }
        if active.contains(.replication) { reserveDiskSpace() }
        snapshots.saveIfDue(shardTotals, at: moment)
        performSnapshotActions()
    }

    mutating func applySnapshotSettings() {
        snapshots.apply(tuning.snapshots)
        performSnapshotActions()
    }

    // MARK: Commands

    mutating func save(_ index: ConnectionIndex) -> Progress {
        let result = snapshots.save(reply: &connections[index].reply)
        return follow(result, index)
    }

    mutating func bgsave(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let result = snapshots.bgsave(call.arguments, reply: &connections[index].reply)
        return follow(result, index)
    }

    mutating func lastsave(_ index: ConnectionIndex) { snapshots.lastsave(reply: &connections[index].reply) }

    mutating func debugReload(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let result = snapshots.debugReload(
            call.arguments, isNodeLoading: conditions.contains(.loading), reply: &connections[index].reply)
        return follow(result, index)
    }

    mutating func shutdown(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let result = snapshots.shutdown(
            call.arguments, clientID: connections[index].id, stopConditions, reply: &connections[index].reply)
        return follow(result, index)
    }

    private mutating func follow(_ result: Snapshots.CommandResult, _ index: ConnectionIndex) -> Progress {
        if case .waits(let purpose) = result {
            let pending = deferReply(index)
            snapshots.submit(purpose, for: pending)
        }
        performSnapshotActions()
        if result == .closes { closeAfterReply(index) }
        return if case .waits = result { .stopAfter } else { .goOn }
    }

    // MARK: For other features

    /// Begins the job that writes a rewrite's base. No job may be under way.
    mutating func beginBase(of rewrite: AOFRewrite) {
        _ = snapshots.beginBase(of: rewrite, shardTotals, at: moment)
        performSnapshotActions()
    }

    mutating func createSnapshotFile(of job: SnapshotJob) {
        snapshots.createFile(of: job)
        performSnapshotActions()
    }

    mutating func endJob(_ job: SnapshotJob) {
        snapshots.endJob(job, at: moment)
        performSnapshotActions()
    }

    /// Begins the snapshot of a full sync. No job may be under way.
    mutating func beginSyncSnapshot(_ target: SyncTarget) {
        snapshots.beginSync(target, shardTotals, at: moment)
        performSnapshotActions()
    }

    mutating func beginLoading(_ job: LoadJob) {
        snapshots.beginLoading(job)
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
        let isDue = tuning.log.isOn || tuning.snapshots.hasSavePoints
        node.replication.spoolSpace.reserve(snapshots.diskBytesNeeded(forData: node.usedBytes, isDue: isDue))
    }

    var snapshotBytesHeld: Int { snapshots.bytesHeld(beside: shard) }
    var snapshotBytesPeak: Int { snapshots.bytesHeldMax }

    // MARK: Actions

    /// Reads every core's panel, and only the first core needs it.
    private var shardTotals: Snapshots.Totals {
        id == .first ? Snapshots.Totals(usedBytes: node.usedBytes, changes: node.changes) : Snapshots.Totals()
    }

    private var stopConditions: Snapshots.StopConditions {
        Snapshots.StopConditions(
            busyScriptError: node.scripting.running.busyError, isWritingInitialAOF: node.isBeginningLog,
            hasServed: node.isServing.load(ordering: .acquiring), ownsSlots: node.ownsSlots)
    }

    mutating func endHandOver() { deliverToSnapshots(.handOverEnded(ownsSlots: node.ownsSlots)) }

    mutating func deliverToSnapshots(_ message: Snapshots.Message) {
        snapshots.receive(message, on: &shard, totals: shardTotals, at: moment)
        performSnapshotActions()
    }

    /// Takes all actions first: one of them may call the feature again, and the actions of that call come before the rest.
    @inline(never)
    private mutating func performSnapshotActions() {
        if snapshots.isInUse { active.insert(.snapshots) }
        guard !snapshots.actions.isEmpty else { return }
        for action in snapshots.actions.takeAll() {
            if let request = perform(action, deliver: { $0.deliverToSnapshots($1) }) { carryOut(request) }
        }
    }

    private mutating func carryOut(_ request: Snapshots.Request) {
        switch request {
        case .resume(let message): deliverToSnapshots(message)
        case .noteLatency(let cycles, let event): noteLatency(cycles, of: event)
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
        case .journalForAOF: setJournals(true, for: .aof)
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
        case .setStopsAtOnce(let isOn): node.replication.stopsAtOnce.store(isOn, ordering: .relaxed)
        case .handOver: if cluster.isOn { tellBus(.depart) } else { endHandOver() }
        case .refuseClients: node.refuseClients()
        case .admitClients: node.admitClients()
        case .holdWrites(let holds): tellAllCores { $0.holdWritesForGood(holds) }
        case .countChanges(let message):
            beginStepOnAllShards {
                $0.panel.changes.store($0.shard.changes, ordering: .relaxed)
            } finish: {
                $0.deliverToSnapshots(message)
            }
        case .closeWithoutReply(let pending):
            guard isCurrent(pending.client) else { return }
            fulfil(pending.client, ticket: pending.ticket, with: ByteBuffer().bytes)
            unblock(pending.client)
            closeAfterReply(pending.client.index)
        case .stopNode:
            // The main thread wakes the other cores and waits for them.
            node.isStopping.store(true, ordering: .sequentiallyConsistent)
            Signals.reportCoreEnded()
        case .stopWithFailure: node.stopWithFailure()
        }
    }

    /// All shards are held, and the snapshot contains exactly the writes that are in the journal.
    private mutating func snapshotPointReached(_ job: SnapshotJob) {
        let libraries = node.scripting.libraries
        if let rewrite = job.rewrite { joinRewrite(rewrite, of: job) }
        let forReplicas = job.sync == nil ? [] : startFeeds()
        job.notePoint(libraries: libraries, position: replication.positionFields(), forReplicas: forReplicas)
    }
}

extension Core where Ring: ~Copyable {
    /// Hands the ring the file operations of this turn.
    mutating func performSnapshotSteps() {
        guard state.active.contains(.snapshots) else { return }
        let sharesLockedMemory = state.admin.ringFeatures?.sharesLockedMemory == true
        if state.snapshots.submitOperations(to: &ring, sharesLockedMemory: sharesLockedMemory) {
            state.choosePriority(usedNanos: ring.processorNanos())
        }
    }
}
