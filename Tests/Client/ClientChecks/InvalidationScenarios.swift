import CoronetCache
import CoronetClient

let invalidationScenarios: [String: Scenario] = [
    "tags": tags, "no-tags": noTags, "refused-invalidations": refusedInvalidations,
    "invalidation-failover": invalidationFailover,
]

private func tags(_ servers: Servers) async throws {
    let (cache, other) = (servers.cache { $0.near = .ttl(.seconds(600)) }, servers.cache())
    for _ in 0..<2 { check(try await cache.getOrFetch(1, tags: ["red", "lamp"]) { "old" }, is: "old") }
    _ = try await cache.getOrFetch(2..<20, tags: { [$0 < 10 ? "red" : "blue"] }) { keys in
        Dictionary(uniqueKeysWithValues: keys.map { ($0, "old") })
    }
    try await cache.set(20, "old", tags: ["red"])
    try await cache.writeThrough(21, tags: ["red"]) { "old" }
    check(try await other.get(21), is: "old")
    try await cache.invalidate(tag: "red")
    for key in 1...21 { check(try await other.get(key), is: (10..<20).contains(key) ? "old" : nil) }
    check(try await cache.getOrFetch(1, tags: ["red"]) { "new" }, is: "new")

    try await other.invalidate(tag: "blue", soft: true)
    check(try await other.getOrFetch(10, tags: ["blue"]) { "new" }, is: "old")
    try await eventually { try await other.get(10) == "new" }

    let gate = Gate()
    async let slow = cache.getOrFetch("slow", tags: ["green"]) { () -> String in
        try await gate.pass()
        return "old"
    }
    try await gate.waitForEntry()
    try await other.invalidate(tag: "green")
    gate.open()
    _ = try await slow
    check(try await other.get("slow"), is: nil)

    let split = servers.cache { $0.hotKeys = .manual(copies: 4) }
    split.split("hot", for: .seconds(600))
    for value in ["old", "new"] {
        for _ in 0..<20 { check(try await split.getOrFetch("hot", tags: ["hot"]) { value }, is: value) }
        try await other.invalidate(tag: "hot")
    }
}

private func noTags(_ servers: Servers) async throws {
    let cache = servers.cache()
    check(
        await thrown { try await cache.getOrFetch(1, tags: ["red"]) { notCalled() } }.code,
        is: .invalidCommand)
    check(await thrown { try await cache.invalidate(tag: "red") }.code, is: .invalidCommand)
    check(try await cache.getOrFetch(1) { "plain" }, is: "plain")
    check(cache.pendingInvalidations, is: 0)
}

/// The server keeps answering reads with the old values while it refuses to invalidate them.
private func refusedInvalidations(_ servers: Servers) async throws {
    let other = servers.cache()
    let cache = servers.cache {
        $0.maxPendingInvalidations = 3
        $0.near = .ttl(.seconds(600))
    }
    for key in [1, 2, 3, 4, 1, 2, 3, 4] {
        _ = try await cache.getOrFetch(key, tags: ["tag \(key)"]) { "old" }
    }
    await ask("refuse")
    await thrown(CacheError.self) { try await cache.writeAround(1) {} }
    await thrown { try await cache.set(2, "new") }
    check(try await cache.get(1), is: nil)
    await thrown { try await cache.invalidate(tag: "tag 3") }
    await thrown { try await cache.invalidate(4) }
    check([cache.pendingInvalidations, cache.statistics.lostInvalidations], is: [3, 1])
    for key in 1...3 {
        check(try await other.get(key), is: "old")
        check(try await cache.getOrFetch(key, tags: ["tag \(key)"]) { "new" }, is: "new")
    }
    await thrown(CacheError.self) { try await cache.flushInvalidations(timeout: .milliseconds(10)) }
    await ask("allow")
    let service = Task { try await cache.run() }
    service.cancel()
    try await service.value
    for key in 1...3 { check(try await other.get(key), is: nil) }
    check([cache.pendingInvalidations, cache.statistics.retriedInvalidations], is: [0, 3])
}

private func invalidationFailover(_ servers: Servers) async throws {
    let patient = servers.client { $0.timeout = .seconds(90) }
    let written = try await patient.send(
        .set("item:{kept}", "old"), waitingForReplicas: 1, timeout: .seconds(60))
    check(written.replicas, is: 1)
    let client = servers.client { $0.timeout = .seconds(1) }
    let cache = Cache(client, name: "item", policy: CachePolicy(ttl: .seconds(600)), codec: .utf8)
    await ask("kill the primary")
    await thrown { try await cache.invalidate("{kept}") }
    await ask("promote the replica")
    try await eventually {
        check(try await cache.getOrFetch("{kept}") { "new" }, is: "new")
        return cache.pendingInvalidations == 0
    }
    check(try await patient.get("item:{kept}") != "old")
    check(cache.statistics.retriedInvalidations, is: 1)
}
