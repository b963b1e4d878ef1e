import ClusterProtocol
import Commands
import Configuration
import Hooks
import Keyspace
import Links
import Logging
import Reactor
import SimulatedIO
import TestSupport
import Wire

@testable import Cluster

/// The cores of one cluster node, with the test in place of Node.
final class HandDrivenCluster {
    final class Core {
        var state: ClusterState
        var shard = makeShard()

        init(_ state: consuming ClusterState) {
            self.state = state
            shard.countKeys(inGroups: Slot.count) { Int(Slot.of(key: $0).rawValue) }
        }
    }

    let context: ClusterContext
    let cores: [Core]
    var links = Links()
    var inputs = ClusterInputs(at: Moment(now: start, instant: Instant(nanoseconds: 1_000_000_000)))
    /// Saves of nodes.conf that have not been done.
    var saves: [@Sendable () -> ClusterMessage] = []
    var holdsSaves = false
    var answers: [UInt64: String] = [:]
    /// Keys that a transaction holds.
    var lockedKeys: Set<[UInt8]> = []
    var refusesSync: Bool?
    private var mail: [(core: Int, message: ClusterMessage)] = []
    private var asked: UInt64 = 0

    static func settings(_ directives: [String: String] = [:]) -> Settings {
        var store = SettingsStore()
        store.assume("cluster-enabled", "yes")
        for (name, value) in directives { store.assume(name, value) }
        return Settings(store)
    }

    init() throws {
        let context = try ClusterContext(Self.settings(), disk: SimulatedDisk(), seed: 1)
        self.context = context
        cores = (0..<2).map {
            Core(
                ClusterState(
                    core: CoreID($0), coreCount: 2, firstCorePort: 0, context: context,
                    settings: ClusterSettings(Self.settings()),
                    logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }))
        }
        inputs.isServing = true
        settle()
    }

    func owner(of key: String) -> Core {
        cores[slot(of: key).owner(amongCores: 2, stripeWidth: context.stripeWidth)]
    }

    /// Sends CLUSTER from core 1. Returns the key of its reply in `answers`.
    func send(_ subcommand: SubcommandID, _ words: String...) throws -> UInt64 {
        let command = request(["CLUSTER"] + words)
        let query = try ClusterQuery(subcommand, command.arguments, isInTransaction: false)
        asked += 1
        let client = ClusterClient(
            socket: .none, id: 7, descriptor: nil, isOnCorePort: false, usesOtherPort: false)
        cores[1].state.submit(
            query, from: client, for: PendingClusterReply(origin: CoreID(1), number: asked, version: .v2))
        settle()
        return asked
    }

    /// Runs turns of 100 ms.
    func settle(turns: Int = 30) {
        for _ in 0..<turns {
            inputs.moment.instant = inputs.moment.instant.advanced(byMillis: 100)
            for core in cores { run(core) }
            if !holdsSaves { mail += exchange(&saves, with: []).map { (0, $0()) } }
            while !mail.isEmpty {
                let (index, message) = mail.removeFirst()
                let core = cores[index]
                core.state.receive(message, inputs, on: &core.shard)
                performActions(of: core)
            }
        }
    }

    private func run(_ core: Core) {
        for key in core.state.nextKeysToPurge(on: core.shard, isPaused: false) where !lockedKeys.contains(key)
        {
            core.state.purge(key, from: &core.shard)
        }
        core.state.continueListing(on: core.shard, at: inputs.moment.instant)
        core.state.runBus(inputs, links: &links)
        performActions(of: core)
    }

    private func performActions(of core: Core) {
        for action in core.state.actions.takeAll() {
            switch action {
            case .send(let message, let target): mail.append((target.index, message))
            case .broadcast(let message): mail += cores.indices.map { ($0, message) }
            case .runBlocking(_, let work): saves.append(work)
            case .request(.refreshRoutes): _ = core.state.refreshRoutes(on: &core.shard)
            case .request(.answer(let pending, let bytes)):
                answers[pending.number] = String(decoding: bytes, as: UTF8.self)
            case .request(.refuseSync(let refuses)): refusesSync = refuses
            default: preconditionFailure("a node without peers has asked for \(action)")
            }
        }
    }
}

func request(_ words: [String]) -> RequestCopy {
    var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
    for word in words {
        ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.utf8.count)))
        bytes += word.utf8
    }
    return RequestCopy(bytes: bytes, ranges: ranges)
}

func slot(of key: String) -> Slot {
    let bytes = Array(key.utf8)
    return Slot.of(key: bytes.span.raw)
}

func set(_ key: String, to value: String, on shard: inout Shard) {
    let command = request(["SET", key, value])
    let arguments = command.arguments
    var reply = ReplyWriter()
    let call = Call(
        .set, arguments, hash: shard.hash(arguments[1]), database: DatabaseIndex(rawValue: 0), now: start)
    Executor.execute(call, on: &shard, reply: &reply)
}
