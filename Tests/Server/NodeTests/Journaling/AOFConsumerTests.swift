import Durability
import Hooks
import Journal
import Reactor
import SimulatedIO
import TestSupport
import Testing
import Wire

@testable import Configuration
@testable import Node
@testable import NodeControl
@testable import Persistence

/// The AOF as the journal's consumer: one file for all cores.
@Suite struct AOFConsumerTests {
    private let disk = SimulatedDisk()

    private func start(_ seed: UInt64, _ policy: SyncPolicy, cores: Int = 2) throws -> NodeHarness {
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

    @Test(arguments: JournalStreamTests.seeds, [SyncPolicy.always, .everySecond])
    func aCrossCoreWriteIsWholeOrAbsentAfterAPowerCut(seed: UInt64, policy: SyncPolicy) throws {
        var random = SimulatedRandom(seed: seed)
        let cores = 2 + random.below(3)
        let harness = try start(seed, policy, cores: cores)
        let peers = (0..<5).map { harness.connect(core: $0 % cores) }
        #expect(
            harness.ask(peers[0], ["SET", "{a}3", "x"], ["WAITAOF", "1", "0", "0"])
                == "+OK\r\n*2\r\n:1\r\n:0\r\n")
        disk.faults.syncMillis = 5
        for round in 0..<10 {
            peers[0].send(commands: "MSET {a}0 \(round) {b}0 \(round)")
            peers[1].send(commands: "MULTI, INCR {a}1, INCR {b}1, EXEC")
            peers[2].send(commands: "MULTI, INCR {a}2, SELECT 0, INCR {b}2, EXEC")
            peers[3].send(commands: round % 2 == 0 ? "RENAME {a}3 {b}3" : "RENAME {b}3 {a}3")
            if random.once(in: 8) { peers[4].send(commands: "BGREWRITEAOF") }
            for _ in 0..<random.below(40) { harness.step() }
            harness.world.advance(byMillis: 150)
        }
        disk.crash(&random)
        disk.faults.syncMillis = 0
        let again = try start(seed, policy, cores: 1 + random.below(4))
        let peer = again.connect(core: 0)
        for pair in 0..<3 {
            #expect(again.ask(peer, ["GET", "{a}\(pair)"]) == again.ask(peer, ["GET", "{b}\(pair)"]))
        }
        #expect(again.ask(peer, ["EXISTS", "{a}3", "{b}3"]) == ":1\r\n")
    }

    /// The clock stands still, so a lost wake-up is a missing reply.
    @Test(arguments: SyncPolicy.allCases)
    func everyCoreIsWokenForItsReplies(policy: SyncPolicy) throws {
        let harness = try start(1, policy, cores: 4)
        let ping = RequestText.bytes(["PING"])
        for core in 0..<4 {
            let peer = harness.connect(core: core)
            for key in ["a", "b", "c", "d"] {
                #expect(harness.ask(peer, ["INCR", key]) == ":\(core + 1)\r\n")
                // No reply waits for what is not meant for the AOF.
                harness.node.journal.append(ping.span.raw, for: .replicas)
                #expect(harness.ask(peer, ["STRLEN", key]) == ":1\r\n")
            }
        }
    }

    @Test func underAlwaysAReadOnAnotherCoreWaitsForTheWriteItShows() throws {
        let harness = try start(1, .always, cores: 3)
        let (writer, reader) = (harness.connect(core: 2), harness.connect(core: 1))
        disk.faults.syncMillis = 100
        #expect(harness.ask(writer, ["INCR", "a"]) == "")
        #expect(harness.ask(reader, ["EXISTS", "a"]) == "")
        harness.wait(millis: 200)
        #expect(harness.ask(writer) == ":1\r\n" && harness.ask(reader) == ":1\r\n")
    }

    @Test func writesWaitWhileTheCoreWithTheWriterIsStalled() throws {
        let harness = try start(1, .everySecond)
        var tuning = harness.cores[1].state.base.tuning
        tuning.log.backlogBytesMax = 1000
        harness.retune(1, tuning)
        // The first core takes the writer back to apply settings.
        harness.retune(0, harness.cores[0].state.base.tuning)
        let peer = harness.connect(core: 1)
        for _ in 0..<200 {
            peer.send(commands: "SET a 1")
            harness.world.advance(byMillis: 1)
            for _ in 0..<3 { harness.turn(core: 1) }
        }
        let journal = harness.node.journal
        #expect((1000..<2000).contains(journal.end - (journal.slowestPosition ?? 0)) && peer.read().isEmpty)
        harness.wait(millis: 500)
        #expect(harness.ask(peer) == String(repeating: "+OK\r\n", count: 200))
    }

    /// At any moment of a rewrite.
    @Test(arguments: 0..<40)
    func theAOFBeginsAnewAfterAFullSync(turns: Int) throws {
        let seed = UInt64(turns + 1)
        let harness = try start(seed, .always)
        let peer = harness.connect(core: 1)
        #expect(harness.ask(peer, ["MSET", "a", "1", "b", "1"]) == "+OK\r\n")
        harness.connect(core: turns % 2).send(commands: "BGREWRITEAOF")
        for _ in 0..<turns { harness.step() }
        harness.beginStep { state in
            state.stopAOFForFullSync()
            state.base.conditions.insert(.loading)
            state.own.shard.empty()
        }
        harness.wait(millis: 1500)
        #expect(harness.sum { $0.aof.writer.isOn || $0.own.feedsAOF ? 1 : 0 } == 0)
        harness.beginStep { $0.base.conditions.remove(.loading) }
        harness.wait(millis: 200)
        #expect(harness.ask(peer, ["SET", "c", "1"]) == "+OK\r\n")
        var random = SimulatedRandom(seed: seed)
        disk.crash(&random)
        let again = try start(seed, .always)
        #expect(again.ask(again.connect(core: 0), ["KEYS", "*"]) == "*1\r\n$1\r\nc\r\n")
    }
}
