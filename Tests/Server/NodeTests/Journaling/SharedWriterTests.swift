import Durability
import Reactor
import SimulatedIO
import Testing
import Wire

@testable import Configuration
@testable import Journal
@testable import Node
@testable import Persistence

/// Any core writes the AOF.
@Suite struct SharedWriterTests {
    private let disk = SimulatedDisk()

    private func start(_ seed: UInt64, _ policy: SyncPolicy, cores: Int = 4) throws -> NodeHarness {
        let harness = try NodeHarness(seed: seed, cores: cores, disk: disk) { tuning in
            tuning.log.isOn = true
            tuning.log.policy = policy
            // The harness replays records only.
            tuning.log.usesSnapshotBase = false
        }
        harness.startLog()
        harness.settle()
        return harness
    }

    private func settle(_ harness: NodeHarness, except core: Int) {
        for _ in 0..<20_000 where !harness.step(except: core) { return }
    }

    private func text(_ peer: SimulatedPeer) -> String { String(decoding: peer.read(), as: UTF8.self) }

    @Test(arguments: TestTier.seeds(12), [SyncPolicy.always, .everySecond])
    func writesAreAnsweredAndSyncedWhileTheFirstCoreIsStalled(seed: UInt64, policy: SyncPolicy) throws {
        let harness = try start(seed, policy)
        let peers = (1..<4).map { harness.connect(core: $0) }
        let keys = (1..<4).map { harness.tag(of: $0) + "n" }
        harness.settle()
        for round in 1...5 {
            for (peer, key) in zip(peers, keys) { peer.send(RequestText.bytes(["INCR", key])) }
            settle(harness, except: 0)
            #expect(peers.map(text) == Array(repeating: ":\(round)\r\n", count: 3))
            harness.world.advance(byMillis: 1100)
            settle(harness, except: 0)
        }
        var random = SimulatedRandom(seed: seed)
        disk.crash(&random)
        let again = try start(seed, policy)
        #expect(
            again.ask(again.connect(core: 0), ["MGET"] + keys)
                == "*3\r\n" + String(repeating: "$1\r\n5\r\n", count: 3))
    }

    /// The first core takes the writer back while other cores have writes and syncs under way.
    @Test(arguments: TestTier.seeds(40), [false, true])
    func nothingAcknowledgedIsLostWhileTheWriterChangesHands(seed: UInt64, commitsByWrite: Bool) throws {
        var random = SimulatedRandom(seed: seed)
        let harness = try NodeHarness(seed: seed, cores: 4, disk: disk) { tuning in
            (tuning.log.isOn, tuning.log.policy, tuning.log.usesSnapshotBase) = (true, .always, false)
        }
        harness.node.aof.commitsByWrite.store(commitsByWrite, ordering: .relaxed)
        harness.startLog()
        harness.settle()
        let (peers, admin) = ((0..<4).map { harness.connect(core: $0) }, harness.connect(core: 2))
        var acknowledged = [0, 0, 0, 0]
        (disk.faults.syncMillis, disk.faults.writeMillis) = (Int(seed % 3), Int(seed % 2))
        for _ in 0..<40 {
            for (number, peer) in peers.enumerated() where random.once(in: 2) {
                peer.send(commands: "INCR n\(number)")
            }
            if random.once(in: 6) {
                admin.send(commands: ["WAITAOF 1 0 0", "CONFIG RESETSTAT", "BGREWRITEAOF"][random.below(3)])
            }
            for _ in 0..<random.below(30) { harness.step() }
            harness.world.advance(byMillis: 1)
            for (number, peer) in peers.enumerated() {
                acknowledged[number] += peer.read().count { $0 == 10 }
            }
        }
        disk.crash(&random)
        (disk.faults.syncMillis, disk.faults.writeMillis) = (0, 0)
        let again = try start(seed, .always)
        let peer = again.connect(core: 0)
        for number in 0..<4 {
            let found = again.ask(peer, ["INCRBY", "n\(number)", "0"]).dropFirst().dropLast()
            #expect(Int(found) ?? -1 >= acknowledged[number])
        }
        #expect(acknowledged != [0, 0, 0, 0])
    }

    @Test func repliesAndWaitAOFWaitForARangeThatAnotherCoreHasNotFilled() throws {
        let harness = try start(1, .everySecond)
        let (writer, waiter) = (harness.connect(core: 1), harness.connect(core: 2))
        let ping = RequestText.bytes(["PING"])
        let range = harness.node.journal.reserve(ping.count, for: .replicas, databases: nil)
        #expect(harness.ask(writer, ["SET", "a", "1"]) == "")
        #expect(harness.ask(waiter, ["WAITAOF", "1", "0", "0"]) == "")
        #expect(harness.settle(), "no core spins")
        harness.node.journal.commit(ping.span.raw, to: range)
        // The rest of the turn of the core that has filled it.
        harness.turn(core: 3)
        #expect(harness.ask(writer) == "+OK\r\n" && harness.ask(waiter) == "*2\r\n:1\r\n:0\r\n")
        var random = SimulatedRandom(seed: 1)
        disk.crash(&random)
        let again = try start(1, .everySecond)
        #expect(again.ask(again.connect(core: 0), ["EXISTS", "a"]) == ":1\r\n")
    }

    @Test func aCoreThatFindsTheWriterTakenSleepsUntilItsWriteIsDone() throws {
        let harness = try start(1, .everySecond)
        let peer = harness.connect(core: 1)
        harness.node.aof.writer.isTaken.store(true, ordering: .relaxed)
        #expect(harness.ask(peer, ["SET", "a", "1"]) == "")
        #expect(harness.settle(), "no core spins")
        harness.node.aof.writer.isTaken.store(false, ordering: .relaxed)
        harness.turn(core: 3)
        #expect(harness.ask(peer) == "+OK\r\n")
    }

    @Test func aFullDiskThatAnotherCoreMeetsRefusesWritesEverywhere() throws {
        let harness = try start(5, .everySecond)
        let (peer, other) = (harness.connect(core: 2), harness.connect(core: 1))
        let key = harness.tag(of: 2) + "k"
        #expect(harness.ask(peer, ["SET", key, "1"]) == "+OK\r\n")
        disk.faults.bytesFree = 10
        // More than is preallocated.
        #expect(harness.ask(peer, ["SET", key, String(repeating: "x", count: 300_000)]) == "")
        #expect(harness.ask(other, ["SET", "c", "3"]).hasPrefix("-MISCONF"))
        disk.faults.bytesFree = nil
        harness.wait(millis: 1000)
        #expect(harness.ask(peer) == "+OK\r\n" && harness.ask(other, ["SET", "c", "3"]) == "+OK\r\n")
    }
}
