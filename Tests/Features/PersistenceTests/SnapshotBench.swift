import Configuration
import Durability
import Hooks
import Keyspace
import Logging
@testable import Reactor
import Testing
import Wire

@testable import Persistence
@testable import SimulatedIO

/// The `Snapshots` of some cores over a simulated disk, with a few lines in place of Node. Records what they ask for.
final class SnapshotBench {
    final class Core {
        var snapshots: Snapshots
        var shard: Shard
        var ring: SimulatedRing
        var conditions: Conditions = []

        init(_ snapshots: Snapshots, _ shard: consuming Shard, _ ring: consuming SimulatedRing) {
            self.snapshots = snapshots
            self.shard = shard
            self.ring = ring
        }
    }

    private struct NoShard: Error {}

    let disk = SimulatedDisk()
    let status = SnapshotStatus(startedSeconds: 0)
    let world: SimulatedWorld
    private(set) var cores: [Core] = []
    /// The replies to clients, in their order.
    private(set) var replies: [String] = []
    /// The names of the requests to Node, in their order.
    var requests: [String] = []
    private(set) var syncOutcome: SyncOutcome?
    private(set) var loaded: LoadedSnapshot?
    /// Runs once, right after the next snapshot point.
    var afterPoint: (() -> Void)?
    private var mail: [(core: Int, message: Snapshots.Message)] = []

    init(
        cores count: Int = 2, savePoints: [Settings.SavePoint] = [], isDirect: Bool = false, seed: UInt64 = 1
    ) throws {
        var configuration = SimulatedWorld.Configuration()
        configuration.cores = count
        world = SimulatedWorld(seed: seed, configuration, disk: disk)
        try disk.makeFolder(workingFolder())
        var settings = SnapshotSettings()
        settings.savePoints = savePoints
        if isDirect { settings.directBytesMin = 0 }
        var memory = ShardConfiguration(hashSeed: (1, 2), startMicros: 1)
        (memory.arenaBytes, memory.hugePages) = (1 << 28, false)
        for index in 0..<count {
            guard let shard = Shard(memory) else { throw NoShard() }
            let snapshots = Snapshots(
                core: CoreID(index), coreCount: count, status: status, settings: settings,
                aofFolder: AOFFolder(name: "aof", names: LogNames(stem: "aof"), disk: disk), disk: disk,
                logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
            cores.append(Core(snapshots, shard, SimulatedRing(world, core: index)))
        }
    }

    var moment: Moment { Moment(now: UnixMillis(rawValue: world.wallClockMillis), instant: world.now) }
    var totals: Snapshots.Totals { Snapshots.Totals(changes: cores.reduce(0) { $0 + $1.shard.changes }) }
    var keyCount: Int { cores.reduce(0) { $0 + $1.shard.keyCount } }
    var saves: Int { status.saves.load(ordering: .relaxed) }

    /// An RDB file of short strings, without a checksum.
    static func file(keys: Range<Int>) -> [UInt8] {
        var bytes = Array("REDIS0010".utf8)
        for number in keys {
            let key = Array("key:\(number)".utf8)
            bytes += [0, UInt8(key.count)]
            bytes += key + [1, 0x76]
        }
        return bytes + [0xFF, 0, 0, 0, 0, 0, 0, 0, 0]
    }

    /// Begins to load a file, as at the start of a node.
    func beginLoad(_ bytes: [UInt8]) throws {
        try disk.write("start.rdb", bytes)
        let job = try #require(try LoadJob.atStart("start.rdb", on: disk, coreCount: cores.count))
        status.load.withLock { $0 = job }
        for core in cores {
            core.snapshots.beginLoading(job)
            performActions(of: core)
        }
    }

    /// Loads keys, and forgets the requests that this caused.
    func fill(keys: Range<Int>) throws {
        try beginLoad(Self.file(keys: keys))
        settle()
        requests = []
    }

    /// A client of the last core begins to wait.
    func submit(_ purpose: SnapshotWaiter.Purpose) {
        let core = cores[cores.count - 1]
        let pending = PendingReply(client: SocketID(slot: 1, generation: 1), ticket: 0, version: .v2)
        core.snapshots.submit(purpose, for: pending)
        performActions(of: core)
    }

    /// Runs turns until nothing is under way.
    func settle() {
        var events = EventBatch()
        for _ in 0..<10_000 {
            while !mail.isEmpty {
                let (core, message) = mail.removeFirst()
                deliver(message, to: cores[core])
            }
            for core in cores {
                core.ring.turn(until: .past, into: &events)
                for index in 0..<events.count {
                    core.snapshots.handle(events[index], at: moment)
                    performActions(of: core)
                }
                _ = core.snapshots.runSlice(on: &core.shard, requestCount: 0, at: world.now)
                core.snapshots.continueLoading(
                    into: &core.shard, upTo: .max, stripeWidth: nil, at: moment.now)
                performActions(of: core)
                _ = core.snapshots.submitOperations(to: &core.ring, sharesLockedMemory: false)
            }
            world.advance(byMillis: 1)
            if mail.isEmpty, !cores.contains(where: { $0.snapshots.isInUse || $0.snapshots.isSaving }) {
                return
            }
        }
        Issue.record("the cores do not come to rest")
    }

    private func deliver(_ message: Snapshots.Message, to core: Core) {
        let (totals, moment) = (totals, moment)
        core.snapshots.receive(message, on: &core.shard, totals: totals, at: moment)
        performActions(of: core)
    }

    func performActions(of core: Core) {
        for action in core.snapshots.actions.takeAll() {
            switch action {
            case .send(let message, let target): mail.append((target.index, message))
            case .broadcast(let message): mail += cores.indices.map { ($0, message) }
            case .reply(_, let bytes): replies.append(String(decoding: bytes.dropLast(2), as: UTF8.self))
            case .setCondition(let condition, true): core.conditions.formUnion(condition)
            case .setCondition(let condition, false): core.conditions.subtract(condition)
            case .request(.resume(let message)): deliver(message, to: core)
            case .request(.noteLatency): break
            case .request(let request): carryOut(request, for: core)
            default: Issue.record("an unexpected action: \(action)")
            }
        }
    }

    private func carryOut(_ request: Snapshots.Request, for core: Core) {
        requests.append(Mirror(reflecting: request).children.first?.label ?? "\(request)")
        switch request {
        case .fixSnapshotPoint(let job):
            for each in cores { deliver(.beginShare(job), to: each) }
            deliver(.placeHeader(job), to: core)
            afterPoint.take()?()
        case .countChanges(let message): deliver(message, to: core)
        case .adoptLibraries(_, let job, let outcome):
            deliver(.librariesAdopted(job, outcome, failure: nil), to: core)
        case .beginReload(let job): for each in cores { deliver(.emptyAndLoad(job), to: each) }
        case .replaceManifest(_, let job): deliver(.manifestReplaced(job, .success([])), to: core)
        case .syncEnded(let outcome): syncOutcome = outcome
        case .startLoaded(let result), .fullSyncLoaded(let result): loaded = result
        default: break
        }
    }
}
