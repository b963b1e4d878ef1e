import Journal
import Reactor
import SimulatedIO
import Testing
import Wire

@testable import Configuration
@testable import Node

/// Commands that move data between cores, in steps and on loans. On two cores, keys `a` and `d` belong to one core, `b` and `c` to the other.
@Suite struct PlannedCommandTests {
    private static func node(_ seed: UInt64, cores: Int) throws -> NodeHarness {
        try NodeHarness(seed: seed, cores: cores, bufferSize: 4096, cutsStreams: false) {
            $0.allowsDebug = .yes
        }
    }

    private func ask(_ harness: NodeHarness, _ peer: SimulatedPeer, _ commands: String) -> String {
        peer.send(commands: commands)
        return harness.ask(peer)
    }

    /// A key's letter is the type that it usually has.
    private func commands(_ count: Int, _ random: inout SimulatedRandom) -> String {
        var commands: [String] = []
        while commands.count < count {
            let kind = ["l", "s", "z", "t"][random.below(4)]
            let (first, second) = ("\(kind)\(random.below(4))", "\(kind)\(random.below(4))")
            let third = "\(random.once(in: 12) ? "t" : kind)\(random.below(4))"
            let forms =
                switch kind {
                case "l":
                    [
                        "RPOPLPUSH \(first) \(third)", "LMOVE \(first) \(second) LEFT RIGHT",
                        "LMPOP 2 \(first) \(third) LEFT", "SORT \(first) STORE \(second)",
                    ]
                case "s":
                    [
                        "SMOVE \(first) \(third) ?", "SUNIONSTORE \(first) \(second) \(third)",
                        "SINTERCARD 2 \(first) \(third)",
                    ]
                case "z":
                    [
                        "ZMPOP 2 \(first) \(third) MAX", "ZINTERSTORE \(first) 2 \(second) \(third)",
                        "ZRANGESTORE \(first) \(third) 0 2",
                    ]
                default: ["MSETNX \(first) ? \(second) ?", "BITOP XOR \(first) \(second) \(third)"]
                }
            let all = forms + ["RENAME \(first) \(second)", "COPY \(first) \(second) REPLACE"]
            let form = all[random.below(all.count)]
            for _ in 0...(random.once(in: 3) ? random.below(5) : 0) {
                commands.append(String(form.map { $0 == "?" ? Character("\(random.below(4))") : $0 }))
            }
        }
        return commands.joined(separator: ", ")
    }

    private func filling(_ random: inout SimulatedRandom) -> String {
        let (number, value) = (random.below(4), random.below(4))
        return "RPUSH l\(number) \(value) 5 6, SADD s\(number) \(value) 1, ZADD z\(number) 1 \(value) 2 x"
    }

    @Test(arguments: TestTier.seeds(6))
    func aPipelineGetsTheRepliesOfOneCore(seed: UInt64) throws {
        var random = SimulatedRandom(seed: seed)
        let (many, one) = (try Self.node(seed, cores: 2 + Int(seed % 3)), try Self.node(seed, cores: 1))
        let (peer, model) = (many.connect(core: Int(seed % 2)), one.connect(core: 0))
        for round in 0..<15 {
            let sent = "\(filling(&random)), \(filling(&random)), \(commands(30, &random)), DEBUG DIGEST"
            try #require(
                ask(many, peer, sent) == ask(one, model, sent), "seed \(seed), round \(round): \(sent)")
        }
        #expect(many.leftOvers == [] && many.node.multiWrites.areDone)
    }

    /// Keys expire while runs hold them. The follower's clock stands still, so it sees expired keys, as a replica does.
    @Test(arguments: TestTier.seeds(6))
    func theJournalOfConcurrentClientsGivesTheSameData(seed: UInt64) throws {
        var random = SimulatedRandom(seed: seed)
        let cores = 2 + Int(seed % 2)
        let (node, follower) = (try Self.node(seed, cores: cores), try Self.node(seed, cores: 1))
        let cursor = node.node.journal.openCursor(for: .replicas).cursor
        node.beginStep { $0.own.setJournalsForReplicas(true, &$0.base) }
        node.settle()
        let (link, peers) = (follower.connect(core: 0), (0..<3).map { node.connect(core: $0 % cores) })
        for round in 0..<20 {
            for peer in peers {
                let key = "\(["l", "s", "z", "t"][random.below(4)])\(random.below(4))"
                peer.send(
                    commands:
                        "\(filling(&random)), PEXPIRE \(key) \(1 + random.below(90)), \(commands(10, &random))"
                )
            }
            while node.step() { if random.once(in: 4) { node.world.advance(byMillis: 20) } }
            for peer in peers { _ = peer.read() }
            let digest = ask(node, peers[0], "DEBUG DIGEST")
            var stream = ByteBuffer()
            node.node.journal.read(cursor, into: &stream)
            if !stream.isEmpty { link.send(stream.bytes.copied()) }
            let replies = ask(follower, link, "DEBUG DIGEST")
            try #require(replies.hasSuffix(digest) && !replies.contains("-"), "seed \(seed), round \(round)")
        }
        #expect(node.leftOvers == [])
    }

    @Test(arguments: TestTier.seeds(8))
    func nobodySeesHalfOfARename(seed: UInt64) throws {
        let harness = try Self.node(seed, cores: 2 + Int(seed % 2))
        let (writers, reader) = ((0..<2).map { harness.connect(client: $0) }, harness.connect(client: 2))
        _ = ask(harness, reader, "SET a 1")
        for _ in 0..<30 {
            for writer in writers { writer.send(commands: "RENAME a b, COPY b c REPLACE, RENAMENX b a") }
            for _ in 0..<harness.world.random.below(8) { harness.step() }
            reader.send(commands: "EXISTS a b")
            for _ in 0..<harness.world.random.below(8) { harness.step() }
        }
        #expect(harness.ask(reader) == String(repeating: ":1\r\n", count: 30), "seed \(seed)")
    }

    @Test(arguments: TestTier.seeds(6))
    func blockedClientsAreServedBetweenTheMoves(seed: UInt64) throws {
        let harness = try Self.node(seed, cores: 2)
        let (peer, waiters) = (
            harness.connect(core: Int(seed % 2)), (0..<2).map { harness.connect(core: $0) }
        )
        _ = ask(harness, peer, "RPUSH a 4 3 2 1")
        for waiter in waiters { #expect(ask(harness, waiter, "BLPOP b 0") == "") }
        let moves = "RPOPLPUSH a b, RPOPLPUSH a b, RPOPLPUSH a b, RPOPLPUSH b a"
        #expect(ask(harness, peer, moves) == "$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n$1\r\n3\r\n")
        #expect(waiters.map { harness.ask($0) } == ["1", "2"].map { "*2\r\n$1\r\nb\r\n$1\r\n\($0)\r\n" })
        #expect(harness.leftOvers == [])
    }

    /// The second move finds no room, so the third gets the same element, not the one behind it.
    @Test func aFullShardTakesNothingFromTheSource() throws {
        let harness = try NodeHarness(
            seed: 1, cores: 2, bufferSize: 1 << 16, cutsStreams: false, arenaBytes: 4 << 20)
        let (peer, large) = (harness.connect(core: 0), String(repeating: "x", count: 2_500_000))
        #expect(harness.ask(peer, ["SET", "c", large], ["RPUSH", "a", "2", large, "1"]) == "+OK\r\n:3\r\n")
        let replies = ask(
            harness, peer, "RPOPLPUSH a b, RPOPLPUSH a b, RPOPLPUSH a b, RENAME a b, LLEN a, LLEN b")
        #expect(
            replies.split(separator: "\r\n").map { $0.prefix(4) } == [
                "$1", "1", "-OOM", "-OOM", "-OOM", ":2", ":1",
            ])
        #expect(harness.leftOvers == [])
    }
}
