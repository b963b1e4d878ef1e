import Reactor
import TestSupport
import Testing

@testable import Node

/// Where an invalidation stands among a tracking client's replies, in every order that the seeds find.
@Suite struct InvalidationOrderTests {
    /// Every other write is a script's, which runs on a borrowed shard.
    private func write(_ key: String, round: Int) -> [String] {
        round % 2 == 0 ? ["SET", key, "new"] : ["EVAL", "redis.call('SET', ARGV[1], 'new')", "0", key]
    }

    /// Commands between semicolons, with some words replaced.
    private func pipeline(_ commands: String, _ names: [Substring: String]) -> [UInt8] {
        commands.split(separator: ";").flatMap { command in
            RequestText.bytes(command.split(separator: " ").map { names[$0] ?? String($0) })
        }
    }

    /// The command that turns tracking on. Broadcast mode gets so many other listeners that their sends are paced.
    private func tracking(of key: String, broadcasts: Bool, in harness: NodeHarness) -> [String] {
        guard broadcasts else { return ["CLIENT", "TRACKING", "ON"] }
        let command = ["CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", key]
        for number in 0..<9 { _ = harness.ask(harness.connect(core: number % 3), ["HELLO", "3"], command) }
        return command
    }

    /// The worker is on core 0. The writer, the cached key and the queue are each on any of three cores.
    /// The second half of the placements is in broadcast mode.
    @Test(arguments: 0..<54, ["BLPOP Q 0", "RPOP Q", "MULTI;RPOP Q;EXEC", "LMPOP 2 none Q LEFT"])
    func itPrecedesAReplyThatShowsALaterWrite(placement: Int, fetch: String) throws {
        let harness = try NodeHarness(seed: UInt64(placement), cores: 3, cutsStreams: false) {
            $0.hasStrictOrder = true
        }
        harness.enableScripts()
        let (worker, writer) = (harness.connect(core: 0), harness.connect(core: placement % 3))
        let (key, queue) = (
            harness.tag(of: placement / 3 % 3) + "price", harness.tag(of: placement / 9 % 3) + "jobs"
        )
        _ = harness.ask(worker, ["HELLO", "3"], tracking(of: key, broadcasts: placement >= 27, in: harness))
        for round in 0..<(TestTier.isLong ? 20 : 4) {
            _ = harness.ask(worker, ["DEL", queue], ["GET", key])
            writer.send(
                RequestText.bytes(write(key, round: round)) + RequestText.bytes(["LPUSH", queue, "work"]))
            for _ in 0..<harness.world.random.below(8 + round % 2 * 16) { harness.step() }
            worker.send(pipeline(fetch, ["Q": queue]))
            let text = harness.ask(worker, ["PING"])
            let invalidation = try #require(text.firstRange(of: "invalidate"))
            #expect(!text[..<invalidation.lowerBound].contains("work"), "\(text)")
        }
    }

    /// Each shows the value of K.
    private static let reads = [
        "GET O;GET K", "GET O;MULTI;PTTL K;GET K;EXEC", "MULTI;SET O old;GET K;EXEC", "SET O old;LCS K O",
        "EVAL SCRIPT 0 K", "MULTI;EVAL SCRIPT 0 O;GET K;EXEC", "WATCH O;MULTI;EVAL SCRIPT 0 K;EXEC",
        "CLIENT TRACKING OFF;EVAL SCRIPT 0 O;CLIENT TRACKING ON;EVAL SCRIPT 0 K",
        "CLIENT TRACKING OFF;MULTI;EVAL SCRIPT 0 O;CLIENT TRACKING ON;GET K;EXEC",
    ]

    @Test(arguments: 0..<18, reads)
    func itFollowsTheReplyThatItInvalidates(placement: Int, read: String) throws {
        let harness = try NodeHarness(seed: UInt64(placement), cores: 3, cutsStreams: false)
        harness.enableScripts()
        let (reader, writer) = (harness.connect(core: 0), harness.connect(core: placement % 3))
        let (key, other) = (harness.tag(of: placement / 3 % 3) + "price", harness.tag(of: 2) + "other")
        _ = harness.ask(reader, ["HELLO", "3"], tracking(of: key, broadcasts: placement >= 9, in: harness))
        for round in 0..<(TestTier.isLong ? 60 : 6) {
            _ = (harness.ask(writer, ["SET", key, "old"]), reader.read())
            reader.send(
                pipeline(read, ["K": key, "O": other, "SCRIPT": "return redis.call('GET', ARGV[1])"]))
            for _ in 0..<harness.world.random.below(round % 3 * 20 + 4) { harness.step() }
            _ = harness.ask(writer, write(key, round: round))
            var text = String(decoding: reader.read(), as: UTF8.self)
            if placement >= 9 { text += harness.ask(reader, ["PING"]) }
            if let old = text.firstRange(of: "old") {
                #expect(text[old.upperBound...].contains(key), "\(text)")
            }
        }
    }
}
