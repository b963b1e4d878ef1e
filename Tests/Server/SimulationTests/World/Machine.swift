import Cluster
import Keyspace
import NodeControl
import Service
import Wire

@testable import Configuration
@testable import Hooks
@testable import Node
@testable import Persistence
@testable import Reactor
@testable import SimulatedIO

/// One core of a `Machine`. It is an object, so that other cores can run while it is in the middle of a turn.
final class SimulatedCPU {
    var core: Core<SimulatedRing>
    let index: Int
    let world: SimulatedWorld
    /// When it wakes by itself.
    var deadline = Instant.past
    var isInTurn = false
    /// What its latest command has cost. That time passes when it next looks at the clock.
    var owedNanos: UInt64 = 0
    /// How long the scheduler has kept it from running in this turn. No program can know of that in time.
    var stalledNanos: UInt64 = 0
    /// The scheduler does not run it before this time.
    var frozenUntil = Instant.past

    init(_ id: CoreID, of node: NodeContext, in world: SimulatedWorld, tuning: CoreTuning) {
        (index, self.world) = (id.index, world)
        let state = CoreState(
            id: id, node: node, shard: Machine.makeShard(), tuning: tuning,
            controlPlane: StandardControlPlane.self)
        core = Core(ring: SimulatedRing(world, core: id.index), state: state)
        core.state.peers = (0..<node.coreCount).map { WakeHandle(rawValue: Int32($0)) }
        for listener in [ListenerIndex.main, .corePort, .bus] {
            core.ring.listen(on: -1, index: listener.listener(address: 0))
        }
        core.state.openScriptClient(on: SocketID(slot: 40, generation: 1))
    }

    var isRunnable: Bool {
        !isInTurn && frozenUntil <= world.now && (deadline <= world.now || world.isRunnable(core: index))
    }

    func turn() {
        core.turn()
        // It goes to sleep at once, so a wake-up that is lost stays lost.
        deadline = core.state.deadlineOfSleep()
    }

    func start() { core.state.beginStart() }
}

/// A node on a simulated network and disk, tuned as a real one.
final class Machine {
    let world: SimulatedWorld
    let node: NodeContext
    private(set) var cpus: [SimulatedCPU] = []
    var disk: SimulatedDisk { world.disk }

    private static let sink = Result { try LogSink(path: "/dev/null", format: .plain, level: .warning) }

    init(seed: UInt64, cores: Int, directives: [String: String], disk: SimulatedDisk = SimulatedDisk()) throws
    {
        var store = SettingsStore()
        for (name, value) in ["save": "", "protected-mode": "no"].merging(
            directives, uniquingKeysWith: { $1 })
        {
            store.assume(name, value)
        }
        let settings = Settings(store)
        var configuration = SimulatedWorld.Configuration()
        (configuration.cores, configuration.bufferSize) = (cores, 16 << 10)
        configuration.cutsStreams = seed % 3 == 0
        try disk.makeFolder(workingFolder())
        world = SimulatedWorld(seed: seed, configuration, disk: disk)
        node = NodeContext(
            coreCount: cores, identity: .new(coreCount: cores), store: store, sink: try Self.sink.get(),
            corePorts: store.flag("core-ports") ? (0..<cores).map { UInt16(7001 + $0) } : [], disk: disk,
            cluster: settings.cluster.isOn ? try ClusterContext(settings, disk: disk, seed: seed) : nil)
        var tuning = CoreTuning(settings)
        tuning.realtime = .no
        for index in 0..<cores {
            cpus.append(SimulatedCPU(CoreID(index), of: node, in: world, tuning: tuning))
        }
        guard settings.log.isOn else { return }
        guard node.aof.prepareStart(settings, node.logger) else {
            throw Finding(.copy, "the node refuses its AOF")
        }
        let job = try node.aof.start.withLock { $0 }.loadJob(settings, disk, coreCount: cores)
        node.persistence.load.withLock { $0 = job }
    }

    static func makeShard() -> Shard {
        var memory = ShardConfiguration(hashSeed: (1, 2), startMicros: 1)
        (memory.arenaBytes, memory.hugePages) = (256 << 20, false)
        guard let shard = Shard(memory) else { preconditionFailure("there is no address space for a shard") }
        return shard
    }

    var isServing: Bool {
        node.isServing.load(ordering: .relaxed)
            && cpus.allSatisfy { !$0.core.state.base.conditions.contains(.loading) }
    }

    func owner(of key: [UInt8]) -> Int { cpus[0].core.state.base.owner(of: key.span.raw).index }

    func connect(core: Int, listener: ListenerIndex = .main) -> SimulatedPeer {
        world.connect(core: core, listener: listener.listener(address: 0))
    }
}

/// The connections that a replica opens to its primary.
final class ReplicaLinks {
    private let (primary, replica): (Machine, Machine)
    private var pairs: [(near: SimulatedPeer, far: SimulatedPeer)] = []
    private var dialsSeen: [Int]

    init(from replica: Machine, to primary: Machine) {
        (self.primary, self.replica) = (primary, replica)
        dialsSeen = replica.cpus.map { _ in 0 }
    }

    func pump(_ random: inout SimulatedRandom) {
        for core in dialsSeen.indices {
            for (_, near) in replica.world.dialled(core: core).dropFirst(dialsSeen[core]) {
                pairs.append((near, primary.connect(core: random.below(primary.cpus.count))))
                dialsSeen[core] += 1
            }
        }
        for (near, far) in pairs {
            for (source, sink) in [(near, far), (far, near)] where !sink.isFinished {
                if !source.arrived.isEmpty { sink.send(source.read()) }
                if source.sawEnd { sink.finish() }
            }
        }
    }

    func cut() {
        for (near, far) in exchange(&pairs, with: []) {
            near.reset()
            far.reset()
        }
    }
}
