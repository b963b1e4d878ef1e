import Testing

@testable import Node

struct ShardCursorTests {
    /// The proxy leaves a node's cursor 31 bits below 2^53. 2^17 segments hold about 90 million keys.
    @Test(arguments: [0, 1, 10, 17] as [UInt64])
    func aCursorOfATableFitsBehindTheProxyWith128Cores(depth: UInt64) {
        for segment in [0, (1 << depth) / 3, 1 << depth - 1] as [UInt64] {
            for home in [0, 1, 55] as [UInt64] {
                let cursor = home << 24 | segment << (24 - depth)
                let packed = ShardCursor.pack(cursor)
                #expect(ShardCursor.unpack(packed) == cursor && (packed == 0) == (cursor == 0))
                #expect(packed * 128 + 127 < 1 << 31)
            }
        }
    }

    @Test func aNumberThatNoShardGivesOutStaysBeyondTheTable() {
        #expect(ShardCursor.unpack(.max) == .max && ShardCursor.unpack(1 << 30) == 1 << 30)
    }
}
