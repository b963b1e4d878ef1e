import Hooks
import Service
import Synchronization
import Commands
import Keyspace
import Reactor
import ReplicationProtocol

/// What one core keeps for replication. Lives on that core.
///
/// A replica is fed by the cores that accepted its connections. Everything that exists once per node (the role, the
/// history, the link to the primary) belongs to the coordinator on the first core.
struct ReplicationState {
    /// False until the node has had to do with replication: the loop then skips all of it.
    var isInUse = false
    /// Changed on all cores in one all-shard step, like `hasStream`.
    var isReplica = false
    /// This node's writes go to the journal for replicas.
    var hasStream = false
    /// The node is about to become a replica, and takes no more writes.
    var isDemoting = false
    var isLinkUp = false
    /// Expired keys stay: the node stops, or does not know its role yet.
    var holdsExpiry = false
    /// `maxmemory`, which a replica leaves to its primary.
    var configuredMaxMemory = 0

    var feeds: [ReplicaFeed] = []
    /// The node's replicas that have a connection per core, and this core's connections to them.
    var flowGroups: [FlowGroup] = []
    var senders: [FlowSender] = []
    /// On a replica: this core's connections to the primary.
    var incoming: IncomingFlows?
    /// When this core last told the roster how far the stream has grown.
    var streamNotedAt: Int64 = 0
    /// The other cores that have feeds with a plain stream.
    var feedCores: [CoreID] = []
    /// The journal's offset when the feeds were last served.
    var servedOffset: Int64 = 0
    /// Until when a busy core collects writes for one send.
    var nextSend = Instant.past
    var waits: [ReplicaWait] = []
    var heldWrites: [SocketID: HeldWrites] = [:]
    var wantsAcks = false
    var nextTick: Int64 = 0

    /// Used on the first core only, like `coordinator`. Set while this primary's data may be older than its replicas'.
    var refusesSync = false
    let coordinator = ReplicationCoordinator()

    /// Milliseconds between two looks at time-outs.
    static let tickMillis: Int64 = 100
}

/// The node's role and history. Lives on the first core.
final class ReplicationCoordinator {
    /// The primary to follow; nil to be one. The role follows a few turns later.
    var target: ServerAddress?
    /// The primary that was followed, until a promotion is complete.
    var formerTarget: ServerAddress?
    /// Called when the role matches the target.
    var roleWaiters: [@Sendable (inout CoreState) -> Void] = []
    /// An all-shard step of the coordinator is under way: nothing else begins, and no stream is applied.
    var isBusy = false

    var history = ReplicationHistory(id: ReplicationHistory.randomID()) { didSet { isPositionDue = true } }
    /// The data is exactly `history` up to the journal's offset, and there is a backlog.
    var hasHistory = false
    var lastWrite = LastWrite()
    /// The database that the primary's stream has selected.
    var streamDatabase = DatabaseIndex(rawValue: 0)

    /// What the snapshot that the node started from says about its data.
    var snapshotPosition: SavedPosition?
    var isSnapshotRepaired = false
    var loaded: LoadedHistory?
    /// No full sync has replaced the data since the start.
    var holdsLoadedData = true
    /// The AOF is to record the position even if there is no write.
    var isPositionDue = false
    /// A command has named this primary, so `replica-refuse-full-sync` does not apply until the link has been up.
    var acceptsAnyPrimary = false
    /// Found out anew for each attempt to connect.
    var holdsKeys: Bool?
    var isLookingForKeys = false

    var session: PrimarySession?
    var retryAt: Int64 = 0
    var failures = 0
    var lastError = ""
    /// When the primary was last heard on a working link, and when that link went down.
    var lastContact: Int64?
    var downSince: Int64?

    /// Replicas that wait for a snapshot to begin. Bounded by `maxclients`.
    /// The snapshot for replicas that is under way.
    var outgoing: OutgoingSnapshot?
    var syncRequests: [SyncRequest] = []
    var snapshotFiles: [SnapshotFileSender] = []
    var pingedAt: Int64 = 0
    var lastReplicaAt: Int64 = 0
    var goodReplicas = 0

    var failover: Failover?
    /// When writes that were paused for a failover go on.
    var pauseEnd: Int64?
    var pauseCount = 0
    var syncCounts = SyncCounts()
    var rates = RateSampler()
}

/// The part of replication that every core reads and writes. Shared.
final class SharedReplication: Sendable {
    struct Acknowledgements {
        var roster = ReplicaRoster()
        /// Cores to wake at the next acknowledgement.
        var waitingCores: Set<CoreID> = []
    }

    let acknowledgements = Mutex(Acknowledgements())
    /// By the client ID of the replica's first connection.
    let flowGroups = Mutex<[UInt64: FlowGroup]>([:])
    /// SHUTDOWN NOW: the stop does not wait for replicas.
    let stopsAtOnce = Atomic<Bool>(false)
    let bytesReceived = Atomic<Int>(0)
    let bytesSent = Atomic<Int>(0)

    var roster: ReplicaRoster { acknowledgements.withLock { $0.roster } }
}

extension CoreState {
    /// The clock of the replication machines.
    var replicationClock: Int64 { Int64(instant.nanoseconds / 1_000_000) }

    /// Whether a connection applies the primary's stream.
    @inline(__always)
    func isPrimaryLink(_ index: Int) -> Bool { connections[index].flags.contains(.primaryLink) }

    /// Before a call touches the shard. On a replica the primary's commands see expired keys, which clients do not.
    @inline(__always)
    mutating func chooseExpiryView(for flags: CallFlags) {
        if replication.isReplica, !conditions.contains(.loading) {
            shard.isReplaying = flags.contains(.replays)
        }
    }

    /// Replication's share of a turn, after the turn's commands.
    @inline(never)
    mutating func advanceReplication() {
        if replicationClock >= replication.nextTick {
            replication.nextTick = replicationClock + ReplicationState.tickMillis
            for feed in replication.feeds { checkTimeouts(of: feed) }
            if id == Self.director { lookAfterReplicas() }
        }
        if id == Self.director { coordinateReplication() } else { advanceIncomingFlows() }
        if !replication.waits.isEmpty || !replication.heldWrites.isEmpty { settleReplicaWaits() }
    }

    /// Until when replication lets this core sleep. Asked after the sleep has been announced, so that a core that
    /// appends later wakes this one.
    @inline(never)
    func replicationDeadline() -> Instant {
        if !replication.feeds.isEmpty && node.journal.offset != replication.servedOffset || hasFramesToSend {
            return replication.nextSend
        }
        var due = replication.nextTick
        for wait in replication.waits { due = min(due, wait.deadline) }
        for (socket, held) in replication.heldWrites where blocking.waiters[socket] == nil {
            due = min(due, held.deadline ?? replicationClock + 1)
        }
        if let session = replication.coordinator.session {
            due = min(due, session.deadline(at: replicationClock, offset: node.journal.offset))
        }
        if let incoming = replication.incoming, incoming.isPaused || incoming.isApplying {
            due = min(due, replicationClock + 1)
        }
        // Snapshot bytes pass between cores without a wake-up.
        if snapshots.isLoading || replication.feeds.contains(where: { $0.snapshot != nil })
            || !replication.coordinator.snapshotFiles.isEmpty
        {
            due = min(due, replicationClock + 1)
        }
        return Instant(nanoseconds: UInt64(due) * 1_000_000)
    }
}
