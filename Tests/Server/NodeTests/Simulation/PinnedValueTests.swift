import Reactor
import Testing

@testable import Node

/// Large values that are sent from their shard. The simulated ring traps if their bytes change during a send.
@Suite struct PinnedValueTests {
    private static let old = String(repeating: "a", count: 70_000)
    private static let new = String(repeating: "b", count: 70_000)

    private func writes(to key: String) -> [[[String]]] {
        [
            [["SET", key, Self.new]], [["SETRANGE", key, "5", "x"]], [["APPEND", key, "x"]],
            [["SETBIT", key, "7", "0"]], [["BITFIELD", key, "SET", "u8", "0", "1"]], [["DEL", key]],
            [["PEXPIREAT", key, "1"]], [["FLUSHALL"]], [["MOVE", key, "1"], ["FLUSHALL"]],
            [["RENAME", key, key + String(repeating: "k", count: 300)]],
        ]
    }

    /// Each without its key.
    private static let reads = [
        ["GET"], ["GETS"], ["LEASE.GET", "1000"], ["LEASE.GET", "1000", "WAIT", "1000"],
    ]

    @Test(arguments: [0, 1], reads) func aSlowReaderGetsTheValueAsItWas(owner: Int, read: [String]) throws {
        let harness = try NodeHarness(seed: 1, cores: 2, bufferSize: 1 << 15, cutsStreams: false)
        let (writer, key) = (harness.connect(core: 1), harness.tag(of: owner))
        let request = [read[0], key] + read.dropFirst()
        for (round, commands) in writes(to: key).enumerated() {
            #expect(harness.ask(writer, ["SET", key, Self.old]) == "+OK\r\n")
            // A transaction copies the value.
            let copied = harness.ask(writer, ["MULTI"], request, ["EXEC"]).utf8.dropFirst(
                "+OK\r\n+QUEUED\r\n*1\r\n".utf8.count)
            #expect(copied.count > 70_000)
            let reader = harness.connect(core: 0)
            reader.window = 100
            reader.send(RequestText.bytes(request) + RequestText.bytes(["PING"]))
            harness.settle()
            let pinnedBytes = harness.cores[owner].state.own.shard.pinnedBytes
            #expect(pinnedBytes > 0)
            for command in commands { #expect(!harness.ask(writer, command).hasPrefix("-"), "\(command[0])") }
            // It would take the block if that were free.
            #expect(
                harness.ask(writer, ["SET", key + "other", Self.new], ["DEL", key + "other"])
                    == "+OK\r\n:1\r\n")
            let faults = harness.cores[owner].state.own.shard.checkInvariants()
            #expect(faults == [])
            reader.window = .max
            harness.settle()
            let isWhole = reader.read() == Array(copied) + Array("+PONG\r\n".utf8)
            #expect(isWhole, "round \(round)")
            #expect(harness.leftOvers == [])
        }
    }

    /// By the cores of the keys. Core 0 has the connection.
    @Test(arguments: [[0, 0], [1, 1], [0, 1, 2, 1]], [false, true])
    func anMGETLendsEachValueAlsoBehindAnotherReply(owners: [Int], isBehind: Bool) throws {
        let harness = try NodeHarness(seed: 1, cores: 3, bufferSize: 1 << 15, cutsStreams: false)
        let (writer, reader) = (harness.connect(core: 1), harness.connect(core: 0))
        let keys = owners.indices.map { harness.tag(of: owners[$0]) + "\($0)" }
        var expected = (isBehind ? "$-1\r\n" : "") + "*\(2 * keys.count)\r\n"
        for key in keys {
            #expect(harness.ask(writer, ["SET", key, Self.old + key]) == "+OK\r\n")
            expected += "$\(Self.old.count + key.count)\r\n\(Self.old + key)\r\n$-1\r\n"
        }
        reader.window = 100
        let read = ["MGET"] + keys.flatMap { [$0, $0 + "none"] }
        reader.send(
            ((isBehind ? [["GET", harness.tag(of: 2)]] : []) + [read, ["PING"]]).flatMap(RequestText.bytes))
        for _ in 0..<20 { harness.step(except: 2) }
        harness.settle()
        #expect(harness.sum { UInt64($0.own.shard.pinnedBytes) } >= UInt64(keys.count * Self.old.count))
        #expect(harness.sum { UInt64($0.own.shard.orphanedPinnedBytes) } == 0)
        for key in keys { #expect(harness.ask(writer, ["SET", key, Self.new]) == "+OK\r\n") }
        #expect(
            harness.sum { UInt64($0.own.shard.orphanedPinnedBytes) }
                == harness.sum { UInt64($0.own.shard.pinnedBytes) })
        reader.window = .max
        harness.settle()
        let isWhole = reader.read() == Array((expected + "+PONG\r\n").utf8)
        #expect(isWhole && harness.leftOvers == [])
        #expect(harness.sum { UInt64($0.own.shard.orphanedPinnedBytes) } == 0)
    }

    @Test(arguments: 1...UInt64(6)) func aClientThatLeavesEndsItsLoans(seed: UInt64) throws {
        let harness = try NodeHarness(seed: seed, cores: 3, bufferSize: 1 << 15, cutsStreams: false)
        let (writer, keys) = (harness.connect(core: 1), (0..<3).map { harness.tag(of: $0) })
        for key in keys { #expect(harness.ask(writer, ["SET", key, Self.old]) == "+OK\r\n") }
        let reader = harness.connect(core: 0)
        reader.window = 100
        for _ in 0..<6 {
            let read = Self.reads[harness.world.random.below(Self.reads.count)]
            reader.send(RequestText.bytes([read[0], keys[harness.world.random.below(3)]] + read.dropFirst()))
            if harness.world.random.below(2) == 0 { reader.send(RequestText.bytes(["MGET"] + keys)) }
        }
        for _ in 0..<2 * seed { harness.step() }
        reader.reset()
        harness.settle()
        #expect(harness.leftOvers == [])
    }
}
