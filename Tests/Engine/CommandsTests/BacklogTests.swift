import Testing

@Suite struct BacklogTests {
    private func pileUp(_ count: Int, on shard: inout TestShard) {
        _ = shard.run("XGROUP CREATE s g 0 MKSTREAM")
        for id in 1...count { _ = shard.run("XADD s \(id) f v") }
        _ = shard.run("XREADGROUP GROUP g first STREAMS s >")
    }

    @Test(arguments: [1, 700, 5000]) func everyIdleEntryIsClaimedOnce(count: Int) throws {
        var shard = try TestShard()
        pileUp(2500, on: &shard)
        shard.pass(milliseconds: 2000)
        var claimed: [Substring] = []
        for round in 0..<2500 {
            let words = shard.run("XREADGROUP GROUP g second COUNT \(count) CLAIM 1000 STREAMS s >").split(
                separator: " ")
            if words == ["*-1"] { break }
            claimed += words.filter { $0.hasSuffix("-0") }
            if round == 0, count < 2000 { #expect(shard.run("XACK s g 1000 2400") == ":2") }
        }
        #expect(claimed == (1...2500).filter { count > 2000 || ($0 != 1000 && $0 != 2400) }.map { "\($0)-0" })
        #expect(shard.shard.checkInvariants() == [])
    }
}
