import Reactor
import TestSupport
import Testing

@testable import Node

/// Commands over several cores in pipelines: none waits for the one before it, and yet each sees all that came before.
@Suite struct SpreadCommandTests {
    /// The only key goes from core to core while it is looked for.
    @Test(arguments: 1...100 as ClosedRange<UInt64>)
    func aKeyThatIsRenamedIsDrawn(seed: UInt64) throws {
        let harness = try NodeHarness(seed: seed, cores: 3)
        let (writer, reader) = (harness.connect(core: 1), harness.connect(core: 0))
        _ = harness.ask(writer, ["SET", "k0", "v"])
        reader.send(RequestText.bytes(["RANDOMKEY"]))
        var (reply, renames) = ("", 0)
        while reply.isEmpty {
            if renames < 40 {
                writer.send(RequestText.bytes(["RENAME", "k\(renames)", "k\(renames + 1)"]))
                renames += 1
            }
            if !harness.step() { harness.world.advance(byMillis: 1) }
            reply = String(decoding: reader.read(), as: UTF8.self)
        }
        #expect(reply.contains("k"), "seed \(seed)")
    }

    @Test func nothingIsDrawnWhereNothingIs() throws {
        let harness = try NodeHarness(seed: 1, cores: 3)
        let peer = harness.connect(core: 0)
        #expect(harness.ask(peer, ["RANDOMKEY"]) == "$-1\r\n")
        let replies = harness.ask(peer, ["MULTI"], ["DBSIZE"], ["RANDOMKEY"], ["EXEC"])
        #expect(replies.hasSuffix("*2\r\n:0\r\n$-1\r\n"))
    }

    /// Two keys of the first core, two of the second.
    private static let keys = ["key:0", "key:1", "key:2", "key:3"]

    private func request(_ words: String...) -> [UInt8] { RequestText.bytes(words) }

    /// Writers give all keys one number, ever greater ones; readers fetch them in pipelines. Every reply is whole, and none
    /// is older than one before it.
    @Test(arguments: TestTier.seeds(10), [2, 3])
    func readsAreWholeAndNeverGoBack(seed: UInt64, cores: Int) throws {
        try checkReads(seed: seed, cores: cores, rounds: 150)
    }

    func checkReads(seed: UInt64, cores: Int, rounds: Int) throws {
        let harness = try NodeHarness(seed: seed, cores: cores)
        let writers = (0..<2).map { harness.connect(client: $0) }
        let readers = (0..<3).map { harness.connect(client: $0) }
        for number in 1...rounds {
            let all = Self.keys.flatMap { [$0, "\(1000 + number)"] }
            // One after the other: so the numbers only grow.
            writers[number % 2].send(RequestText.bytes(["MSET"] + all))
            for reader in readers {
                for _ in 0..<harness.world.random.below(4) {
                    reader.send(RequestText.bytes(["MGET"] + Self.keys))
                }
            }
            for _ in 0..<harness.world.random.below(40) { harness.step() }
            while String(decoding: writers[number % 2].arrived, as: UTF8.self).count < 5 * ((number + 1) / 2)
            {
                guard harness.step() else { break }
            }
        }
        #expect(harness.settle())
        for reader in readers {
            let numbers = String(decoding: reader.arrived, as: UTF8.self).split(separator: "*4\r\n").map {
                $0.split(separator: "\r\n").filter { $0.first != "$" }
            }
            #expect(numbers.count > rounds / 3)
            #expect(numbers.allSatisfy { Set($0).count <= 1 }, "seed \(seed): a reply shows half of an MSET")
            let first = numbers.map { Int($0.first ?? "0") ?? 0 }
            #expect(first == first.sorted(), "seed \(seed): a later reply is older")
        }
        #expect(harness.leftOvers == [], "seed \(seed)")
    }

    /// A turn that has time for one batch of each kind only: everybody gets everything, in order, and nobody has to wait for all that
    /// somebody else asks.
    @Test(arguments: [1 as UInt64, 2, 3, 4], [1, 2, 3])
    func whoAsksForMuchIsPutOffAndNotForgotten(seed: UInt64, cores: Int) throws {
        let harness = try NodeHarness(seed: seed, cores: cores, bufferSize: 4096, cutsStreams: false) {
            $0.sliceCycles = 0
        }
        let greedy = (0..<3).map { _ in harness.connect(core: 0) }
        for (index, peer) in greedy.enumerated() {
            for _ in 0..<2_000 { peer.send(request("INCR", "n\(index)")) }
        }
        for _ in 0..<20 { harness.step() }
        let modest = harness.connect(core: 0)
        modest.send(request("PING"))
        while modest.arrived.isEmpty, harness.step() {}
        #expect(greedy.contains { $0.arrived.count < 9_000 }, "the others were done before")
        #expect(harness.settle())
        let numbers = (1...2_000).map { ":\($0)\r\n" }.joined()
        for peer in greedy { #expect(String(decoding: peer.arrived, as: UTF8.self) == numbers) }
        #expect(harness.leftOvers == [], "seed \(seed)")
    }

    /// What concerns one core only needs no agreement, however many keys it has.
    @Test func commandsForOneCoreAreOrdinaryRequests() throws {
        let harness = try NodeHarness(seed: 3, cores: 2)
        let peer = harness.connect(core: 0)
        for key in Self.keys {
            peer.send(request("SET", key, "v"))
            peer.send(request("EXISTS", key))
            peer.send(request("DEL", key))
        }
        peer.send(request("MSET", "{t}a", "1", "{t}b", "2"))
        peer.send(request("MGET", "{t}a", "{t}b"))
        #expect(harness.settle())
        let each = "+OK\r\n:1\r\n:1\r\n"
        let expected = String(repeating: each, count: 4) + "+OK\r\n*2\r\n$1\r\n1\r\n$1\r\n2\r\n"
        #expect(String(decoding: peer.read(), as: UTF8.self) == expected)
        #expect(harness.sum { $0.base.statistics.counters.multiShardCalls } == 0)
    }

    /// A request with several keys waits for a call that holds any of them.
    @Test(arguments: [1 as UInt64, 2, 3, 4, 5, 6]) func pipelinesOfWritesKeepTheirOrder(seed: UInt64) throws {
        let harness = try NodeHarness(seed: seed, cores: 2)
        let peer = harness.connect(core: Int(seed % 2))
        var expected = ""
        for number in 0..<60 {
            peer.send(RequestText.bytes(["MSET"] + Self.keys.flatMap { [$0, "\(10 + number)"] }))
            peer.send(RequestText.bytes(["DEL"] + Self.keys))
            peer.send(RequestText.bytes(["EXISTS"] + Self.keys))
            peer.send(RequestText.bytes(["MSET"] + Self.keys.flatMap { [$0, "\(20 + number)"] }))
            peer.send(request("GET", Self.keys[number % 4]))
            expected += "+OK\r\n:4\r\n:0\r\n+OK\r\n$2\r\n\(20 + number)\r\n"
        }
        #expect(harness.settle())
        #expect(String(decoding: peer.arrived, as: UTF8.self) == expected)
        #expect(harness.leftOvers == [])
    }
}
