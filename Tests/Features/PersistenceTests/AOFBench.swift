import Durability
import Hooks
import Journal
import Keyspace
import Reactor
import Service
import SimulatedIO
import Wire

@testable import Configuration
@testable import Persistence

/// The AOF of a node's first core over a simulated ring, with the test in the place of Node.
final class AOFBench {
    let disk: SimulatedDisk
    let world: SimulatedWorld
    let journal = Journal()
    let shared: SharedAOF
    var aof: AOFState
    var job: SnapshotJob?
    /// The actions since the last `takeSeen`, in short.
    private var seen: [String] = []
    private(set) var rewrite: AOFRewrite?
    private var ring: SimulatedRing
    private var events = EventBatch()
    private var mail: [AOFState.Message] = []
    private var settings = Settings(SettingsStore())

    static let client = PendingReply(client: ClientID(slot: 1, generation: 1), ticket: 0, version: .v2)
    static let record = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"

    init(_ policy: SyncPolicy, on disk: SimulatedDisk = SimulatedDisk()) throws {
        self.disk = disk
        let world = SimulatedWorld(seed: 1, disk: disk)
        self.world = world
        ring = SimulatedRing(world, core: 0)
        (settings.log.isOn, settings.log.policy) = (true, policy)
        shared = SharedAOF(settings.log, disk: disk, coreCount: 1)
        aof = AOFState(
            core: .first, coreCount: 1, settings: AOFSettings(settings), latencyCyclesMin: .max,
            shared: shared,
            snapshots: SnapshotStatus(startedSeconds: 0), journal: journal,
            logger: try LogSink(path: "/dev/null", format: .plain, level: .warning).logger())
    }

    var node: NodeCircumstances {
        NodeCircumstances(
            moment: Moment(now: UnixMillis(rawValue: world.wallClockMillis), instant: world.now), job: job,
            isLoading: false, isServing: true, isStopping: false, isFeeding: aof.readsJournal)
    }

    var acknowledged: Int64 { shared.status.acknowledged.load(ordering: .acquiring) }

    func takeSeen() -> [String] {
        defer { seen = [] }
        return seen
    }

    /// Goes through a node's start. Returns the records that were replayed.
    @discardableResult
    func start() -> [String] {
        guard shared.prepareStart(settings, aof.logger), aof.beginStart() else { return ["refused"] }
        aof.snapshotLoaded(stripeWidth: nil, databaseCount: 16)
        run()
        var records: [String] = []
        while let (replay, batch) = aof.nextBatch(until: .max, at: world.now) {
            let bytes = Self.copy(batch.block.bytes)
            while let record = replay.record {
                records.append(String(decoding: bytes[record.bytes], as: UTF8.self))
                _ = replay.advance(past: record, until: .max, hasRoom: true)
            }
        }
        run()
        return records
    }

    private static func copy(_ buffer: borrowing ByteBuffer) -> [UInt8] { buffer.bytes.copied() }

    /// A client's write. Returns the journal position that its reply waits for.
    func append() -> Int64 {
        let bytes = Array(Self.record.utf8)
        return journal.append(bytes.span.raw, for: .aof)
    }

    /// So many turns of the loop, a millisecond each.
    func run(millis: Int = 20) {
        for _ in 0..<millis {
            performActions()
            ring.turn(until: .past, into: &events)
            for index in 0..<events.count { aof.fileEvent(events[index], &ring, at: world.now) }
            let arrived = mail
            mail = []
            for message in arrived {
                if message.needsJournalRead { readJournal() }
                aof.receive(message, in: node)
                performActions()
            }
            readJournal()
            var now = world.now
            if aof.writer.isOn { _ = aof.write(to: &ring, at: &now, isBesideSnapshot: false) }
            performActions()
            world.advance(byMillis: 1)
        }
    }

    /// Stops the node. False if writes may be lost.
    func finish() -> Bool {
        readJournal()
        aof.closeCursor()
        var now = world.now
        return aof.finish(&ring, &events, at: &now, timeoutSeconds: 1)
    }

    func readJournal() {
        let now = node.moment.now
        aof.readJournal(upTo: journal.tip.position, position: nil, keyCountAtStop: nil, at: now)
    }

    private func performActions() {
        while let action = aof.actions.next() {
            switch action {
            case .send(let message, _), .broadcast(let message): mail.append(message)
            case .step(let step): mail += [step.onEachCore] + (step.finish.map { [$0] } ?? [])
            case .runBlocking(_, let work): mail.append(work())
            case .reply(_, let bytes): seen.append(String(decoding: bytes, as: UTF8.self))
            case .setCondition(let condition, let isOn):
                seen.append("\(condition == .loading ? "loading" : "cannotLog") \(isOn)")
            case .request(let request): perform(request)
            case .push, .close: seen.append("unexpected")
            }
        }
    }

    private func perform(_ request: AOFState.Request) {
        switch request {
        case .closeCursor:
            readJournal()
            aof.closeCursor()
        case .countReplicas(let wait): aof.answer(wait, replicas: 0)
        case .restoreHistory: aof.historyRestored(in: node, isExpiryHeld: true)
        case .beginJob(let rewrite):
            self.rewrite = rewrite
            job = SnapshotJob(
                settings: SnapshotSettings(), isInBackground: true, startedAt: world.now, dataBytes: 0,
                rewrite: rewrite)
            seen.append("beginJob")
        case .baseCommitted(let outcome):
            let names = (try? outcome.get())?.compactMap { $0.split(separator: "/").last }
            seen.append("remove \(names?.joined(separator: " ") ?? "nothing")")
        case .notePosition: break
        default: seen.append("\(request)")
        }
    }
}
