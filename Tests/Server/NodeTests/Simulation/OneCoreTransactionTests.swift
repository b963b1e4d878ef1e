import Reactor
import TestSupport
import Testing

@testable import Node

/// A transaction whose keys all belong to one other core travels among the turn's requests.
@Suite struct OneCoreTransactionTests {
    @Test func aPipelineOfThemIsOneMessageEachWay() throws {
        let harness = try NodeHarness(seed: 1, cores: 2, bufferSize: 4096, cutsStreams: false)
        let (peer, key) = (harness.connect(core: 0), harness.tag(of: 1))
        let transaction = [["MULTI"], ["INCR", key], ["LPUSH", key, "x"], ["GET", key], ["EXEC"]]
        harness.settle()
        let before = harness.sum { $0.base.statistics.counters.messagesSent }
        peer.send((0..<9).flatMap { _ in transaction.flatMap(RequestText.bytes) })
        let expected = (1...9).map {
            "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n:\($0)\r\n"
                + "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n$1\r\n\($0)\r\n"
        }
        #expect(harness.ask(peer) == expected.joined())
        // The connection's window of 16 replies lets three transactions out at first, and twice as many each time.
        #expect(harness.sum { $0.base.statistics.counters.messagesSent } - before <= 6)
    }

    /// Two counters of one core are raised together, with and without WATCH, while other calls lock one of them.
    @Test(arguments: 1...15 as ClosedRange<UInt64>, [false, true])
    func itWaitsWholeForALockedKey(seed: UInt64, hasStrictOrder: Bool) throws {
        let harness = try NodeHarness(seed: seed, cores: 3) { $0.hasStrictOrder = hasStrictOrder }
        let (left, right, far) = (harness.tag(of: 1) + "l", harness.tag(of: 1) + "r", harness.tag(of: 2))
        let (writers, locker) = ([0, 2].map { harness.connect(core: $0) }, harness.connect(core: 2))
        let looker = harness.connect(core: 0)
        #expect(harness.ask(looker, ["MSET", left, "0", right, "0"]) == "+OK\r\n")
        for round in 0..<60 {
            let watch = round % 3 == 0 ? [["WATCH", right]] : []
            let raise = watch + [["MULTI"], ["INCR", left], ["INCR", right], ["EXEC"]]
            writers[round % 2].send(raise.flatMap(RequestText.bytes))
            let lock = [
                ["MULTI"], ["GET", round % 4 < 2 ? left : right], ["INCR", far], ["SELECT", "0"], ["EXEC"],
            ]
            locker.send(lock.flatMap(RequestText.bytes))
            looker.send(RequestText.bytes(["MGET", left, right]))
            for _ in 0..<harness.world.random.below(20) { harness.step() }
        }
        #expect(harness.settle(turns: 200_000))
        for reply in String(decoding: looker.read(), as: UTF8.self).split(separator: "*2\r\n") {
            let counts = reply.split(separator: "\r\n").filter { $0.first != "$" }
            #expect(counts.count == 2 && counts[0] == counts[1], "seed \(seed)")
        }
        let lines = writers.flatMap { String(decoding: $0.read(), as: UTF8.self).split(separator: "\r\n") }
        let (done, aborted) = (lines.count { $0 == "*2" }, lines.count { $0 == "*-1" })
        #expect(done + aborted == 60 && aborted <= 20, "seed \(seed)")
        #expect(harness.ask(looker, ["GET", left]) == "$2\r\n\(done)\r\n")
        #expect(
            harness.sum { $0.base.statistics.counters.requestsDelayedByCalls } > 0 && harness.leftOvers == [])
    }

    @Test func aBlockedClientIsServedAfterItsLastCommand() throws {
        let harness = try NodeHarness(seed: 1, cores: 2)
        let (peer, waiter, key) = (harness.connect(core: 0), harness.connect(core: 1), harness.tag(of: 1))
        #expect(harness.ask(waiter, ["BLPOP", key, "0"]) == "")
        let replies = harness.ask(
            peer, ["MULTI"], ["RPUSH", key, "a"], ["LPUSH", key, "b"], ["EXEC"], ["LLEN", key])
        #expect(replies.hasSuffix("*2\r\n:1\r\n:2\r\n:1\r\n"))
        #expect(harness.ask(waiter).hasSuffix("$1\r\nb\r\n"))
    }
}
