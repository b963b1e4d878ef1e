import Reactor
import Testing

@testable import Node

/// An exclusive step that stays open between one client's scripts. `ask` does not move the clock, so no reply here depends on a timer.
@Suite struct KeptStepTests {
    private static let count = "local n for i = #ARGV, 1, -1 do n = redis.call('INCR', ARGV[i]) end return n"

    private func start(seed: UInt64, cores: Int) throws -> (NodeHarness, keys: [String]) {
        let harness = try NodeHarness(seed: seed, cores: cores, bufferSize: 4096, cutsStreams: false)
        harness.enableScripts()
        harness.letStepsBeKept()
        harness.settle()
        return (harness, (0..<cores).map { "\(harness.tag(of: $0))n" })
    }

    @Test(arguments: [2, 4]) func scriptsOfOneClientShareAStepUntilTimePasses(cores: Int) throws {
        let (harness, keys) = try start(seed: 1, cores: cores)
        let peer = harness.connect(core: 0)
        for round in 1...20 {
            #expect(harness.ask(peer, ["EVAL", Self.count, "0"] + keys) == ":\(round)\r\n")
        }
        #expect(harness.sum { $0.base.statistics.counters.handOvers } < 5)
        harness.wait(millis: 10)
        #expect(harness.leftOvers == [] && harness.node.multiWrites.areDone)
    }

    /// One request at a time, from any core, against a counter.
    @Test(arguments: 1...4 as ClosedRange<UInt64>, [2, 3])
    func everyClientIsServedWithoutATimer(seed: UInt64, cores: Int) throws {
        let (harness, keys) = try start(seed: seed, cores: cores)
        let peers = (0..<cores).map { harness.connect(core: $0) }
        var total = 0
        for _ in 0..<60 {
            let peer = peers[harness.world.random.below(cores)]
            for _ in 0...harness.world.random.below(3) {
                total += 1
                #expect(
                    harness.ask(peer, ["EVAL", Self.count, "0"] + keys) == ":\(total)\r\n", "seed \(seed)")
            }
            let (other, key) = (
                peers[harness.world.random.below(cores)], keys[harness.world.random.below(cores)]
            )
            switch harness.world.random.below(4) {
            case 0: #expect(harness.ask(other, ["INCRBY", key, "0"]) == ":\(total)\r\n", "seed \(seed)")
            case 1: #expect(harness.ask(other, ["DBSIZE"]) == ":\(cores)\r\n", "seed \(seed)")
            case 2: harness.wait(millis: 0)
            default: break
            }
        }
        harness.wait(millis: 10)
        #expect(harness.leftOvers == [] && harness.node.multiWrites.areDone, "seed \(seed)")
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>, [2, 3])
    func nobodySeesHalfOfAScript(seed: UInt64, cores: Int) throws {
        let (harness, keys) = try start(seed: seed, cores: cores)
        let (writers, reader) = ((0..<2).map { harness.connect(core: $0) }, harness.connect(core: cores - 1))
        #expect(harness.ask(reader, ["MSET"] + keys.flatMap { [$0, "0"] }) == "+OK\r\n")
        for round in 0..<80 {
            writers[round / 5 % 2].send(RequestText.bytes(["EVAL", Self.count, "0"] + keys))
            if harness.world.random.once(in: 3) { reader.send(RequestText.bytes(["MGET"] + keys)) }
            let stalled = harness.world.random.once(in: 4) ? harness.world.random.below(cores) : nil
            for _ in 0..<harness.world.random.below(40) { harness.step(except: stalled) }
        }
        #expect(harness.settle(turns: 200_000), "seed \(seed)")
        for reply in String(decoding: reader.read(), as: UTF8.self).split(separator: "*\(cores)\r\n") {
            let counts = reply.split(separator: "\r\n").filter { $0.first != "$" }
            #expect(counts.count == cores && Set(counts).count == 1, "seed \(seed): \(counts)")
        }
        #expect(harness.ask(reader, ["GET", keys[1]]) == "$2\r\n80\r\n", "seed \(seed)")
    }

    @Test(arguments: [0, 1]) func aBlockedClientIsServedFromAKeptStep(owner: Int) throws {
        let (harness, keys) = try start(seed: 1, cores: 2)
        let (waiter, peer, list) = (harness.connect(core: 1), harness.connect(core: 0), keys[owner] + "list")
        #expect(harness.ask(waiter, ["BLPOP", list, "0"]) == "")
        for round in 1...3 {
            #expect(harness.ask(peer, ["EVAL", Self.count, "0"] + keys) == ":\(round)\r\n")
        }
        #expect(
            harness.ask(peer, ["EVAL", "return redis.call('RPUSH', ARGV[1], 'job')", "0", list]) == ":1\r\n")
        #expect(harness.ask(waiter).hasSuffix("job\r\n"))
    }
}
