import CoronetClient

let commandScenarios: [String: Scenario] = [
    "typed": typed, "binary-keys": binaryKeys, "ordered": ordered, "ordered-redirects": orderedRedirects,
    "ordered-refusal": orderedRefusal, "scans": scans, "scan-resharding": scanResharding,
    "scan-interrupted": scanInterrupted, "lua-script": luaScript,
    "blocking": blocking,
]

private func typed(_ servers: Servers) async throws {
    let client = servers.client()
    let groups = [
        typedKeys, typedStrings, typedLeasesAndTags, typedBitmaps, typedScripts, typedHashes, typedLists,
        typedSets,
        typedSortedSets, typedStreams, typedGeo,
    ]
    for group in groups { try await group(client) }
    if case .single = servers.deployment { try await typedOnOneServer(client) }
}

private func binaryKeys(_ servers: Servers) async throws {
    let client = servers.client()
    let keys: [[UInt8]] = (240...255).map { [$0, 0, 13, 10] }
    for key in keys { try await client.set(key, key, ttl: .seconds(600)) }
    for key in keys { check(try await client.get(key, as: [UInt8].self), is: key) }
    check(Set(try await collect(client.scan(as: [UInt8].self))), is: Set(keys))
    check(await thrown { try await collect(client.scan()) }.code, is: .unexpectedReply)
    check(try await client.delete(keys[0]))
    try await client.hset(keys[0], [keys[1]: keys[2]])
    check(try await client.hgetallBinary(keys[0], as: [UInt8].self), is: [ByteString(keys[1]): keys[2]])
}

private func ordered(_ servers: Servers) async throws {
    // On a new connection a script waits for the handshake's last question, and nothing may pass it.
    let (_, first) = try await servers.client().pipeline(
        .eval("return redis.call('SET', KEYS[1], 'script')", keys: ["first"]), .get("first"))
    check(first, is: "script")

    let client = servers.client()
    try await concurrently(8) { task in
        for round in 0..<60 {
            let (_, value) = try await client.pipeline(
                .set("k\(task)", round), .get("k\(task)", as: Int.self))
            check(value, is: round)
        }
    }
    check(
        try await client.pipeline((0..<2000).map { Command.incr("n\($0 % 50)") }),
        is: (0..<2000).map { $0 / 50 + 1 })
    check(try await client.pipeline([Command<Int>]()), is: [])

    let (wrong, blocked, right) = await client.pipelineResults(
        .hget("n0", "field"), .blpop(["list"], timeout: .seconds(1)), .incr("n0"))
    check(await thrown { try wrong.get() }.message.hasPrefix("WRONGTYPE"))
    check(await thrown { try blocked.get() }.code, is: .invalidCommand)
    check(try right.get(), is: 41)
    let mixed = [Command.llen("n0").discardingResponse(), Command.set("after", 1).discardingResponse()]
    check(await thrown { try await client.pipeline(mixed) }.mayHaveRun)
    check(try await client.get("after"), is: "1")
    client.close()
    check(await thrown { try await client.pipeline(.get("a"), .get("b")) }.code, is: .closed)
}

private func orderedRedirects(_ servers: Servers) async throws {
    let client = servers.client()
    let commands = (0..<30).map { Command.incr(["{m}moved", "{m}stays", "other"][$0 % 3]) }
    for (round, step) in ["begin the migration", "end the migration", "nothing"].enumerated() {
        check(try await client.pipeline(commands), is: (0..<30).map { round * 10 + $0 / 3 + 1 })
        await ask(step)
    }
}

/// The server refuses the first command of each pipeline for now. It runs the second of the first pipeline only.
private func orderedRefusal(_ servers: Servers) async throws {
    let client = servers.client()
    let (overtaken, later) = await client.pipelineResults(.incr("a"), .decr("a"))
    let error = await thrown { try overtaken.get() }
    check(error.message.hasPrefix("TRYAGAIN") && !error.mayHaveRun)
    check(try later.get(), is: 1)
    check(try await client.pipeline([.incr("b"), .decr("b")]), is: [2, 3])
}

private func collect<Element>(_ scan: ScanSequence<Element>) async throws -> [Element] {
    try await scan.reduce(into: []) { $0.append($1) }
}

private func scans(_ servers: Servers) async throws {
    let client = servers.client()
    let names = (0..<600).map { "key:\($0)" }
    try await client.pipeline(names.map { Command.set($0, 1) })
    let numbered = Dictionary(uniqueKeysWithValues: zip(names, (0...).lazy.map(Double.init)))
    try await client.hset("hash", numbered)
    try await client.sadd("set", names)
    try await client.zadd("zset", numbered)
    check(try await collect(client.scan(matching: "key:*", count: 50)).sorted(), is: names.sorted())
    check(try await collect(client.scan(type: .sortedSet)), is: ["zset"])
    check(try await client.dbsize(), is: 603)
    check(Set(try await collect(client.sscan("set", count: 50))), is: Set(names))
    check(
        Set(try await collect(client.hscan("hash", count: 50, as: Double.self)).map(\.value)),
        is: Set(numbered.values))
    check(Set(try await collect(client.zscan("zset", count: 50)).map(\.score)), is: Set(numbered.values))
    check(try await collect(client.sscan("none")), is: [])
}

/// A slot moves from the node that is scanned last to the one that has been scanned.
private func scanResharding(_ servers: Servers) async throws {
    let client = servers.client()
    let names = (0..<200).map { "key:\($0)" } + ["{m}moved"]
    try await client.pipeline(names.map { Command.set($0, 1) })
    var seen: Set<String> = []
    for try await key in client.scan(count: 1_000_000) {
        if seen.isEmpty { await ask("move the slot") }
        seen.insert(key)
    }
    check(seen, is: Set(names))
}

/// The test acts twice while the first node is being scanned.
private func scanInterrupted(_ servers: Servers) async throws {
    let client = servers.client()
    let names = (0..<2000).map { "key:\($0)" }
    try await client.pipeline(names.map { Command.set($0, 1) })
    var seen: Set<String> = []
    for try await key in client.scan(count: 20) {
        if seen.insert(key).inserted, [200, 400].contains(seen.count) { await ask("\(seen.count) keys") }
    }
    check(Set(names).subtracting(seen), is: [])
}

private func luaScript(_ servers: Servers) async throws {
    let client = servers.client()
    let add = LuaScript("return redis.call('INCRBY', KEYS[1], ARGV[1])")
    let read = LuaScript("return redis.call('GET', KEYS[1])", readOnly: true)
    for round in 1...2 {
        for key in (0..<12).map({ "counter:\($0)" }) {
            check(try await client.run(add, keys: [key], arguments: [5], as: Int.self), is: 5 * round)
            check(try await client.run(read, keys: [key], as: Int.self), is: 5 * round)
        }
        try await client.scriptFlush()
    }
    let liar = LuaScript("redis.call('INCR', KEYS[1]) return redis.error_reply('NOSCRIPT of my own')")
    check(await thrown { try await client.run(liar, keys: ["once"]) }.mayHaveRun)
    check(try await client.get("once"), is: "1")
    check(await thrown { try await client.run(LuaScript("not Lua")) }.mayHaveRun, is: false)
}

/// A blocking command outlasts the client's timeout, holds up no other, and can be cancelled.
private func blocking(_ servers: Servers) async throws {
    let client = servers.client { $0.timeout = .milliseconds(500) }
    let waiting = Task { try await client.blpop(["jobs"], timeout: .zero) }
    let forever = Task { try await client.blpop(["never"], timeout: .zero) }
    check(try await servers.client().blpop(["none"], timeout: .seconds(1)), is: nil)
    check(try await client.send(Command.rpush("jobs", ["job"]).timeout(.seconds(30))), is: 1)
    check(try await waiting.value?.value, is: "job")
    forever.cancel()
    check(await thrown { try await forever.value }.code, is: .cancelled)
}
