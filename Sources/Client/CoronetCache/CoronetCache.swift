// Caching patterns on top of CoronetClient. `Cache` is the typed API; `ReadThrough` decides who loads a key,
// `LeaseStore` talks to the server, and `NearCache` and `HotKeys` take reads off it.

import CoronetClient
import NIOCore

/// Values of one type in front of a database. Create one per type, and share it between all tasks.
///
/// ```swift
/// let products = Cache<Product>(client, name: "product", policy: CachePolicy(ttl: .seconds(300)))
/// let product = try await products.getOrFetch(42) { try await database.product(42) }
/// ```
///
/// However many tasks and processes miss a key at once, one of them loads it. The server's key is `name:key`, so no
/// cache's name should be another's name with a colon and more behind it.
public final class Cache<Value: Sendable>: Sendable {
    let codec: Codec<Value>
    let reader: ReadThrough
    let near: NearCache<Value?>?
    let hotKeys: HotKeys?
    private let prefix: String

    /// Creates a cache with its own encoding. Traps on a policy with values outside their documented ranges.
    public init(_ client: CacheClient, name: String, policy: CachePolicy, codec: Codec<Value>) {
        if let problem = policy.problem { preconditionFailure("cache \(name): \(problem)") }
        self.codec = codec
        prefix = name + ":"
        reader = ReadThrough(LeaseStore(client, policy, Events(cache: name, logger: client.logger)))
        near = policy.near.map { NearCache($0) }
        hotKeys = policy.hotKeys.map { HotKeys(client, prefix: name + ":", $0) }
        if let near, near.isTracked { client.invalidations.add(near) }
    }

    /// Creates a cache that stores JSON.
    public convenience init(_ client: CacheClient, name: String, policy: CachePolicy) where Value: Codable {
        self.init(client, name: name, policy: policy, codec: .json)
    }

    /// What this cache has done since it was created. The same counts go to swift-metrics.
    public var statistics: CacheStatistics { CacheStatistics(events) }

    /// Returns the cached value, or calls `fetch` and caches its result.
    ///
    /// `fetch` runs in a task of its own, so cancelling one caller does not fail the others. If the cache is down,
    /// `fetch` answers instead.
    ///
    /// - Throws: The error of `fetch`, which is not cached; ``CacheError``; or `CancellationError`.
    public func getOrFetch(_ key: some CacheKey, fetch: @escaping @Sendable () async throws -> Value)
        async throws -> Value
    {
        try await getOrFetch(key, tags: [], fetch: fetch)
    }

    /// As above, and stores a loaded value with tags, for ``invalidate(tag:soft:)``. Needs Coronet.
    ///
    /// Tags are shared by all caches of a database. Give a key the same tags in every call that can store it.
    public func getOrFetch(
        _ key: some CacheKey, tags: [String], fetch: @escaping @Sendable () async throws -> Value
    )
        async throws -> Value
    {
        let key = serverKey(key)
        if let value = try await read(key, tags: tags, fetch: fetch) { return value }
        // A caller whose `fetch` may return nil has cached that.
        try await reader.discard(.absent, at: key, copies: copies(of: key))
        near?.invalidate([key])
        if let value = try await read(key, tags: tags, fetch: fetch) { return value }
        return try await reader.fetch(fetch)
    }

    /// As above, for a row that may not exist. Nil is cached for ``CachePolicy/absentTTL``.
    @_disfavoredOverload
    public func getOrFetch(_ key: some CacheKey, fetch: @escaping @Sendable () async throws -> Value?)
        async throws -> Value?
    {
        try await read(serverKey(key), tags: [], fetch: fetch)
    }

    /// With tags, for a row that may not exist.
    @_disfavoredOverload
    public func getOrFetch(
        _ key: some CacheKey, tags: [String], fetch: @escaping @Sendable () async throws -> Value?
    )
        async throws -> Value?
    {
        try await read(serverKey(key), tags: tags, fetch: fetch)
    }

    /// Returns the value that the server has, even a stale one, and never loads. Nil while a failed invalidation may concern the key.
    public func get(_ key: some CacheKey) async throws -> Value? {
        let key = serverKey(key)
        return store.pending.covers(key, tags: nil) ? nil : try await store.get(key).flatMap(codec.value)
    }

    /// Splits a key over its copies for a time, in this process. Needs ``CachePolicy/hotKeys``.
    public func split(_ key: some CacheKey, for duration: Duration) {
        guard let hotKeys else { preconditionFailure("split(_:for:) needs CachePolicy.hotKeys") }
        hotKeys.mark(serverKey(key), for: duration)
    }

    var store: LeaseStore { reader.store }
    var events: Events { reader.store.events }

    func serverKey(_ key: some CacheKey) -> String { distinctFromCompanions(prefix + key.cacheKey) }

    /// Every copy, hot here or not: another process may be reading them.
    func copies(of key: String) -> [String] { hotKeys?.copies(of: key) ?? [] }

    func read(_ key: String, tags: [String], fetch: @escaping @Sendable () async throws -> Value?)
        async throws -> Value?
    {
        var ticket: NearCache<Value?>.Ticket?
        switch near?.find(key) {
        case .found(let value):
            events.count(.nearHits)
            return value
        case .missing(let reserved): ticket = reserved
        case nil:
            if let copy = hotKeys?.copyToRead(of: key) {
                let bytes = try await reader.read(key, tags: tags, through: copy, load: load(fetch))
                return try await decode(bytes, of: key, tags: tags, orReload: fetch)
            }
        }
        defer { if let ticket { near?.release(key, ticket) } }
        let lookup = await store.lookUp(key, tags: tags, isTracked: near?.isTracked ?? false)
        return try await finish(key, tags: tags, lookup, ticket, fetch: fetch)
    }

    /// Goes on from the server's first answer. `firstLoad` replaces `fetch` for a load that this answer asks for.
    func finish(
        _ key: String, tags: [String], _ lookup: Lookup, _ ticket: NearCache<Value?>.Ticket?,
        firstLoad: Load? = nil,
        fetch: @escaping @Sendable () async throws -> Value?
    ) async throws -> Value? {
        guard case .hit(let bytes) = lookup else {
            let bytes = try await reader.resolve(
                key, tags: tags, from: lookup, firstLoad: firstLoad, load: load(fetch))
            return try await decode(bytes, of: key, tags: tags, orReload: fetch)
        }
        events.count(.hits)
        let value: Value?
        do { value = try codec.value(bytes) } catch {
            return try await reload(key, tags: tags, bytes, after: error, fetch)
        }
        if let ticket { near?.insert(key, value, size: bytes.readableBytes, ticket) }
        return value
    }

    private func decode(
        _ bytes: ByteBuffer, of key: String, tags: [String],
        orReload fetch: @escaping @Sendable () async throws -> Value?
    ) async throws -> Value? {
        do { return try codec.value(bytes) } catch {
            return try await reload(key, tags: tags, bytes, after: error, fetch)
        }
    }

    /// Replaces an entry that cannot be decoded, such as one that an older version of the application wrote.
    private func reload(
        _ key: String, tags: [String], _ bytes: ByteBuffer, after error: any Error,
        _ fetch: @escaping @Sendable () async throws -> Value?
    ) async throws -> Value? {
        events.report(.undecodable, error)
        try await reader.discard(bytes, at: key, copies: copies(of: key))
        return try codec.value(
            await reader.resolve(key, tags: tags, from: store.lookUp(key, tags: tags), load: load(fetch)))
    }

    private func load(_ fetch: @escaping @Sendable () async throws -> Value?) -> Load {
        { [codec, reader] in try codec.bytes(await reader.fetch(fetch)) }
    }
}
