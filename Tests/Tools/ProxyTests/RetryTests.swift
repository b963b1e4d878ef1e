import Etcd
import Logging
import Reactor
import SimulatedIO
import Synchronization
import TestSupport
import Testing
import Wire

@testable import Proxy

/// A proxy thread on a simulated ring, in front of nodes that redirect, refuse and drop requests at random.
private final class UnreliableCluster {
    let world: SimulatedWorld
    let router: Router
    /// The number of each write that ran.
    private(set) var writes: [Int] = []
    private var core: ProxyCore<SimulatedRing>
    private var unparsed: [Int: [UInt8]] = [:]
    private var clock = 0
    private var seed: UInt64

    init(seed: UInt64) {
        let context = ProxyContext(ProxyOptions())
        context.isUnprotected.store(true, ordering: .relaxed)
        let node = ClusterTopology.Member(id: "a", host: "127.0.0.1", port: 1, epoch: 1, slots: [0...16383])
        // Port 3 is no member's.
        let empty = ClusterTopology.Member(id: "b", host: "127.0.0.1", port: 2, epoch: 0, slots: [])
        context.publish(SlotMap(ClusterTopology(epoch: 1, nodes: [node, empty])))
        self.seed = seed
        world = SimulatedWorld(seed: seed)
        router = Router(context, log: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        core = ProxyCore(
            ring: SimulatedRing(world, core: 0), router: router,
            listeners: [ProxyListener(descriptor: -1, isMemcached: false)])
    }

    func random(_ bound: Int) -> Int {
        seed = seed &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return Int(seed >> 33) % bound
    }

    func step() throws {
        world.advance(byMillis: 5)
        core.turn()
        for (index, link) in world.dialled(core: 0).enumerated() where !link.peer.isReset && random(2) == 0 {
            var input = unparsed[index, default: []] + link.peer.read()
            for case .array(let words) in try takeFrames(&input) where !link.peer.isReset {
                serve(words, link.peer)
            }
            unparsed[index] = input
        }
    }

    /// A command that runs is answered with the logical time at which it ran.
    private func serve(_ words: [Reply], _ peer: SimulatedPeer) {
        if words.count == 1 || words[0] == .bulk(Array("HELLO".utf8)) { return peer.send("+OK\r\n") }
        switch random(12) {
        case 0: return peer.send("-MOVED 0 127.0.0.1:\(1 + random(3))\r\n")
        case 1: return peer.send("-ASK 0 :\(1 + random(3))\r\n")
        case 2: return peer.send("-CLUSTERDOWN The cluster is down\r\n")
        default: clock += 1
        }
        if words.count == 3, case .bulk(let digits) = words[2],
            let number = Int(String(decoding: digits, as: UTF8.self))
        {
            writes.append(number)
        }
        if random(25) == 0 { peer.reset() } else { peer.send(":\(clock)\r\n") }
    }
}

func takeFrames(_ input: inout [UInt8]) throws -> [Reply] {
    let copy = input
    let bytes = copy.span.raw
    var parser = ReplyParser()
    var frames: [Reply] = []
    var used = 0
    while case .reply(_, let length) = parser.next(bytes.from(used)) {
        frames.append(try Reply(bytes.extracting(used..<(used + length))))
        used += length
    }
    input.removeFirst(used)
    return frames
}

@Suite struct ProxyRetryTests {
    @Test(arguments: UInt64(1)...30) func requestsToOneKeyRunInOrderAndWritesRunOnce(seed: UInt64)
        throws
    {
        let cluster = UnreliableCluster(seed: seed)
        let client = cluster.world.connect(core: 0)
        let plan = (0..<200).map { _ in (key: cluster.random(5), isWrite: cluster.random(3) == 0) }
        for (number, step) in plan.enumerated() {
            client.send(step.isWrite ? "SET k\(step.key) \(number)\r\n" : "GET k\(step.key)\r\n")
        }
        client.finish()
        for _ in 0..<20000 where !client.isClosed { try cluster.step() }
        var output = client.read()
        let replies = try takeFrames(&output)
        try #require(replies.count == plan.count)

        let writes = cluster.writes
        var times: [Int: Int64] = [:]
        for (number, step) in plan.enumerated() {
            guard case .integer(let time) = replies[number] else {
                #expect(step.isWrite)
                continue
            }
            let before = times.updateValue(time, forKey: step.key) ?? 0
            #expect(time > before)
            #expect(writes.contains(number) == step.isWrite)
        }
        #expect(Set(writes).count == writes.count)
        let isIdle = cluster.router.clients.isEmpty && cluster.router.held.isEmpty
        #expect(isIdle)
        let ports = Set(cluster.router.map.endpoints.map(\.port))
        #expect(ports == [1, 2])
    }

    /// A message may fail, but none that runs overtakes an earlier message or write.
    @Test(arguments: UInt64(1)...30) func messagesKeepTheirOrder(seed: UInt64) throws {
        let cluster = UnreliableCluster(seed: seed)
        let client = cluster.world.connect(core: 0)
        let isMessage = (0..<200).map { _ in cluster.random(10) > 0 }
        for number in isMessage.indices {
            client.send(isMessage[number] ? "PUBLISH news \(number)\r\n" : "SET k \(number)\r\n")
        }
        client.finish()
        for _ in 0..<20000 where !client.isClosed { try cluster.step() }
        var output = client.read()
        let replies = try takeFrames(&output)
        try #require(replies.count == isMessage.count)
        let writes = cluster.writes
        #expect(writes == Set(writes).sorted() && writes.count > 50)
        for case (let number, .integer) in replies.enumerated() { #expect(writes.contains(number)) }
        let isIdle = cluster.router.clients.isEmpty && cluster.router.held.isEmpty
        #expect(isIdle)
    }

    /// `{t}` keys share a slot, so a read of two of them is one request that overlaps the requests of both.
    @Test(arguments: UInt64(1)...20) func readsOfSeveralKeysKeepTheirPlace(seed: UInt64) throws {
        let cluster = UnreliableCluster(seed: seed)
        let client = cluster.world.connect(core: 0)
        let plan = (0..<150).map { _ in
            let tag = cluster.random(3)
            return (0...cluster.random(2)).map { _ in "{\(tag)}\(cluster.random(3))" }
        }
        for (number, keys) in plan.enumerated() {
            client.send(keys.count == 1 ? "SET \(keys[0]) \(number)\r\n" : "SUNION \(keys[0]) \(keys[1])\r\n")
        }
        client.finish()
        for _ in 0..<20000 where !client.isClosed { try cluster.step() }
        var output = client.read()
        let replies = try takeFrames(&output)
        try #require(replies.count == plan.count)
        var times: [String: Int64] = [:]
        for case (let keys, .integer(let time)) in zip(plan, replies) {
            for key in Set(keys) {
                let before = times.updateValue(time, forKey: key) ?? 0
                #expect(time > before)
            }
        }
    }
}
