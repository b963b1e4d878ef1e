import Admin
import CacheTables
import Caching
import Cluster
import Hooks
import Keyspace
import Links
import Migration
import Persistence
import Placement
import PubSub
import Reactor
import Regions
import Replication
import Scripting

/// All that one core owns besides its ring: its shard, its clients, its mail. Only its own thread touches it. It coordinates: its
/// methods are those that need both a connection and the shard, or a feature.
///
/// It does not know the ring, so commands and machines are written against it without a type parameter, and run
/// unchanged over the simulated ring. What needs the ring (sends, closes, wake-ups) is left in a list that `Core`
/// works off at the end of the turn.
package struct CoreState: ~Copyable {
    package var base: CoreBase
    package var own: ShardOwner
    package var clients: Clients
    let controlPlane: any ControlPlane.Type

    /// Connections to other servers.
    package var links: Links
    package var replication: ReplicationState
    package var pubsub: CorePubSub
    package var scripting: ScriptingState
    package var caching: CoreCaching
    package var blocking = BlockingState()
    package var regions = RegionState()
    package var cluster: ClusterState
    package var migration: MigrationState
    var placement: CorePlacement
    var arrival: MigratingConnection?

    var priority = PriorityPacing()
    /// Bytes of replies made for the core whose mail is being worked off.
    var servedBytes = 0
    /// Steps of SCAN that have gone on to another shard.
    var scans = FlatMap<ScanFound.Step, ScanFound>()

    /// What to stop listening on in the end.
    var listenerNumbers: [Int] = []
    /// How to wake each core.
    var peers: [WakeHandle] = []
    package var ordering = OrderingState()
    var exclusive = ExclusiveState()
    var lending = LendingState()
    package var control = ControlState()
    var sampler = RequestSampler()
    package var pause = PauseState() { didSet { base.active.insert(.pause) } }
    package var snapshots: Snapshots
    /// It is not decided yet what the node starts from.
    package var awaitsStart = false
    /// The node's monitors.
    package var monitors: MonitorState
    package var aof: AOFState
    /// What goes on when the disk thread is done.
    var diskWaits = DiskWaits()
    package var admin: Administration

    init(
        id: CoreID, node: NodeContext, shard: consuming Shard, tuning: CoreTuning,
        controlPlane: any ControlPlane.Type
    ) {
        self.controlPlane = controlPlane
        base = CoreBase(id: id, node: node, tuning: tuning)
        own = ShardOwner(shard, base)
        clients = Clients(node.memory.flight)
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
        admin = Administration(core: id, coreCount: node.coreCount, shared: node.admin)
        admin.reserve = ClientReserve(size: tuning.clientReserve, coreCount: node.coreCount)
        caching = CoreCaching(
            id: id, coreCount: node.coreCount, shared: node.caching, settings: tuning.caching)
        pubsub = CorePubSub(id: id, directory: node.subscriptions)
        snapshots = Snapshots(
            core: id, coreCount: node.coreCount, status: node.persistence, settings: tuning.snapshots,
            aofFolder: node.aof.folder, disk: node.disk, logger: node.sink.logger(core: id.index))
        aof = AOFState(
            core: id, coreCount: node.coreCount, settings: tuning.log, latencyCyclesMin: tuning.latencyCycles,
            shared: node.aof, snapshots: node.persistence, journal: node.journal,
            logger: node.sink.logger(core: id.index))
        placement = CorePlacement(id: id, node: node.placement)
        monitors = MonitorState(core: id, coreCount: node.coreCount)
        links = Links(resolver: node.resolver) { node.tls.source(for: .links) }
        links.setSource(host: tuning.replication.sourceHost)
        base.tuning.maxMemory = replication.maxMemory
        updateReplicationConditions()
        own.memory.start(with: own.memorySettings(mode, base))
        resizeFlightBudget()
        own.applyKeyGroupSettings(mode, &base)
        if cluster.isOn { prepareCluster() }
        replication.follow(own.shard.tagging.progress)
        if let region = node.region { prepareRegion(region) }
        tuneCaching()
    }

    var mode: NodeMode {
        NodeMode(
            isReplica: replication.isReplica, isImporting: replication.importMode.isOn,
            isPaused: pause.isTimed, isPausedForFailover: pause.isForFailover,
            configuredMaxMemory: replication.configuredMaxMemory)
    }
}
