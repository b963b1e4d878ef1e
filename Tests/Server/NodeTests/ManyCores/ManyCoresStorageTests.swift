import Configuration
import Keyspace
import MemoryBudget
import Reactor
import SimulatedIO
import Testing

@testable import Node
@testable import Persistence

/// Eviction, the AOF and snapshots on nodes of 2 to 128 cores.
@Suite struct ManyCoresStorageTests {
    private func used(_ harness: NodeHarness) -> Int { Int(harness.sum { UInt64($0.own.shard.usedBytes) }) }

    /// A node that has room for so many bytes of keys, and its limit.
    private func limited(_ cores: Int, _ seed: UInt64, _ policy: EvictionPolicy, room: Int) throws -> (
        NodeHarness, limit: Int
    ) {
        let harness = try NodeHarness(seed: seed, cores: cores, bufferSize: 16 << 10, cutsStreams: false)
        // A shard sets up its table with its first key.
        let request = ["MSET"] + (0..<cores).flatMap { [harness.tag(of: $0), "v"] }
        #expect(harness.ask(harness.connect(core: 0), request) == "+OK\r\n")
        let limit = used(harness) + room
        for core in 0..<cores {
            var tuning = harness.cores[core].state.base.tuning
            (tuning.maxMemory, tuning.eviction) = (limit, EvictionRules(policy: policy))
            harness.retune(core, tuning)
        }
        harness.settle()
        return (harness, limit)
    }

    /// Writes 64,000 bytes on each of these cores. Returns the replies.
    private func write(_ harness: NodeHarness, on writers: [(peer: SimulatedPeer, tag: String)], round: Int)
        -> [String]
    {
        for (peer, tag) in writers {
            for number in 0..<8 {
                peer.send(RequestText.bytes(["SETRANGE", "\(tag)\(round):\(number)", "7999", "x"]))
            }
        }
        for _ in 0..<100 {
            harness.settle()
            if writers.allSatisfy({ $0.peer.lines.count == 8 }) { break }
            harness.world.advance(byMillis: 1)
        }
        defer { for (peer, _) in writers { _ = peer.read() } }
        return writers.flatMap(\.peer.lines)
    }

    private func writers(_ harness: NodeHarness, on cores: [Int]) -> [(peer: SimulatedPeer, tag: String)] {
        cores.map { (harness.connect(core: $0), harness.tag(of: $0)) }
    }

    /// The last core fills the node and then sleeps. Writes on another core must take its memory.
    @Test(arguments: ManyCores.sizes, ManyCores.seeds)
    func anIdleCoreEvictsForABusyOne(cores: Int, seed: UInt64) throws {
        let room = 4 << 20
        let (harness, limit) = try limited(cores, seed, .allKeysLRU, room: room)
        var shares: [Int] = []
        for core in [cores - 1, cores / 2 - 1] {
            let writers = writers(harness, on: [core])
            for round in 0..<80 {
                #expect(write(harness, on: writers, round: round) == Array(repeating: ":8000", count: 8))
                #expect(used(harness) <= limit + limit / 64)
            }
            shares.append(harness.cores[cores - 1].state.own.shard.keyCount)
        }
        #expect(shares[0] > room / 8000 / 2, "one shard may have most of the memory")
        #expect(shares[1] < shares[0] * 2 / 3, "\(shares)")
        #expect(harness.leftOvers == [])
    }

    /// Cores add to the totals in steps, and still none refuses early or accepts late.
    @Test(arguments: ManyCores.sizes, ManyCores.seeds)
    func withoutEvictionAllCoresStopAtTheLimit(cores: Int, seed: UInt64) throws {
        let (harness, limit) = try limited(cores, seed, .noEviction, room: 2 << 20)
        let writers = writers(harness, on: Set([0, cores / 3, cores / 2, cores - 1]).sorted())
        var round = 0
        while round < 100, !write(harness, on: writers, round: round).allSatisfy({ $0.hasPrefix("-OOM") }) {
            round += 1
        }
        #expect(round < 100)
        #expect(harness.node.usedBytes > limit)
        // The last write that is let in may cross the limit.
        #expect(used(harness) <= limit + Thresholds(limit).unpublished + (16 << 10))
        #expect(harness.ask(writers[0].peer, ["FLUSHALL", "SYNC"]) == "+OK\r\n")
        harness.world.advance(byMillis: 1)
        harness.settle()
        #expect(write(harness, on: writers, round: 0).allSatisfy { $0 == ":8000" })
    }

    private func nodeWithAOF(_ cores: Int, _ seed: UInt64, on disk: SimulatedDisk) throws -> NodeHarness {
        let harness = try NodeHarness(seed: seed, cores: cores, disk: disk) {
            ($0.log.isOn, $0.log.policy, $0.log.rewritePercentage) = (true, .always, 0)
        }
        harness.startLog()
        #expect(harness.settle(turns: 200_000))
        return harness
    }

    /// Cores sleep with held replies and are woken by the sync alone, long before their next round. No reply, to a
    /// write or a read, shows what a power cut takes back.
    @Test(arguments: ManyCores.sizes, ManyCores.seeds)
    func whatWasShownSurvivesAPowerCut(cores: Int, seed: UInt64) throws {
        let disk = SimulatedDisk()
        let harness = try nodeWithAOF(cores, seed, on: disk)
        disk.faults.syncMillis = 10
        let keys = (0..<8).map { "counter:\($0)" }
        let writers = keys.indices.map { harness.connect(client: $0) }
        let readers = keys.indices.map { harness.connect(client: $0 + keys.count) }
        let rounds = ManyCores.count(18, on: cores)
        for round in 1...rounds + 1 {
            for (key, peer) in zip(keys, writers) { peer.send(RequestText.bytes(["INCR", key])) }
            harness.settle()
            for (key, peer) in zip(keys, readers) { peer.send(RequestText.bytes(["GET", key])) }
            harness.settle()
            #expect((writers + readers).allSatisfy { $0.arrived.isEmpty }, "a reply came before the sync")
            if round > rounds { break }
            for _ in 0..<4 {
                harness.world.advance(byMillis: 10)
                harness.settle()
            }
            #expect(writers.allSatisfy { $0.lines == [":\(round)"] })
            #expect(readers.allSatisfy { $0.lines.last == "\(round)" })
            for peer in writers + readers { _ = peer.read() }
        }
        disk.crash(&harness.world.random)
        disk.faults.syncMillis = 0
        let again = try nodeWithAOF(cores, seed, on: disk)
        let values = again.ask(again.connect(client: 0), ["MGET"] + keys).split(separator: "\r\n")
        let found = values.compactMap { Int($0) }
        #expect(found.count == keys.count && found.allSatisfy((rounds...rounds + 1).contains), "\(values)")
    }

    /// The file holds what was written before BGSAVE was answered, and nothing later.
    @Test(arguments: ManyCores.sizes, ManyCores.seeds)
    func aSnapshotIsOnePointInTime(cores: Int, seed: UInt64) throws {
        let disk = SimulatedDisk()
        try disk.makeFolder(workingFolder())
        let harness = try NodeHarness(seed: seed, cores: cores, disk: disk) { $0.allowsDebug = .yes }
        let peer = harness.connect(client: 0)
        let keys = (0..<cores).map(harness.tag(of:))
        #expect(harness.ask(peer, ["MSET"] + keys.flatMap { [$0, "old"] }) == "+OK\r\n")
        disk.faults.writeMillis = 10
        peer.send(RequestText.bytes(["BGSAVE"]))
        #expect(harness.run { !peer.arrived.isEmpty })
        peer.send(RequestText.bytes(["MSET", "later", "new"] + keys.flatMap { [$0, "new"] }))
        #expect(harness.run { harness.node.persistence.saves.load(ordering: .relaxed) == 1 })
        #expect(harness.ask(peer) == "+Background saving started\r\n+OK\r\n")
        // The simulated disk knows no working directory.
        try disk.link("\(workingFolder())/dump.rdb", to: "dump.rdb")
        peer.send(RequestText.bytes(["DEBUG", "RELOAD", "NOSAVE"]))
        #expect(harness.run { !peer.arrived.isEmpty })
        let expected = "+OK\r\n*\(cores + 1)\r\n$-1\r\n" + String(repeating: "$3\r\nold\r\n", count: cores)
        #expect(harness.ask(peer, ["MGET", "later"] + keys) == expected)
        #expect(harness.leftOvers == [])
    }
}
