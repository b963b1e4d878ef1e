import Keyspace
import Reactor
import TestSupport
import Testing

@testable import Node

/// Scripts that compute key names, in every order that the seeds find.
@Suite struct ExclusiveStepTests {
    /// Adds 1 to each key that its arguments name, and returns the first.
    private static let count = "local n for i = #ARGV, 1, -1 do n = redis.call('INCR', ARGV[i]) end return n"

    private func start(seed: UInt64, cores: Int) throws -> (NodeHarness, keys: [String]) {
        let harness = try NodeHarness(seed: seed, cores: cores, bufferSize: 4096, cutsStreams: false)
        harness.enableScripts()
        return (harness, (0..<cores).map { "\(harness.tag(of: $0))n" })
    }

    @Test func aPipelineOfScriptsTakesOneHandOverAndNoHop() throws {
        let (harness, keys) = try start(seed: 1, cores: 4)
        let peer = harness.connect(core: 1)
        for _ in 0..<10 { peer.send(RequestText.bytes(["EVAL", Self.count, "0"] + keys)) }
        #expect(harness.ask(peer) == (1...10).map { ":\($0)\r\n" }.joined())
        #expect(harness.sum { $0.base.statistics.counters.hops } == 0)
        #expect(harness.sum { $0.base.statistics.counters.handOvers } == 1)
        #expect(harness.sum { $0.base.statistics.counters.multiShardCalls } == 1)
        #expect(harness.leftOvers == [])
    }

    /// Also while a core is slow, so that the others withdraw their shards, and beside a tracking client.
    @Test(arguments: TestTier.seeds(15), [2, 3, 5])
    func nobodySeesHalfOfAScript(seed: UInt64, cores: Int) throws {
        let (harness, keys) = try start(seed: seed, cores: cores)
        let writers = (0..<4).map { harness.connect(client: $0) }
        let (reader, tracker) = (harness.connect(core: cores - 1), harness.connect(core: 0))
        #expect(harness.ask(reader, ["MSET"] + keys.flatMap { [$0, "0"] }) == "+OK\r\n")
        let script = ["EVAL", Self.count, "0"] + keys
        let readsBefore = reader.arrived.count
        for round in 0..<80 {
            let requests = harness.world.random.once(in: 4) ? [["MULTI"], script, ["EXEC"]] : [script]
            let writer = writers[harness.world.random.below(writers.count)]
            for request in requests { writer.send(RequestText.bytes(request)) }
            reader.send(RequestText.bytes(["MGET"] + keys))
            if round == 50, seed % 2 == 0 {
                for request in [["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], ["GET", keys[1]]] {
                    tracker.send(RequestText.bytes(request))
                }
            }
            let stalled = harness.world.random.once(in: 3) ? harness.world.random.below(cores) : nil
            for _ in 0..<harness.world.random.below(80) { harness.step(except: stalled) }
        }
        #expect(harness.settle(turns: 200_000), "seed \(seed): the node does not come to rest")
        let replies = String(decoding: reader.arrived.dropFirst(readsBefore), as: UTF8.self)
            .split(separator: "*\(cores)\r\n")
        #expect(replies.count == 80)
        for reply in replies {
            let counts = reply.split(separator: "\r\n").filter { $0.first != "$" }
            #expect(counts.count == cores && Set(counts).count == 1, "seed \(seed): \(counts)")
        }
        #expect(harness.ask(harness.connect(core: 0), ["GET", keys[1]]) == "$2\r\n80\r\n")
        #expect(harness.sum { $0.base.statistics.counters.handOvers } > 0)
        #expect(harness.leftOvers == [], "seed \(seed)")
        #expect(harness.node.multiWrites.areDone)
    }

    /// The owner sends some of them, and the cores that borrow its shard the others.
    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func theEventsOfAKeyKeepTheirOrder(seed: UInt64) throws {
        let (harness, keys) = try start(seed: seed, cores: 4)
        for core in 0..<4 {
            var tuning = harness.cores[core].state.base.tuning
            tuning.keyEvents = KeyEventClasses(letters: "Kl")
            harness.retune(core, tuning)
        }
        let listeners = (0..<4).map { harness.connect(core: $0) }
        for listener in listeners { _ = harness.ask(listener, ["SUBSCRIBE", "__keyspace@0__:" + keys[1]]) }
        let writers = (0..<3).map { harness.connect(core: $0) }
        let script = ["EVAL", "return redis.call('LPUSH', KEYS[2], 'x')", "2"]
        for _ in 0..<60 {
            let core = harness.world.random.below(3)
            writers[core].send(
                RequestText.bytes(core == 1 ? ["RPUSH", keys[1], "x"] : script + [keys[core], keys[1]]))
            let stalled: Int? = harness.world.random.once(in: 4) ? nil : 3
            for _ in 0..<harness.world.random.below(30) { harness.step(except: stalled) }
        }
        #expect(harness.settle(turns: 200_000))
        let lengthsAfterRPUSH = Set(harness.ask(writers[1]).split(separator: "\r\n").map(String.init))
        let expected: [String] = (1...60).map { lengthsAfterRPUSH.contains(":\($0)") ? "rpush" : "lpush" }
        for listener in listeners {
            let lines: [String] = harness.ask(listener).split(separator: "\r\n").map(String.init)
            #expect(lines.filter { $0.hasSuffix("push") } == expected)
        }
        #expect(harness.sum { $0.base.statistics.counters.handOvers } > 0)
    }

    @Test(arguments: [0, 1]) func aBlockedClientIsServedBetweenTwoScripts(owner: Int) throws {
        let (harness, keys) = try start(seed: 1, cores: 2)
        let (waiter, peer) = (harness.connect(core: 1), harness.connect(core: 0))
        #expect(harness.ask(waiter, ["BLPOP", keys[owner], "0"]) == "")
        let replies = harness.ask(
            peer, ["EVAL", "return redis.call('RPUSH', ARGV[1], 'job')", "0", keys[owner]],
            ["EVAL", "return redis.call('LPOP', ARGV[1])", "0", keys[owner]])
        #expect(replies == ":1\r\n$-1\r\n")
        #expect(harness.ask(waiter).hasSuffix("job\r\n"))
    }

    @Test func anOwnerThatWaitsForASlowCoreGoesOnServing() throws {
        let (harness, keys) = try start(seed: 1, cores: 3)
        let (peer, other) = (harness.connect(core: 0), harness.connect(core: 1))
        #expect(harness.ask(other, ["PING"]) == "+PONG\r\n")
        peer.send(RequestText.bytes(["EVAL", Self.count, "0"] + keys))
        while !harness.cores[0].state.lending.isAsking { try #require(harness.step()) }
        other.send(RequestText.bytes(["PING"]))
        for _ in 0..<200 { harness.step(except: 2) }
        #expect(String(decoding: other.read(), as: UTF8.self) == "+PONG\r\n")
        #expect(harness.ask(peer) == ":1\r\n")
        #expect(harness.leftOvers == [])
    }

    private static let transfer = "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])"

    @Test(arguments: [false, true]) func declaredKeysNeedNoOtherCore(inTransaction: Bool) throws {
        let (harness, keys) = try start(seed: 1, cores: 4)
        let peer = harness.connect(core: 0)
        let script = ["EVAL", Self.transfer, "2", keys[1], keys[2]]
        #expect(harness.ask(peer, script) == ":1\r\n")
        for request in inTransaction ? [["MULTI"], script, ["EXEC"]] : [script] {
            peer.send(RequestText.bytes(request))
        }
        for _ in 0..<2000 { harness.step(except: 3) }
        #expect(String(decoding: peer.read(), as: UTF8.self).hasSuffix(":2\r\n"))
        #expect(harness.settle(turns: 1000))
        #expect(harness.leftOvers == [])
    }

    @Test func aStepWidensForTheNextScriptOfAPipeline() throws {
        let (harness, keys) = try start(seed: 1, cores: 4)
        let peer = harness.connect(core: 0)
        for index in 0..<30 {
            peer.send(RequestText.bytes(["EVAL", Self.transfer, "2", keys[0], keys[1 + index % 3]]))
        }
        #expect(harness.ask(peer) == (0..<30).map { ":\(1 + $0 / 3)\r\n" }.joined())
        #expect(harness.sum { $0.base.statistics.counters.multiShardCalls } == 3)
        #expect(harness.leftOvers == [])
    }

    @Test(arguments: [1, 2, 4]) func aPipelineOfTransactionsSharesAStep(cores: Int) throws {
        let (harness, keys) = try start(seed: 1, cores: cores)
        let peer = harness.connect(core: 0)
        let requests = [
            ["MULTI"], ["EVAL", Self.count, "0"] + keys, ["INCRBY", keys[cores - 1], "0"], ["EXEC"],
        ]
        for _ in 0..<10 { for request in requests { peer.send(RequestText.bytes(request)) } }
        let replies = (1...10).map { "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:\($0)\r\n:\($0)\r\n" }
        #expect(harness.ask(peer) == replies.joined())
        #expect(harness.sum { $0.base.statistics.counters.hops } == 0)
        #expect(harness.sum { $0.base.statistics.counters.multiShardCalls } <= 1)
        #expect(harness.leftOvers == [] && harness.node.multiWrites.areDone)
    }

    /// CLIENT LIST asks all cores, which need their shards for that.
    @Test(arguments: [2, 4]) func aTransactionInAStepGoesOnAfterAWait(cores: Int) throws {
        let (harness, keys) = try start(seed: 1, cores: cores)
        let script = ["EVAL", Self.count, "0"] + keys
        let reply = harness.ask(
            harness.connect(core: 0), ["MULTI"], script, ["CLIENT", "LIST"], ["INCR", keys[1]], script,
            ["GET", keys[1]], ["EXEC"], ["ECHO", "after"])
        #expect(reply.contains("*5\r\n:1\r\n") && reply.hasSuffix(":2\r\n:2\r\n$1\r\n3\r\n$5\r\nafter\r\n"))
        #expect(harness.leftOvers == [] && harness.node.multiWrites.areDone)
    }

    @Test(arguments: [2, 4]) func aPipelineOfSortsSharesAStep(cores: Int) throws {
        let (harness, keys) = try start(seed: 1, cores: cores)
        let peer = harness.connect(core: 0)
        #expect(harness.ask(peer, ["RPUSH", "list"] + keys) == ":\(cores)\r\n")
        for (index, key) in keys.enumerated() { _ = harness.ask(peer, ["SET", key, "\(cores - index)"]) }
        for _ in 0..<10 { peer.send(RequestText.bytes(["SORT", "list", "BY", "*", "GET", "*"])) }
        let sorted = "*\(cores)\r\n" + (1...cores).map { "$1\r\n\($0)\r\n" }.joined()
        #expect(harness.ask(peer) == String(repeating: sorted, count: 10))
        #expect(harness.sum { $0.base.statistics.counters.handOvers } == 1)
        #expect(harness.leftOvers == [] && harness.node.multiWrites.areDone)
    }

    @Test func aLocalScriptJoinsAStepThatIsBeingLocked() throws {
        let (harness, keys) = try start(seed: 1, cores: 2)
        let (first, second) = (harness.connect(core: 0), harness.connect(core: 0))
        harness.settle()
        first.send(RequestText.bytes(["EVAL", Self.transfer, "2", keys[0], keys[1]]))
        for _ in 0..<200 { harness.step(except: 1) }
        second.send(RequestText.bytes(["EVAL", "return redis.call('INCR', KEYS[1])", "1", keys[1]]))
        for _ in 0..<200 { harness.step(except: 1) }
        #expect(harness.ask(first) == ":1\r\n" && harness.ask(second) == ":2\r\n")
        #expect(harness.sum { $0.base.statistics.counters.hops } == 0)
        #expect(harness.leftOvers == [])
    }

    @Test func commandsThatSpanShardsRunInTheStep() throws {
        let (harness, keys) = try start(seed: 1, cores: 4)
        let script = """
            redis.call('RPUSH', ARGV[2], 'job') redis.call('RPOPLPUSH', ARGV[2], ARGV[3])
            redis.call('MSET', ARGV[1], 1, ARGV[4], 2) return redis.call('DEL', unpack(ARGV))
            """
        #expect(harness.ask(harness.connect(core: 0), ["EVAL", script, "0"] + keys) == ":3\r\n")
        #expect(harness.sum { $0.base.statistics.counters.hops } == 0)
        #expect(harness.sum { $0.base.statistics.counters.multiShardCalls } == 1)
        #expect(harness.leftOvers == [] && harness.node.multiWrites.areDone)
    }
}
