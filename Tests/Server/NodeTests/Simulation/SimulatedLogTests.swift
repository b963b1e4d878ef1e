import Durability
import Glibc
import Reactor
import SimulatedIO
import TestSupport
import Testing

@testable import Node
@testable import Persistence

/// Crashes of a simulated machine: what was acknowledged under `always` is there afterwards.
@Suite struct SimulatedLogTests {
    private func node(
        _ seed: UInt64, on disk: SimulatedDisk, _ policy: SyncPolicy, commitsByWrite: Bool = false,
        backlogBytesMax: Int = 64 << 20, cores: Int = 2
    ) throws -> NodeHarness {
        let harness = try NodeHarness(seed: seed, cores: cores, disk: disk) { tuning in
            tuning.log.isOn = true
            tuning.log.policy = policy
            tuning.log.rewritePercentage = 0
            tuning.log.backlogBytesMax = backlogBytesMax
        }
        harness.node.aof.commitsByWrite.store(commitsByWrite, ordering: .relaxed)
        harness.startLog()
        harness.settle()
        return harness
    }

    /// Numbers that the ledger's keys must have at least, and at most, after the crash.
    private struct Bounds {
        var acknowledged: [String: Int] = [:]
        var sent: [String: Int] = [:]
    }

    /// Writes until the machine stops in the middle of things.
    private func write(_ harness: NodeHarness, _ bounds: inout Bounds, seed: UInt64) {
        var random = SimulatedRandom(seed: seed)
        let peers = (0..<3).map { harness.connect(core: $0 % 2) }
        var asked: [[String]] = [[], [], []]
        for _ in 0..<40 {
            for (number, peer) in peers.enumerated() {
                for _ in 0..<random.below(3) {
                    let key = "k\(number)-\(random.below(6))"
                    bounds.sent[key, default: 0] += 1
                    asked[number].append(key)
                    peer.send(RequestText.bytes(["INCR", key]))
                }
            }
            for _ in 0..<random.below(30) { harness.step() }
            if random.once(in: 10) { harness.world.advance(byMillis: 20) }
            for (number, peer) in peers.enumerated() {
                let replies = String(decoding: peer.read(), as: UTF8.self).split(separator: "\r\n")
                for reply in replies {
                    let key = asked[number].removeFirst()
                    if reply.hasPrefix(":"), let value = Int(reply.dropFirst()) {
                        bounds.acknowledged[key] = value
                    }
                }
            }
        }
    }

    @Test(arguments: TestTier.seeds(30), [false, true])
    func nothingAcknowledgedIsLostInAPowerCut(seed: UInt64, commitsByWrite: Bool) throws {
        let disk = SimulatedDisk()
        var bounds = Bounds()
        disk.faults.syncMillis = Int(seed % 4) * 10
        for life in 0..<3 as Range<UInt64> {
            let harness = try node(
                seed &* 10 &+ life, on: disk, .always, commitsByWrite: commitsByWrite)
            let peer = harness.connect(core: 0)
            for (key, least) in bounds.acknowledged {
                let reply = harness.ask(peer, ["GET", key])
                let found = Int(reply.split(separator: "\r\n").last ?? "") ?? 0
                #expect(found >= least, "life \(life): \(key) lost acknowledged writes")
                #expect(found <= bounds.sent[key, default: 0])
            }
            write(harness, &bounds, seed: seed &+ life)
            var random = SimulatedRandom(seed: seed &* 7 &+ life)
            disk.crash(&random)
            // What was sent and not acknowledged may be there or not.
        }
        #expect(!bounds.acknowledged.isEmpty)
    }

    /// Some calls take several steps on each core, which may all have something to wait for.
    @Test(arguments: TestTier.seeds(100))
    func whatSeveralCoresHaveAcknowledgedTogetherSurvivesAPowerCut(seed: UInt64) throws {
        let disk = SimulatedDisk()
        disk.faults.syncMillis = 10
        var random = SimulatedRandom(seed: seed)
        let harness = try node(seed, on: disk, .always)
        let others = (0..<4).map { harness.connect(core: $0 % 2) }
        let peer = harness.connect(core: Int(seed % 2))
        var acknowledged = 0
        for round in 0..<20 {
            for (number, other) in others.enumerated() {
                other.send(RequestText.bytes(["INCR", "n\(number)"]))
            }
            for _ in 0..<random.below(12) { harness.step() }
            let names = (0..<4).map { "\(round):\($0)" }
            if round % 2 == 0 {
                peer.send(RequestText.bytes(["MSETNX"] + names.flatMap { [$0, "1"] }))
            } else {
                for request in [["WATCH"] + names, ["MULTI"]] + names.map({ ["SET", $0, "1"] }) + [["EXEC"]] {
                    peer.send(RequestText.bytes(request))
                }
            }
            let end = round % 2 == 0 ? ":1\r\n" : "*4" + String(repeating: "\r\n+OK", count: 4) + "\r\n"
            var reply = ""
            for _ in 0..<(round == 19 ? random.below(40) : 2_000) where !reply.hasSuffix(end) {
                if !harness.step() || random.once(in: 4) { harness.world.advance(byMillis: 1) }
                reply += String(decoding: peer.read(), as: UTF8.self)
            }
            if reply.hasSuffix(end) { acknowledged = round + 1 }
            if random.once(in: 12) { break }
        }
        disk.crash(&random)
        #expect(acknowledged > 0)
        let again = try node(seed, on: disk, .always)
        let names = (0..<acknowledged).flatMap { round in (0..<4).map { "\(round):\($0)" } }
        #expect(again.ask(again.connect(core: 0), ["EXISTS"] + names) == ":\(names.count)\r\n")
    }

    /// A client that writes without waiting for replies does not fill the memory while the disk stands still.
    @Test func whatTheDiskDoesNotTakeIsBounded() throws {
        let disk = SimulatedDisk()
        let harness = try node(1, on: disk, .everySecond, backlogBytesMax: 10_000)
        let peer = harness.connect(core: 0)
        // A sync that lasts: what is written meanwhile goes through the ring, and lasts too.
        (disk.faults.writeMillis, disk.faults.syncMillis) = (60_000, 60_000)
        _ = harness.ask(peer, ["SET", "k", "v"])
        harness.wait(millis: 1500)
        var backlogMost = 0
        for _ in 0..<300 {
            peer.send(RequestText.bytes(["SET", "k", String(repeating: "v", count: 100)]))
            harness.world.advance(byMillis: 2)
            harness.settle()
            let backlog = harness.sum { UInt64($0.aof.writer.pending.count + $0.aof.writer.inFlight.count) }
            backlogMost = max(backlogMost, Int(backlog))
        }
        #expect((10_000..<12_000).contains(backlogMost))
        #expect(harness.node.aof.status.isBacklogged.load(ordering: .relaxed) == true)
        (disk.faults.writeMillis, disk.faults.syncMillis) = (0, 0)
        harness.wait(millis: 130_000)
        #expect(String(decoding: peer.read(), as: UTF8.self) == String(repeating: "+OK\r\n", count: 300))
        #expect(harness.node.aof.status.isBacklogged.load(ordering: .relaxed) == false)
    }

    /// A value that moves between cores is written by one and removed by the other. Also when the same files are replayed once more.
    @Test(arguments: TestTier.seeds(100), [false, true])
    func aKeyThatIsRenamedSurvivesAPowerCutUnderOneOfItsNames(seed: UInt64, usesNamesAnew: Bool) throws {
        let disk = SimulatedDisk()
        var random = SimulatedRandom(seed: seed)
        let harness = try node(seed, on: disk, .everySecond)
        let peers = (0..<4).map { harness.connect(core: $0 % 2) }
        for (token, peer) in peers.enumerated() { _ = harness.ask(peer, ["SET", "token\(token):0", "x"]) }
        // On the disk before anything is renamed.
        harness.wait(millis: 3000)
        for round in 1...8 {
            for (token, peer) in peers.enumerated() {
                peer.send(
                    RequestText.bytes(["RENAME", "token\(token):\(round - 1)", "token\(token):\(round)"]))
                // As a number: it must not meet the text that was there.
                if usesNamesAnew { peer.send(RequestText.bytes(["INCR", "token\(token):\(round - 1)"])) }
            }
            for _ in 0..<random.below(60) { harness.step() }
            if random.once(in: 3) { harness.world.advance(byMillis: 400) }
        }
        disk.crash(&random)

        for life in 0..<2 as Range<UInt64> {
            let again = try node(seed &+ life, on: disk, .everySecond)
            let peer = again.connect(core: 0)
            for token in 0..<4 {
                let reply = again.ask(peer, ["EXISTS"] + (0...8).map { "token\(token):\($0)" })
                #expect(
                    usesNamesAnew ? reply.hasPrefix(":") && reply != ":0\r\n" : reply == ":1\r\n",
                    "life \(life), token \(token): \(reply)")
            }
            again.wait(millis: 3000)
        }
    }

    @Test(arguments: TestTier.seeds(100), [["FLUSHDB"], ["SWAPDB", "4", "5"]])
    func aPowerCutRightAfterACallOnWholeDatabasesKeepsNobodyFromStarting(seed: UInt64, call: [String]) throws
    {
        let disk = SimulatedDisk()
        disk.faults.syncMillis = 10
        var random = SimulatedRandom(seed: seed)
        let harness = try node(seed, on: disk, .everySecond)
        let peer = harness.connect(core: 0)
        #expect(harness.ask(peer, ["MSET", "a", "1", "b", "1", "c", "1", "d", "1"]) == "+OK\r\n")
        harness.wait(millis: 3000)
        for number in 0..<40 { _ = harness.ask(peer, ["SET", "later\(number)", "1"]) }
        for request in [["SELECT", "3"], call] { peer.send(RequestText.bytes(request)) }
        for _ in 0..<random.below(40) {
            if !harness.step() { harness.world.advance(byMillis: 1) }
        }
        disk.crash(&random)

        let again = try node(seed, on: disk, .everySecond)
        #expect(again.ask(again.connect(core: 0), ["EXISTS", "a", "b", "c", "d"]) == ":4\r\n")
    }

    /// Whatever order a rewrite and a flush come in, what was written last is there afterwards.
    @Test(arguments: TestTier.seeds(300))
    func aFlushDuringARewriteTakesNothingThatCameAfterIt(seed: UInt64) throws {
        let disk = SimulatedDisk()
        var random = SimulatedRandom(seed: seed)
        let harness = try node(seed, on: disk, .always)
        let (rewriter, flusher) = (harness.connect(core: 0), harness.connect(core: 1))
        #expect(harness.ask(flusher, ["MSET", "a", "1", "b", "1", "c", "1"]) == "+OK\r\n")
        rewriter.send(RequestText.bytes(["BGREWRITEAOF"]))
        for _ in 0..<random.below(25) { harness.step() }
        #expect(harness.ask(flusher, ["FLUSHALL"]) == "+OK\r\n")
        for key in ["a", "b", "d", "e"] { #expect(harness.ask(flusher, ["SET", key, "2"]) == "+OK\r\n") }
        if seed % 2 == 0 { harness.wait(millis: 500) }
        disk.crash(&random)

        let again = try node(seed, on: disk, .always)
        let peer = again.connect(core: 0)
        #expect(
            again.ask(peer, ["MGET", "a", "b", "c", "d", "e"])
                == "*5\r\n$1\r\n2\r\n$1\r\n2\r\n$-1\r\n$1\r\n2\r\n$1\r\n2\r\n")
    }

    /// The manifest has its new name when the sync of its folder fails: the AOF goes on in the old increment.
    @Test func aRewriteThatCannotBeginLosesNothing() throws {
        let disk = SimulatedDisk()
        let harness = try node(13, on: disk, .always)
        let peer = harness.connect(core: 0)
        #expect(harness.ask(peer, ["MSET", "a", "1", "b", "1", "c", "1"]) == "+OK\r\n")
        disk.faults.failingFolderSyncs = 1
        #expect(harness.ask(peer, ["BGREWRITEAOF"]).hasPrefix("-ERR"))
        #expect(harness.ask(peer, ["SET", "d", "1"]) == "+OK\r\n")

        let again = try node(13, on: disk, .always)
        #expect(again.ask(again.connect(core: 0), ["EXISTS", "a", "b", "c", "d"]) == ":4\r\n")
    }

    @Test func aManifestThatCannotBePutBackStopsTheNodeWithoutAnAnswer() throws {
        signal(SIGUSR1, SIG_IGN)
        let disk = SimulatedDisk()
        let harness = try node(14, on: disk, .always)
        let peer = harness.connect(core: 0)
        #expect(harness.ask(peer, ["SET", "a", "1"]) == "+OK\r\n")
        disk.faults.failingFolderSyncs = 2
        _ = harness.ask(peer, ["BGREWRITEAOF"])
        #expect(harness.ask(peer, ["SET", "b", "1"]) == "")
        #expect(harness.node.exitCode.load(ordering: .relaxed) == 1)
    }

    @Test(arguments: TestTier.seeds(100), [false, true])
    func aLogThatIsSwitchedOffHoldsNoHalfOfAWrite(seed: UInt64, isInTransaction: Bool) throws {
        let disk = SimulatedDisk()
        var random = SimulatedRandom(seed: seed)
        // Of two cores whose turns never overlap, each has the other's mail before it hears of anything new.
        let harness = try node(seed, on: disk, .everySecond, cores: 4)
        harness.node.configuration.withLock { $0.assume("appendonly", "yes") }
        let writer = harness.connect(core: random.below(4))
        let other = harness.connect(core: random.below(4))
        let names = ["a", "b", "c", "d"]
        #expect(harness.ask(writer, ["MSET"] + names.flatMap { [$0, "0"] }) == "+OK\r\n")
        for round in 1...30 { writer.send(RequestText.bytes(["MSET"] + names.flatMap { [$0, "\(round)"] })) }
        for _ in 0..<random.below(30) { harness.step() }
        let off = ["CONFIG", "SET", "appendonly", "no"]
        let reply = isInTransaction ? harness.ask(other, ["MULTI"], off, ["EXEC"]) : harness.ask(other, off)
        #expect(reply.hasSuffix("+OK\r\n"))
        harness.wait(millis: 100)
        #expect(harness.sum { $0.aof.writer.isOn ? 1 : 0 } == 0 && harness.leftOvers == [])

        let again = try node(seed, on: disk, .everySecond)
        let peer = again.connect(core: 0)
        let values = Set(names.map { again.ask(peer, ["GET", $0]) })
        #expect(values.count == 1 && values != ["$-1\r\n"])
    }

    /// It is still ending, behind a slow disk.
    @Test func aLogThatEndsIsNotRevivedBySwappedDatabases() throws {
        let disk = SimulatedDisk()
        let harness = try node(9, on: disk, .everySecond)
        let peer = harness.connect(core: 1)
        disk.faults.syncMillis = 2000
        for key in ["a", "b", "c", "d"] { #expect(harness.ask(peer, ["SET", key, "1"]) == "+OK\r\n") }
        harness.wait(millis: 1100)
        var tuning = harness.cores[0].state.base.tuning
        tuning.log.isOn = false
        // The other core has not heard of it yet.
        harness.retune(0, tuning)
        #expect(harness.cores[0].state.aof.writer.isEnding && !harness.cores[1].state.aof.writer.isEnding)
        #expect(harness.ask(peer, ["SWAPDB", "1", "2"]) == "+OK\r\n")
        harness.wait(millis: 5000)
        #expect(harness.sum { $0.aof.writer.isOn || $0.own.feedsAOF ? 1 : 0 } == 0)
    }

    @Test func aFullDiskRefusesWritesUntilThereIsRoom() throws {
        let disk = SimulatedDisk()
        let harness = try node(5, on: disk, .everySecond)
        let peer = harness.connect(core: 0)
        #expect(harness.ask(peer, ["SET", "a", "1"]) == "+OK\r\n")
        disk.faults.bytesFree = 10
        // More than is preallocated.
        peer.send(RequestText.bytes(["SET", "b", String(repeating: "x", count: 300_000)]))
        harness.settle()
        harness.wait(millis: 100)
        #expect(peer.read().isEmpty, "what is not in the file is not acknowledged")
        let other = harness.connect(core: 1)
        #expect(harness.ask(other, ["GET", "a"]).hasSuffix("1\r\n"))
        #expect(harness.ask(other, ["SET", "c", "3"]).hasPrefix("-MISCONF Errors writing to the AOF file"))
        disk.faults.bytesFree = nil
        harness.wait(millis: 1000)
        #expect(peer.read() == Array("+OK\r\n".utf8))
        #expect(harness.ask(other, ["SET", "c", "3"]) == "+OK\r\n")
    }

    /// It holds its keys while it executes: not until there is room.
    @Test(arguments: [SyncPolicy.everySecond, .always])
    func whatATransactionHoldsIsFreeOnAFullDisk(policy: SyncPolicy) throws {
        let disk = SimulatedDisk()
        let harness = try node(8, on: disk, policy)
        let (peer, other) = (harness.connect(core: 0), harness.connect(core: 1))
        let names = (0..<8).map { "k\($0)" }
        #expect(harness.ask(peer, ["MSET"] + names.flatMap { [$0, "1"] }) == "+OK\r\n")
        disk.faults.bytesFree = 10
        // More than there is room for in the files as they are; what follows needs both cores.
        let large = String(repeating: "x", count: 300_000)
        let ones = names.flatMap { [$0, "1"] }
        var requests = [["MULTI"]] + names.map { ["SETRANGE", $0, "0", large] }
        requests += [["DEL"] + names, ["MSET"] + ones, ["EXEC"], ["PING"]]
        for request in requests { peer.send(RequestText.bytes(request)) }
        harness.settle()
        harness.wait(millis: 100)
        let early = String(decoding: peer.read(), as: UTF8.self)
        #expect(!early.contains("*10"), "not in the file yet")
        #expect(harness.ask(other, ["DBSIZE"]) == ":8\r\n")
        #expect(harness.ask(other, ["STRLEN", "k3"]) == ":1\r\n")
        disk.faults.bytesFree = nil
        harness.wait(millis: 1000)
        let reply = String(decoding: peer.read(), as: UTF8.self)
        let lengths = String(repeating: ":300000\r\n", count: 8)
        #expect(reply.hasSuffix("*10\r\n" + lengths + ":8\r\n+OK\r\n+PONG\r\n"))
    }

    @Test func aLogThatCannotBeWrittenCanBeSwitchedOff() throws {
        let disk = SimulatedDisk()
        let harness = try node(11, on: disk, .everySecond)
        let (peer, other) = (harness.connect(core: 0), harness.connect(core: 1))
        disk.faults.bytesFree = 10
        peer.send(RequestText.bytes(["MSET", "a", "1", "b", "1", "c", "1", "d", "1"]))
        harness.wait(millis: 100)
        #expect(peer.read().isEmpty)
        #expect(harness.ask(other, ["SET", "e", "3"]).hasPrefix("-MISCONF"))
        var tuning = harness.cores[0].state.base.tuning
        tuning.log.isOn = false
        for core in 0..<2 { harness.retune(core, tuning) }
        harness.wait(millis: 300)
        #expect(peer.read() == Array("+OK\r\n".utf8))
        #expect(harness.ask(other, ["SET", "e", "3"]) == "+OK\r\n")
        #expect(!harness.cores[0].state.aof.writer.isOn && !harness.cores[1].state.aof.writer.isOn)
    }

    @Test func afterAFailedSyncAFullDiskKeepsNobodyWaiting() throws {
        let disk = SimulatedDisk()
        let harness = try node(12, on: disk, .everySecond)
        let peer = harness.connect(core: 0)
        disk.faults.failingSyncs = 100
        #expect(harness.ask(peer, ["MSET", "a", "1", "b", "1", "c", "1", "d", "1"]) == "+OK\r\n")
        disk.faults.bytesFree = 10
        for _ in 0..<8 {
            peer.send(RequestText.bytes(["MSET", "a", "2", "b", "2", "c", "2", "d", "2"]))
            harness.wait(millis: 400)
        }
        #expect(harness.ask(harness.connect(core: 1), ["EXISTS", "a", "b", "c", "d"]) == ":4\r\n")
    }

    @Test(arguments: [false, true])
    func aFailedSyncUnderAlwaysStopsTheNodeWithoutAnAnswer(commitsByWrite: Bool) throws {
        // A node's main thread waits for it; here nobody does.
        signal(SIGUSR1, SIG_IGN)
        let disk = SimulatedDisk()
        let harness = try node(6, on: disk, .always, commitsByWrite: commitsByWrite)
        let peer = harness.connect(core: 0)
        #expect(harness.ask(peer, ["SET", "a", "1"]) == "+OK\r\n")
        disk.faults.failingSyncs = 1
        #expect(harness.ask(peer, ["SET", "b", "2"]) == "")
        harness.wait(millis: 200)
        #expect(peer.read().isEmpty)
        #expect(harness.node.exitCode.load(ordering: .relaxed) == 1)
    }

    @Test func aFailedSyncEverySecondRefusesWritesUntilARewrite() throws {
        let disk = SimulatedDisk()
        let harness = try node(7, on: disk, .everySecond)
        let peer = harness.connect(core: 0)
        #expect(harness.ask(peer, ["SET", "a", "1"]) == "+OK\r\n")
        disk.faults.failingSyncs = 1
        #expect(harness.ask(peer, ["SET", "a", "2"]) == "+OK\r\n")
        // The first round after the failure begins the rewrite that mends it.
        harness.wait(millis: 5000)
        #expect(harness.ask(peer, ["SET", "b", "2"]) == "+OK\r\n")
        #expect(harness.node.aof.statistics.rewrites.load(ordering: .relaxed) > 0)
        #expect(disk.faults.failingSyncs == 0)
    }
}
