// Each typed command runs once. All keys of a call share a hash tag, so that this also runs in a cluster.

import CoronetClient

/// In the year 2100.
let future = UnixTime(seconds: 4_102_444_800)

extension TimeToLive {
    /// Whether it is left of 1000 seconds, which tells the units apart.
    var isOfAThousand: Bool {
        if case .remaining(let time) = self { time > .seconds(500) && time <= .seconds(1000) } else { false }
    }
}

func typedStrings(_ client: CacheClient) async throws {
    let (a, b, n) = ("{s}a", "{s}b", "{s}n")
    check(try await client.set(a, "one", expiry: .at(future)), is: true)
    check(try await client.set(a, "two", if: .notEqual(to: "one")), is: false)
    check(try await client.setAndGet(a, "two", expiry: .keep), is: "one")
    check(try await client.pexpiretime(a), is: .at(future))
    check(try await client.getex(a, expiry: .never), is: "two")
    check(try await client.append(a, "!"), is: 4)
    check(try await client.setrange(a, "T", offset: 0), is: 4)
    check(try await client.strlen(a), is: 4)
    check(try await client.getrange(a, start: 0, end: 1), is: "Tw")
    check(try await client.substr(a, start: -1, end: -1, as: [UInt8].self), is: [33])
    check(try await client.getset(a, 7), is: "Two!")
    check(try await client.getdel(a, as: Int.self), is: 7)
    check(try await client.get(a), is: nil)
    check(try await client.incr(n), is: 1)
    check(try await client.incrby(n, by: 5), is: 6)
    check(try await client.decr(n), is: 5)
    check(try await client.decrby(n, by: 2), is: 3)
    check(try await client.incrbyfloat(n, by: 0.5), is: 3.5)
    check(try await client.increxByFloat(n, by: 2, saturate: true, max: 4).applied, is: 0.5)
    check(try await client.increx(n, by: 2, max: 5).applied, is: 0)
    check(try await client.increx(n, expiry: .after(.seconds(1000)), keepingExpiry: true).value, is: 5)
    check(try await client.ttl(n).isOfAThousand, is: true)
    try await client.mset([a: "ohmytext", b: "mynewtext"])
    check(try await client.mget([a, "{s}none", b]), is: ["ohmytext", nil, "mynewtext"])
    check(try await client.lcs(a, b), is: "mytext")
    check(try await client.lcsLength(a, b), is: 6)
    check(try await client.lcsMatches(a, b, minLength: 4).matches.map(\.second), is: [5...8])
    check(try await client.msetnx([a: 1]), is: false)
    check(try await client.msetex([a: 1, b: 2], if: .present, expiry: .after(.seconds(1000))), is: true)
    check(try await client.setnx(a, 3), is: false)
    try await client.setex(a, "s", ttl: .seconds(1000))
    check(try await client.ttl(a).isOfAThousand, is: true)
    try await client.psetex(a, "p", ttl: .seconds(1000))
    check(try await client.pttl(a).isOfAThousand, is: true)
    let version = try await client.gets(a)?.version ?? 0
    check(try await client.cas(a, "c", version: version), is: true)
    check(try await client.cas(a, "d", version: version), is: false)
    let digest = try await client.digest(a) ?? ""
    check(try await client.delex(a, if: .notDigest(digest)), is: false)
    check(try await client.delex(a, if: .digest(digest)), is: true)
    check(try await client.delifeq(b, 2), is: true)
}

func typedLeasesAndTags(_ client: CacheClient) async throws {
    guard case .load(let token) = try await client.leaseGet("l", lease: .seconds(600)) else {
        fail("no lease")
    }
    check(try await client.leaseGet("l", lease: .seconds(600), waitingFor: .milliseconds(1)), is: .busy)
    check(
        try await client.leaseSet(
            "l", "v", token: token, ttl: .seconds(600), staleAfter: .seconds(300), tags: ["t"]), is: true)
    check(try await client.leaseExtend("l", token: token, lease: .seconds(5)), is: false)
    check(try await client.leaseRelease("l", token: token), is: false)
    check(try await client.leaseGet("l", lease: .seconds(600), beta: 0), is: .hit("v"))
    try await client.tagInvalidate(["t", "soft"])
    check(try await client.get("l"), is: nil)
    try await client.tagSet("l", "w", tags: ["shop:1"], ttl: .seconds(1000))
    try await client.tagInvalidate(["shop:1"], soft: true)
    check(try await client.ttl("l").isOfAThousand, is: true)
    try await client.tagInvalidatePrefix(["shop:"])
    check(try await client.get("l"), is: nil)
}

func typedBitmaps(_ client: CacheClient) async throws {
    let (a, b) = ("{b}a", "{b}b")
    check(try await client.setbit(a, offset: 9, to: true), is: false)
    check(try await client.getbit(a, offset: 9), is: true)
    check(try await client.bitcount(a, in: .bits(0, 9)), is: 1)
    check(try await client.bitpos(a, of: true, in: .bytes(1, -1)), is: 9)
    check(try await client.bitop(.not, b, [a]), is: 2)
    let byte = BitField.unsigned(bits: 8, at: 0)
    check(
        try await client.bitfield(
            b, [.increment(byte, by: 1, overflow: .fail), .set(byte, to: 3), .get(byte)]), is: [nil, 255, 3])
    check(try await client.bitfieldRO(b, [byte, .signed(bits: 8, at: 8)]), is: [3, -65])
    check(try await client.pfadd("{b}h", ["x", "y"]), is: true)
    try await client.pfmerge("{b}m", ["{b}h"])
    check(try await client.pfcount(["{b}m"]), is: 2)
}

func typedKeys(_ client: CacheClient) async throws {
    let (a, b) = ("{k}a", "{k}b")
    try await client.flushall()
    check(try await client.randomkey(), is: nil)
    try await client.set(a, 1)
    check(try await client.copy(a, b, replace: true), is: true)
    check(try await client.exists([a, b, "{k}none"]), is: 2)
    check(try await client.touch([a]), is: 1)
    check(try await client.type(a), is: .string)
    check(try await client.type("none"), is: nil)
    check(try await client.keys("{k}*").sorted(), is: [a, b])
    check(try await client.dbsize(), is: 2)
    check(try await client.renamenx(a, b), is: false)
    check(try await client.ttl(a), is: .unlimited)
    check(try await client.expire(a, after: .seconds(1000), if: .unset), is: true)
    check(try await client.ttl(a).isOfAThousand, is: true)
    check(try await client.pexpire(a, after: .seconds(2000), if: .earlier), is: false)
    check(try await client.expireat(a, at: future), is: true)
    check(try await client.expiretime(a), is: .at(future))
    check(try await client.pexpireat(a, at: future, if: .later), is: false)
    check(try await client.persist(a), is: true)
    check(try await client.expiretime(a), is: .never)
    check(try await client.objectEncoding(a), is: "int")
    check(try await client.objectRefcount("none"), is: nil)
    check(try await client.objectFreq("none"), is: nil)
    check(try await client.objectIdletime("none"), is: nil)
    check(try await client.memoryUsage(a) ?? 0 > 0)
    let dump = try await client.dump(a) ?? []
    try await client.rename(a, b)
    check(try await client.pttl(a), is: .missing)
    try await client.restore(a, dump, ttl: .seconds(1000))
    check(try await client.pttl(a).isOfAThousand, is: true)
    try await client.restore(a, dump, expiringAt: future, replace: true)
    check(try await client.expiretime(a), is: .at(future))
    check(try await client.unlink([a]), is: 1)
    try await client.rpush(a, [2, 3, 1])
    check(try await client.sort(a, limit: .first(2), order: .descending), is: ["3", "2"])
    check(try await client.sortRO(a, as: Int.self), is: [1, 2, 3])
    check(try await client.sortStore(a, into: b), is: 3)
    check(try await client.del([a, b]), is: 2)
    check(try await client.ping(), is: "PONG")
}

func typedOnOneServer(_ client: CacheClient) async throws {
    try await client.flushdb(mode: .immediate)
    try await client.set("a", 1)
    check(
        try await client.scan(cursor: .start, matching: "a", count: 1_000_000, type: .string).elements,
        is: ["a"])
    check(try await client.move("a", toDatabase: 1), is: true)
    let (news, shard) = (
        try await client.subscribe(to: "news"), try await client.subscribe(to: "shard", kind: .shardChannels)
    )
    check(try await client.publish("hello", to: ByteString("news")), is: 1)
    check(try await client.spublish("hello", to: "shard"), is: 1)
    check(try await client.pubsubChannels(matching: "n*"), is: ["news"])
    check(try await client.pubsubShardchannels(), is: ["shard"])
    check(try await client.pubsubNumsub(["news"]), is: ["news": 1])
    check(try await client.pubsubShardnumsub(["shard"]), is: ["shard": 1])
    check(try await client.pubsubNumpat(), is: 0)
    for subscription in [news, shard] { check(try await subscription.first { _ in true }?.text, is: "hello") }
}

func typedScripts(_ client: CacheClient) async throws {
    let source = "return {KEYS[1], ARGV[1]}"
    let digest = try await client.scriptLoad(source)
    check(try await client.scriptExists([digest]), is: [true])
    check(try await client.scriptShow(digest), is: source)
    check(try await client.eval(source, keys: ["a"], arguments: [1], as: [String].self), is: ["a", "1"])
    check(try await client.evalRO("return 1"), is: .integer(1))
    check(try await client.evalsha(digest, keys: ["b"], arguments: [2], as: [String].self), is: ["b", "2"])
    check(try await client.evalshaRO(digest, keys: ["c"], arguments: [3], as: [String].self), is: ["c", "3"])
    try await client.scriptFlush()
    check(try await client.scriptExists([digest]), is: [false])
    let library =
        "#!lua name=l\nredis.register_function{function_name='f', callback=function(k) return k[1] end, flags={'no-writes'}}"
    check(try await client.functionLoad(library, replace: true), is: "l")
    let dump = try await client.functionDump()
    try await client.functionDelete("l")
    check(try await client.functionList().count, is: 0)
    try await client.functionRestore(dump, policy: .flush)
    check(try await client.fcall("f", keys: ["a"], as: String.self), is: "a")
    check(try await client.fcallRO("f", keys: ["b"], as: String.self), is: "b")
    try await client.functionFlush()
    check(try await client.functionList(matching: "l").count, is: 0)
}
