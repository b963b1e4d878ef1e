import BasicContainers
import Cluster
import NodeControl
@testable import Hooks
import Keyspace
import Regions
import Service
import Testing
import Wire
@testable import Persistence
@testable import Service
@testable import Configuration
@testable import Reactor

@testable import Node
@testable import SimulatedIO

/// A whole node on one thread: every core's loop over a simulated ring, one turn at a time in an order that the seed
/// decides. The same seed and the same test give the same trace.
final class NodeHarness {
    let world: SimulatedWorld
    let node: NodeContext
    private(set) var cores = UniqueArray<Core<SimulatedRing>>()
    /// Until when each core sleeps unless it is woken.
    private var deadlines: [Instant]
    /// The cores that may have work, in order, and the time at which that was found; nil if any may. A step of a large
    /// node asks only these.
    private var candidates: (cores: [Int], at: Instant)?
    private var tags: [Int: String] = [:]
    private var tagsTried = 0

    /// - Parameters:
    ///   - arenaBytes: what each core's shard can hold.
    ///   - store: directives; with them the cores are tuned as in a real node, except that work takes no time.
    ///   - tune: changes the settings of every core before it starts.
    init(
        seed: UInt64, cores count: Int, corePorts: Bool = false, bufferSize: Int = 256,
        cutsStreams: Bool = true, arenaBytes: Int = 1 << 30, disk: SimulatedDisk = SimulatedDisk(),
        store: SettingsStore? = nil,
        tune: (inout CoreTuning) -> Void = { _ in }
    ) throws {
        var configuration = SimulatedWorld.Configuration()
        configuration.cores = count
        configuration.bufferSize = bufferSize
        configuration.cutsStreams = cutsStreams
        world = SimulatedWorld(seed: seed, configuration, disk: disk)
        deadlines = Array(repeating: .past, count: count)
        let settings = store.map { Settings($0) }
        let cluster = try settings.flatMap {
            $0.cluster.isOn ? try ClusterContext($0, disk: disk, seed: seed) : nil
        }
        node = NodeContext(
            coreCount: count, identity: .new(coreCount: count), store: store ?? SettingsStore(),
            sink: try Self.sink.get(),
            corePorts: corePorts ? (0..<count).map { UInt16(7001 + $0) } : [], disk: disk, cluster: cluster,
            region: try settings.flatMap { try RegionContext.open($0, disk: disk) })
        var tuning = settings.map { CoreTuning($0) } ?? CoreTuning()
        tuning.ignoreProcessorTime()
        (tuning.realtime, tuning.isProtected) = (.no, false)
        tune(&tuning)
        for index in 0..<count { cores.append(try core(CoreID(index), tuning, arenaBytes)) }
    }

    /// A simulated power cut may end a node in the middle of a transaction, which refers to its step as that does to it.
    deinit {
        for core in 0..<cores.count {
            for index in cores[core].state.clients.connections.indices {
                cores[core].state.clients.connections[index].heldLocks?.step = nil
            }
        }
    }

    private static let sink = Result { try LogSink(path: "/dev/null", format: .plain, level: .warning) }

    private struct NoShard: Error {}

    private func core(_ id: CoreID, _ tuning: CoreTuning, _ arenaBytes: Int) throws -> Core<SimulatedRing> {
        var memory = ShardConfiguration(hashSeed: (1, 2), startMicros: 1)
        memory.arenaBytes = arenaBytes
        memory.hugePages = false
        guard let shard = Shard(memory) else { throw NoShard() }
        let state = CoreState(
            id: id, node: node, shard: shard, tuning: tuning, controlPlane: StandardControlPlane.self)
        var core = Core(ring: SimulatedRing(world, core: id.index), state: state)
        core.state.peers = (0..<node.coreCount).map { WakeHandle(rawValue: Int32($0)) }
        for door in [ListenerIndex.main, .corePort, .bus] {
            core.ring.listen(on: -1, index: door.listener(address: 0))
        }
        return core
    }

    /// Has the cores replay the log of the simulated disk and go on with it, as at the start of a node.
    func startLog() {
        var settings = Settings(SettingsStore())
        settings.log.isOn = true
        guard node.aof.prepareStart(settings, node.logger) else {
            let inspector = LogInspector(
                folder: node.aof.folder.path, names: node.aof.folder.names, singlePath: "-", disk: node.disk)
            let report = inspector.inspect(wantsLog: true, loadsTruncated: true, snapshot: .none)
            preconditionFailure("the log is refused: \(report.findings) \(report.problems)")
        }
        self.start()
    }

    /// Takes the cores through the start of a node, after which it counts as serving.
    func start() {
        for index in 0..<cores.count { cores[index].state.beginStart() }
    }

    /// Gives every core a script client, on a socket ID beyond those of a test's connections.
    func enableScripts() {
        for index in 0..<cores.count {
            cores[index].state.openScriptClient(on: SocketID(slot: 32, generation: 1))
        }
    }

    /// Lets a core keep the shards of idle cores between scripts, as in a real node. Locks may then be held until time passes.
    func letStepsBeKept() {
        for index in 0..<cores.count { cores[index].state.lending.absenceMillis = 10 }
    }

    // MARK: Running

    /// A client of this core's main port, or of its own.
    func connect(core: Int, door: ListenerIndex = .main) -> SimulatedPeer {
        candidates = nil
        return world.connect(core: core, listener: door.listener(address: 0))
    }

    /// The n-th client of a test. On a large node the first few are spread over low and high core numbers.
    func connect(client number: Int) -> SimulatedPeer {
        let count = cores.count
        return connect(core: (count <= 8 ? number : count - 1 + number * 37) % count)
    }

    /// A hash tag whose keys belong to a core.
    func tag(of core: Int) -> String {
        while true {
            if let tag = tags[core] { return tag }
            let tag = "{\(tagsTried)}"
            let bytes = Array(tag.utf8)
            let owner = cores[0].state.base.owner(of: bytes.span.raw).index
            tags[owner] = tags[owner] ?? tag
            tagsTried += 1
        }
    }

    /// One turn of one core that has something to do. False if nobody has.
    @discardableResult
    func step(except stalled: Int? = nil) -> Bool {
        var runnable = runnableCores()
        if runnable.isEmpty, cores.count > 8 {
            candidates = nil
            runnable = runnableCores()
        }
        if let stalled { runnable.removeAll { $0 == stalled } }
        guard !runnable.isEmpty else { return false }
        let index = runnable[world.random.below(runnable.count)]
        // The turn submits these wake-ups.
        if let known = candidates?.cores, !world.cores[index].wakes.isEmpty {
            candidates?.cores = Set(known + world.cores[index].wakes.map(Int.init)).sorted()
        }
        cores[index].turn()
        // It goes to sleep at once, as it would in its next turn: so a wake-up that is lost stays lost.
        deadlines[index] = cores[index].state.deadlineOfSleep()
        if deadlines[index] > world.now, case let work = cores[index].state.workLeftUndone, !work.isEmpty {
            Issue.record("core \(index) sleeps although \(work.joined(separator: ", "))")
        }
        return true
    }

    private func runnableCores() -> [Int] {
        let asked = candidates.flatMap { $0.at == world.now ? $0.cores : nil } ?? Array(0..<cores.count)
        var (runnable, kept): ([Int], [Int]) = ([], [])
        for core in asked {
            let hasWork = deadlines[core] <= world.now || world.isRunnable(core: core)
            if hasWork { runnable.append(core) }
            if hasWork || !world.cores[core].sockets.isEmpty { kept.append(core) }
        }
        if cores.count > 8 { candidates = (kept, world.now) }
        return runnable
    }

    /// Turns, and lets time pass when no core has work, until the condition holds. False if it does not within a minute.
    func run(until condition: () -> Bool) -> Bool {
        let end = world.now.advanced(byMillis: 60_000)
        for _ in 0..<1_000_000 {
            if condition() || world.now >= end { break }
            if !step() { world.advance(byMillis: 10) }
        }
        return condition()
    }

    /// Turns until nobody has anything to do, without moving the clock. False if that does not end.
    @discardableResult
    func settle(turns limit: Int = 20_000) -> Bool {
        for _ in 0..<limit where !step() { return true }
        return false
    }

    /// Milliseconds until a core wakes by itself.
    var idleMillis: Int {
        if (0..<cores.count).contains(where: { world.isRunnable(core: $0) }) { return 0 }
        return Int(((deadlines.min() ?? .past).nanoseconds(since: world.now) + 999_999) / 1_000_000)
    }

    /// Lets time pass, in steps, with all the work that it brings.
    func wait(millis: Int) {
        for _ in 0..<(millis / 50 + 1) {
            world.advance(byMillis: 50)
            settle()
        }
    }

    /// A core takes new settings, as by CONFIG SET.
    func retune(_ core: Int, _ tuning: CoreTuning) {
        cores[core].state.take(tuning)
        (deadlines[core], candidates) = (.past, nil)
    }

    /// From now on a core's clock differs from the world's by so much.
    func setClock(of core: Int, aheadByMillis millis: Int64) {
        let wall = (world.wallClockMillis + millis) * 1_000_000
        cores[core].state.base.background.clock.offset = wall - Int64(world.now.nanoseconds)
        cores[core].state.base.background.clock.nextLook = Instant(nanoseconds: .max)
        (deadlines[core], candidates) = (.past, nil)
    }

    /// One turn of this core, while the others stand still.
    func turn(core: Int) {
        cores[core].turn()
        (deadlines[core], candidates) = (.past, nil)
    }

    /// Runs `body` on every core, as one all-shard step that begins in the next turn.
    func beginStep(
        _ body: @escaping @Sendable (inout CoreState) -> Void,
        whileHeld: @escaping @Sendable (inout CoreState) -> Void = { _ in }
    ) {
        cores[0].state.base.tell(CoreID(0)) {
            $0.beginStepOnAllShards(body, whileHeld: whileHeld, finish: { _ in })
        }
        (deadlines[0], candidates) = (.past, nil)
    }

    /// Sends requests and returns what has been answered when the node has come to rest.
    func ask(_ peer: SimulatedPeer, _ requests: [String]...) -> String {
        for request in requests { peer.send(RequestText.bytes(request)) }
        settle()
        return String(decoding: peer.read(), as: UTF8.self)
    }

    /// What a node at rest must not hold, in sentences.
    var leftOvers: [String] {
        var sentences: [String] = []
        for index in 0..<cores.count {
            if cores[index].ring.buffersOnLoan > 0 { sentences.append("core \(index) holds receive buffers") }
            if !cores[index].state.own.locks.isIdle { sentences.append("core \(index) holds locks") }
            if !cores[index].state.base.expiryPins.isEmpty {
                sentences.append("core \(index) stops expiry")
            }
            if cores[index].state.own.shard.pinnedBytes > 0 {
                sentences.append("core \(index) has pinned values")
            }
            if !cores[index].state.clients.heldMessages.isEmpty {
                sentences.append("core \(index) holds messages")
            }
            if !cores[index].state.ordering.waves.isEmpty { sentences.append("core \(index) has a wave") }
            if cores[index].state.control.questions.count + cores[index].state.control.clients.count > 0 {
                sentences.append("core \(index) asks")
            }
        }
        return sentences
    }

    /// Writes that a core's shard has seen.
    func changes(core: Int) -> UInt64 { cores[core].state.own.shard.changes }

    /// The sum of a figure over all cores.
    func sum(_ figure: (borrowing CoreState) -> UInt64) -> UInt64 {
        var sum: UInt64 = 0
        for index in 0..<cores.count { sum += figure(cores[index].state) }
        return sum
    }
}

/// Requests as bytes.
enum RequestText {
    static func bytes(_ arguments: [String]) -> [UInt8] {
        var bytes = Array("*\(arguments.count)\r\n".utf8)
        for argument in arguments { bytes += Array("$\(argument.utf8.count)\r\n\(argument)\r\n".utf8) }
        return bytes
    }
}
