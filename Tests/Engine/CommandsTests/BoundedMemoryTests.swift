import Commands
import Keyspace
import Testing
import Wire

struct BoundedMemoryTests {
    /// Runs a command on several keys round by round, and deletes `expiring` before the round with that number.
    private func run(_ line: String, on test: inout TestShard, deleting expiring: String, before round: Int)
        -> (reply: String, rounds: Int)
    {
        var text = ByteBuffer()
        var ranges: [ArgumentRange] = []
        _ = InlineSplitter.split(line.utf8.span.raw, into: &text, ranges: &ranges)
        let arguments = Arguments(bytes: text.bytes, ranges: ranges.span)
        guard let command = CommandTable.find(arguments[0]) else { return ("unknown", 0) }
        let call = Call(
            command, arguments, hash: test.shard.hash(arguments[1]), database: test.database, now: test.now)
        let keys = Array(command.keyIndices(in: arguments))
        var plan = Plan(call, version: .v2)
        var effects = EffectLog()
        var reply = ReplyWriter()
        var rounds = 0
        while true {
            if rounds == round { _ = test.run("DEL \(expiring)") }
            rounds += 1
            let images = plan.read(call, keys: keys, on: &test.shard, effects: &effects).map(\.image)
            if plan.decide(call, images, reply: &reply) != nil { break }
        }
        return (readable(reply.buffer.bytes.copied()), rounds)
    }

    @Test(arguments: [
        ("SUNIONSTORE out a b", ":40", ":30"), ("SDIFFSTORE out a b", ":10", ":0"),
        ("SINTERCARD 2 a b", ":20", ":0"),
    ])
    func aKeyThatExpiresBetweenBatchesCountsWhollyOrNotAtAll(line: String, with: String, without: String)
        throws
    {
        var round = 0
        while true {
            var test = try TestShard()
            for (key, numbers) in [("a", 0..<30), ("b", 10..<40)] {
                let members = numbers.map { Array("\($0)".utf8) + [UInt8](repeating: 120, count: 100_000) }
                _ = test.reply([Array("SADD".utf8), Array(key.utf8)] + members)
            }
            let outcome = run(line, on: &test, deleting: "a", before: round)
            #expect(outcome.reply == with || outcome.reply == without, "round \(round): \(outcome.reply)")
            guard outcome.rounds > round else { break }
            round += 1
        }
        #expect(round > 3)
    }

    @Test func theOldestTombstonesExceedTheShare() throws {
        let now: Int64 = 1_700_000_000_000
        var ages = TombstoneAges(at: now)
        for age in Int64(0)..<10_000 { ages.add(100, writtenAt: now - age) }
        #expect(ages.horizon(keeping: 1_000_000, now: now) == nil)
        #expect(ages.horizon(keeping: 99, now: now + 5) == now + 5)
        for share in [100, 700, 900, 12_345, 500_000, 999_999] {
            let kept = Int(now - (try #require(ages.horizon(keeping: share, now: now))) + 1) * 100
            #expect(kept <= share && kept >= share * 3 / 4 - 100)
        }
    }

    @Test func everyLongKindOfReplyIsLeftOutAtTheLimit() {
        let long = String(repeating: "7", count: 100)
        for kind in 0..<7 {
            var reply = ReplyWriter(version: .v3, room: 1000)
            for _ in 0..<1000 {
                switch kind {
                case 0: reply.raw(long.utf8.span.raw)
                case 1: reply.verbatim(long)
                case 2: reply.bigNumber(long)
                case 3: reply.double(0.1)
                case 4: reply.integer(1_000_000)
                case 5: reply.bulk(integer: 1)
                default: reply.bulk("word" as StaticString)
                }
            }
            let (isOver, count) = (reply.isOverLimit, reply.buffer.count)
            #expect(isOver && count < 1032, "kind \(kind)")
        }
    }
}
