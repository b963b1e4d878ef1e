import Durability
import Hooks
import Journal
import Logging
import Reactor

/// One core's part in the append-only file. Lives on that core.
///
/// The first core opens the files, runs rewrites and coordinates the start. Every core writes the file (`SharedWriter`), replays its
/// own keys, tracks its own clients in WAITAOF, and refuses writes while the file cannot be written. `AOFStatus` tells all cores
/// which replies may be sent.
package struct AOFState: ~Copyable {
    /// A message to the `AOFState` of another core, or to this one for later.
    package enum Message: Sendable {
        /// To the first core: BGREWRITEAOF.
        case rewrite(for: AOFAsker)
        /// From the disk thread: a rewrite's incremental file has been created, or could not be.
        case incrementCreated(failure: DiskError?, for: AOFAsker?)
        /// From the disk thread: the manifest lists the new base file in place of these files, or could not be replaced.
        case baseReplaced(Result<[LogManifest.File], DiskError>)
        /// From the first core to itself, after a rewrite.
        case rewriteEnded(RewriteSequel)
        /// The reason to refuse writes may have changed.
        case checkRefusal
        /// The AOF has ended: the core stops sending writes to it.
        case stopFeeding
        /// To the first core: the shared writer has met something that only that core can handle.
        case takeWriterBack
        case reply(PendingReply, [UInt8])

        /// To the first core: WAITAOF on core `origin` waits for all writes so far.
        case awaitSync(origin: CoreID, wait: UInt64)
        case synced(wait: UInt64)
        /// The AOF has been closed or could not start, so the writes of that WAITAOF may not have been fsynced.
        case ended(wait: UInt64)

        case beginReplay(ReplayJob)
        /// A batch has been queued for this core.
        case continueReplay
        /// To the first core: all cores have finished the replay, or one has failed.
        case replayEnded(failure: String?)
        /// Keys may expire again.
        case allowExpiry
        /// The AOF could not be started: writes are refused, and keys may expire again.
        case startRefused
        /// At startup: the step on all shards from which writes go to the AOF, and the message that this step is done.
        case startFeeding
        case feedingStarted

        /// Whether the writer must have read the journal to its end before this is received.
        package var needsJournalRead: Bool { if case .awaitSync = self { true } else { false } }
    }

    /// Work that the AOF asks the Node module to do.
    package enum Request {
        /// Read the journal to its end, then call `closeCursor`.
        case closeCursor
        /// The next batch must record the replication position.
        case notePosition
        /// This core's writes go to the AOF, and their replies wait for it.
        case startFeeding
        case stopFeeding
        /// Write these keys to the journal with their current values.
        case restate([KeptKey])
        /// Set `Shard.isReplaying`.
        case setReplaying(Bool)
        /// Call `answer` with the number of replicas that have `wait.offset` on their disks.
        case countReplicas(for: AOFWait)
        case noteLatency(cycles: UInt64, LatencyEvent)

        /// Begin the snapshot job of a rewrite. The next three concern that job.
        case beginJob(AOFRewrite)
        /// The incremental file exists: open the new base file.
        case openBase
        /// The job has failed before it had a file.
        case endJob
        /// The manifest has been replaced, and these paths are to be removed; or it is still the old one.
        case baseCommitted(Result<[String], DiskError>)

        /// All data is loaded: restore the replication history, then call `historyRestored`.
        case restoreHistory(afterReplay: ReplayedPosition?)
        case beginServing
        /// End the node with exit code 1.
        case stopWithFailure
    }

    package var actions = Actions<Message, Request>()
    /// Off on all cores but the first, except during `writeShared`.
    package internal(set) var writer = AOFWriter()
    /// On the first core: `writer` only stands in for the one in `SharedWriter`, and must not be changed.
    var isWriterShared = false
    /// The write on this core's ring uses O_DSYNC, so the hold point for fsyncs (`syncPoint`) applies to it too.
    var isWriteASync = false
    /// The file of the write, and of the sync, that is under way on this core's ring.
    var writingFile = FileID.none
    var syncingFile = FileID.none
    /// This core is about to end, and begins no more writes.
    var hasFinished = false
    /// An errno value while writes are refused because of the AOF, else 0.
    package internal(set) var refusal: Int32 = 0
    /// This core's clients in WAITAOF, by number.
    package internal(set) var waits: [UInt64: AOFWait] = [:]
    var waitsBegun: UInt64 = 0
    /// On the first core: the WAITAOFs of all cores.
    var syncWaiters: [SyncWaiter] = []
    /// On the first core: the WAITAOFs that wait for another core to commit the journal up to `position`.
    var unreadWaits: [(position: Int64, origin: CoreID, wait: UInt64)] = []
    /// The AOF was stopped for a full sync, and begins anew after it.
    package internal(set) var awaitsFullSync = false
    var lastDeletion = MassDeletion()
    var replay: Replay?
    /// Keys that the replay kept because the other half of their RENAME was lost. `startFeeding` writes them to the AOF again.
    var keptKeys: [KeptKey] = []

    private(set) var settings: AOFSettings
    /// The shortest delay, in cycles, that LATENCY HISTORY records; `.max` to record none.
    private var latencyCyclesMin: UInt64
    let core: CoreID
    let coreCount: Int
    let shared: SharedAOF
    let snapshots: SnapshotStatus
    let journal: Journal
    let logger: Logger

    package init(
        core: CoreID, coreCount: Int, settings: AOFSettings, latencyCyclesMin: UInt64, shared: SharedAOF,
        snapshots: SnapshotStatus, journal: Journal, logger: Logger
    ) {
        self.core = core
        self.coreCount = coreCount
        self.settings = settings
        self.latencyCyclesMin = latencyCyclesMin
        self.shared = shared
        self.snapshots = snapshots
        self.journal = journal
        self.logger = logger
    }

    /// Whether this core has any AOF state. Even if not, a core whose writes go to the AOF must keep `refusal` up to date.
    package var isInUse: Bool {
        writer.isOn || replay != nil || !waits.isEmpty || refusal != 0 || awaitsFullSync
    }

    package var deadline: Instant? {
        if hasReplayWork || holdsWriter && shared.writer.hasResults { return .past }
        var deadline = Instant?.none
        if writer.standing == .open || writer.cannotOpen, let due = writer.stream.deadline {
            deadline = Instant(nanoseconds: due)
        }
        if waits.isEmpty { return deadline }
        for wait in waits.values { deadline = earlier(deadline, wait.deadline) }
        return deadline
    }

    package mutating func receive(_ message: Message, in node: NodeCircumstances) {
        takeWriterBack()
        switch message {
        case .takeWriterBack: break
        case .rewrite(let asker): requestRewrite(for: asker, in: node)
        case .incrementCreated(let failure, let asker): incrementCreated(failure, for: asker, job: node.job)
        case .baseReplaced(let outcome): baseReplaced(outcome)
        case .rewriteEnded(let sequel): carryOut(sequel, at: node.moment.instant)
        case .checkRefusal: followRefusal()
        case .stopFeeding: actions.request(.stopFeeding)
        case .reply(let pending, let bytes): actions.append(.reply(pending, bytes))
        case .awaitSync(let origin, let wait): awaitSync(for: wait, on: origin, isFeeding: node.isFeeding)
        case .synced(let wait): waitIsSynced(wait)
        case .ended(let wait): failWait(wait)
        case .beginReplay(let job): beginReplay(job)
        case .continueReplay: replay?.isStarved = false
        case .replayEnded(let failure): replayEnded(failure, at: node.moment)
        case .allowExpiry: actions.request(.setReplaying(false))
        case .startRefused:
            actions.request(.setReplaying(false))
            followRefusal()
        case .startFeeding: startFeeding()
        case .feedingStarted: actions.request(.beginServing)
        }
    }

    /// The settings have changed.
    package mutating func apply(_ new: AOFSettings, latencyCyclesMin: UInt64) {
        (settings, self.latencyCyclesMin) = (new, latencyCyclesMin)
        takeWriterBack()
        if core == .first { followSettings() }
        followRefusal()
    }

    /// Writes are refused on all cores while the AOF cannot be written.
    package mutating func followRefusal() {
        var errno = shared.status.refusal.load(ordering: .relaxed)
        if errno == 0, settings.isOn { errno = shared.startRefusal.load(ordering: .relaxed) }
        guard errno != refusal else { return }
        // Keep refusing until the new AOF's first base file is complete: before that, a restart would not load its writes.
        if errno == 0, settings.isOn, shared.isBeginning.load(ordering: .relaxed) { return }
        refusal = errno
        actions.append(.setCondition(.cannotLog, isOn: errno != 0))
    }

    // MARK: Latency

    /// Records an operation's duration for LATENCY, under Redis's event names. There is no `aof-rewrite-diff-write`: as in Redis 7,
    /// writes during a rewrite go straight to the next incremental file. An operation on the ring counts from submission to
    /// completion, as replies may wait that long.
    mutating func noteLatency(from began: Instant, to ended: Instant, of event: LatencyEvent) {
        guard latencyCyclesMin != .max else { return }
        let micros = Int64(clamping: ended.nanoseconds(since: began) / 1000)
        noteLatency(cycles: Cycles.ticks(micros: micros), of: event)
    }

    private mutating func noteLatency(cycles: UInt64, of event: LatencyEvent) {
        if cycles >= latencyCyclesMin { actions.request(.noteLatency(cycles: cycles, event)) }
    }

    /// Reads the size of the AOF's files from the disk, without preallocation, and stores it for INFO.
    @discardableResult
    mutating func measureFiles() -> Int {
        let began = Cycles.now()
        let bytes = shared.folder.bytes
        noteLatency(cycles: Cycles.now() &- began, of: .aofFstat)
        shared.statistics.bytes.store(bytes, ordering: .relaxed)
        return bytes
    }
}

/// The state of the rest of the node at the time of a call, for decisions such as starting the AOF or a rewrite.
package struct NodeCircumstances {
    var moment: Moment
    /// The snapshot job under way. Known on the first core only.
    var job: SnapshotJob?
    var isLoading: Bool
    var isServing: Bool
    var isStopping: Bool
    /// Whether this core's writes go to the AOF.
    var isFeeding: Bool

    package init(
        moment: Moment, job: SnapshotJob?, isLoading: Bool, isServing: Bool, isStopping: Bool, isFeeding: Bool
    ) {
        (self.moment, self.job) = (moment, job)
        (self.isLoading, self.isServing) = (isLoading, isServing)
        (self.isStopping, self.isFeeding) = (isStopping, isFeeding)
    }
}
