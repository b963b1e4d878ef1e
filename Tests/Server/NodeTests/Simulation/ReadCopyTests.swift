import BasicContainers
import Reactor
import SimulatedIO
import TestSupport
import Testing
import Wire

@testable import Node

/// A simulated node of five cores on which every key that is read often gets copies.
private final class HotNode {
    static let cores = 5
    let harness: NodeHarness

    init(seed: UInt64, isStrict: Bool = false) throws {
        harness = try NodeHarness(seed: seed, cores: Self.cores, bufferSize: 4096, cutsStreams: false) {
            ($0.caching.hotRateMin, $0.caching.hotFactor, $0.hasStrictOrder) = (1, 0, isStrict)
        }
        harness.enableScripts()
    }

    static func key(_ name: String, on core: Int) -> String {
        (0...).lazy.map { "\(name)\($0)" }.first { key in
            let bytes = Array(key.utf8)
            return Slot.of(key: bytes.span.raw).owner(amongCores: cores) == core % cores
        } ?? name
    }

    var copyReads: UInt64 { harness.sum { UInt64($0.caching.copies.readsServed) } }
    var copiesMade: UInt64 { harness.sum { UInt64($0.caching.copies.copiesMade) } }

    func read(_ key: String, times: Int, by peer: SimulatedPeer) {
        peer.send(Array(repeatElement(RequestText.bytes(["GET", key]), count: times).joined()))
        harness.settle()
        _ = peer.read()
    }

    /// Reads the key until a copy answers.
    func heat(_ key: String, by peer: SimulatedPeer) throws {
        let before = copyReads
        for _ in 0..<10 where copyReads == before {
            read(key, times: 100, by: peer)
            harness.world.advance(byMillis: 510)
            harness.settle()
        }
        try #require(copyReads > before, "no copy is made")
    }
}

/// A client of keys that hold growing numbers. It sends a pipeline when the last one has been answered.
private struct Client {
    let peer: SimulatedPeer
    private(set) var awaited = 0
    /// The least number that its next reply may hold.
    private var floor = 0

    init(_ peer: SimulatedPeer) { self.peer = peer }

    /// - Parameter numbers: how many of the replies are numbers in bulk strings.
    mutating func send(_ requests: [[String]], numbers: Int, atLeast least: Int) {
        peer.send(requests.flatMap(RequestText.bytes))
        (awaited, floor) = (numbers, least)
    }

    /// Takes the replies, raises `seen` to the largest, and returns how many were stale.
    mutating func receive(seen: inout Int) -> Int {
        var stale = 0
        for line in String(decoding: peer.read(), as: UTF8.self).split(separator: "\r\n") {
            guard let number = Int(line) else { continue }
            if number < floor { stale += 1 }
            (floor, seen, awaited) = (max(floor, number), max(seen, number), awaited - 1)
        }
        return stale
    }
}

@Suite struct ReadCopyTests {
    enum Writing: CaseIterable {
        case set, increments, mset, msetnxThenSet, rename, transaction, spreadTransaction, script
    }

    /// What a writer pipelines to make `data` and then `flag` the number.
    private static func writes(_ writing: Writing, data: String, flag: String, number: Int) -> [[String]] {
        let (other, another) = (HotNode.key("other", on: 3), HotNode.key("another", on: 4))
        let (first, second) = (["SET", data, "\(number)"], ["SET", flag, "\(number)"])
        return switch writing {
        case .set: [first, second]
        case .increments: [["INCR", data]]
        case .mset: [["MSET", data, "\(number)", other, "x"], ["MSET", flag, "\(number)", another, "x"]]
        case .msetnxThenSet: [["MSETNX", data, "0", other, "x"], first, second]
        case .rename: [["SET", other, "\(number)"], ["RENAME", other, data], second]
        case .transaction: [["MULTI"], first, ["EXEC"], ["MULTI"], second, ["EXEC"]]
        case .spreadTransaction: [["MULTI"], second, first, ["EXEC"]]
        case .script:
            [
                [
                    "EVAL", "for i = 1, 2 do redis.call('SET', KEYS[i], ARGV[1]) end", "2", flag, data,
                    "\(number)",
                ]
            ]
        }
    }

    /// Writes race with the making of copies and with readers on every core, while one core at a time falls behind. Whatever number
    /// anybody has seen in `data` or `flag`, a later read of `data` returns no smaller one.
    @Test(arguments: Writing.allCases, TestTier.isLong ? [UInt64](1...15) : [1, 4])
    func noReadIsStale(writing: Writing, seed: UInt64) throws {
        let node = try HotNode(seed: seed, isStrict: seed % 5 == 4)
        let (harness, owner) = (node.harness, Int(seed) % HotNode.cores)
        let (data, flag) = (HotNode.key("data", on: owner), HotNode.key("flag", on: owner + 2))
        let heater = harness.connect(core: (owner + 1) % HotNode.cores)
        #expect(harness.ask(heater, ["MSET", data, "0", flag, "0"]) == "+OK\r\n")
        try node.heat(data, by: heater)
        var writers = (0..<HotNode.cores).map { Client(harness.connect(core: $0)) }
        var readers = (0..<HotNode.cores).map { Client(harness.connect(core: $0)) }
        var (seen, stale, copyReads) = (0, 0, node.copyReads)
        for round in 1...20 {
            // Longer than any pause between two copies.
            harness.world.advance(byMillis: 1100)
            let (start, late) = (harness.world.random.below(40), harness.world.random.below(HotNode.cores))
            let lateTurns = max(0, start - harness.world.random.below(8))..<(start + 25)
            for turn in 0..<(start + 45) {
                for _ in 0..<(turn != start ? 0 : writing == .increments ? 3 : 1) {
                    let index = harness.world.random.below(writers.count)
                    guard writers[index].awaited == 0 else { continue }
                    writers[index].send(
                        Self.writes(writing, data: data, flag: flag, number: round) + [["GET", data]],
                        numbers: 1,
                        atLeast: writing == .increments ? seen + 1 : round)
                }
                harness.step(except: lateTurns.contains(turn) ? late : nil)
                for index in writers.indices { stale += writers[index].receive(seen: &seen) }
                for index in readers.indices {
                    stale += readers[index].receive(seen: &seen)
                    guard readers[index].awaited == 0 else { continue }
                    let count = harness.world.random.below(4)
                    let reads = count == 0 ? [["GET", flag]] : Array(repeating: ["GET", data], count: count)
                    readers[index].send(reads, numbers: reads.count, atLeast: count == 0 ? 0 : seen)
                }
            }
            #expect(harness.settle())
            for index in writers.indices { stale += writers[index].receive(seen: &seen) }
            for index in readers.indices { stale += readers[index].receive(seen: &seen) }
            let before = node.copyReads
            node.read(data, times: 60, by: heater)
            copyReads += node.copyReads - before
        }
        #expect(stale == 0)
        #expect(seen >= 20 && writers.allSatisfy { $0.awaited == 0 })
        #expect(node.copyReads > copyReads && node.copiesMade >= 5, "the racing readers met no copies")
        #expect(harness.leftOvers == [])
    }

    /// Lets all cores but one work until they rest.
    private func settle(_ harness: NodeHarness, except stalled: Int) {
        for _ in 0..<1000 where !harness.step(except: stalled) { return }
    }

    @Test func aCopyAnswersWithoutItsOwnerUntilAWriteIsOnItsWay() throws {
        let node = try HotNode(seed: 1)
        let (harness, data, flag) = (node.harness, HotNode.key("data", on: 1), HotNode.key("flag", on: 2))
        let (writer, reader) = (harness.connect(core: 3), harness.connect(core: 4))
        _ = harness.ask(writer, ["MSET", data, "old", flag, "old"])
        try node.heat(data, by: reader)
        func ask(_ key: String) -> String {
            reader.send(RequestText.bytes(["GET", key]))
            settle(harness, except: 1)
            return String(decoding: reader.read(), as: UTF8.self)
        }
        #expect(ask(data) == "$3\r\nold\r\n")
        writer.send([["SET", data, "new"], ["SET", flag, "new"]].flatMap(RequestText.bytes))
        settle(harness, except: 1)
        #expect(ask(flag) == "$3\r\nnew\r\n")
        #expect(ask(data) == "")
        #expect(harness.ask(reader) == "$3\r\nnew\r\n")
    }

    @Test func aReadDoesNotOvertakeItsConnectionsRequestsToTheOwner() throws {
        let node = try HotNode(seed: 2)
        let (harness, data, flag) = (node.harness, HotNode.key("data", on: 1), HotNode.key("flag", on: 1))
        let (writer, reader) = (harness.connect(core: 1), harness.connect(core: 4))
        _ = harness.ask(writer, ["MSET", data, "old", flag, "old"])
        try node.heat(data, by: reader)
        let before = node.copyReads
        #expect(harness.ask(reader, ["GET", flag], ["GET", data]) == "$3\r\nold\r\n$3\r\nold\r\n")
        #expect(node.copyReads == before)
        // A long pipeline finds its way back to the copy.
        reader.send(RequestText.bytes(["GET", flag]))
        node.read(data, times: 300, by: reader)
        #expect(node.copyReads - before >= 200)
    }

    @Test func copiesKeepAKeyHotAndGoWhenItCools() throws {
        let node = try HotNode(seed: 3)
        let (harness, data) = (node.harness, HotNode.key("data", on: 1))
        let reader = harness.connect(core: 2)
        _ = harness.ask(reader, ["SET", data, "v"])
        try node.heat(data, by: reader)
        let before = node.copyReads
        for _ in 0..<20 {
            node.read(data, times: 50, by: reader)
            harness.wait(millis: 200)
        }
        #expect(node.copyReads - before == 1000 && node.copiesMade == 1)
        #expect([":0\r\n", ":1\r\n"].contains(harness.ask(reader, ["OBJECT", "IDLETIME", data])))
        #expect(harness.sum { UInt64($0.caching.byteCount(with: $0.own.shard)) } > 0)
        harness.wait(millis: 6000)
        #expect(harness.sum { UInt64($0.caching.byteCount(with: $0.own.shard)) } == 0)
    }

    @Test func aCopyEndsWithItsKeysTime() throws {
        let node = try HotNode(seed: 4)
        let (harness, data) = (node.harness, HotNode.key("data", on: 1))
        let reader = harness.connect(core: 2)
        _ = harness.ask(reader, ["SET", data, "v", "PX", "10000"])
        try node.heat(data, by: reader)
        harness.world.advance(byMillis: 10_000)
        reader.send(RequestText.bytes(["GET", data]))
        settle(harness, except: 1)
        #expect(reader.read().isEmpty)
        #expect(harness.ask(reader) == "$-1\r\n")
    }
}
