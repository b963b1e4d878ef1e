import Reactor
import SimulatedIO
import Testing

@testable import Node

@Suite struct ConnectionMigrationTests {
    private func node(seed: UInt64 = 1) throws -> NodeHarness {
        try NodeHarness(seed: seed, cores: 3, bufferSize: 4096, cutsStreams: seed % 2 == 0) {
            $0.migratesConnections = true
        }
    }

    private func migrations(_ harness: NodeHarness) -> UInt64 {
        harness.sum { $0.base.statistics.counters.connectionsMigrated }
    }

    /// The client migrates to that core with its next request.
    private func draw(_ peer: SimulatedPeer, to core: Int, _ harness: NodeHarness) {
        for _ in 0..<32 { _ = harness.ask(peer, ["INCR", harness.tag(of: core)]) }
    }

    @Test(arguments: [
        ([["RPUSH", "K", "job"], ["BRPOP", "K", "0"]], 1), ([["MULTI"], ["INCR", "K"], ["EXEC"]], 1),
        ([["DEL", "K", "K"]], 1),
        ([["EVAL", "return redis.call('INCR', KEYS[1])", "1", "K"]], 1),
        ([["EVAL", "return redis.call('INCR', ARGV[1])", "0", "K"]], 0),
        ([["GET", "K"]], 2), ([["INCR", "K"], ["GET", "OWN"]], 2), ([["INCR", "K"], ["INCR", "THIRD"]], 2),
    ])
    func aClientFollowsItsWrites(requests: [[String]], core: Int) throws {
        let harness = try node()
        harness.enableScripts()
        let (peer, keys) = (harness.connect(core: 2), ["K": 1, "OWN": 2, "THIRD": 0].mapValues(harness.tag))
        for _ in 0..<40 {
            for request in requests {
                let reply = harness.ask(peer, request.map { keys[$0] ?? $0 })
                #expect(!reply.isEmpty && !reply.hasPrefix("-"))
            }
        }
        let count = harness.cores[core].state.clients.connectionCount
        #expect(count == 1 && migrations(harness) == (core == 2 ? 0 : 1) && harness.leftOvers == [])
    }

    @Test(arguments: [
        ["SUBSCRIBE", "news"], ["WATCH", "key"], ["CLIENT", "TRACKING", "ON"], ["CLIENT", "REPLY", "OFF"],
    ])
    func aClientWithStateOnItsCoreStays(command: [String]) throws {
        let harness = try node()
        let peer = harness.connect(core: 0)
        _ = harness.ask(peer, ["HELLO", "3"], command)
        for _ in 0..<2 { draw(peer, to: 1, harness) }
        #expect(migrations(harness) == 0)
        #expect(harness.ask(harness.connect(core: 0), ["GET", harness.tag(of: 1)]) == "$2\r\n64\r\n")
    }

    @Test(arguments: TestTier.seeds(12), ["list", "kill", "kill in MULTI", "delete user", "redirect"])
    func aClientInTransitIsFound(seed: UInt64, by action: String) throws {
        let harness = try node(seed: seed)
        let (peer, admin) = (harness.connect(core: 0), harness.connect(core: Int(seed % 3)))
        _ = harness.ask(admin, ["ACL", "SETUSER", "worker", "on", ">secret", "~*", "+@all"])
        _ = harness.ask(peer, ["HELLO", "3", "AUTH", "worker", "secret"])
        let id = harness.ask(peer, ["CLIENT", "ID"]).filter(\.isNumber)
        draw(peer, to: 1, harness)
        let kill = ["CLIENT", "KILL", "ID", id]
        let requests = [
            "list": [["CLIENT", "LIST"]], "kill": [kill], "kill in MULTI": [["MULTI"], kill, ["EXEC"]],
            "delete user": [["ACL", "DELUSER", "worker"]],
            "redirect": [["CLIENT", "TRACKING", "ON", "REDIRECT", id], ["GET", "a"], ["SET", "a", "1"]],
        ]
        peer.send(RequestText.bytes(["PING"]))
        for _ in 0..<harness.world.random.below(3) { harness.step() }
        admin.send(requests[action, default: []].flatMap(RequestText.bytes))
        harness.wait(millis: 100)
        let reply = harness.ask(admin)
        switch action {
        case "list": #expect(reply.split(separator: "user=worker").count == 2)
        case "redirect":
            #expect(harness.ask(peer).contains("invalidate"))
            for _ in 0..<2 { draw(peer, to: 2, harness) }
            _ = harness.ask(admin, ["GET", "a"], ["SET", "a", "2"])
            #expect(harness.ask(peer).contains("invalidate"))
        default: #expect(reply.hasSuffix(":1\r\n") && peer.isClosed)
        }
        #expect(harness.node.placement.beginMigration() && harness.leftOvers == [])
    }

    @Test(arguments: TestTier.seeds(6)) func repliesKeepTheirOrderOverManyMigrations(seed: UInt64) throws {
        let harness = try node(seed: seed)
        let peers = (0..<3).map { harness.connect(core: $0) }
        var expected = Array(repeating: "", count: peers.count)
        for count in 0..<300 {
            for (number, peer) in peers.enumerated() {
                peer.send(
                    RequestText.bytes([
                        "INCR", harness.tag(of: (number + count / 60) % 3) + "\(number):\(count / 60)",
                    ]))
                expected[number] += ":\(count % 60 + 1)\r\n"
            }
            for _ in 0..<harness.world.random.below(40) { harness.step() }
        }
        for peer in peers { peer.finish() }
        #expect(peers.map { harness.ask($0) } == expected)
        #expect(migrations(harness) >= 8 && harness.node.connections == 0 && harness.leftOvers == [])
    }
}
