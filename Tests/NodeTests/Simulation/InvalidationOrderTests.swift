import Reactor
import Testing

@testable import Node

/// Where an invalidation stands among a tracking client's replies, in every order that the seeds find.
@Suite struct InvalidationOrderTests {
    /// Every other write is a script's, which runs on a borrowed shard.
    private func write(_ key: String, round: Int) -> [String] {
        round % 2 == 0 ? ["SET", key, "new"] : ["EVAL", "redis.call('SET', ARGV[1], 'new')", "0", key]
    }

    /// The worker is on core 0. The writer, the cached key and the queue are each on any of three cores.
    @Test(arguments: 0..<27, ["BLPOP", "RPOP"])
    func itPrecedesAReplyThatShowsALaterWrite(placement: Int, fetch: String) throws {
        let harness = try NodeHarness(seed: UInt64(placement), cores: 3, cutsStreams: false) {
            $0.hasStrictOrder = true
        }
        harness.enableScripts()
        let (worker, writer) = (harness.connect(core: 0), harness.connect(core: placement % 3))
        let (key, queue) = (
            harness.tag(of: placement / 3 % 3) + "price", harness.tag(of: placement / 9) + "jobs"
        )
        _ = harness.ask(worker, ["HELLO", "3"], ["CLIENT", "TRACKING", "ON"])
        for round in 0..<20 {
            _ = harness.ask(worker, ["DEL", queue], ["GET", key])
            writer.send(
                RequestText.bytes(write(key, round: round)) + RequestText.bytes(["LPUSH", queue, "work"]))
            for _ in 0..<harness.world.random.below(8 + round % 2 * 16) { harness.step() }
            let text = harness.ask(worker, fetch == "BLPOP" ? [fetch, queue, "0"] : [fetch, queue])
            let invalidation = try #require(text.firstRange(of: "invalidate"))
            #expect(!text[..<invalidation.lowerBound].contains("work"), "\(text)")
        }
    }

    @Test(arguments: 0..<9)
    func itFollowsTheReplyThatItInvalidates(placement: Int) throws {
        let harness = try NodeHarness(seed: UInt64(placement), cores: 3, cutsStreams: false)
        harness.enableScripts()
        let (reader, writer) = (harness.connect(core: 0), harness.connect(core: placement % 3))
        let (key, other) = (harness.tag(of: placement / 3) + "price", harness.tag(of: 2) + "other")
        _ = harness.ask(reader, ["HELLO", "3"], ["CLIENT", "TRACKING", "ON"])
        for round in 0..<60 {
            _ = (harness.ask(writer, ["SET", key, "old"]), reader.read())
            reader.send(RequestText.bytes(["GET", other]) + RequestText.bytes(["GET", key]))
            for _ in 0..<harness.world.random.below(4) { harness.step() }
            _ = harness.ask(writer, write(key, round: round))
            let text = String(decoding: reader.read(), as: UTF8.self)
            if let old = text.firstRange(of: "old") {
                #expect(text[old.upperBound...].contains(key), "\(text)")
            }
        }
    }
}
