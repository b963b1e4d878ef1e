import CoronetClient
import NIOCore
import Synchronization

/// The right to store one load's result.
struct Lease: Sendable {
    let token: Int
    /// Whether it is a `SET NX` mutex and not a lease of the server.
    var isMutex = false
    var replacesValue = false
    let granted = ContinuousClock.now
}

/// The server's answer to a read.
enum Lookup: Sendable {
    case hit(ByteBuffer)
    /// Missing, and this caller loads it.
    case load(Lease)
    /// Stale or nearly so, and this caller reloads it.
    case refresh(ByteBuffer, Lease)
    /// Stale, and another caller is reloading it.
    case stale(ByteBuffer)
    /// Missing, and another caller is loading it.
    case busy
    /// The cache did not answer.
    case unavailable

    var asksForLoad: Bool {
        switch self {
        case .load, .unavailable: true
        default: false
        }
    }

    var lease: Lease? {
        switch self {
        case .load(let lease), .refresh(_, let lease): lease
        default: nil
        }
    }

    var asksForRefresh: Bool { if case .refresh = self { true } else { false } }
}

/// How long an entry is kept.
struct Lifetime: Sendable {
    var fresh: Duration
    var absent: Duration?
    var stale = Duration.zero
}

/// A cache's commands: Coronet's `LEASE.*`, or a mutex that acts like them on a server that lacks those.
final class LeaseStore: Sendable {
    let client: CacheClient
    let policy: CachePolicy
    let events: Events
    let lifetime: Lifetime
    let pending: PendingInvalidations
    /// Of the last load, for XFetch on a server that does not measure it.
    let loadMilliseconds = Atomic(0)
    private let usesMutex = Atomic(false)
    private let isProbed = Atomic(false)
    /// False once the server has refused to extend a lease, which then has to cover a whole load.
    private let extendsLeases = Atomic(true)
    /// The arguments of `LEASE.GET` for such a lease, and for one that is extended.
    private let longLease: [any Argument]
    private let shortLease: [any Argument]

    /// How long a process that has died keeps others from loading its key, at most.
    static let leaseTime = Duration.seconds(5)

    init(_ client: CacheClient, _ policy: CachePolicy, _ events: Events) {
        self.client = client
        self.policy = policy
        self.events = events
        lifetime = Lifetime(
            fresh: policy.ttl, absent: policy.absentTTL,
            stale: max(policy.staleWhileRevalidate, policy.staleOnError))
        pending = PendingInvalidations(
            capacity: policy.maxPendingInvalidations,
            lifetime: max(policy.ttl, policy.absentTTL ?? .zero) + lifetime.stale + policy.loadTimeout,
            events: events)
        let beta: [any Argument] = policy.earlyRefresh == 1 ? [] : ["BETA", policy.earlyRefresh]
        longLease = ([policy.loadTimeout.milliseconds] + beta).map(\.argumentBytes)
        shortLease = ([min(policy.loadTimeout, Self.leaseTime).milliseconds] + beta).map(\.argumentBytes)
    }

    private var leaseArguments: [any Argument] {
        extendsLeases.load(ordering: .relaxed) ? shortLease : longLease
    }

    /// Runs a load, and extends its lease for as long as that takes.
    func holding<Output>(_ lease: Lease, on key: String, _ load: () async throws -> Output) async rethrows
        -> Output
    {
        guard policy.loadTimeout > Self.leaseTime else { return try await load() }
        let renewal = Task.detached {
            while true {
                await pause(Self.leaseTime / 5)
                guard !Task.isCancelled, await self.extend(key, lease) else { return }
            }
        }
        defer { renewal.cancel() }
        return try await load()
    }

    /// False if there is no point in trying again.
    private func extend(_ key: String, _ lease: Lease) async -> Bool {
        let milliseconds = Self.leaseTime.milliseconds
        let request =
            lease.isMutex
            ? Self.mutexExtend(key, lease, milliseconds: milliseconds)
            : Request("LEASE.EXTEND", key: key, [lease.token, milliseconds], effect: .repeatable)
        do {
            return try Bool(reply: await ask(request))
        } catch {
            events.report(.cacheErrors, error)
            let isRefused =
                error.message.hasPrefix("ERR unknown command") || error.message.hasPrefix("NOPERM")
            if isRefused { extendsLeases.store(false, ordering: .relaxed) }
            return !isRefused
        }
    }

    func get(_ key: String) async throws(ClientError) -> ByteBuffer? {
        try await client.send(.get(key, as: ByteBuffer.self).onPrimary())
    }

    func lookUp(_ key: String, tags: [String], isTracked: Bool = false) async -> Lookup {
        if pending.covers(key, tags: tags) { return .unavailable }
        do {
            if !usesMutex.load(ordering: .relaxed) {
                do throws(ClientError) {
                    let request = Request("LEASE.GET", key: key, leaseArguments, effect: .repeatable)
                    return try Self.lookup(await ask(request, lane: isTracked ? .tracked : .shared))
                } catch {
                    guard error.message.hasPrefix("ERR unknown command") else { throw error }
                    usesMutex.store(true, ordering: .relaxed)
                }
            }
            return try await lookUpWithMutex(key, isTracked: isTracked)
        } catch {
            events.report(.cacheErrors, error)
            return .unavailable
        }
    }

    /// Looks a busy key up again, as soon as its load has ended or after a short time.
    func waitAndLookUp(_ key: String, tags: [String], isMissing: Bool) async -> Lookup {
        if isMissing, !pending.covers(key, tags: tags), !usesMutex.load(ordering: .relaxed) {
            var request = Request(
                "LEASE.GET", key: key, leaseArguments + ["WAIT", 1000], effect: .repeatable)
            request.timeout = client.configuration.timeout + .seconds(1)
            // Without a free connection, or after any other error, the poll below takes over and reports it.
            if let lookup = try? Self.lookup(await ask(request, lane: .exclusive)) { return lookup }
        }
        await pause(.milliseconds(20) * Double.random(in: 0.5...1.5))
        return await lookUp(key, tags: tags)
    }

    /// The time until the server drops a key; nil if it does not say.
    func timeLeft(_ key: String) async -> Duration? {
        do {
            let left = try Int(reply: await ask(Request("PTTL", key: key, effect: .repeatable)))
            return left == -1 ? nil : .milliseconds(left)
        } catch {
            events.report(.cacheErrors, error)
            return nil
        }
    }

    /// Stores a load's result if its lease still holds.
    @discardableResult
    func fulfill(_ key: String, _ lease: Lease, _ bytes: ByteBuffer, _ lifetime: Lifetime, tags: [String])
        async -> Bool
    {
        // The mutex cannot store tags, and an entry without them would outlive their invalidation.
        guard tags.isEmpty || !lease.isMutex,
            let fresh = (bytes == .absent ? lifetime.absent : lifetime.fresh).map(jittered)
        else {
            await release(key, lease)
            return false
        }
        loadMilliseconds.store(lease.granted.duration(to: .now).milliseconds, ordering: .relaxed)
        let hard = (fresh + lifetime.stale).milliseconds
        var options: [any Argument] = lifetime.stale > .zero ? ["SOFT", fresh.milliseconds] : []
        if !tags.isEmpty { options += ["TAGS"] + tags }
        let request =
            lease.isMutex
            ? Self.mutexFulfill(key, lease, bytes, milliseconds: hard)
            : Request("LEASE.SET", key: key, [lease.token, bytes, "PX", hard] + options, effect: .repeatable)
        do {
            let isStored = try Bool(reply: await ask(request))
            if !isStored { events.count(.discardedLoads) }
            return isStored
        } catch {
            events.report(.cacheErrors, error)
            await release(key, lease)
            return false
        }
    }

    func release(_ key: String, _ lease: Lease) async {
        let request =
            lease.isMutex
            ? Self.mutexRelease(key, lease)
            : Request("LEASE.RELEASE", key: key, [lease.token], effect: .repeatable)
        do { _ = try await ask(request) } catch { events.report(.cacheErrors, error) }
    }

    /// Deletes a key, which voids its lease, and takes the next lease unless a reader is faster.
    func takeOver(_ key: String) async -> Lease? {
        do { _ = try await ask(Self.deleteWithMutex(key)) } catch { events.report(.cacheErrors, error) }
        return await lookUp(key, tags: []).lease
    }

    /// Deletes a key and its copies, now or else later.
    func invalidate(_ key: String, copies: [String]) async throws(ClientError) {
        do { try await delete(key, copies: copies) } catch {
            invalidateLater(key, copies: copies, after: error)
            throw error
        }
    }

    func invalidateLater(_ key: String, copies: [String], after error: ClientError) {
        pending.add(.key(ExactKey(key)), after: error) { () throws(ClientError) in
            try await self.delete(key, copies: copies)
        }
    }

    /// Invalidates a tag, now or else later.
    func invalidate(tag: String, soft: Bool) async throws(ClientError) {
        let hard = Request("TAG.INVALIDATE", [tag], effect: .repeatable)
        do {
            _ = try await client.send(
                soft ? Request("TAG.INVALIDATE", [tag, "SOFT"], effect: .repeatable) : hard)
        } catch {
            guard !error.message.hasPrefix("ERR unknown command") else { throw Self.noTags }
            // A retry is never soft, since it may stand for several invalidations of the tag.
            pending.add(.tag(ExactKey(tag)), after: error) { [client] () throws(ClientError) in
                _ = try await client.send(hard)
            }
            throw error
        }
    }

    /// Throws if the server is known to have no tags.
    func require(tags: [String]) throws(ClientError) {
        if !tags.isEmpty, usesMutex.load(ordering: .relaxed) { throw Self.noTags }
    }

    private static let noTags = ClientError(
        .invalidCommand, "tags need a Coronet server that has TAG.INVALIDATE")

    /// The key goes before its copies, or a copy could be filled from it again.
    private func delete(_ key: String, copies: [String]) async throws(ClientError) {
        try await delete(key)
        try await delete(copies)
    }

    func overwrite(_ key: String, _ bytes: ByteBuffer, tags: [String], copies: [String])
        async throws(ClientError)
    {
        _ = try await client.send(Request("DEL", key: Self.mutex(of: key), effect: .repeatable))
        // SET has no soft TTL. With the mutex, an entry is stale once its TTL is within the stale period.
        var stale = Duration.zero
        if lifetime.stale > .zero, try await !hasLeases(key) { stale = lifetime.stale }
        let ttl = jittered(policy.ttl) + stale
        if tags.isEmpty {
            try await client.set(key, bytes, ttl: ttl)
        } else {
            _ = try await client.send(
                Request("TAG.SET", key: key, [bytes, "PX", ttl.milliseconds, "TAGS"] + tags))
        }
        try await delete(copies)
    }

    /// Asks the server once, since a process that only writes has not found out by reading.
    private func hasLeases(_ key: String) async throws(ClientError) -> Bool {
        if !isProbed.load(ordering: .acquiring) {
            do {
                _ = try await client.send(
                    Request("LEASE.RELEASE", key: Self.mutex(of: key), [1], effect: .repeatable))
            } catch {
                guard error.message.hasPrefix("ERR unknown command") else { throw error }
                usesMutex.store(true, ordering: .relaxed)
            }
            isProbed.store(true, ordering: .releasing)
        }
        return !usesMutex.load(ordering: .relaxed)
    }

    func delete(_ keys: [String]) async throws(ClientError) {
        let results = await keys.concurrentMap { key in
            await Result { () async throws(ClientError) in try await self.delete(key) }
        }
        for result in results { try result.get() }
    }

    /// Deleting a cache entry twice does no harm, so unlike other writes it is repeated after a lost connection.
    private func delete(_ key: String) async throws(ClientError) {
        do {
            _ = try await ask(Self.deleteWithMutex(key))
        } catch {
            // A migrating slot refuses two keys at once. This way also waits for a failover.
            for key in [Self.mutex(of: key), key] {
                _ = try await client.send(Request("DEL", key: key, effect: .repeatable))
            }
        }
    }

    /// Sends a command that does not wait for a node that is down. It cannot be cancelled: a lease in its reply would be lost.
    func ask(_ request: Request, lane: Request.Lane = .shared) async throws(ClientError) -> Reply {
        var request = request
        request.lane = lane
        request.failsFast = true
        request.isCancellable = false
        return try await client.send(request)
    }

    private func jittered(_ ttl: Duration) -> Duration { ttl * (1 - Double.random(in: 0...policy.jitter)) }

    private static func lookup(_ reply: Reply) throws(ClientError) -> Lookup {
        switch (try reply.element(0).text, try reply.element(1), try reply.element(2)) {
        case ("hit", .bytes(let bytes), _): .hit(bytes)
        case ("load", _, .integer(let token)): .load(Lease(token: token))
        case ("refresh", .bytes(let bytes), .integer(let token)):
            .refresh(bytes, Lease(token: token, replacesValue: true))
        case ("stale", .bytes(let bytes), _): .stale(bytes)
        case ("busy", _, _): .busy
        default: throw ClientError(.unexpectedReply, "LEASE.GET gave an unknown state")
        }
    }
}
