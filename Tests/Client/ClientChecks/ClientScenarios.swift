import CoronetClient

let clientScenarios: [String: Scenario] = [
    "commands": commands, "versions": versions, "pipelining": pipelining, "transactions": transactions,
    "deadlines": deadlines, "pubsub": pubsub, "authentication": authentication, "lost-reply": lostReply,
    "malformed": malformed, "silence": silence, "failover": failover, "redirects": redirects,
    "replica-reads": replicaReads, "spread": spread, "script-errors": scriptErrors,
]

private func commands(_ servers: Servers) async throws {
    let client = servers.client()
    check(try await client.get("a"), is: nil)
    check(try await client.set("a", "é\r\n", ttl: .seconds(600)))
    check(try await client.get("a"), is: "é\r\n")
    check(try await client.set("a", 1, if: .absent), is: false)
    check(try await client.send(.timeToLive("a")) ?? .zero > .seconds(300))
    check(try await client.send(.persist("a")))
    check(try await client.send(.timeToLive("a")), is: nil)
    check(try await client.send(.increment("n", by: -5)), is: -5)
    check(try await client.get("n", as: Int.self), is: -5)
    try await client.set("bytes", [0, 255, 13, 10] as [UInt8])
    check(try await client.get("bytes", as: [UInt8].self), is: [0, 255, 13, 10])
    check(await thrown { try await client.get("bytes") }.code, is: .unexpectedReply)
    check(await thrown { try await client.send(.increment("a")) }.code, is: .server)
    check(try await client.send(Command<Int>("APPEND", key: "n", 0)), is: 3)
    check(await thrown { try await client.send(Command<Reply>("multi")) }.code, is: .invalidCommand)
    check(
        await thrown { try await client.send(Command<Reply>("CLIENT", "reply", "off")) }.code,
        is: .invalidCommand)

    let keys = (0..<200).map { $0 % 2 == 0 ? "many:\($0)" : "{many}:\($0)" }
    try await client.set(Dictionary(uniqueKeysWithValues: zip(keys, 0...)))
    check(try await client.get(["none"] + keys, as: Int.self), is: [nil] + Array(0..<200))
    check(try await client.delete(keys + ["none"]), is: 200)
    check(try await client.get([String]()), is: [])
    check(try await client.delete("a"))
    client.close()
    check(await thrown { try await client.get("a") }.code, is: .closed)
}

private func versions(_ servers: Servers) async throws {
    let client = servers.client()
    try await client.set("v", 1)
    guard let read = try await client.send(.getVersioned("v", as: Int.self)) else { fail("no value") }
    check(try await client.send(.compareAndSet("v", read.value + 1, version: read.version)))
    check(try await client.send(.compareAndSet("v", 9, version: read.version)), is: false)
    check(try await client.set("v", 9, if: .equal(to: 1)), is: false)
    check(try await client.set("v", 3, if: .equal(to: 2)))
    check(try await client.send(.getVersioned("none", as: Int.self)) == nil)
}

private func pipelining(_ servers: Servers) async throws {
    let client = servers.client()
    try await concurrently(100) { task in
        for round in 0..<10 {
            let value = "\(task)/\(round)" + String(repeating: "x", count: task == 7 ? round * 20_000 : task)
            try await client.set("task:\(task)", value)
            check(try await client.get("task:\(task)") == value)
        }
    }
}

private func transactions(_ servers: Servers) async throws {
    let client = servers.client { $0.maxExclusiveConnections = 3 }
    let (count, isSet, text) = try await client.transaction(
        .increment("{t}n"), .set("{t}s", "x"), .get("{t}s"))
    check(count == 1 && isSet && text == "x")
    check(try await client.transaction([.increment("{t}n"), .increment("{t}n")]), is: [2, 3])
    let refused = await thrown { try await client.transaction(.increment("{t}n"), Command<Int>("NOSUCH")) }
    check(refused.mayHaveRun, is: false)
    let partial = await thrown { try await client.transaction(.increment("{t}s"), .increment("{t}n")) }
    check(partial.mayHaveRun)
    check(try await client.get("{t}n"), is: "4")

    try await concurrently(20) { _ in
        try await client.watch("w", attempts: 1000) { session in
            let value = try await session.send(.get("w", as: Int.self)) ?? 0
            try await session.commit(.set("w", value + 1))
        }
    }
    check(try await client.get("w"), is: "20")
    let conflict = await thrown {
        try await client.watch("w", attempts: 2) { session in
            _ = try await client.send(.increment("w"))
            try await session.commit(.set("w", 0))
        }
    }
    check(conflict.code, is: .conflict)
    let escaped = try await client.watch("w") { $0 }
    check(await thrown { try await escaped.commit(.set("w", 0)) }.code, is: .invalidCommand)
    check(try await client.get("w"), is: "22")
}

private func deadlines(_ servers: Servers) async throws {
    let client = servers.client()
    try await client.set(["a": "1", "b": "2"])
    // A blocked command does not hold up the others.
    let blocked = Task { try await client.send(Command<[String]>("BLPOP", key: "queue", 0)) }
    try await eventually { try await client.send(Command<String>("INFO")).contains("blocked_clients:1") }
    check(try await client.send(Command<Int>("RPUSH", key: "queue", "job")), is: 1)
    check(try await blocked.value, is: ["queue", "job"])

    await ask("freeze")
    // Enough writes without a reply that the connection holds the last ones back.
    for _ in 0..<24 {
        check(await thrown { try await client.send(.get("a").timeout(.milliseconds(10))) }.code, is: .timeout)
    }
    let cancelled = Task { try await client.get("a") }
    cancelled.cancel()
    check(await thrown { try await cancelled.value }.code, is: .cancelled)
    await ask("thaw")
    // The late replies do not go to this caller.
    check(try await client.get("b"), is: "2")
}

private func pubsub(_ servers: Servers) async throws {
    let client = servers.client()
    var messages = try await client.subscribe(to: "news", "sport").makeAsyncIterator()
    var patterns = try await client.subscribe(to: "n*", kind: .patterns).makeAsyncIterator()
    var sharded = try await client.subscribe(to: "orders", kind: .shardChannels).makeAsyncIterator()
    _ = try await client.send(.publish("one", to: "news"))
    _ = try await client.send(.publish("two", to: "orders", sharded: true))
    let first = try await messages.next()
    check(first?.channel == "news" && first?.text == "one" && first?.followsGap == false)
    check(try await patterns.next()?.channel, is: "news")
    check(try await sharded.next()?.text, is: "two")

    await ask("kill subscribers")
    try await eventually { try await client.send(.publish("three", to: "orders", sharded: true)) > 0 }
    let afterGap = try await sharded.next()
    check(afterGap?.text == "three" && afterGap?.followsGap == true)

    do {
        let released = try await client.subscribe(to: "brief")
        check(try await client.send(.publish("", to: "brief")), is: 1)
        withExtendedLifetime(released) {}
    }
    try await eventually { try await client.send(.publish("", to: "brief")) == 0 }
    client.close()
    check(try await messages.next() == nil)
}

private func authentication(_ servers: Servers) async throws {
    check(await thrown { try await servers.client().get("a") }.code, is: .handshake)
    let wrong = servers.client { $0.credentials = Credentials(password: "wrong") }
    let error = await thrown { try await wrong.set("a", 1) }
    check(error.code == .handshake && !error.mayHaveRun)
    let client = servers.client {
        $0.credentials = Credentials(password: "secret")
        $0.database = 3
        $0.clientName = "shop"
    }
    let info = try await client.send(Command<String>("CLIENT", "INFO"))
    check(info.contains(" db=3 ") && info.contains(" name=shop "))
    check(
        "\(ClientConfiguration(credentials: Credentials(password: "secret")))".contains("secret"), is: false)
}

/// The server closes the connection instead of answering each command's first arrival.
private func lostReply(_ servers: Servers) async throws {
    let client = servers.client()
    let error = await thrown { try await client.send(.increment("n")) }
    check(error.code == .connectionLost && error.mayHaveRun)
    check(try await client.get("n"), is: "again")
}

private func scriptErrors(_ servers: Servers) async throws {
    let client = servers.client()
    func script(_ source: String, _ argument: String = "") -> Command<Int> {
        Command<Int>("EVAL", source, 1, "m", argument).routed(by: "m")
    }
    let errors = await ask("name errors").split(separator: "|").map { String($0) }
    for (index, text) in errors.enumerated() {
        let command = script("redis.call('INCR', KEYS[1]) return {err = ARGV[1]}", text)
        let error = await thrown { try await client.send(command) }
        check(error.message == text && error.mayHaveRun)
        check(try await client.get("m"), is: "\(index + 1)")
    }
    let deep = script("local t = {} for i = 1, 100 do t = {t} end return t")
    try await concurrently(20) { index in
        if index % 2 == 0 {
            check(await thrown { try await client.send(deep) }.code, is: .malformedReply)
        } else {
            _ = try await client.send(.increment("m"))
        }
    }
    check(try await client.get("m"), is: "\(errors.count + 10)")
    await ask("move the slot")
    check(try await client.send(script("return redis.call('INCR', KEYS[1])")), is: errors.count + 11)
}

private func malformed(_ servers: Servers) async throws {
    check(await thrown { try await servers.client().get("a") }.code, is: .malformedReply)
}

private func silence(_ servers: Servers) async throws {
    let client = servers.client { $0.timeout = .milliseconds(500) }
    try await eventually { (try? await client.set("a", 1)) == true }
    await ask("freeze")
    let sent = await thrown { try await client.set("a", 2) }
    check(sent.code == .timeout && sent.mayHaveRun)
    // Once the silent connection is closed, writes wait for a handshake and are known not to have run.
    try await eventually { await !thrown { try await client.set("a", 2) }.mayHaveRun }
    await ask("restart")
    try await eventually { (try? await client.set("a", 3)) == true }
}

/// Each key is incremented once, so a repeated write shows.
private func failover(_ servers: Servers) async throws {
    let client = servers.client { $0.timeout = .seconds(90) }
    let before = try await client.send(.set("kept", "yes"), waitingForReplicas: 1, timeout: .seconds(60))
    check(before.response && before.replicas == 1)
    let isKilled = Shared(false)
    async let writers: [Void] = concurrently(8) { writer in
        var (round, roundsAfter) = (0, 0)
        while roundsAfter < 20, round < 100_000 {
            round += 1
            if isKilled.value { roundsAfter += 1 }
            do throws(ClientError) {
                check(try await client.send(.increment("once:\(writer):\(round)")), is: 1)
            } catch {
                check(error.code == .connectionLost && error.mayHaveRun)
            }
        }
    }
    await ask("kill the primary")
    isKilled.update { $0 = true }
    check(try await client.get("kept"), is: "yes")
    _ = try await writers
    check(try await client.send(Command<Int>("APPEND", key: "kept", "!")), is: 4)
}

private func redirects(_ servers: Servers) async throws {
    let client = servers.client()
    try await client.set(["{m}moved": "1", "{m}stays": "2"])
    await ask("begin the migration")
    check(try await client.get("{m}moved"), is: "1")
    check(try await client.get("{m}stays"), is: "2")
    check(try await client.transaction([.increment("{m}moved"), .increment("{m}moved")]), is: [2, 3])
    check(try await client.watch("{m}moved") { try await $0.commit(.increment("{m}moved")) }, is: 4)
    async let both = client.get(["{m}moved", "{m}stays"])
    await ask("end the migration")
    check(try await both, is: ["4", "2"])
    check(try await client.get("{m}stays"), is: "2")
    await ask("forget the redirects")
    for _ in 0..<20 { check(try await client.get("{m}stays"), is: "2") }
}

private func replicaReads(_ servers: Servers) async throws {
    let written = try await servers.client().send(
        .set("r", "x"), waitingForReplicas: 2, timeout: .seconds(60))
    check(written.replicas, is: 2)
    for (name, preference) in [("primary", ReadPreference.primary), ("replica", .replica), ("b", .zone("b"))]
    {
        let client = servers.client { $0.readFrom = preference }
        for _ in 0..<40 { check(try await client.get("r"), is: "x") }
        await ask("read from \(name)")
    }
    let client = servers.client { $0.readFrom = .zone("b") }
    check(try await client.get("r"), is: "x")
    await ask("kill b")
    for _ in 0..<10 { check(try await client.get("r"), is: "x") }
}

private func spread(_ servers: Servers) async throws {
    let client = servers.client { $0.clientName = "spread" }
    try await concurrently(200) { try await client.set("key:\($0)", $0) }
    await ask("look")
    client.close()
}
