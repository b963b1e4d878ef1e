import Reactor
import SimulatedIO
import Testing

@testable import Node

/// Blocking pops and WATCH in pipelines.
@Suite struct PipelinedWaitTests {
    private func node(_ cores: Int, seed: UInt64) throws -> NodeHarness {
        try NodeHarness(seed: seed, cores: cores, bufferSize: 4096, cutsStreams: seed % 2 == 0)
    }

    /// Holds the keys' locks for a while, and changes nothing.
    private func lock(_ keys: [String], by peer: SimulatedPeer) {
        let requests = [["MULTI"], ["SELECT", "0"], ["EXISTS"] + keys, ["EXEC"]]
        peer.send(requests.flatMap(RequestText.bytes))
    }

    @Test(arguments: [2, 3], 1...8 as ClosedRange<UInt64>)
    func nothingRunsBehindAPopThatBlocks(cores: Int, seed: UInt64) throws {
        let harness = try node(cores, seed: seed)
        let (consumer, producer) = (harness.connect(core: 0), harness.connect(core: cores - 1))
        let locker = harness.connect(core: 1)
        let keys = [0, 1, 1, 1, cores - 1].enumerated().map { harness.tag(of: $1) + "\($0)" }
        let pops = (0..<60).map { _ in keys[harness.world.random.below(keys.count)] }
        var (lists, expected, pushed) = ([String: [String]](), "", 0)
        func bulk(_ text: String) -> String { "$\(text.utf8.count)\r\n\(text)\r\n" }
        func push(to key: String) {
            let elements = (0...harness.world.random.below(5)).map { "\(pushed + $0)" }
            pushed += elements.count
            lists[key, default: []] += elements
            lock([keys[harness.world.random.below(keys.count)], keys[0]], by: locker)
            producer.send(RequestText.bytes(["RPUSH", key] + elements))
        }
        for key in keys { push(to: key) }
        harness.settle()
        consumer.send(pops.flatMap { RequestText.bytes(["BLPOP", $0, "0"]) })
        for key in pops {
            if lists[key] == [] {
                harness.settle()
                #expect(String(decoding: consumer.arrived, as: UTF8.self) == expected)
                _ = producer.read()
                let lengths = keys.map { harness.ask(producer, ["LLEN", $0]) }
                #expect(lengths == keys.map { ":\(lists[$0]?.count ?? 0)\r\n" })
                push(to: key)
            }
            expected += "*2\r\n" + bulk(key) + bulk(lists[key]?.removeFirst() ?? "")
        }
        harness.settle()
        #expect(String(decoding: consumer.arrived, as: UTF8.self) == expected)
        #expect(harness.leftOvers == [])
    }

    @Test func aWatchAndItsTransactionForOneCoreShareATrip() throws {
        let harness = try node(2, seed: 1)
        let (peer, key) = (harness.connect(core: 0), harness.tag(of: 1))
        let update = [["WATCH", key], ["INCR", key + "2"], ["MULTI"], ["SET", key, "1"], ["EXEC"]]
        peer.send(update.flatMap(RequestText.bytes))
        for _ in 0..<5 { harness.turn(core: 0) }
        harness.turn(core: 1)
        for _ in 0..<5 { harness.turn(core: 0) }
        #expect(peer.lines == ["+OK", ":1", "+OK", "+QUEUED", "*1", "+OK"])
    }

    @Test func aTransactionAcrossCoresTakesOneRound() throws {
        let harness = try node(2, seed: 1)
        let peer = harness.connect(core: 0)
        let requests = [["MULTI"], ["INCR", harness.tag(of: 0)], ["INCR", harness.tag(of: 1)], ["EXEC"]]
        peer.send(requests.flatMap(RequestText.bytes))
        for _ in 0..<5 { harness.turn(core: 0) }
        #expect(harness.ask(peer).hasSuffix("*2\r\n:1\r\n:1\r\n"))
        let messages = harness.sum { $0.base.statistics.counters.messagesSent }
        #expect(messages == 2, "the share and its answers")
        #expect(harness.leftOvers == [])
    }

    @Test func aPopTakesItsKeysInOrder() throws {
        let harness = try node(2, seed: 1)
        let peer = harness.connect(core: 0)
        let (first, second, third) = (harness.tag(of: 0), harness.tag(of: 1), harness.tag(of: 0) + "3")
        _ = harness.ask(peer, ["RPUSH", first, "1"], ["RPUSH", second, "2"], ["RPUSH", third, "3"])
        for element in 1...3 {
            #expect(harness.ask(peer, ["BRPOP", first, second, third, "0"]).hasSuffix("\r\n\(element)\r\n"))
        }
    }

    /// The watched key guards another one, which is read in the same pipeline.
    @Test(arguments: [0, 1, 2], 1...4 as ClosedRange<UInt64>)
    func aReadDoesNotOvertakeAWatch(dataCore: Int, seed: UInt64) throws {
        let harness = try node(3, seed: seed)
        let (reader, writer) = (harness.connect(core: 0), harness.connect(core: 1))
        let (version, data) = (harness.tag(of: 1) + "version", harness.tag(of: dataCore) + "data")
        let write = [["MULTI"], ["INCR", version], ["INCR", data], ["EXEC"]]
        let read = [["PEXPIRE", version + "x", "1"], ["WATCH", version], ["INCRBY", data, "0"]]
        for _ in 0..<30 {
            let isWriterFirst = harness.world.random.once(in: 2)
            if isWriterFirst { writer.send(write.flatMap(RequestText.bytes)) }
            for _ in 0..<harness.world.random.below(6) { harness.step() }
            reader.send(read.flatMap(RequestText.bytes))
            for _ in 0..<harness.world.random.below(6) { harness.step(except: 1) }
            if !isWriterFirst { writer.send(write.flatMap(RequestText.bytes)) }
            let seen = harness.ask(reader).split(separator: "\r\n").last
            let outcome = harness.ask(reader, ["MULTI"], ["INCRBY", data, "0"], ["EXEC"])
            #expect([seen, "*-1"].contains(outcome.split(separator: "\r\n").last))
        }
        #expect(harness.leftOvers == [])
    }

    @Test(arguments: [0, 1], 1...4 as ClosedRange<UInt64>)
    func aWatchDoesNotOvertakeItsClientsWrite(core: Int, seed: UInt64) throws {
        let harness = try node(2, seed: seed)
        let (peer, locker) = (harness.connect(core: 0), harness.connect(core: 1))
        let key = harness.tag(of: core)
        for round in 0..<30 {
            lock([key, harness.tag(of: 1 - core)], by: locker)
            for _ in 0..<harness.world.random.below(8) { harness.step() }
            let requests = [
                ["INCR", key], ["WATCH", key], ["UNWATCH"], ["WATCH", key], ["MULTI"], ["INCR", key],
                ["EXEC"],
            ]
            peer.send(requests.flatMap(RequestText.bytes))
            #expect(harness.ask(peer).hasSuffix("*1\r\n:\(2 * round + 2)\r\n"))
        }
        #expect(harness.leftOvers == [])
    }
}
