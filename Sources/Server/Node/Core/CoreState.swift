import Admin
import BasicContainers
import Buffers
import CacheTables
import Caching
import Cluster
import Commands
import Compression
import Hooks
import KeyGroups
import Keyspace
import Links
import MemoryBudget
import Migration
import Persistence
import Placement
import PubSub
import Reactor
import Regions
import Replication
import Scripting
import Service
import Wire

/// All that one core owns besides its ring: its shard, its clients, its mail. Only its own thread touches it.
///
/// It does not know the ring, so commands and machines are written against it without a type parameter, and run
/// unchanged over the simulated ring. What needs the ring (sends, closes, wake-ups) is left in a list that `Core`
/// works off at the end of the turn.
struct CoreState: ~Copyable {
    let id: CoreID
    /// How many cores the node has.
    let coreCount: Int
    /// What all cores share: read-only values, atomics, inboxes.
    let node: NodeContext
    /// What this core shows the others.
    let panel: CorePanel

    let commands: CommandIndex
    /// So many neighbouring slots have the same core; nil outside cluster mode.
    let stripeWidth: Int?
    var shard: Shard
    var connections = ConnectionTable()
    var connectionCount = 0
    /// Connections to other servers.
    var links: Links
    /// The features that the loop runs and asks for deadlines.
    var active = FeatureSet.all
    var replication: ReplicationState
    var pubsub: CorePubSub
    var scripting: ScriptingState
    var caching: CoreCaching
    var keyGroups: CoreKeyGroups
    var blocking = BlockingState()
    var regions = RegionState()
    var cluster: ClusterState
    var migration: MigrationState
    var placement: CorePlacement
    var arrival: MigratingConnection?

    /// Read right after each turn's wait, and again whenever a millisecond has passed (`followTime`).
    var clock = CoreClock()
    var instant = Instant(nanoseconds: 0)

    /// The core's copy of the settings that the loop reads; replaced by CONFIG SET.
    var tuning: CoreTuning
    var statistics: CoreStatistics

    /// Connections with replies to send.
    var flushList = UniqueArray<ConnectionIndex>()
    /// Connections that the ring has to close.
    var closeList: [SocketID] = []
    /// Connections whose receiving the ring has to stop or start.
    var receiveList: [ReceiveChange] = []
    /// Connections whose carried requests may run again.
    var resumeList: [SocketID] = []
    /// Those whose next request may run in the next turn at the earliest.
    var postponed: [SocketID] = []
    var slice: TurnSlice
    var pacing = TurnPacing()
    var priority = PriorityPacing()
    /// Bytes that a reply of another core has taken lately.
    var hopReplyBytes = 0
    /// Bytes of replies made for the core whose mail is being worked off.
    var servedBytes = 0
    /// Connections that are blocked until all they asked has been answered.
    var resumeWhenAnswered: [SocketID] = []
    /// Steps of SCAN that have gone on to another shard.
    var scans = FlatMap<ScanFound.Step, ScanFound>()
    /// Ranges of the inline request that was parsed last, in its parser's canonical form.
    var inlineRanges: [ArgumentRange] = []
    /// Empty reply buffers, warm ones last.
    var bufferPool = BufferPool()
    /// Replies of so many bytes are offered to `zeroCopy`, which is nil while that feature is off.
    var zeroCopyBytesMin = Int.max
    var zeroCopy: ZeroCopyReplies?

    var outbox: Outbox
    var office: PostOffice
    /// What to stop listening on in the end.
    var listenerNumbers: [Int] = []
    /// How to wake each core.
    var peers: [WakeHandle] = []
    var ordering = OrderingState()
    /// Who may touch this shard's keys, and in which order.
    var locks = Locks()
    /// See `borrowKeys`.
    var spareKeys: [Locks.Key] = []
    /// The lengths of the answers to the shares that are being served.
    var answerLengths = ReusedList<Int>()
    /// In `MultiWrites`.
    var isCountedAsNearlyFull = false
    var waiterQueues = WaiterQueues()
    var expiryPins: TimeHolds
    /// By `Connection.dependencies`.
    var dependencies = DependencyTable()
    var latency = LatencyMonitor()
    var exclusive = ExclusiveState()
    var lending = LendingState()
    var control = ControlState()
    var sampler = RequestSampler()
    var pause = PauseState() { didSet { active.insert(.pause) } }
    var snapshots: Snapshots
    /// It is not decided yet what the node starts from.
    var awaitsStart = false
    /// What keeps ordinary commands from running.
    var conditions: Conditions = []
    /// The node's monitors.
    var monitors: MonitorState
    var background = BackgroundState()
    var memory: CoreMemory
    var compression: CoreCompression
    var clientBudget = ClientBudget()
    /// This core's writes that are not in the journal yet.
    var effects = EffectLog.batch(isOn: false)
    var journaling = JournalingState()
    var heldReplies = HeldReplies()
    var aof: AOFState
    /// What goes on when the disk thread is done.
    var diskWaits = DiskWaits()
    var admin: Administration
    /// The node is stopping: connections go as soon as they are answered.
    var isStopping = false

    init(id: CoreID, node: NodeContext, shard: consuming Shard, tuning: CoreTuning) {
        self.id = id
        self.node = node
        panel = node.panel(of: id)
        commands = CommandIndex(hiding: node.renames.hidden)
        coreCount = node.coreCount
        stripeWidth = node.cluster?.stripeWidth
        self.shard = shard
        self.tuning = tuning
        cluster = ClusterState(
            core: id, coreCount: node.coreCount, firstCorePort: node.corePorts.first ?? 0,
            context: node.cluster,
            settings: tuning.cluster, logger: node.logger)
        migration = MigrationState(
            core: id, coreCount: node.coreCount, stripeWidth: node.cluster?.stripeWidth,
            logger: node.sink.logger(core: id.index))
        replication = ReplicationState(
            core: id, coreCount: node.coreCount, stripeWidth: node.cluster?.stripeWidth,
            tuning: ReplicationTuning(tuning), shared: node.replication, journal: node.journal,
            disk: node.disk,
            logger: node.sink.logger(core: id.index))
        scripting = ScriptingState(code: CoreScripts(node.scripting))
        slice = TurnSlice(length: tuning.sliceCycles)
        statistics = CoreStatistics()
        admin = Administration(core: id, coreCount: node.coreCount, shared: node.admin)
        admin.reserve = ClientReserve(size: tuning.clientReserve, coreCount: node.coreCount)
        memory = CoreMemory(id: id, node: node.memory)
        compression = CoreCompression(
            tuning.values.compression, id: id, coreCount: node.coreCount, node: node.dictionaries)
        caching = CoreCaching(
            id: id, coreCount: node.coreCount, shared: node.caching, settings: tuning.caching)
        keyGroups = CoreKeyGroups(coreCount: node.coreCount)
        pubsub = CorePubSub(id: id, directory: node.subscriptions)
        snapshots = Snapshots(
            core: id, coreCount: node.coreCount, status: node.persistence, settings: tuning.snapshots,
            aofFolder: node.aof.folder, disk: node.disk, logger: node.sink.logger(core: id.index))
        aof = AOFState(
            core: id, coreCount: node.coreCount, settings: tuning.log, latencyCyclesMin: tuning.latencyCycles,
            shared: node.aof, snapshots: node.persistence, journal: node.journal,
            logger: node.sink.logger(core: id.index))
        placement = CorePlacement(id: id, node: node.placement)
        outbox = Outbox(id: id, coreCount: node.coreCount)
        monitors = MonitorState(core: id, coreCount: node.coreCount)
        office = PostOffice(id: id, grid: node.mail)
        expiryPins = TimeHolds(inbox: node.mail.inboxes[id.index])
        links = Links(resolver: node.resolver) { node.tls.source(for: .links) }
        links.setSource(host: tuning.replication.sourceHost)
        flushList.reserveCapacity(1024)
        self.shard.setEvictionRules(tuning.eviction)
        self.shard.sharesNumbers = tuning.sharesNumbers
        self.shard.packingLimits = tuning.values.packing
        self.shard.idempotenceLimits = tuning.values.idempotence
        self.shard.eventClasses = tuning.keyEvents
        self.tuning.maxMemory = replication.maxMemory
        updateReplicationConditions()
        memory.start(with: memorySettings)
        applyKeyGroupSettings()
        if cluster.isOn { prepareCluster() }
        if let region = node.region { prepareRegion(region) }
        tuneCaching()
    }

    @inline(__always) var isInCluster: Bool { stripeWidth != nil }

    var mode: NodeMode {
        NodeMode(
            isReplica: replication.isReplica, isImporting: replication.importMode.isOn,
            isPaused: pause.isTimed, isPausedForFailover: pause.isForFailover,
            configuredMaxMemory: replication.configuredMaxMemory)
    }

    /// The core that owns `slot`.
    @inline(__always)
    func owner(of slot: Slot) -> CoreID {
        CoreID(
            rawValue: UInt16(
                truncatingIfNeeded: slot.owner(amongCores: coreCount, stripeWidth: stripeWidth)))
    }

    /// The core that owns `key`. A node of one core does not compute the slot.
    @inline(__always)
    func owner(of key: RawSpan) -> CoreID {
        coreCount == 1 ? id : owner(of: Slot.of(key: key))
    }
}
