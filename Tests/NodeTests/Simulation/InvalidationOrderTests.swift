import Reactor
import Testing

@testable import Node

/// Where an invalidation stands among a tracking client's replies, in every order that the seeds find.
@Suite struct InvalidationOrderTests {
    /// The worker is on core 0. The writer, the cached key and the queue are each on any of three cores.
    @Test(arguments: 0..<27, ["BLPOP", "RPOP"])
    func itPrecedesAReplyThatShowsALaterWrite(placement: Int, fetch: String) throws {
        let harness = try NodeHarness(seed: UInt64(placement), cores: 3, cutsStreams: false) {
            $0.hasStrictOrder = true
        }
        let (worker, writer) = (harness.connect(core: 0), harness.connect(core: placement % 3))
        let (key, queue) = (
            harness.tag(of: placement / 3 % 3) + "price", harness.tag(of: placement / 9) + "jobs"
        )
        _ = harness.ask(worker, ["HELLO", "3"], ["CLIENT", "TRACKING", "ON"])
        for _ in 0..<10 {
            _ = harness.ask(worker, ["DEL", queue], ["GET", key])
            writer.send(
                RequestText.bytes(["SET", key, "new"]) + RequestText.bytes(["LPUSH", queue, "work"]))
            for _ in 0..<harness.world.random.below(8) { harness.step() }
            let text = harness.ask(worker, fetch == "BLPOP" ? [fetch, queue, "0"] : [fetch, queue])
            let invalidation = try #require(text.firstRange(of: "invalidate"))
            #expect(!text[..<invalidation.lowerBound].contains("work"), "\(text)")
        }
    }

    @Test(arguments: 0..<9)
    func itFollowsTheReplyThatItInvalidates(placement: Int) throws {
        let harness = try NodeHarness(seed: UInt64(placement), cores: 3, cutsStreams: false)
        let (reader, writer) = (harness.connect(core: 0), harness.connect(core: placement % 3))
        let (key, other) = (harness.tag(of: placement / 3) + "price", harness.tag(of: 2) + "other")
        _ = harness.ask(reader, ["HELLO", "3"], ["CLIENT", "TRACKING", "ON"])
        for _ in 0..<30 {
            _ = (harness.ask(writer, ["SET", key, "old"]), reader.read())
            reader.send(RequestText.bytes(["GET", other]) + RequestText.bytes(["GET", key]))
            for _ in 0..<harness.world.random.below(4) { harness.step() }
            _ = harness.ask(writer, ["SET", key, "new"])
            let text = String(decoding: reader.read(), as: UTF8.self)
            if let old = text.firstRange(of: "old") {
                #expect(text[old.upperBound...].contains(key), "\(text)")
            }
        }
    }
}
