import Bounds
import Keyspace
import Wire

import Service
@testable import Node
@testable import Reactor

/// One run: a node with the scenario's features, random clients and disturbances, and then the judge. docs/contributing.md explains it.
final class Simulation {
    let scenario: Scenario
    let scheduler: Scheduler
    var random: SimulatedRandom
    let primary: Machine
    var replica: (machine: Machine, links: ReplicaLinks, admin: Client)?
    var generator: Generator
    let history: History
    let digest: Digest?

    /// Those that send random requests, and all that are connected to the primary or the replica.
    var (workers, clients) = ([Client](), [Client]())
    var requestsLeft = 0
    var nextDisturbance = Instant.past
    var lastAnswer = (at: Instant.past, turn: 0)
    var (depthMax, pauseMicrosMax) = (1, 1)
    var burst: Burst?
    var tokens = Tokens()
    let policy: String
    /// The request that lowers the limits.
    var lowering: (request: Request, limits: (Int, Int))?
    var messages: [[UInt8]: Request] = [:]
    var files: [(name: String, files: DataFiles)] = []
    /// The latest request to switch the AOF on.
    var aofStart: Request?
    /// Writes that have been answered, and how much of the AOF a crash of the process would have left then.
    var acknowledged: [(request: Request, bytes: Int)] = []

    var isAOFOn: Bool { scenario[.aof] || aofStart.map { $0.refusal == nil } ?? false }
    var admin: Client { clients[0] }

    /// Returns what the judge has found.
    static func run(_ scenario: Scenario) -> [Finding] { outcome(of: scenario).findings }

    /// - Parameter doctor: changes the record before it is judged, to test the judge.
    static func outcome(
        of scenario: Scenario, digest: Digest? = nil, doctor: (Simulation) throws -> Void = { _ in }
    )
        -> (findings: [Finding], situations: [String: Int], smallBounds: [String: Int])
    {
        let scheduler = Scheduler(seed: scenario.seed)
        var small: [String: Int] = [:]
        let bounds = SmallBounds { name, range in
            let value = scenario.value(ofBound: name, in: range)
            if value < range.upperBound { small[name] = min(value, small[name] ?? value) }
            return value
        }
        let found = bounds.use {
            ThreadTime.use(scheduler) { findings(of: scenario, scheduler, digest, doctor) }
        }
        return (found, scheduler.situations, small)
    }

    private static func findings(
        of scenario: Scenario, _ scheduler: Scheduler, _ digest: Digest?,
        _ doctor: (Simulation) throws -> Void
    ) -> [Finding] {
        defer { (scheduler.actOutside, scheduler.afterTurn) = ({ nil }, { _ in }) }
        let simulation: Simulation
        do { simulation = try Simulation(scenario, scheduler, digest) } catch {
            return [Finding(.unanswered, "the node does not start: \(error)")]
        }
        simulation.history.check {
            try simulation.prepare()
            try simulation.work()
            try doctor(simulation)
            try simulation.judge()
        }
        return simulation.history.findings
    }

    private init(_ scenario: Scenario, _ scheduler: Scheduler, _ digest: Digest?) throws {
        var random = SimulatedRandom(seed: scenario.seed &* 5)
        var directives = [
            "busy-reply-threshold": scenario[.busyReplies] ? "10" : "0", "hotkeys-min-rate": "1",
            "core-realtime": "no", "hotkeys-factor": "1",
            "appendfsync": scenario[.fsyncAlways] ? "always" : "everysec", "auto-aof-rewrite-percentage": "0",
            "hotkeys-read-copies": scenario[.readCopies] ? "yes" : "no", "cluster-announce-ip": "10.0.0.1",
            "pipeline-order": scenario[.strictOrder] ? "strict" : "parallel", "value-compression-idle": "0",
            "notify-keyspace-events": scenario[.keyEvents] ? "KEA" : "", "sync-replicas-timeout": "1000000",
            "maxmemory-policy": scenario[.largeReads] ? "allkeys-lru" : random.pick(Self.policies),
        ]
        let flags: [(Switch, String)] = [
            (.cluster, "cluster-enabled"), (.corePorts, "core-ports"), (.aof, "appendonly"),
            (.compression, "value-compression"), (.backgroundWrites, "aof-background-writes"),
        ]
        for (name, directive) in flags where scenario[name] { directives[directive] = "yes" }
        if scenario[.defaultOrder] { directives["pipeline-order"] = nil }
        if scenario[.calm] { directives["maxmemory-eviction-tenacity"] = "0" }
        policy = directives["maxmemory-policy"] ?? ""
        primary = try Machine(seed: scenario.seed, cores: scenario.cores, directives: directives)
        generator = Generator(scenario, on: primary)
        history = History(generator.space, scheduler)
        (self.scenario, self.scheduler, self.random) = (scenario, scheduler, random)
        self.digest = digest
        digest?.follow(primary)
    }

    private static let fillersToLose = 3000

    private static let policies = [
        "noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-s3fifo", "allkeys-lrm",
        "volatile-lru",
        "volatile-lfu", "volatile-random", "volatile-ttl", "volatile-lrm",
    ]

    // MARK: Before the clients begin

    private func prepare() throws {
        for cpu in primary.cpus {
            cpu.core.state.own.shard.witness = Witness(history, core: cpu.index)
            if scenario[.keptSteps] { cpu.core.state.lending.absenceMillis = 10 }
        }
        scheduler.actOutside = { [unowned self] in act() }
        scheduler.afterTurn = { [unowned self] cpu in
            guard cpu.world === primary.world, cpu.core.state.lending.isHome else { return }
            history.noteEndOfTurn(of: cpu.index)
            history.sampleMemory(cpu.core.state.own.shard, of: cpu.index, before: nil)
            let bytes =
                cpu.core.state.base.statistics.counters.bytesReceived
                + cpu.core.state.base.statistics.counters.bytesSent
            if history.waits.isIdle(afterTurnOf: cpu.index, bytes: bytes, at: scheduler.monotonic) {
                history.report(Finding(.idleWait, standstill))
            }
        }
        scheduler.start(primary)
        _ = connect()
        try wait(for: "the start") { [self] in primary.isServing }
        if scenario[.cluster] {
            try require("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
            try wait(for: "the cluster") { [self] in
                try InfoFields(ask(admin, Request("CLUSTER", "INFO")))["cluster_state"] == "ok"
            }
        }
        if scenario[.replica] { try addReplica() }
        if scenario[.messages] || scenario[.keyEvents] {
            let subscriber = connect()
            subscriber.isSubscriber = true
            try ask(subscriber, Request("SUBSCRIBE", "news"))
            if scenario[.keyEvents] {
                try ask(connectSubscriber(), Request("SUBSCRIBE", "__keyevent@0__:set"))
            }
        }
        if scenario[.idleTracker] { try ask(connect(), Request("CLIENT", "TRACKING", "ON")) }
        for _ in 0..<scenario.clients { try addWorker() }
        try fill()
        (depthMax, pauseMicrosMax) = (
            scenario[.deepPipelines] || scenario[.longWaves] ? 60 : random.pick([1, 4, 8]),
            random.pick([30, 300, 3000])
        )
    }

    func connect(to machine: Machine? = nil, mayUseCorePort: Bool = false) -> Client {
        let machine = machine ?? primary
        let listener: ListenerIndex = mayUseCorePort && scenario[.corePorts] ? .corePort : .main
        let client = Client(
            clients.count, machine.connect(core: random.below(machine.cpus.count), listener: listener))
        clients.append(client)
        return client
    }

    private func connectSubscriber() -> Client {
        let client = connect()
        client.isSubscriber = true
        return client
    }

    private func addWorker() throws {
        let client = connect(mayUseCorePort: true)
        if scenario[.twoDatabases], random.once(in: 2) {
            try ask(client, Request("SELECT", "1"))
            client.database = 1
        }
        if scenario[.tracking], random.once(in: 2) {
            try ask(client, Request("HELLO", "3"))
            try ask(client, Request("CLIENT", "TRACKING", "ON"))
            client.version = .v3
        }
        workers.append(client)
    }

    private func addReplica() throws {
        let machine = try Machine(
            seed: random.next(), cores: random.pick([1, scenario.cores, scenario.cores, 3]),
            directives: ["replica-announce-ip": "10.0.0.2", "repl-diskless-load": "flushdb"])
        digest?.follow(machine)
        scheduler.start(machine)
        replica = (machine, ReplicaLinks(from: machine, to: primary), connect(to: machine))
        // Otherwise a disturbance attaches it.
        guard scenario[.syncReplicas] || random.once(in: 2) else { return }
        try awaitReplica()
        if scenario[.syncReplicas] { try require("CONFIG", "SET", "sync-replicas", "1") }
    }

    func awaitReplica() throws {
        guard let replica else { return }
        try ask(replica.admin, Request("REPLICAOF", "10.0.0.1", "6379"))
        try wait(for: "the replica's sync") { [self] in
            try info(from: replica.admin)["master_link_status"] == "up"
        }
    }

    /// Stores the first keys, and sets the limits so that they are soon reached.
    private func fill() throws {
        let strings = history.space.keys.indices.filter { history.space.keys[$0].family == .string }
        if scenario[.largeReads] {
            for key in strings.prefix(12) {
                try ask(admin, generator.store(key, byteCount: 100_000, history))
            }
        }
        if scenario[.memoryLimit] || scenario[.keyGroup] {
            // No request names these, so no witness reports on them.
            let value = String(repeating: "x", count: WaitRecord.fillerBytes)
            for number in 0..<(scenario[.loweredLimits] ? Self.fillersToLose : random.pick([0, 30, 300])) {
                send(Request("SET", "sfiller\(number)", value, "EX", "99999"), by: admin)
            }
            try ask(admin, Request("PING"))
        }
        if scenario[.largeLimits] { try storeBallast() }
        if scenario[.readCopies] {
            for key in generator.hotKeys where !scenario[.largeReads] {
                try ask(admin, generator.store(key, byteCount: 0, history))
                let name = String(decoding: history.space.keys[key].name, as: UTF8.self)
                for _ in 0..<60 { send(Request("GET", name), by: admin) }
                try ask(admin, Request("PING"))
            }
            scheduler.run(atMostMillis: 520)
        }
        let scale = scenario[.largeValues] ? 10 : 1
        let bytesToLose = scenario[.loweredLimits] ? Self.fillersToLose * WaitRecord.fillerBytes : 0
        (history.memory.evictsNothing, history.memory.hasOnlyGroupLimit) = (
            policy == "noeviction", !scenario[.memoryLimit] && !scenario[.largeReads]
        )
        defer { if bytesToLose > 0 { planLowering(by: bytesToLose) } }
        if scenario[.keyGroup] {
            let ballast = burst == nil ? 0 : Burst.ballastCount * Burst.valueBytes
            let bytes = random.pick([150_000, 300_000]) * scale + bytesToLose * 5 / 4 + ballast
            try require("CONFIG", "SET", "key-group", "strings s max \(bytes)")
            try wait(for: "the count of the group's keys") { [self] in
                burst == nil || primary.cpus.allSatisfy { !$0.core.state.own.shard.isRecountingGroups }
            }
            history.memory.groupLimit = bytes
        }
        guard scenario[.memoryLimit] || scenario[.largeReads],
            let used = digest == nil
                ? Int(try info(from: admin)["used_memory"] ?? "") : primary.node.usedBytes
        else { return }
        // Under `largeReads` the data just fits, and there is no room for any buffer.
        let room = scenario[.largeReads] ? used / 8 : random.pick([20_000, 100_000, 400_000]) * scale
        try require("CONFIG", "SET", "maxmemory", "\(used + room)")
        history.memory.limit = used + room
    }

    private func storeBallast() throws {
        let expires = random.once(in: 2)
        for number in 0..<Burst.ballastCount {
            send(Burst.store("sballast\(number)"), by: admin)
            if expires { send(Request("EXPIRE", "sballast\(number)", "99999"), by: admin) }
        }
        try ask(admin, Request("PING"))
        burst = Burst(&random)
        history.memory.excessPercentMax = burst?.excessPercentMax
        history.memory.canAlwaysEvict = policy.hasPrefix("allkeys")
    }

    private func planLowering(by bytes: Int) {
        let (limit, groupLimit) = (
            max(0, history.memory.limit - bytes), max(0, history.memory.groupLimit - bytes)
        )
        let rules = "strings s max \(groupLimit)" + (scenario[.recounts] ? " unused ~" : "")
        history.memory.isGroupLimitReplaced = groupLimit > 0
        let group = groupLimit > 0 ? ["key-group", rules] : []
        lowering = (Request(["CONFIG", "SET", "maxmemory", "\(limit)"] + group), (limit, groupLimit))
    }

    // MARK: Asking and waiting

    @discardableResult
    func ask(_ client: Client, _ request: Request) throws -> Reply? {
        send(request, by: client)
        guard scheduler.run(atMostMillis: 20_000, until: { client.isIdle }) else {
            throw Finding(.unanswered, "\(request)")
        }
        return request.replies.last
    }

    func require(_ words: String...) throws {
        let request = Request(words)
        guard try ask(admin, request)?.errorCode == nil else { throw Finding(.reply, "\(request)") }
    }

    func info(from client: Client) throws -> InfoFields {
        InfoFields(try ask(client, Request(infoRequest())))
    }

    /// For a digest it leaves out the figures of the process, whose lengths would change the run.
    func infoRequest(_ sections: String...) -> [String] {
        ["INFO"] + (digest == nil ? sections : ["clients", "persistence", "replication"])
    }

    func wait(for name: String, until condition: () throws -> Bool) throws {
        for attempt in 0..<100 {
            if try condition() { return }
            scheduler.run(atMostMillis: min(500, 2 << UInt64(min(attempt, 8))))
        }
        throw Finding(.unanswered, "\(name) takes too long")
    }
}
