import Testing

@Suite struct ScanTests {
    private func walk(_ shard: inout TestShard, _ options: String, each: (inout TestShard) -> Void = { _ in })
        -> [String]
    {
        var cursor = "0"
        var keys: [String] = []
        repeat {
            let words = shard.run("SCAN \(cursor) \(options)").split(separator: " ").map(String.init)
            cursor = words[2]
            keys += stride(from: 5, to: words.count, by: 2).map { words[$0] }
            each(&shard)
        } while cursor != "0"
        return keys
    }

    @Test func aWalkSeesEveryKeyOnce() throws {
        var shard = try TestShard()
        let names = (0..<5000).map { "key:\($0)" }
        for name in names { _ = shard.run("SET \(name) v") }
        #expect(walk(&shard, "").sorted() == names.sorted())
        #expect(walk(&shard, "COUNT 1000").sorted() == names.sorted())
        #expect(
            walk(&shard, "COUNT 100 MATCH key:*00").sorted() == names.filter { $0.hasSuffix("00") }.sorted())
        #expect(walk(&shard, "COUNT 100 TYPE list") == [])
    }

    @Test func aWalkSeesWhatStaysWhileTheTableGrows() throws {
        var shard = try TestShard()
        let names = (0..<500).map { "stays:\($0)" }
        for name in names { _ = shard.run("SET \(name) v") }
        var added = 0
        let seen = walk(&shard, "COUNT 10") { shard in
            for _ in 0..<200 where added < 6000 {
                _ = shard.run("SET new:\(added) v")
                added += 1
            }
        }
        #expect(Set(names).isSubset(of: Set(seen)))
        #expect(added == 6000)
    }

    @Test func whatHasExpiredIsNotSeen() throws {
        var shard = try TestShard()
        _ = shard.run("SET a v PX 10")
        _ = shard.run("SET b v")
        shard.pass(milliseconds: 11)
        #expect(walk(&shard, "") == ["b"])
        #expect(shard.run("KEYS *") == "*1 $1 b")
    }

    @Test func aStepLooksAtAboutAsManyKeysAsItIsAskedTo() throws {
        var shard = try TestShard()
        for index in 0..<100 { _ = shard.run("SET key:\(index) v") }
        var steps = 0
        #expect(walk(&shard, "COUNT 20") { _ in steps += 1 }.count == 100)
        #expect(3...5 ~= steps)
    }
}
