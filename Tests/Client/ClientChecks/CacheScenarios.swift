import CoronetCache
import CoronetClient

let cacheScenarios: [String: Scenario] = [
    "stampede": stampede, "hanging-loader": hangingLoader, "waiter": waiter, "slow-loader": slowLoader,
    "reads": reads, "failed-loads": failedLoads, "stale": stale, "early-refresh": earlyRefresh,
    "batches": batches, "near": near, "near-disconnect": nearDisconnect, "cache-down": cacheDown,
    "writes": writes, "write-behind": writeBehind, "lock": lock, "split": split, "announced": announced,
]

private struct Product: Codable, Equatable {
    var name: String
    var price: Int
}

/// A load that returns once the scenario lets it.
final class Gate: Sendable {
    private let state = Shared((isEntered: false, isOpen: false))

    func pass() async throws {
        state.update { $0.isEntered = true }
        try await eventually { state.value.isOpen }
    }

    func waitForEntry() async throws { try await eventually { state.value.isEntered } }

    func open() { state.update { $0.isOpen = true } }
}

func notCalled() -> String { fail("the database was asked") }

/// One of several processes. The load ends only when all of their callers have missed.
private func stampede(_ servers: Servers) async throws {
    let (cache, gate, loads) = (servers.cache(), Gate(), Shared(0))
    await ask("ready")
    async let values = concurrently(250) { _ in
        try await cache.getOrFetch("viral") {
            loads.update { $0 += 1 }
            try await gate.pass()
            return "row"
        }
    }
    try await eventually { cache.statistics.misses == 250 }
    await ask("all missed")
    gate.open()
    check(Set(try await values), is: ["row"])
    await ask("loads \(loads.value)")
}

private func hangingLoader(_ servers: Servers) async throws {
    _ = try await servers.cache { $0.loadTimeout = .seconds(2) }.getOrFetch("orphan") { await ask("loading") }
}

private func waiter(_ servers: Servers) async throws {
    let cache = servers.cache()
    check(
        Set(try await concurrently(20) { _ in try await cache.getOrFetch("orphan") { "heir" } }), is: ["heir"]
    )
    check(cache.statistics.loads, is: 1)
}

private func slowLoader(_ servers: Servers) async throws {
    let (reader, writer) = (servers.cache(), servers.cache())
    for isReloaded in [false, true] {
        let (key, gate) = ("race-\(isReloaded)", Gate())
        let slow = Task {
            try await reader.getOrFetch(key) {
                try await gate.pass()
                return "old"
            }
        }
        try await gate.waitForEntry()
        try await writer.invalidate(key)
        // A later caller in the same process does not join the old load.
        if isReloaded { check(try await reader.getOrFetch(key) { "new" }, is: "new") }
        gate.open()
        check(try await slow.value, is: "old")
        check(try await writer.get(key), is: isReloaded ? "new" : nil)
    }
    check(reader.statistics.discardedLoads, is: 2)
}

private func reads(_ servers: Servers) async throws {
    let client = servers.client()
    var policy = CachePolicy(ttl: .seconds(10_000), absentTTL: .seconds(600))
    policy.loadTimeout = .seconds(60)
    policy.earlyRefresh = 0
    policy.jitter = 0.5
    let products = Cache<Product>(client, name: "product", policy: policy)
    let lamp = Product(name: "lamp", price: 30)
    let loaded = try await products.getOrFetch(1) { lamp }
    check(loaded.price, is: 30)
    check(try await products.getOrFetch(1) { Product(name: notCalled(), price: 0) }, is: lamp)
    check(try await client.get("product:1"), is: #"{"name":"lamp","price":30}"#)

    check(try await products.getOrFetch(2) { nil }, is: nil)
    check(try await products.getOrFetch(2) { Optional(lamp) }, is: nil)
    check(try await client.send(.timeToLive("product:2")) ?? .seconds(601) <= .seconds(600))
    check(try await products.getOrFetch(2) { lamp }.name, is: "lamp")
    let forgetful = servers.cache()
    check(try await forgetful.getOrFetch("none") { nil }, is: nil)
    check(try await forgetful.getOrFetch("none") { Optional("now") }, is: "now")

    try await client.set("product:3", "an older format")
    let loadsBefore = products.statistics.loads
    check(
        try await concurrently(50) { _ in try await products.getOrFetch(3) { lamp } }.allSatisfy {
            $0 == lamp
        })
    check(try await products.get(3), is: lamp)
    check(products.statistics.undecodable > 0 && products.statistics.loads == loadsBefore + 1)

    let ttls = try await concurrently(50) { index in
        _ = try await products.getOrFetch(100 + index) { lamp }
        return try await client.send(.timeToLive("product:\(100 + index)"))?.components.seconds ?? 0
    }
    check(
        ttls.allSatisfy { (4800...10_000).contains($0) } && ttls.contains { $0 < 7500 }
            && ttls.contains { $0 > 7500 })
    check(products.statistics.cacheErrors, is: 0)
}

private func failedLoads(_ servers: Servers) async throws {
    let (cache, gate) = (servers.cache(), Gate())
    await thrown(DatabaseDown.self) {
        try await cache.getOrFetch("k") { () -> String in throw DatabaseDown() }
    }
    // The lease was released, and cancelling the caller that loads does not fail the one that waits.
    let first = Task {
        try await cache.getOrFetch("k") {
            try await gate.pass()
            return "row"
        }
    }
    try await gate.waitForEntry()
    let second = Task { try await cache.getOrFetch("k") { notCalled() } }
    first.cancel()
    await thrown(CancellationError.self) { try await first.value }
    gate.open()
    check(try await second.value, is: "row")

    let hasty = servers.cache { $0.loadTimeout = .milliseconds(50) }
    let error = await thrown(CacheError.self) {
        try await hasty.getOrFetch("slow") {
            try await Gate().pass()
            return "never"
        }
    }
    check("\(error)", is: "loadTimedOut")
}

private func stale(_ servers: Servers) async throws {
    let revalidating = servers.cache {
        $0.ttl = .milliseconds(20)
        $0.staleWhileRevalidate = .seconds(600)
    }
    let gate = Gate()
    _ = try await revalidating.getOrFetch("a") { "old" }
    try await eventually {
        let value = try await revalidating.getOrFetch("a") {
            try await gate.pass()
            return "new"
        }
        check(value, is: "old")
        return revalidating.statistics.staleHits >= 10 && revalidating.statistics.loads > 1
    }
    check(revalidating.statistics.loads, is: 2)
    gate.open()
    try await eventually { try await revalidating.get("a") == "new" }
    // A row that has been deleted is not served for the rest of the stale period.
    try await eventually { try await revalidating.getOrFetch("a") { nil } == nil }

    let lasting = servers.cache { $0.staleWhileRevalidate = .seconds(6000) }
    try await lasting.set("set", "fresh")
    check(try await lasting.getOrFetch("set") { notCalled() }, is: "fresh")
    check(lasting.statistics.hits, is: 1)

    let failSafe = servers.cache {
        $0.ttl = .milliseconds(20)
        $0.staleOnError = .seconds(600)
    }
    _ = try await failSafe.getOrFetch("b") { "old" }
    try await eventually {
        check(try await failSafe.getOrFetch("b") { () -> String in throw DatabaseDown() }, is: "old")
        return failSafe.statistics.loadErrors >= 3
    }
    check(try await failSafe.getOrFetch("b") { "new" }, is: "new")
}

private func earlyRefresh(_ servers: Servers) async throws {
    let cache = servers.cache { $0.earlyRefresh = 100_000 }
    _ = try await cache.getOrFetch("x") {
        // A slow fetch, not a wait: early refresh scales with how long the fetch took.
        try await Task.sleep(for: .milliseconds(20))
        return "old"
    }
    try await eventually { try await cache.getOrFetch("x") { "new" } == "new" }
    check(cache.statistics.misses, is: 1)
}

private func batches(_ servers: Servers) async throws {
    let caches = (0..<2).map { _ in servers.cache { $0.absentTTL = .seconds(600) } }
    let calls = Shared<[[Int]]>([])
    let fetch: @Sendable ([Int]) -> [Int: String] = { ids in
        calls.update { $0.append(ids.sorted()) }
        return Dictionary(uniqueKeysWithValues: ids.filter { $0 != 4 }.map { ($0, "row \($0)") })
    }
    try await caches[0].set(1, "cached")
    for _ in 0..<2 {
        check(
            try await caches[0].getOrFetch([1, 2, 3, 3, 4], fetch: fetch),
            is: [1: "cached", 2: "row 2", 3: "row 3"])
    }
    check(calls.value, is: [[2, 3, 4]])

    // Batches that overlap load each key once.
    calls.update { $0 = [] }
    let counts = try await concurrently(6) {
        try await caches[$0 % 2].getOrFetch(10..<40, fetch: fetch).count
    }
    check(Set(counts), is: [30])
    check(calls.value.joined().sorted(), is: Array(10..<40))

    calls.update { $0 = [] }
    try await caches[0].warmUp(35..<60, batchSize: 10, fetch: fetch)
    check(calls.value.map(\.count), is: [5, 10, 5])
    check(try await caches[1].get(59), is: "row 59")
    try await caches[1].invalidate(10..<60)
    check(try await caches[0].get(59), is: nil)
}

private func fillNear(_ cache: Cache<String>, _ key: String, _ value: String) async throws {
    try await eventually {
        let before = cache.statistics.nearHits
        return try await cache.getOrFetch(key) { value } == value && cache.statistics.nearHits > before
    }
}

private func near(_ servers: Servers) async throws {
    let tracked = servers.cache { $0.near = .tracked(maxAge: .seconds(600)) }
    let timed = servers.cache { $0.near = .ttl(.seconds(600)) }
    let brief = servers.cache { $0.near = .ttl(.milliseconds(300)) }
    for cache in [tracked, timed, brief] { try await fillNear(cache, "n", "1") }
    try await servers.cache().set("n", "2")
    for cache in [tracked, brief] {
        try await eventually { try await cache.getOrFetch("n") { notCalled() } == "2" }
    }
    check(try await timed.getOrFetch("n") { notCalled() }, is: "1")
    // Its own writes are seen at once.
    try await timed.invalidate("n")
    check(try await timed.getOrFetch("n") { "3" }, is: "3")
    try await fillNear(tracked, "n", "3")
    await ask("flush")
    try await fillNear(tracked, "n", "4")
}

private func nearDisconnect(_ servers: Servers) async throws {
    let cache = servers.cache { $0.near = .tracked(maxAge: .seconds(600)) }
    try await fillNear(cache, "n", "old")
    await ask("disconnect, then write")
    try await eventually { try await cache.getOrFetch("n") { notCalled() } == "new" }

    // A connection that goes silent is noticed too.
    let client = servers.client { $0.timeout = .milliseconds(500) }
    var policy = CachePolicy(ttl: .seconds(600), near: .tracked(maxAge: .seconds(600)))
    policy.loadTimeout = .seconds(60)
    let impatient = Cache(client, name: "item", policy: policy, codec: .utf8)
    try await fillNear(impatient, "n", "new")
    await ask("freeze")
    try await eventually { try await impatient.getOrFetch("n") { "database" } == "database" }
}

private func cacheDown(_ servers: Servers) async throws {
    var policy = CachePolicy(ttl: .seconds(600))
    policy.loadTimeout = .seconds(60)
    policy.maxConcurrentLoads = 4
    let cache = Cache(servers.client { $0.timeout = .seconds(1) }, name: "item", policy: policy, codec: .utf8)
    let (running, gate) = (Shared(0), Gate())
    async let values = concurrently(200) { index in
        try await cache.getOrFetch(index % 20) {
            check(running.update { $0 += 1 } <= 4)
            defer { running.update { $0 -= 1 } }
            try await gate.pass()
            return "row \(index % 20)"
        }
    }
    try await eventually { cache.statistics.misses == 200 && running.value == 4 }
    gate.open()
    check(try await values, is: (0..<200).map { "row \($0 % 20)" })
    check(cache.statistics.loads < 100)
    check(try await cache.getOrFetch([1, 2]) { _ in [1: "one"] }, is: [1: "one"])
    async let warmUp = thrown { try await cache.warmUp([1]) { _ in [1: notCalled()] } }
    let error = await thrown(CacheError.self) { try await cache.writeAround(1) {} }
    guard case .notInvalidated = error else { fail("\(error)") }
    _ = await warmUp

    await ask("start")
    try await eventually { try await cache.getOrFetch(1) { "back" } == "back" && cache.statistics.hits > 0 }
}
