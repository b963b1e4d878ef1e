import Bounds
import CacheTables
import Configuration
import Hooks
import Journal
import Keyspace
import Logging
import Reactor
import ReplicationProtocol
import Synchronization
import Wire

/// What one core keeps for replication. Lives on that core.
///
/// A replica is fed by the cores that accepted its connections. Everything that exists once per node (the role, the
/// history, the link to the primary) belongs to the coordinator on the first core.
package struct ReplicationState: ~Copyable {
    /// False until the node has had to do with replication: the loop skips all of it until then.
    package internal(set) var isInUse = false
    /// Changed on all cores in one all-shard step, like `hasStream`.
    package internal(set) var isReplica = false
    /// This node's writes go to the journal for replicas.
    package internal(set) var hasStream = false
    /// The node is about to become a replica, and takes no more writes.
    package internal(set) var isDemoting = false
    /// Expired keys stay: the node stops, or does not know its role yet.
    var holdsExpiry = false
    package var importMode = ImportMode()
    /// Used on the first core only. Set while this primary's data may be older than its replicas'.
    package var refusesSync = false
    package internal(set) var isLinkUp = false
    var isPausedForFailover = false

    package var inputs = ReplicationInputs(moment: Moment(now: UnixMillis(rawValue: 0), instant: .past))
    package var actions = Actions<ReplicationMessage, ReplicationRequest>()

    package internal(set) var feeds: [ReplicaFeed] = []
    /// The node's replicas that have a connection per core, and this core's connections to them.
    package internal(set) var flowGroups: [FlowGroup] = []
    package internal(set) var senders: [FlowSender] = []
    /// The other cores that have feeds with a plain stream.
    package internal(set) var feedCores: [CoreID] = []
    /// When this core last told the roster how far the stream has grown.
    var streamNotedAt: Int64 = 0
    /// The journal's offset when the feeds were last served.
    var servedOffset: Int64 = 0
    /// Until when a busy core collects writes for one send.
    var nextSend = Instant.past
    /// On a replica: this core's connections to the primary.
    var incoming: IncomingFlows?
    var waits: [ReplicaWait] = []
    var heldWrites: [ClientID: HeldWrites] = [:]
    var wantsAcks = false
    var nextTick: Int64 = 0

    /// Used on the first core only.
    let coordinator = ReplicationCoordinator()
    private(set) var tuning = ReplicationTuning()

    let id: CoreID
    let coreCount: Int
    /// The cluster's stripe width; nil outside cluster mode.
    let stripeWidth: Int?
    let shared: SharedReplication
    let journal: Journal
    let disk: any Disk
    let logger: Logger

    /// Milliseconds between two checks of time-outs.
    static var tickMillis: Int64 { Bound.varied(100, atLeast: 5) }

    /// - Parameter stripeWidth: nil outside cluster mode.
    package init(
        core: CoreID, coreCount: Int, stripeWidth: Int?, tuning: ReplicationTuning, shared: SharedReplication,
        journal: Journal, disk: any Disk, logger: Logger
    ) {
        id = core
        self.coreCount = coreCount
        self.stripeWidth = stripeWidth
        self.tuning = tuning
        self.shared = shared
        self.journal = journal
        self.disk = disk
        self.logger = logger
        importMode.isConfigured = settings.isImporting
        guard !settings.primaryHost.isEmpty else { return }
        (isInUse, isReplica) = (true, true)
        coordinator.target = NodeAddress(host: settings.primaryHost, port: settings.primaryPort)
    }

    var settings: ReplicationSettings { tuning.replication }
    var isCluster: Bool { stripeWidth != nil }
    var clock: Int64 { inputs.moment.instant.millis }

    package mutating func apply(_ tuning: ReplicationTuning) {
        // The new login may be what the primary waits for.
        if (tuning.replication.user, tuning.replication.password) != (settings.user, settings.password) {
            (coordinator.backoff, coordinator.retryAt) = (Backoff(), 0)
        }
        self.tuning = tuning
        importMode.isConfigured = settings.isImporting
        if coordinator.hasHistory { journal.setBacklog(bytes: settings.backlogBytes) }
    }

    /// `maxmemory` as it is configured.
    package var configuredMaxMemory: Int { tuning.maxMemory }

    /// The memory limit in force: a replica leaves eviction to its primary.
    package var maxMemory: Int { isReplica ? 0 : tuning.maxMemory }

    /// Whether the next call may begin to save or load a snapshot.
    package var awaitsSnapshots: Bool {
        id == .first
            && (!coordinator.syncRequests.isEmpty || !coordinator.roleWaiters.isEmpty
                || snapshotReceiver != nil)
    }

    /// Checks the time-outs once a tick. The first call of replication's share of a turn.
    package mutating func tick() {
        for feed in feeds where feed.owed.debt?.stage == .reclaiming { advanceOwedDeletions(of: feed) }
        guard clock >= nextTick else { return }
        nextTick = clock + Self.tickMillis
        for feed in feeds { checkTimeouts(of: feed) }
        for feed in feeds { checkCatchUp(of: feed) }
        if id == .first { lookAfterReplicas() }
    }

    /// Until when replication lets this core sleep. Asked after the sleep has been announced, so that a core that
    /// appends later wakes this one.
    /// - Parameter canSendFrames: a sender that `hasBytesToSend` has a connection that is free.
    package func deadline(at instant: Instant, isLoading: Bool, canSendFrames: Bool) -> Instant {
        let now = instant.millis
        if !feeds.isEmpty && journal.tip.offset != servedOffset || hasUnseenFrames
            || canSendFrames && !flowGroups.isEmpty
        {
            return isStreamAwaited ? .past : nextSend
        }
        var due = nextTick
        for wait in waits { due = min(due, wait.deadline) }
        for held in heldWrites.values where !held.isParked { due = min(due, held.deadline ?? now + 1) }
        if let session = coordinator.session {
            due = min(due, session.deadline(at: now, offset: journal.offset))
        }
        if let incoming, incoming.isPaused || incoming.isApplying { due = min(due, now + 1) }
        // Bytes pass through a snapshot's pipe and through spools without a wake-up.
        if isLoading || feeds.contains(where: { $0.catchUp != nil }) || !coordinator.snapshotFiles.isEmpty {
            due = min(due, now + 1)
        }
        return senders.reduce(Instant(nanoseconds: UInt64(due) * 1_000_000)) { min($0, $1.probeAt ?? $0) }
    }
}

/// The part of replication that every core reads and writes. Shared.
package final class SharedReplication: Sendable {
    /// Changed by the cores that serve replicas, and read by INFO and FAILOVER.
    let lockedRoster = Mutex(ReplicaRoster())
    package let offsets = AcknowledgedOffsets()
    /// One for each core's shard.
    let reclaims = Mutex<[ReclaimProgress]>([])
    /// By the client ID of the replica's first connection.
    let flowGroups = Mutex<[UInt64: FlowGroup]>([:])
    /// The journal's offset behind the last request for acknowledgements. No core delays the stream up to there.
    let awaitedOffset = Atomic<Int64>(0)
    /// SHUTDOWN NOW: the stop does not wait for replicas.
    package let stopsAtOnce = Atomic<Bool>(false)
    /// Does the file work of all spools and full syncs, which must not wait for the AOF's.
    package let spoolThread = DiskThread(
        HoldPoint("spool", diskTask: "store or read the files of a full sync"))
    package let spoolSpace = SpoolSpace()
    /// A primary sends a snapshot, and a replica applies the stream.
    package let fullSyncPoint = HoldPoint("full-sync")
    package let applyPoint = HoldPoint("replica-apply")
    let syncFailure = Mutex<SyncFailure?>(nil)
    let bytesReceived = Atomic<Int>(0)
    let bytesSent = Atomic<Int>(0)

    package init() {}

    package var roster: ReplicaRoster { lockedRoster.withLock { $0 } }

    /// Changes the roster, and shows the waiting clients of all cores the result.
    func changeRoster(_ change: (inout ReplicaRoster) -> Void) {
        lockedRoster.withLock { roster in
            change(&roster)
            let online = roster.replicas.filter { $0.stage.getsStream && !$0.role.isImport }
            offsets.publish(
                applied: online.compactMap { $0.counted($0.offset) },
                synced: online.compactMap { $0.counted($0.syncedOffset) })
        }
    }

    package func noteSent(bytes: Int) { bytesSent.add(bytes, ordering: .relaxed) }
}
