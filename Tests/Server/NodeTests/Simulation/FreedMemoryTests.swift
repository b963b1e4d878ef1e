import Reactor
import TestSupport
import Testing

@testable import Node

/// Other cores may use freed memory at once, so its pages must not stay resident while their core sleeps.
@Suite struct FreedMemoryTests {
    enum Freeing: CaseIterable { case flush, delete, overwrite, expire, transaction, script, collection }

    private static func requests(_ freeing: Freeing, of keys: [String]) -> [[String]] {
        switch freeing {
        case .flush: [["FLUSHALL"]]
        case .delete: [["DEL"] + keys]
        case .overwrite: keys.map { ["SET", $0, "small"] }
        case .expire: keys.map { ["PEXPIREAT", $0, "1"] }
        case .transaction: [["MULTI"], ["DEL"] + keys, ["EXEC"]]
        case .script: [["EVAL", "return redis.call('DEL', unpack(ARGV))", "0"] + keys]
        case .collection: [["UNLINK", keys[0]]]
        }
    }

    @Test(arguments: Freeing.allCases, 1...3 as ClosedRange<UInt64>)
    func pagesGoBackLongBeforeTheNextTick(freeing: Freeing, seed: UInt64) throws {
        let harness = try NodeHarness(seed: seed, cores: Int(seed))
        harness.enableScripts()
        harness.letStepsBeKept()
        let peer = harness.connect(core: 0)
        let tag = harness.tag(of: Int(seed) - 1)
        let keys = (0..<40).map { "\(tag)\($0)" }
        let push = "return redis.call('RPUSH', KEYS[1], string.rep('x', 1e6))"
        for key in keys {
            _ = harness.ask(
                peer,
                freeing == .collection ? ["EVAL", push, "1", keys[0]] : ["SETBIT", key, "8000000", "1"])
        }
        func megabytes() -> UInt64 { harness.sum { UInt64($0.own.shard.committedBytes) } >> 20 }
        try #require(megabytes() >= 38)

        // The owner looks at its shard in a new millisecond, and the memory is freed in the same one.
        harness.wait(millis: 0)
        #expect(harness.ask(peer, ["EXISTS", keys[0]]) == ":1\r\n")
        for request in Self.requests(freeing, of: keys) { _ = harness.ask(peer, request) }
        for _ in 0..<50 {
            harness.world.advance(byMillis: 1)
            harness.settle()
        }
        // A shard without a limit keeps 16 MiB for reuse.
        #expect(megabytes() <= 18)
        #expect(harness.idleMillis > 100)
    }
}
