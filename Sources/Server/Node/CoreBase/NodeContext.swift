import Admin
import Buffers
import Caching
import Cluster
import Commands
import Compression
import Configuration
import Durability
import Glibc
import Hooks
import Journal
import Keyspace
import Links
import Logging
import MemoryBudget
import Persistence
import Placement
import PubSub
import Reactor
import Regions
import Replication
import Scripting
import Service
import Synchronization

/// What all cores share. Shared: everything in it is constant after the start, atomic, or an inbox.
package final class NodeContext: Sendable {
    static let coresMax = CPUList.coresMax
    let coreCount: Int
    package let identity: NodeIdentity
    let mail: MailGrid
    package let renames: CommandRenames
    let multiWrites: MultiWrites
    package let memory: NodeMemory
    let wallClock = WallClockSetting()
    let dictionaries = NodeDictionaries()
    package let placement: NodePlacement
    let clientMemory = ClientMemory()
    package let journal = Journal()
    package let replication = SharedReplication()
    package let subscriptions = SubscriptionDirectory()
    package let admin: SharedAdministration
    package let tls = SharedTLS()
    package let scripting = SharedScripting()
    let caching = NodeCaching()
    let disk: any Disk
    package let aof: SharedAOF
    let resolver = NameResolver()
    let shutdownLock = ShutdownLock()
    package let persistence: SnapshotStatus
    package let sink: LogSink
    let logger: Logger
    /// The directives in force.
    package var configuration: SharedSettings { admin.settings }
    /// The port of each core; empty without `core-ports`.
    package let corePorts: [UInt16]
    /// Nil outside cluster mode.
    package let cluster: ClusterContext?
    package let region: RegionContext?
    /// The listening TCP sockets of all cores.
    package let listeners: [Int32]
    /// What each core shows the others.
    let cores: [CorePanel]
    package let sleeperReports: [SleeperReport]
    /// The threads that wait for a disk.
    package let diskThreads: [DiskThread]
    /// All places where this node waits for something outside it.
    package let holdPoints: [HoldPoint]
    /// Asked to stop: cores finish what is in flight and end.
    package let isStopping = Atomic<Bool>(false)
    /// A stop has begun, by a signal or by SHUTDOWN. It may still fail.
    let isRefusingClients = Atomic<Bool>(false)
    /// The data has been loaded.
    package let isServing = Atomic<Bool>(false)
    /// The cores that have learned of that.
    package let servingCores = Atomic<Int>(0)
    /// The exit code of the process, once it is stopping.
    let exitCode = Atomic<Int32>(0)
    // Written by all cores, and so kept apart from what every turn reads.
    let clientCount = PaddedCounter()
    private let clientIDs = PaddedCounter()

    init(
        coreCount: Int, identity: NodeIdentity, store: SettingsStore, sink: LogSink, corePorts: [UInt16],
        listeners: [Int32] = [], disk: any Disk = SystemDisk(), cluster: ClusterContext? = nil,
        region: RegionContext? = nil, containerBytes: Int = .max
    ) {
        precondition(coreCount > 0 && coreCount <= Self.coresMax, "a node has 1 to 1024 cores")
        self.coreCount = coreCount
        self.identity = identity
        persistence = SnapshotStatus(startedSeconds: identity.startedAt.rawValue / 1000)
        self.sink = sink
        self.corePorts = corePorts
        self.cluster = cluster
        self.region = region
        self.listeners = listeners
        self.disk = disk
        aof = SharedAOF(Settings(store).log, disk: disk, coreCount: coreCount)
        logger = sink.logger()
        admin = SharedAdministration(store)
        renames = store.renames
        mail = MailGrid(coreCount: coreCount)
        memory = NodeMemory(coreCount: coreCount, containerBytes: containerBytes)
        placement = NodePlacement(coreCount: coreCount)
        multiWrites = MultiWrites(coreCount: coreCount)
        cores = (0..<coreCount).map { _ in CorePanel() }
        sleeperReports = (0..<coreCount).map { _ in SleeperReport() }
        diskThreads = [
            aof.manifestThread, replication.spoolThread, admin.fileThread, cluster?.fileThread,
            region?.fileThread,
        ]
        .compactMap { $0 }
        holdPoints =
            persistence.points.all + [aof.writePoint, aof.syncPoint] + diskThreads.map(\.point)
            + [replication.fullSyncPoint, replication.applyPoint] + (cluster.map { [$0.handOverPoint] } ?? [])
        if store.flag("debug-hold-load") { persistence.points.load.set(.held) }
    }

    /// A client id that was never given before.
    func takeClientID() -> UInt64 { clientIDs.value.add(1, ordering: .relaxed).newValue }

    /// The directives in force, typed. Takes a lock and reads texts: not for the data path.
    package var settings: Settings { Settings(configuration.withLock { $0 }) }

    /// The first base of the AOF is not whole yet: a node that stopped now would lose what it has acknowledged.
    /// Takes a lock: not for the data path.
    package var isBeginningLog: Bool { aof.lacksFirstBase && settings.log.isOn }

    /// Ends the node with exit code 1.
    package func stopWithFailure() {
        exitCode.store(1, ordering: .releasing)
        isStopping.store(true, ordering: .sequentiallyConsistent)
        Signals.reportCoreEnded()
    }

    /// Bytes used by the shards of all cores, as of their last turns. Reads every core's panel: not for the data path.
    package var usedBytes: Int { memory.usedBytes }

    /// Writes of all shards, as of their last ticks.
    package var changes: UInt64 { cores.reduce(0) { $0 &+ $1.changes.load(ordering: .relaxed) } }

    /// What core `core` shows.
    func panel(of core: CoreID) -> CorePanel { cores[core.index] }

    /// Clients of all cores.
    var connections: Int { Int(truncatingIfNeeded: clientCount.value.load(ordering: .relaxed)) }

    /// Whether no core of a node that stops has a client left.
    var isDrained: Bool { cores.allSatisfy { $0.isDrained.load(ordering: .acquiring) } }
}
