import Glibc
import Journal
import Keyspace
import Reactor
import SimulatedIO
import TestSupport
import Testing
import Wire

@testable import Configuration
@testable import Node

/// What a node publishes. On two cores, keys `a` and `d` belong to one core, `b` and `c` to the other.
@Suite struct JournalStreamTests {
    static let seeds: ClosedRange<UInt64> = 1...(isLong ? 600 : 12)
    private static let isLong = unsafe getenv("CORONET_LONG").map { unsafe String(cString: $0) } == "1"

    struct Publisher {
        let harness: NodeHarness
        let cursor: Journal.Cursor

        init(seed: UInt64 = 1, cores: Int = 2, keepsOrder: Bool = false) throws {
            harness = try NodeHarness(seed: seed, cores: cores, cutsStreams: !keepsOrder) {
                ($0.allowsDebug, $0.hasStrictOrder) = (.yes, keepsOrder)
            }
            cursor = harness.node.journal.openCursor(for: .replicas).cursor
            harness.beginStep { $0.own.setJournalsForReplicas(true, &$0.base) }
            harness.settle()
        }

        func read() -> [UInt8] {
            var buffer = ByteBuffer()
            harness.node.journal.read(cursor, into: &buffer)
            return buffer.bytes.copied()
        }

        /// New commands, in the notation of `send(commands:)`.
        func commands() -> String {
            String(decoding: read(), as: UTF8.self).split(separator: "*").map { command in
                command.split(separator: "\r\n").dropFirst().filter { $0.first != "$" }.joined(separator: " ")
            }.joined(separator: ", ")
        }
    }

    @Test func withoutAConsumerNothingIsPublished() throws {
        let harness = try NodeHarness(seed: 1, cores: 2)
        #expect(
            harness.ask(harness.connect(core: 0), ["MSET", "a", "1", "b", "1"], ["FLUSHALL"])
                == "+OK\r\n+OK\r\n")
        #expect(harness.node.journal.end == 0)
    }

    @Test(arguments: [1, 2])
    func eachWriteIsOneCommandOrOneBlock(cores: Int) throws {
        let node = try Publisher(cores: cores)
        let peer = node.harness.connect(core: 0)
        for (sent, published) in [
            (
                "MSET a 1 b 2",
                cores == 1 ? "select 0, MSET a 1 b 2" : "select 0, multi, MSET b 2, MSET a 1, exec"
            ),
            ("RENAME a b", cores == 1 ? "RENAME a b" : "RENAME a b"),
            ("DEL a b", cores == 1 ? "DEL a b" : "DEL b"),
            ("DEL a b, FLUSHALL wrong, MULTI, GET a, GET b, EXEC", ""),
            ("MULTI, INCR a, GET b, EXEC", "INCR a"),
            ("MULTI, INCR a, INCR d, EXEC", "multi, INCR a, INCR d, exec"),
            ("SELECT 1, MULTI, INCR b, INCR c, EXEC", "select 1, multi, INCR b, INCR c, exec"),
            ("WATCH a, INCR a, MULTI, INCR a, INCR b, EXEC", "INCR a"),
            (
                "MULTI, INCR a, FLUSHDB, SELECT 2, MSET a 1 b 1, EXEC",
                "multi, INCR a, FLUSHDB, select 2, MSET a 1 b 1, exec"
            ),
            ("SWAPDB 0 1, FLUSHALL", "SWAPDB 0 1, FLUSHALL"),
        ] {
            peer.send(commands: sent)
            node.harness.settle()
            #expect(node.commands() == published, "\(sent)")
        }
    }

    @Test(arguments: [
        "INCR a", "MSET a 1 b 1", "MSETNX a 1 b 1", "MULTI, INCR a, INCR b, EXEC",
        "MULTI, PING, INCR b, INCR a, EXEC",
    ])
    func noReplyPrecedesItsWrite(commands: String) throws {
        for seed in 1...6 as ClosedRange<UInt64> {
            let node = try Publisher(seed: seed)
            let peer = node.harness.connect(core: Int(seed % 2))
            let parts = commands.split(separator: ", ")
            peer.send(commands: parts.dropLast().joined(separator: ", "))
            node.harness.settle()
            _ = peer.read()
            peer.send(commands: parts.suffix(1).joined())
            while peer.read().isEmpty { try #require(node.harness.step()) }
            let offset = node.harness.node.journal.offset
            node.harness.settle()
            #expect(offset > 0 && offset == node.harness.node.journal.offset)
        }
    }

    /// CLIENT PAUSE keeps expired keys, and a write that was under way may still meet one.
    @Test func aKeyThatAWriteFindsExpiredIsDeletedFirst() throws {
        let node = try Publisher(cores: 1)
        let peer = node.harness.connect(core: 0)
        peer.send(commands: "SET a 1, SET b 2 PX 10")
        node.harness.beginStep { $0.own.shard.keepsExpired = true }
        node.harness.wait(millis: 300)
        _ = node.read()
        peer.send(commands: "RENAMENX a b")
        node.harness.settle()
        #expect(node.commands() == "DEL b, RENAMENX a b")
    }

    @Test(arguments: ["MSET a 1 b 1, DEL a b", "SWAPDB 1 2"])
    func expiryGoesOnUnderASteadyFlowOfCalls(command: String) throws {
        let node = try Publisher()
        let peers = (0..<4).map { node.harness.connect(core: $0 % 2) }
        peers[0].send(commands: "SET c 1 PX 100, SET d 1 PX 100")
        node.harness.settle()
        for peer in peers { for _ in 0..<100 { peer.send(commands: command) } }
        for _ in 0..<150 {
            for peer in peers { peer.send(commands: command) }
            try #require(node.harness.step())
            node.harness.world.advance(byMillis: 2)
        }
        #expect(node.harness.sum { $0.own.shard.expired } == 2)
    }

    @Test(arguments: ["DEL a b", "SWAPDB 1 2"])
    func evictionGoesOnUnderASteadyFlowOfCalls(command: String) throws {
        let node = try Publisher()
        let peers = (0..<4).map { node.harness.connect(core: $0 % 2) }
        for number in 0..<20 { peers[0].send(commands: "SET k\(number) 1") }
        node.harness.settle()
        for peer in peers { for _ in 0..<200 { peer.send(commands: command) } }
        for _ in 0..<20 { node.harness.step() }
        var tuning = node.harness.cores[0].state.base.tuning
        tuning.maxMemory = 1
        tuning.eviction.policy = .allKeysRandom
        for core in 0..<2 { node.harness.retune(core, tuning) }
        for _ in 0..<40 { node.harness.step() }
        #expect(!node.harness.node.multiWrites.areDone)
        #expect(node.commands().split(separator: ", ").count { $0.hasPrefix("DEL k") } == 20)
    }

    private func randomCommand(_ random: inout SimulatedRandom) -> String {
        let (key, other, value) = ("k\(random.below(6))", "k\(random.below(6))", random.below(1000))
        let (millis, database) = (1 + random.below(150), random.below(2))
        if random.once(in: 80) { return "FLUSHDB" }
        let commands = [
            "APPEND \(key) \(value)", "APPEND \(other) x", "SET \(key) \(value) PX \(millis)",
            "PEXPIRE \(key) \(millis)",
            "PSETEX \(key) 1 \(value)", "PERSIST \(key)", "SETNX \(key) \(value)",
            "MSET \(key) \(value) \(other) 0",
            "MSETNX \(key) \(value) \(other) 0", "DEL \(key) \(other)", "RENAME \(key) \(other)",
            "RENAMENX \(key) \(other)",
            "COPY \(key) \(other) DB \(database)", "BITOP OR \(key) \(key) \(other)",
            "MOVE \(key) \(database)",
            "SELECT \(database)", "SWAPDB 0 1", "MGET \(key) \(other)", "GET \(key)", "RANDOMKEY", "SCAN 0",
        ]
        return commands[random.below(commands.count)]
    }

    /// The follower's clock stands still, so it sees expired keys, as a replica does.
    @Test(arguments: seeds)
    func applyingTheStreamGivesTheSameData(seed: UInt64) throws {
        var random = SimulatedRandom(seed: seed)
        let cores = 1 + Int(seed % 4)
        let node = try Publisher(seed: seed, cores: cores)
        let follower = try NodeHarness(seed: seed, cores: 1, cutsStreams: false) { $0.allowsDebug = .yes }
        let (link, observer) = (follower.connect(core: 0), node.harness.connect(core: 0))
        let peers = (0..<4).map { node.harness.connect(core: $0 % cores) }
        for round in 0..<40 {
            for peer in peers {
                let commands = (0...random.below(3)).map { _ in randomCommand(&random) }.joined(
                    separator: ", ")
                let forms = [commands, "MULTI, \(commands), EXEC", "WATCH k0, MULTI, \(commands), EXEC"]
                peer.send(commands: forms[random.below(3)])
            }
            for _ in 0..<300 where node.harness.step() && random.once(in: 8) {
                node.harness.world.advance(byMillis: 30)
            }
            try #require(node.harness.settle())
            for peer in peers { _ = peer.read() }
            let digest = node.harness.ask(observer, ["DEBUG", "DIGEST"])
            let stream = node.read()
            if !stream.isEmpty { link.send(stream) }
            let replies = follower.ask(link, ["DEBUG", "DIGEST"])
            try #require(
                digest.hasPrefix("+") && replies.hasSuffix(digest) && !replies.contains("-"), "round \(round)"
            )
        }
        #expect(node.harness.leftOvers == [])
    }
}

extension SimulatedPeer {
    /// Sends commands written as "SET a 1, GET a".
    func send(commands: String) {
        for command in commands.split(separator: ", ") {
            send(RequestText.bytes(command.split(separator: " ").map(String.init)))
        }
    }
}
