import CoronetCache
import CoronetClient

/// The closures may use an actor's state.
private actor Clerk {
    private var steps = 0

    func work(_ cache: Cache<String>, _ client: CacheClient) async throws -> Int {
        try await client.withLock("clerk", ttl: .seconds(600)) { _ in
            try await cache.writeAround("clerk") { steps += 1 }
            try await cache.writeThrough("clerk") { "step \(steps)" }
            try await client.watch("clerk") { _ in steps += 1 }
        }
        return steps
    }
}

func writes(_ servers: Servers) async throws {
    let (cache, other) = (servers.cache(), servers.cache())
    check(try await Clerk().work(cache, servers.client()), is: 2)
    try await cache.writeThrough("k") { "one" }
    check(try await other.getOrFetch("k") { notCalled() }, is: "one")
    check(try await cache.writeAround("k") { 7 }, is: 7)
    check(try await other.get("k"), is: nil)

    // A save that throws, or whose task is cancelled, may have committed.
    try await cache.set("k", "two")
    await thrown(DatabaseDown.self) { try await cache.writeAround("k") { throw DatabaseDown() } }
    check(try await other.get("k"), is: nil)
    try await cache.set("k", "three")
    let saving = Gate()
    let cancelled = Task { try await cache.writeAround("k") { try? await saving.pass() } }
    try await saving.waitForEntry()
    cancelled.cancel()
    _ = try await cancelled.value
    check(try await other.get("k"), is: nil)

    // Of two writers that overlap, either may have committed last.
    let gate = Gate()
    async let slow = cache.writeThrough("k") {
        try await gate.pass()
        return "slow"
    }
    try await gate.waitForEntry()
    try await other.writeThrough("k") { "fast" }
    gate.open()
    _ = try await slow
    check(try await other.get("k"), is: nil)
}

func writeBehind(_ servers: Servers) async throws {
    let cache = servers.cache()
    let (batches, isDown) = (Shared<[[Int: String]]>([]), Shared(true))
    let save: @Sendable ([Int: String]) throws -> Void = { batch in
        if isDown.value { throw DatabaseDown() }
        batches.update { $0.append(batch) }
    }
    let writer = WriteBehind(cache, capacity: 10, batchSize: 4, delay: .seconds(600), save: save)
    for value in ["first", "last"] { try await writer.put(0, value) }
    for key in 1..<10 { try await writer.put(key, "v\(key)") }
    check(try await cache.getOrFetch(0) { notCalled() }, is: "last")
    let blocked = Task { try await writer.put(10, "v10") }
    try await eventually { cache.statistics.loadErrors >= 2 }
    check(await writer.pendingCount, is: 10)
    // An evicted entry is loaded from the database, which does not have the write yet.
    try await cache.invalidate(1)
    check(try await cache.getOrFetch(1) { "outdated" }, is: "outdated")
    isDown.update { $0 = false }
    try await blocked.value
    let closing = Task { try await writer.close() }
    closing.cancel()
    try await closing.value
    check(batches.value.flatMap(\.keys).sorted(), is: Array(0...10))
    check(batches.value.allSatisfy { $0.count <= 4 } && batches.value[0][0] == "last")
    check(try await cache.get(1), is: nil)
    check(try await cache.get(2), is: "v2")
    await thrown(CacheError.self) { try await writer.put(0, "late") }

    let timed = WriteBehind(cache, delay: .milliseconds(10), save: save)
    try await timed.put(20, "soon")
    try await eventually { batches.value.last == [20: "soon"] }
    isDown.update { $0 = true }
    try await timed.put(21, "kept")
    let unsaved = await thrown(WriteBehind<Int, String>.Unsaved.self) {
        try await timed.close(timeout: .milliseconds(50))
    }
    check(unsaved.values[21], is: "kept")
}

func lock(_ servers: Servers) async throws {
    let clients = [servers.client(), servers.client()]
    let (holders, tokens) = (Shared(0), Shared<[Int]>([]))
    try await concurrently(12) { index in
        try await clients[index % 2].withLock("job", ttl: .seconds(600), wait: .seconds(60)) { lock in
            check(holders.update { $0 += 1 }, is: 1)
            tokens.update { $0.append(lock.fencingToken) }
            try await lock.extend(to: .seconds(600))
            holders.update { $0 -= 1 }
        }
    }
    check(Set(tokens.value).sorted(), is: tokens.value)

    // A holder whose lock has expired neither extends nor releases that of the next.
    let gate = Gate()
    let next = try await clients[0].withLock("job", ttl: .milliseconds(20)) { expired in
        let next = Task {
            try await clients[1].withLock("job", ttl: .seconds(600), wait: .seconds(60)) { lock in
                check(lock.fencingToken > expired.fencingToken)
                try await gate.pass()
            }
        }
        try await gate.waitForEntry()
        check(
            "\(await thrown(CacheError.self) { try await expired.extend(to: .seconds(1)) })", is: "lockLost")
        return next
    }
    let busy = await thrown(CacheError.self) {
        try await clients[0].withLock("job", ttl: .seconds(1)) { _ in }
    }
    check("\(busy)", is: "lockBusy")
    gate.open()
    try await next.value
    check(try await clients[0].get("job"), is: nil)
}

func split(_ servers: Servers) async throws {
    let reader = servers.cache { $0.hotKeys = .manual(copies: 6) }
    let writer = servers.cache { $0.hotKeys = .manual(copies: 6) }
    reader.split("hot", for: .seconds(600))
    for (round, value) in ["one", "two", "three", "four"].enumerated() {
        switch round {
        case 1: try await writer.invalidate("hot")
        case 2: try await writer.set("hot", value)
        case 3: try await writer.writeThrough("hot") { value }
        default: break
        }
        check(
            Set(try await concurrently(60) { _ in try await reader.getOrFetch("hot") { value } }), is: [value]
        )
    }
    check(reader.statistics.loads, is: 2)
    check(reader.statistics.splitReads, is: 240)
}

func announced(_ servers: Servers) async throws {
    let cache = servers.cache { $0.hotKeys = .automatic(copies: 8) }
    try await eventually {
        try await concurrently(100) { index in
            try await cache.getOrFetch(index < 80 ? "hot" : "\(index)") { "row" }
        }
        return cache.statistics.splitReads > 0
    }
    await ask("split")
    for _ in 0..<10 { try await concurrently(200) { _ in try await cache.getOrFetch("hot") { notCalled() } } }
}
