import CoronetClient
import NIOCore
import Synchronization

/// Produces an entry's bytes.
typealias Load = @Sendable () async throws -> ByteBuffer

/// Takes a read from the server's first answer to a value. The server's lease picks one loader among all processes;
/// within this one, the callers of a key share one flight: a task that loads the key, or waits for another process to.
final class ReadThrough: Sendable {
    private struct Flight {
        let number: Int
        let result = Promise<Result<ByteBuffer, any Error>>()
    }

    private struct Flights {
        var running: [ExactKey: Flight] = [:]
        var lastNumber = 0
    }

    /// A copy of a hot key lives this long at most, which bounds its lag behind a writer that does not know of copies.
    private static let copyTTL = Duration.seconds(1)
    /// After a failed background refresh, the lease is kept this long, or every reader would try again at once.
    private static let refreshRetryDelay = Duration.seconds(1)

    let store: LeaseStore
    private let limiter: LoadLimiter
    private let flights = Mutex(Flights())
    private let discards = Mutex<[ExactKey: Task<Void, any Error>]>([:])

    init(_ store: LeaseStore) {
        self.store = store
        limiter = LoadLimiter(permits: store.policy.maxConcurrentLoads, events: store.events)
    }

    /// Calls the database, within the limit on concurrent loads.
    func fetch<Output: Sendable>(_ body: @escaping @Sendable () async throws -> Output) async throws -> Output
    {
        try await store.client.traceLoad(cache: store.events.name) { try await limiter.run(body) }
    }

    /// Reads a hot key's copy, which is an entry of its own that is loaded from the key.
    func read(_ key: String, tags: [String], through copy: String, load: @escaping Load) async throws
        -> ByteBuffer
    {
        store.events.count(.splitReads)
        let original: Load = { [self] in
            try await resolve(key, tags: tags, from: store.lookUp(key, tags: tags), load: load)
        }
        let lookup =
            store.pending.covers(key, tags: tags) ? .unavailable : await store.lookUp(copy, tags: tags)
        if case .unavailable = lookup { return try await original() }
        return try await resolve(copy, tags: tags, from: lookup, isCopy: true, load: original)
    }

    func resolve(
        _ key: String, tags: [String], from first: Lookup, isCopy: Bool = false, firstLoad: Load? = nil,
        load: @escaping Load
    ) async throws -> ByteBuffer {
        if case .hit(let bytes) = first {
            store.events.count(.hits)
            return bytes
        }
        do { try store.require(tags: tags) } catch {
            if let lease = first.lease { await store.release(key, lease) }
            throw error
        }
        let earlier = flights.withLock { $0.lastNumber }
        var (lookup, firstLoad, isCounted) = (first, firstLoad, false)
        while true {
            let job = Job(key: key, tags: tags, isCopy: isCopy, load: firstLoad ?? load)
            var old: ByteBuffer?
            switch lookup {
            case .hit(let bytes): return bytes
            case .refresh(let bytes, _), .stale(let bytes):
                old = bytes
                guard await mayServeStale(job) else { break }
                if case .refresh(_, let lease) = lookup { refresh(job, lease) }
                store.events.count(.staleHits)
                return bytes
            case .load, .busy, .unavailable: break
            }
            if !isCounted, !isCopy { store.events.count(.misses) }
            isCounted = true

            let flight = flight(for: job, lookup, mayJoin: firstLoad.take() == nil)
            switch await flight.result.wait() {
            case nil: throw CancellationError()
            case .failure(let error):
                guard let old, store.policy.staleOnError > .zero else { throw error }
                store.events.count(.staleHits)
                return old
            case .success(let bytes):
                if flight.number > earlier { return bytes }
                // It began before this call, so it may predate a write that this caller knows of.
                lookup = await store.lookUp(key, tags: tags)
            }
        }
    }

    /// Deletes an unusable entry once for all its readers. A deletion by each would void the lease of the reload each time.
    func discard(_ bytes: ByteBuffer, at key: String, copies: [String]) async throws {
        try await discards.withLock { running in
            let task =
                running[ExactKey(key)]
                ?? Task {
                    defer { discards.withLock { $0[ExactKey(key)] = nil } }
                    if try await store.get(key) == bytes { try await store.delete([key]) }
                    try await store.delete(copies)
                }
            running[ExactKey(key)] = task
            return task
        }.value
    }

    private struct Job {
        let key: String
        let tags: [String]
        let isCopy: Bool
        let load: Load
    }

    /// Whether an entry that is due for a reload may be served without waiting for that.
    private func mayServeStale(_ job: Job) async -> Bool {
        let onlyOnError = store.policy.staleOnError - store.policy.staleWhileRevalidate
        guard onlyOnError > .zero, !job.isCopy, let left = await store.timeLeft(job.key) else { return true }
        return left > onlyOnError
    }

    private func flight(for job: Job, _ lookup: Lookup, mayJoin: Bool) -> Flight {
        let hasLease = lookup.lease != nil
        let (flight, isNew) = flights.withLock { flights in
            if mayJoin, !hasLease, let running = flights.running[ExactKey(job.key)] {
                return (running, false)
            }
            flights.lastNumber += 1
            let flight = Flight(number: flights.lastNumber)
            flights.running[ExactKey(job.key)] = flight
            return (flight, true)
        }
        guard isNew else { return flight }
        Task {
            let result = await Result { try await fly(job, from: lookup) }
            flights.withLock { flights in
                let key = ExactKey(job.key)
                if flights.running[key]?.number == flight.number { flights.running[key] = nil }
            }
            flight.result.fulfill(result)
        }
        return flight
    }

    private func fly(_ job: Job, from first: Lookup) async throws -> ByteBuffer {
        // Long enough for a dead loader's lease to expire and the next loader to finish.
        let deadline = ContinuousClock.now + store.policy.loadTimeout * 2
        var lookup = first
        while true {
            switch lookup {
            case .hit(let bytes): return bytes
            case .unavailable: return try await timed(job)
            case .load(let lease), .refresh(_, let lease): return try await load(job, lease)
            case .busy, .stale:
                guard .now < deadline else { throw CacheError.loadTimedOut }
                let isMissing = if case .busy = lookup { true } else { false }
                lookup = await store.waitAndLookUp(job.key, tags: job.tags, isMissing: isMissing)
            }
        }
    }

    private func refresh(_ job: Job, _ lease: Lease) {
        // `timed` reports a failure, and the callers have their value.
        Task { _ = try? await load(job, lease, releaseAfter: Self.refreshRetryDelay) }
    }

    private func load(_ job: Job, _ lease: Lease, releaseAfter delay: Duration = .zero) async throws
        -> ByteBuffer
    {
        var lifetime = store.lifetime
        if job.isCopy {
            lifetime = Lifetime(
                fresh: min(lifetime.fresh, Self.copyTTL),
                absent: lifetime.absent.map { min($0, Self.copyTTL) })
        }
        do {
            let bytes = try await store.holding(lease, on: job.key) { try await timed(job) }
            if bytes == .absent, lifetime.absent == nil, lease.replacesValue {
                // The row is gone, and nothing will overwrite its old value.
                lifetime = Lifetime(fresh: .zero, absent: .milliseconds(1))
            }
            await store.fulfill(job.key, lease, bytes, lifetime, tags: job.tags)
            return bytes
        } catch {
            if delay > .zero { await pause(delay) }
            await store.release(job.key, lease)
            throw error
        }
    }

    /// Runs a load until `loadTimeout`, whether or not it reacts to being cancelled then.
    private func timed(_ job: Job) async throws -> ByteBuffer {
        let done = Promise<Result<ByteBuffer, any Error>>()
        let task = Task { done.fulfill(await Result { try await job.load() }) }
        let result = await done.wait(timeout: store.policy.loadTimeout) ?? .failure(CacheError.loadTimedOut)
        task.cancel()
        if case .failure(let error) = result, !job.isCopy { store.events.report(.loadErrors, error) }
        return try result.get()
    }
}
