import Testing

@testable import Keyspace

struct LookaheadTests {
    @Test func nothingIsAskedForBehindTheLastRequest() {
        let ahead = Lookahead(entry: 12, value: 8)
        #expect(ahead.entry(behind: 0, of: 13) == 12 && ahead.entry(behind: 1, of: 13) == nil)
        #expect(ahead.value(behind: 4, of: 13) == 12 && ahead.value(behind: 5, of: 13) == nil)
        #expect(Lookahead(entry: 12, value: 0).value(behind: 0, of: 13) == nil, "there is none to ask for")
    }

    @Test func longEntriesAreAskedForWithTheirValues() {
        var shard = makeShard(arenaBytes: 16 << 20)
        for number in 0..<100 { _ = shard.set(bytes("key:\(number)"), [UInt8](repeating: 1, count: 64)) }
        #expect(shard.lookahead.value == 0)
        for number in 0..<1_000 {
            _ = shard.set(bytes("long:\(number)"), [UInt8](repeating: 1, count: 1_000))
        }
        #expect(shard.lookahead.value > 0 && shard.lookahead.entry > shard.lookahead.value)
    }
}
