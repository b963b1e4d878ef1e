import Reactor
import SimulatedIO
import Testing

@testable import Node
@testable import Persistence

/// A command over several cores of which one has no room: nothing of it stays anywhere, and nobody has seen any of it.
@Suite struct FullShardTests {
    /// Two keys of the first core, then one of the second, whose shard is nearly full.
    private static let (first, second, full) = ("key:0", "{key:0}b", "key:1")
    private static let large = String(repeating: "x", count: 2_500_000)

    /// Two cores of 4 MiB each; the second one holds a large value.
    private func node(_ seed: UInt64, disk: SimulatedDisk = SimulatedDisk(), log: Bool = false) throws
        -> NodeHarness
    {
        let harness = try NodeHarness(
            seed: seed, cores: 2, bufferSize: 1 << 16, cutsStreams: false, arenaBytes: 4 << 20, disk: disk
        ) { $0.log.isOn = log }
        if log { harness.startLog() }
        harness.settle()
        let peer = harness.connect(core: 0)
        #expect(harness.ask(peer, ["SET", "{\(Self.full)}fill", Self.large]) == "+OK\r\n")
        return harness
    }

    @Test(arguments: TestTier.seeds(10), [false, true])
    func msetStoresAllOrNothing(seed: UInt64, hasLog: Bool) throws {
        let harness = try node(seed, log: hasLog)
        let (peer, reader) = (harness.connect(core: 0), harness.connect(core: 1))
        #expect(harness.ask(peer, ["SET", Self.first, "old", "PXAT", "99999999999999"]) == "+OK\r\n")
        #expect(harness.ask(peer, ["SET", Self.full, "old"]) == "+OK\r\n")
        peer.send(
            RequestText.bytes(
                ["MSET", Self.first, "new", Self.second, "new", Self.first, "newer", Self.full, Self.large]))
        for _ in 0..<40 {
            reader.send(RequestText.bytes(["MGET", Self.first, Self.full]))
            reader.send(RequestText.bytes(["GET", Self.first]))
            harness.step()
        }
        harness.settle()
        #expect(String(decoding: peer.read(), as: UTF8.self).hasPrefix("-OOM no room in the shard"))
        #expect(!String(decoding: reader.read(), as: UTF8.self).contains("new"), "seen though taken back")
        #expect(harness.ask(peer, ["PEXPIRETIME", Self.first]) == ":99999999999999\r\n")
        #expect(harness.ask(peer, ["EXISTS", Self.second]) == ":0\r\n")
        #expect(harness.ask(peer, ["MSET", Self.first, "5", Self.full, "6"]) == "+OK\r\n")
        #expect(harness.ask(peer, ["MGET", Self.first, Self.full]) == "*2\r\n$1\r\n5\r\n$1\r\n6\r\n")
        for core in 0..<2 { #expect(harness.cores[core].state.own.shard.checkInvariants() == []) }
        #expect(harness.leftOvers == [])
    }

    /// Small MSETs share a run. One of them finds the shard full, after the others have stored on the same key.
    @Test(arguments: TestTier.seeds(4), [false, true])
    func clientsThatShareAStepDoNotShareARefusal(seed: UInt64, isMixed: Bool) throws {
        let harness = try node(seed)
        let peers = (0..<3).map { _ in harness.connect(core: 0) }
        let (value, third) = (String(repeating: "y", count: 7000), "{key:0}c")
        _ = harness.ask(
            peers[0], ["MSET", Self.full, "0", "{key:1}a", "0", "{key:1}b", "0"], ["DEL", "{key:1}b"])
        let last = (0...).first { harness.ask(peers[0], ["SET", "{key:1}\($0)", value]) != "+OK\r\n" }
        #expect(last ?? 0 > 0)
        peers[0].send(RequestText.bytes(["MSET", Self.first, "1", Self.full, "1"]))
        peers[1].send(RequestText.bytes(["MSET", Self.first, "2", Self.second, "2", "{key:1}new", value]))
        peers[2].send(RequestText.bytes(["MSET", third, "3", "{key:1}a", "3"]))
        if isMixed { peers[2].send(RequestText.bytes(["GET", third])) }
        harness.settle()
        #expect(peers.map { $0.lines.first?.prefix(4) } == ["+OK", "-OOM", "+OK"])
        peers[0].send(RequestText.bytes(["MGET", Self.first, Self.second, third, Self.full]))
        harness.settle()
        #expect(peers[0].lines.dropFirst() == ["*4", "$1", "1", "$-1", "$1", "3", "$1", "1"])
        for core in 0..<2 { #expect(harness.cores[core].state.own.shard.checkInvariants() == []) }
        #expect(harness.leftOvers == [])
    }

    /// Also where the commands of a transaction come right behind it.
    @Test(arguments: TestTier.seeds(10), [false, true])
    func whatIsTakenBackIsInNoLog(seed: UInt64, inTransaction: Bool) throws {
        let disk = SimulatedDisk()
        let harness = try node(seed, disk: disk, log: true)
        let peer = harness.connect(core: 0)
        var requests = [
            ["MSET", Self.first, "new", Self.full, Self.large], ["APPEND", Self.first, "!"],
            ["MSET", Self.second, "kept", Self.full, "kept"],
        ]
        if inTransaction { requests = [["MULTI"]] + requests + [["EXEC"]] }
        for request in requests { peer.send(RequestText.bytes(request)) }
        harness.settle()
        harness.wait(millis: 2000)
        #expect(String(decoding: peer.read(), as: UTF8.self).hasSuffix(":1\r\n+OK\r\n"))
        var logs = ""
        for file in try disk.list(harness.node.aof.folder.path) where file.name.hasSuffix(".aof") {
            let path = harness.node.aof.folder.path + "/" + file.name
            logs += String(decoding: try disk.read(path, from: 0, count: try disk.size(path)), as: UTF8.self)
        }
        #expect(logs.contains("kept") && !logs.contains("new"))
    }
}
