// Each typed command runs once. All keys of a call share a hash tag, so that this also runs in a cluster.

import CoronetClient

func typedHashes(_ client: CacheClient) async throws {
    check(try await client.hset("h", ["name": "Ada", "born": 1815]), is: 2)
    check(try await client.hset("h", ["seen": 1], ttl: .seconds(1000)), is: true)
    check(try await client.httl("h", ["seen"]).map(\.isOfAThousand), is: [true])
    check(try await client.hpttl("h", ["name", "none"]), is: [.unlimited, .missing])
    check(try await client.hsetex("h", ["seen": 2], ifFields: .absent), is: false)
    check(try await client.hsetnx("h", "name", "Bob"), is: false)
    try await client.hmset("h", ["seen": 3])
    check(try await client.hget("h", "born", as: Int.self), is: 1815)
    check(try await client.hmget("h", ["name", "none"]), is: ["Ada", nil])
    check(try await client.hincrby("h", "seen", by: 2), is: 5)
    check(try await client.hincrbyfloat("h", "seen", by: 0.5), is: 5.5)
    check(try await client.hgetdel("h", ["seen"]), is: ["5.5"])
    check(try await client.hgetall("h"), is: ["name": "Ada", "born": "1815"])
    check(try await client.hgetallBinary("h")["name"], is: "Ada")
    check(try await client.hkeys("h").sorted(), is: ["born", "name"])
    check(try await client.hvals("h").sorted(), is: ["1815", "Ada"])
    check(try await client.hexists("h", "name"), is: true)
    check(try await client.hstrlen("h", "name"), is: 3)
    check(try await client.hdel("h", ["born"]), is: 1)
    check(try await client.hlen("h"), is: 1)
    check(try await client.hrandfield("h"), is: "name")
    check(try await client.hrandfield("h", count: -2), is: ["name", "name"])
    check(try await client.hrandfieldWithValues("h", count: 1).map(\.value), is: ["Ada"])
    check(try await client.hscan("h", cursor: .start).elements.map(\.name), is: ["name"])
    check(try await client.hscanFields("h", cursor: .start).elements, is: ["name"])
    check(try await client.hexpire("h", ["name", "none"], after: .seconds(1000)), is: [.set, .missing])
    check(try await client.hpexpire("h", ["name"], after: .seconds(2000), if: .earlier), is: [.unchanged])
    check(try await client.hexpireat("h", ["name"], at: future), is: [.set])
    check(try await client.hexpiretime("h", ["name"]), is: [.at(future)])
    check(try await client.hpersist("h", ["name"]), is: [.removed])
    check(try await client.hgetex("h", ["name"], expiry: .at(future)), is: ["Ada"])
    check(try await client.hpexpiretime("h", ["name"]), is: [.at(future)])
    check(try await client.hpexpireat("h", ["name"], at: UnixTime(seconds: 1)), is: [.deleted])
}

func typedLists(_ client: CacheClient) async throws {
    let (a, b, second) = ("{l}a", "{l}b", Duration.seconds(1))
    check(try await client.rpush(a, ["c", "d"]), is: 2)
    check(try await client.lpush(a, ["b"]), is: 3)
    check(try await client.lpushx(a, ["a"]), is: 4)
    check(try await client.rpushx(b, ["x"]), is: 0)
    check(try await client.linsert(a, .after, "d", "a"), is: 5)
    check(try await client.lpos(a, "a", rank: -1), is: 4)
    check(try await client.lpos(a, "a", count: 0), is: [0, 4])
    check(try await client.lrem(a, "a", count: -1), is: 1)
    try await client.lset(a, "B", index: 1)
    check(try await client.lindex(a, index: 1), is: "B")
    try await client.ltrim(a, start: 0, stop: 2)
    check(try await client.lrange(a, start: 0, stop: -1), is: ["a", "B", "c"])
    check(try await client.lmove(a, b, from: .left, to: .right), is: "a")
    check(try await client.rpoplpush(a, b), is: "c")
    check(try await client.blmove(b, a, from: .right, to: .left, timeout: second), is: "a")
    check(try await client.brpoplpush(b, a, timeout: .zero), is: "c")
    check(try await client.llen(a), is: 3)
    check(try await client.lpop(a), is: "c")
    check(try await client.rpop(a), is: "B")
    check(try await client.lpop(a, count: 5), is: ["a"])
    check(try await client.rpop(a, count: 5), is: nil)
    check(try await client.blpop([a], timeout: .milliseconds(1)), is: nil)
    try await client.rpush(b, [1, 2, 3, 4, 5])
    check(try await client.blpop([a, b], timeout: second)?.key, is: ByteString(b))
    check(try await client.brpop([a, b], timeout: second, as: Int.self)?.value, is: 5)
    check(try await client.lmpop([a, b], from: .left, count: 2)?.value, is: ["2", "3"])
    check(try await client.blmpop([a, b], timeout: second, from: .right)?.value, is: ["4"])
}

func typedSets(_ client: CacheClient) async throws {
    let (a, b, c) = ("{e}a", "{e}b", "{e}c")
    check(try await client.sadd(a, [1, 2, 3]), is: 3)
    check(try await client.smove(a, b, 3), is: true)
    check(try await client.sadd(b, [2]), is: 1)
    check(try await client.smembers(a, as: Int.self).sorted(), is: [1, 2])
    check(try await client.sismember(a, 1), is: true)
    check(try await client.smismember(a, [1, 3]), is: [true, false])
    check(try await client.sdiff([a, b]), is: ["1"])
    check(try await client.sinter([a, b]), is: ["2"])
    check(try await client.sunion([a, b]).sorted(), is: ["1", "2", "3"])
    check(try await client.sintercard([a, b], limit: 5), is: 1)
    check(try await client.sunionstore(c, [a, b]), is: 3)
    check(try await client.sdiffstore(c, [a, b]), is: 1)
    check(try await client.sinterstore(c, [a, b]), is: 1)
    check(try await client.srandmember(c), is: "2")
    check(try await client.srandmember(c, count: -2), is: ["2", "2"])
    check(try await client.sscan(c, cursor: .start).elements, is: ["2"])
    check(try await client.spop(c), is: "2")
    check(try await client.srem(a, [1]), is: 1)
    check(try await client.spop(a, count: 2), is: ["2"])
    check(try await client.scard(b), is: 2)
}

func typedSortedSets(_ client: CacheClient) async throws {
    let (a, b, c) = ("{z}a", "{z}b", "{z}c")
    check(try await client.zadd(a, ["a": 1, "b": 1, "c": 3]), is: 3)
    check(try await client.zadd(a, ["b": 2, "c": 0], ifScore: .greater, countChanged: true), is: 1)
    check(try await client.zaddIncrement(a, .member("a", by: 1), if: .absent), is: nil)
    check(try await client.zincrby(b, "c", by: 0.5), is: 0.5)
    check(try await client.zcard(a), is: 3)
    check(try await client.zcount(a, min: .exclusive(1), max: .highest), is: 2)
    check(try await client.zlexcount(b, min: .lowest, max: .inclusive("c")), is: 1)
    check(try await client.zscore(a, "b"), is: 2)
    check(try await client.zmscore(a, ["c", "none"]), is: [3, nil])
    check(try await client.zrank(a, "a"), is: 0)
    check(try await client.zrevrank(a, "a"), is: 2)
    check(try await client.zrankWithScore(a, "c")?.score, is: 3)
    check(try await client.zrevrankWithScore(a, "c")?.rank, is: 0)
    check(try await client.zrange(a, .scores(1, 2.5), reversed: true, limit: .first(1)), is: ["b"])
    check(try await client.zrangeWithScores(a, .all).map(\.score), is: [1, 2, 3])
    check(try await client.zrangestore(c, b, .members(.exclusive("b"), .highest)), is: 1)
    check(try await client.zrangebylex(b, min: .lowest, max: .highest), is: ["c"])
    check(try await client.zrevrangebylex(b, max: .highest, min: .lowest), is: ["c"])
    check(try await client.zrangebyscore(a, min: 2, max: 3), is: ["b", "c"])
    check(try await client.zrevrangebyscore(a, max: 3, min: 2), is: ["c", "b"])
    check(try await client.zrangebyscoreWithScores(a, min: .lowest, max: 1).map(\.member), is: ["a"])
    check(
        try await client.zrevrangebyscoreWithScores(a, max: 3, min: 1, limit: .first(1, skipping: 1)).map(
            \.score), is: [2])
    check(try await client.zrevrange(a, start: 0, stop: 0), is: ["c"])
    check(try await client.zrevrangeWithScores(a, start: 0, stop: 0).map(\.score), is: [3])
    check(try await client.zdiff([a, b]), is: ["a", "b"])
    check(try await client.zinter([a, b]), is: ["c"])
    check(try await client.zunion([a, b], aggregate: .min), is: ["c", "a", "b"])
    check(try await client.zdiffWithScores([a, b]).map(\.score), is: [1, 2])
    check(try await client.zinterWithScores([a, b], weights: [1, 2]).map(\.score), is: [4])
    check(try await client.zunionWithScores([a, b]).map(\.score), is: [1, 2, 3.5])
    check(try await client.zintercard([a, b]), is: 1)
    check(try await client.zdiffstore(c, [a, b]), is: 2)
    check(try await client.zinterstore(c, [a, b]), is: 1)
    check(try await client.zunionstore(c, [a, b]), is: 3)
    check(try await client.zrandmember(b), is: "c")
    check(try await client.zrandmember(b, count: -2), is: ["c", "c"])
    check(try await client.zrandmemberWithScores(b, count: 1).map(\.score), is: [0.5])
    check(try await client.zscan(b, cursor: .start).elements.map(\.score), is: [0.5])
    check(try await client.zscanMembers(b, cursor: .start).elements, is: ["c"])
    check(try await client.zrem(c, ["a"]), is: 1)
    check(try await client.zremrangebyrank(c, start: 0, stop: 0), is: 1)
    check(try await client.zremrangebyscore(c, min: 3, max: 4), is: 1)
    check(try await client.zremrangebylex(b, min: .lowest, max: .highest), is: 1)
    check(try await client.zpopmin(b), is: nil)
    check(try await client.zadd(a, ["d": 4, "e": 5, "f": 6, "g": 7, "h": .infinity]), is: 5)
    check(try await client.zpopmax(a)?.score, is: .infinity)
    check(try await client.zpopmin(a)?.member, is: "a")
    check(try await client.zpopmin(a, count: 1).map(\.member), is: ["b"])
    check(try await client.zpopmax(a, count: 1).map(\.member), is: ["g"])
    check(try await client.bzpopmin([b, a], timeout: .seconds(1))?.value.score, is: 3)
    check(try await client.bzpopmax([b, a], timeout: .seconds(1))?.value.member, is: "f")
    check(try await client.zmpop([b, a], from: .lowest)?.value.map(\.member), is: ["d"])
    check(
        try await client.bzmpop([b, a], timeout: .seconds(1), from: .highest, count: 2)?.value.map(\.score),
        is: [5])
}

func typedStreams(_ client: CacheClient) async throws {
    let (one, two, three) = (StreamID(1), StreamID(1, 1), StreamID(2))
    check(try await client.xaddIfExists("x", ["a": 1]), is: nil)
    check(try await client.xadd("x", ["b": 1, "a": "two"], id: .exactly(one)), is: one)
    check(try await client.xadd("x", ["a": 2], id: .next(in: 1)), is: two)
    check(
        try await client.xadd("x", ["a": 3], trim: .maxLength(about: 100, limit: 10), id: .exactly(three)),
        is: three)
    check(try await client.xlen("x"), is: 3)
    check(try await client.xrange("x", count: 1).first?.fields.map(\.name), is: ["b", "a"])
    check(try await client.xrevrange("x", to: .exclusive(three)).map(\.id), is: [two, one])
    check(try await client.xread(["x": .after(two)], as: Int.self)?["x"]?.first?["a"], is: 3)
    check(try await client.xread(["x": .end], blockingFor: .milliseconds(1))?.count, is: nil)
    try await client.xgroupCreate("x", "g", at: .end)
    try await client.xgroupSetid("x", "g", at: .start)
    check(try await client.xgroupCreateconsumer("x", "g", "c"), is: true)
    check(try await client.xpending("x", "g").consumers, is: [:])
    check(try await client.xreadgroup(["x": .undelivered], group: "g", consumer: "c")?["x"]?.count, is: 3)
    check(try await client.xpending("x", "g").consumers, is: ["c": 3])
    check(try await client.xclaim("x", "g", "d", [one], minIdleTime: .zero).map(\.id), is: [one])
    check(try await client.xclaimIDs("x", "g", "d", [two], minIdleTime: .zero, retryCount: 7), is: [two])
    check(try await client.xpending("x", "g", count: 9, consumer: "d").map(\.deliveries), is: [2, 7])
    check(try await client.xautoclaim("x", "g", "c", minIdleTime: .zero, count: 1).next, is: two)
    check(
        try await client.xautoclaimIDs("x", "g", "c", minIdleTime: .zero, from: two).entries,
        is: [two, three])
    check(try await client.xinfoConsumers("x", "g").map(\.pending), is: [3, 0])
    check(try await client.xinfoGroups("x").map(\.lastDeliveredID), is: [three])
    check(try await client.xnack("x", "g", [one], reason: .failed), is: 1)
    check(
        try await client.xreadgroup(
            ["x": .undelivered], group: "g", consumer: "c", count: 1, claimingAfter: .zero)?["x"]?.first?
            .claim?.deliveries, is: 3)
    check(try await client.xack("x", "g", [one]), is: 1)
    check(
        try await client.xdelex("x", [one, two, StreamID(0, 9)], references: .onlyAcknowledged),
        is: [.deleted, .stillReferenced, .missing])
    check(try await client.xackdel("x", "g", [two]), is: [.deleted])
    check(try await client.xdel("x", [three]), is: 1)
    check(
        try await client.xreadgroup(["x": .pending()], group: "g", consumer: "c")?["x"]?.map(\.fields.count),
        is: [0])
    check(try await client.xgroupDelconsumer("x", "g", "c"), is: 1)
    check(try await client.xgroupDestroy("x", "g"), is: true)
    try await client.xsetid("x", StreamID(5), entriesAdded: 9)
    check(try await client.xinfoStream("x").entriesAdded, is: 9)
    check(try await client.xinfoStreamFull("x", count: 1)["length"], is: .integer(0))
    try await client.xcfgset("x", rememberFor: .seconds(1000), maxMessages: 10)
    let id = try await client.xadd("x", ["a": 1], deduplicating: .content(producer: "p"))
    try await client.xidmprecord("x", producer: "q", message: "m", entry: id)
    check(try await client.xadd("x", ["a": 2], deduplicating: .id("m", producer: "q")), is: id)
    check(try await client.xtrim("x", trim: .maxLength(0)), is: 1)
}

func typedGeo(_ client: CacheClient) async throws {
    let (a, palermo) = ("{g}a", Coordinate(longitude: 13.361389, latitude: 38.115556))
    check(
        try await client.geoadd(
            a, ["Palermo": palermo, "Catania": Coordinate(longitude: 15.087269, latitude: 37.502669)]), is: 2)
    check(try await client.geodist(a, "Palermo", "Catania", unit: .kilometers), is: 166.2742)
    check(try await client.geohash(a, ["Palermo", "none"]), is: ["sqc8b49rny0", nil])
    check(try await client.geopos(a, ["Palermo", "none"]).map { $0?.latitude.rounded() }, is: [38, nil])
    check(
        try await client.geosearch(
            a, from: .coordinate(palermo), within: .box(width: 400, height: 400, .kilometers),
            order: .descending), is: ["Catania", "Palermo"])
    check(
        try await client.geosearchWithDetails(
            a, from: .member("Catania"), within: .radius(200, .kilometers), limit: .first(2)
        ).map(\.distance), is: [0, 166.2742])
    check(
        try await client.geosearchstore("{g}b", a, from: .member("Catania"), within: .radius(1, .miles)),
        is: 1)
    check(try await client.georadius(a, center: palermo, radius: 1, unit: .meters), is: ["Palermo"])
    check(try await client.georadiusRO(a, center: palermo, radius: 9, unit: .feet), is: ["Palermo"])
    check(try await client.georadiusbymember(a, "Catania", radius: 1, unit: .meters), is: ["Catania"])
    check(
        try await client.georadiusbymemberRO(a, "Catania", radius: 1, unit: .meters, limit: .any(1)),
        is: ["Catania"])
}
