import Glibc
import Logging
import Reactor
import SimulatedIO
import Synchronization
import Testing
import Wire

@testable import Proxy

/// A connection of an application, which sends its whole plan at once.
private final class Visitor {
    enum Step {
        case read([String])
        case write(id: Int, isInTransaction: Bool, isWatched: Bool, after: Int?)
        case exec(ids: [Int])
        case pop
        case other
    }

    let peer: SimulatedPeer
    /// Nil if its password is wrong.
    var user: String?
    var plan: [Step] = []
    var replies: [Reply] = []
    var input: [UInt8] = []
    var leavesAt: Instant?
    var hasLeft = false
    var readsFrom = Instant.past

    init(_ peer: SimulatedPeer) { self.peer = peer }

    func send(_ command: String, _ step: Step = .other) {
        peer.send(command + "\r\n")
        plan.append(step)
    }
}

/// Visitors log in, stall and leave, while nodes fall silent, fail over, move slots and lose connections.
private final class ProxySimulation {
    private let world: SimulatedWorld
    private let cluster: ModelCluster
    private let context: ProxyContext
    private let router: Router
    private var core: ProxyCore<SimulatedRing>
    private var random: SimulatedRandom
    private var visitors: [Visitor] = []
    private var workers: [Int: Visitor] = [:]
    /// By element: the workers that had left long before it was pushed, while every node was answering.
    private var goneAtPush: [Int: Set<Int>] = [:]
    private var lastID = 100_000
    private var publishAt: Instant?
    private var calmFrom = Instant.past

    init(seed: UInt64) {
        random = SimulatedRandom(seed: seed)
        var options = ProxyOptions()
        (options.password, options.timeoutSeconds) = ("own", 3)
        world = SimulatedWorld(seed: seed)
        (cluster, context) = (ModelCluster(world), ProxyContext(options))
        context.publish(SlotMap(cluster.topology))
        router = Router(context, log: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        core = ProxyCore(
            ring: SimulatedRing(world, core: 0), router: router,
            listeners: [ProxyListener(descriptor: -1, isMemcached: false)])
    }

    func run() throws {
        for _ in 0..<1500 {
            if random.once(in: 12) { addVisitor() }
            if random.once(in: 120) { addFault() }
            try step(millis: 4)
        }
        for _ in 0..<1500 { try step(millis: 10) }
        judgeReplies()
        judgeRuns()
        judgePops()
        for visitor in visitors { visitor.leavesAt = .past }
        for _ in 0..<300 { try step(millis: 50) }
        judgeLevels()
    }

    private func step(millis: Int) throws {
        world.advance(byMillis: millis)
        if let due = publishAt, world.now >= due {
            publishAt = nil
            context.publish(SlotMap(cluster.topology))
        }
        core.turn()
        let known = cluster.runs.count
        try cluster.step(&random)
        for run in cluster.runs[known...] where run.key.hasPrefix("jobs") && world.now >= calmFrom {
            let gone = workers.filter {
                $0.value.leavesAt.map { world.now >= $0.advanced(byMillis: 300) } == true
            }
            goneAtPush[run.id] = Set(gone.keys)
        }
        for visitor in visitors where !visitor.peer.isReset { try advance(visitor) }
    }

    private func advance(_ visitor: Visitor) throws {
        // A closed socket answers with a reset.
        guard !visitor.hasLeft else { return visitor.peer.arrived.isEmpty ? () : visitor.peer.reset() }
        if world.now >= visitor.readsFrom, !visitor.peer.arrived.isEmpty {
            visitor.input += visitor.peer.read()
            visitor.replies += try takeFrames(&visitor.input)
        }
        guard let leavesAt = visitor.leavesAt, world.now >= leavesAt else { return }
        visitor.hasLeft = true
        visitor.peer.finish()
    }

    private func addFault() {
        func silence(_ node: Int) {
            cluster.silentUntil[node] = world.now.advanced(
                byMillis: UInt64([80, 700, 3600][random.below(3)]))
            calmFrom = max(calmFrom, cluster.silentUntil[node].advanced(byMillis: 300))
        }
        switch random.below(5) {
        case 0: return silence(random.below(ModelCluster.nodeCount))
        case 1: return (0..<ModelCluster.nodeCount).forEach(silence)
        case 2:
            for link in cluster.links where link.isOpen && random.once(in: 4) {
                link.isCut = true
                link.peer.reset()
            }
            return
        case 3: silence(cluster.failOver(shard: random.below(3)))
        default: cluster.move(eighth: random.below(8), to: random.below(3))
        }
        publishAt = publishAt ?? world.now.advanced(byMillis: UInt64(random.below(400)))
    }

    private func addVisitor() {
        let visitor = Visitor(world.connect(core: 0))
        visitors.append(visitor)
        let user = ["default", "app", "app", "partial"][random.below(4)]
        visitor.user = random.once(in: 10) ? nil : user
        visitor.send("AUTH \(user) \(visitor.user.flatMap { ModelCluster.passwords[$0] } ?? "guess")")
        if random.once(in: 3) {
            visitor.leavesAt = world.now.advanced(
                byMillis: UInt64(random.below([30, 2000][random.below(2)])))
        }
        if random.once(in: 5) {
            (visitor.peer.window, visitor.readsFrom) = (
                64, world.now.advanced(byMillis: UInt64(random.below(1000)))
            )
        }
        guard !random.once(in: 4) else {
            workers[newID()] = visitor
            return visitor.send("BLPOP jobs\(random.below(2)) \(lastID)", .pop)
        }
        for _ in 0...random.below(8) { addWork(to: visitor) }
    }

    private func newID() -> Int {
        lastID += 1
        return lastID
    }

    private func addWork(to visitor: Visitor) {
        func key() -> String { "key\(random.below(12))" }
        @discardableResult
        func write(
            _ command: String, isInTransaction: Bool = false, isWatched: Bool = false, after: Int? = nil
        ) -> Int {
            let id = newID()
            visitor.send(
                "\(command) \(id)",
                .write(id: id, isInTransaction: isInTransaction, isWatched: isWatched, after: after))
            return id
        }
        let own = key()
        switch random.below(10) {
        case 0, 1: visitor.send("GET \(own)", .read([own]))
        case 2, 3:
            let keys = [own] + (0...random.below(6)).map { _ in key() }
            visitor.send("MGET \(keys.joined(separator: " "))", .read(keys))
        case 4, 5, 6: for _ in 0...random.below(6) { write("SET \(own)") }
        case 7: write("RPUSH jobs\(random.below(2))", after: write("SET \(own)"))
        default:
            let isWatched = random.once(in: 2)
            if isWatched { visitor.send("WATCH \(own)") }
            visitor.send("MULTI")
            let ids = (0..<2).map { _ in write("SET \(own)", isInTransaction: true, isWatched: isWatched) }
            visitor.send("EXEC", .exec(ids: ids))
        }
    }

    /// Each reply is the right one or an error, and an error says truly whether the write may have run.
    private func judgeReplies() {
        let ran = Set(cluster.runs.map(\.id))
        for visitor in visitors {
            let isWaiting = if case .pop? = visitor.plan.last { visitor.replies.count == 1 } else { false }
            #expect(
                visitor.hasLeft || visitor.peer.isClosed || isWaiting
                    || visitor.replies.count == visitor.plan.count)
            for (step, reply) in zip(visitor.plan, visitor.replies) {
                var ids: [Int] = []
                if case .write(let id, false, _, _) = step { ids = [id] }
                if case .exec(let queued) = step { ids = queued }
                if case .error(let text) = reply {
                    if !text.starts(with: "ERR the command may or may not".utf8) {
                        #expect(ran.isDisjoint(with: ids))
                    }
                } else if case .read(let keys) = step {
                    let values = keys.map { Reply.bulk(Array($0.utf8)) }
                    #expect(reply == (keys.count == 1 ? values[0] : .array(values)))
                } else {
                    #expect(reply == .null ? ran.isDisjoint(with: ids) : ran.isSuperset(of: ids))
                }
            }
        }
    }

    /// A write runs at most once, as its user, inside its transaction, and after the confirmed writes that it must follow.
    private func judgeRuns() {
        let places = Dictionary(cluster.runs.enumerated().map { ($1.id, $0) }) { first, _ in first }
        #expect(places.count == cluster.runs.count)
        for visitor in visitors {
            var confirmed: [Int: Int] = [:]
            var latest: [String: Int] = [:]
            for (index, step) in visitor.plan.enumerated() {
                guard case .write(let id, let isInTransaction, let isWatched, let after) = step,
                    let place = places[id]
                else { continue }
                let run = cluster.runs[place]
                #expect(
                    run.user == visitor.user && run.isInTransaction == isInTransaction
                        && run.isWatched == isWatched)
                #expect(place > latest[run.key] ?? -1 && place > after.flatMap { confirmed[$0] } ?? -1)
                if index < visitor.replies.count, visitor.replies[index] == .status(Array("OK".utf8)) {
                    (confirmed[id], latest[run.key]) = (place, place)
                }
            }
        }
    }

    /// An element reaches its worker, unless the network has failed, or the worker left while the element was on its way.
    private func judgePops() {
        #expect(Set(cluster.pops.map(\.worker)).count == cluster.pops.count)
        for pop in cluster.pops where !pop.link.isCut {
            guard let worker = workers[pop.worker] else { continue }
            #expect(goneAtPush[pop.element]?.contains(pop.worker) != true)
            if worker.leavesAt == nil { #expect(worker.replies.last == .integer(Int64(pop.element))) }
        }
    }

    private func judgeLevels() {
        let counts = [
            router.clients.count, router.held.count, router.departed.count,
            context.directory.withLock { $0.count },
            context.clientCount.load(ordering: .relaxed), context.clientBufferBytes.load(ordering: .relaxed),
            router.backends.values.count { $0.login !== router.ownLogin || $0.key.purpose.isPooled },
            router.backends.values.reduce(0) { $0 + $1.requests.count },
            router.logins.values.reduce(0) { $0 + $1.clientCount },
            context.socketCount.load(ordering: .relaxed) - router.backends.count,
        ]
        #expect(counts == counts.map { _ in 0 })
    }
}

@Suite struct ProxySimulationTests {
    /// `CORONET_PROXY_SEEDS=FIRST-LAST` tries others.
    private static var seeds: ClosedRange<UInt64> {
        let given = unsafe getenv("CORONET_PROXY_SEEDS").map { unsafe String(cString: $0) } ?? "1-12"
        let ends = given.split(separator: "-").compactMap { UInt64($0) }
        return ends[0]...ends[ends.count - 1]
    }

    @Test(arguments: seeds) func noWriteRunsTwiceNoElementIsLostAndNothingStaysBehind(seed: UInt64) throws {
        try ProxySimulation(seed: seed).run()
    }
}
