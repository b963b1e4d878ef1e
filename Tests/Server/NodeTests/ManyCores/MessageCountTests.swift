import Reactor
import Testing

@testable import Node

/// How many messages a command costs on nodes of 2 to 128 cores, and that the cheaper ways still keep their guarantees.
@Suite struct MessageCountTests {
    private func messages(_ harness: NodeHarness, for body: () -> Void) -> Int {
        let before = harness.sum { $0.base.statistics.counters.messagesSent }
        body()
        return Int(harness.sum { $0.base.statistics.counters.messagesSent } - before)
    }

    private func node(_ cores: Int, seed: UInt64 = 1) throws -> NodeHarness {
        try NodeHarness(seed: seed, cores: cores, bufferSize: 4096, cutsStreams: false)
    }

    @Test(arguments: ManyCores.sizes) func watchAsksOnlyTheOwner(cores: Int) throws {
        let harness = try node(cores)
        let (peer, key) = (harness.connect(core: 0), harness.tag(of: cores - 1))
        let count = messages(harness) { #expect(harness.ask(peer, ["WATCH", key]) == "+OK\r\n") }
        #expect(count == 2)
    }

    @Test(arguments: ManyCores.sizes) func aPipelineOfDeletesIsOneCall(cores: Int) throws {
        let harness = try node(cores)
        let (peer, own, other) = (harness.connect(core: 0), harness.tag(of: 0), harness.tag(of: cores - 1))
        _ = harness.ask(peer, ["MSET", own + "0", "v", other + "0", "v", other + "7", "v"])
        let count = messages(harness) {
            peer.send((0..<8).flatMap { RequestText.bytes(["DEL", own + "\($0)", other + "\($0)"]) })
            harness.settle()
        }
        #expect(peer.lines == [":2", ":0", ":0", ":0", ":0", ":0", ":0", ":1"])
        #expect(count <= 3)
        #expect(harness.leftOvers == [])
    }

    @Test(arguments: ManyCores.sizes) func aMessageGoesOnlyToItsSubscribers(cores: Int) throws {
        let harness = try node(cores)
        let listening = Set([1, cores / 2, cores - 1]).sorted()
        let subscribers = listening.map { harness.connect(core: $0) }
        for (core, peer) in zip(listening, subscribers) {
            _ = harness.ask(peer, ["SUBSCRIBE", "news:\(core)"], ["PSUBSCRIBE", "chat:\(core):*"])
        }
        let publisher = harness.connect(core: 0)
        for (channel, receivers) in [("news:1", 1), ("chat:1:room", 1), ("weather", 0)] {
            let count = messages(harness) {
                #expect(harness.ask(publisher, ["PUBLISH", channel, "x"]) == ":\(receivers)\r\n")
            }
            #expect(count == 2 * receivers, "\(channel)")
        }
        let count = messages(harness) {
            #expect(harness.ask(publisher, ["PUBSUB", "NUMSUB", "news:1"]).hasSuffix(":1\r\n"))
        }
        #expect(count == 2 * listening.count)
    }

    @Test(arguments: ManyCores.sizes) func settlingWritesIsLinearInTheCores(cores: Int) throws {
        let harness = try node(cores)
        let peer = harness.connect(core: 0)
        for command in [["CLIENT", "KILL", "ID", "999999"], ["CLIENT", "PAUSE", "1", "WRITE"]] {
            let count = messages(harness) { #expect(!harness.ask(peer, command).isEmpty) }
            // Three rounds and a step, which has four messages.
            #expect(count <= 10 * (cores - 1), "\(command)")
        }
    }

    /// Failover depends on this: once the pause is acknowledged, no write that was admitted before it changes a shard.
    @Test(arguments: [3, 8], TestTier.seeds(10))
    func noWriteFollowsAnAcknowledgedPause(cores: Int, seed: UInt64) throws {
        let harness = try node(cores, seed: seed)
        let writers = (0..<cores).map { harness.connect(core: $0) }
        let admin = harness.connect(core: 0)
        func anyKey() -> String { harness.tag(of: harness.world.random.below(cores)) }
        let start = harness.world.random.below(30)
        for turn in 0..<400 where admin.arrived.isEmpty {
            if turn == start { admin.send(RequestText.bytes(["CLIENT", "PAUSE", "60000", "WRITE"])) }
            // One at a time, so that no fence for a pipeline's order does the work.
            let request = turn % 7 == 0 ? ["MSET", anyKey(), "1", anyKey(), "1"] : ["INCR", anyKey()]
            writers[harness.world.random.below(cores)].send(RequestText.bytes(request))
            for _ in 0..<3 where admin.arrived.isEmpty { harness.step() }
        }
        try #require(harness.run { !admin.arrived.isEmpty })
        let changes = (0..<cores).map { harness.changes(core: $0) }
        harness.settle()
        #expect(admin.lines == ["+OK"])
        #expect((0..<cores).map { harness.changes(core: $0) } == changes, "seed \(seed)")
    }
}
