import CoronetClient
import Foundation

/// A lock that one caller among all processes holds, until it is released or its TTL has passed.
///
/// A holder can be paused beyond the TTL, and a failover can lose the lock. So send ``fencingToken`` with each write,
/// and let the database refuse a token that is lower than one it has seen.
public struct FencedLock: Sendable {
    /// Higher than that of every earlier holder.
    public let fencingToken: Int
    fileprivate let name: String
    fileprivate let client: CacheClient

    /// Keeps the lock for `ttl` from now, or throws ``CacheError/lockLost``.
    public func extend(to ttl: Duration) async throws {
        guard try await ifHeld(.expire(name, after: ttl)) else { throw CacheError.lockLost }
    }

    fileprivate func ifHeld(_ command: Command<Bool>) async throws -> Bool {
        try await client.watch(name) { session in
            guard try await session.send(.get(name)) == String(fencingToken) else { return false }
            return try await session.commit(command)
        }
    }
}

extension CacheClient {
    /// Runs `body` while holding the lock that is stored under the key `name`.
    ///
    /// - Throws: ``CacheError/lockBusy`` if it is not free within `wait`; `ClientError`; or the error of `body`.
    public nonisolated(nonsending) func withLock<Output>(
        _ name: String, ttl: Duration, wait: Duration = .zero,
        body: nonisolated(nonsending) (FencedLock) async throws -> Output
    ) async throws -> Output {
        let lock = try await acquire(name, ttl: ttl, deadline: .now + wait)
        let outcome: Result<Output, any Error>
        do { outcome = .success(try await body(lock)) } catch { outcome = .failure(error) }
        await Task { [logger] in
            do {
                if try await !lock.ifHeld(.delete(name)) { throw CacheError.lockLost }
            } catch {
                logger.warning("Cannot release a lock", metadata: ["lock": "\(name)", "error": "\(error)"])
            }
        }.value
        return try outcome.get()
    }

    private func acquire(_ name: String, ttl: Duration, deadline: ContinuousClock.Instant) async throws
        -> FencedLock
    {
        var failures = 0
        while true {
            try Task.checkCancellation()
            // In a task of its own: a cancelled commit could leave the lock taken, with nobody to release it.
            if let token = try await Task(operation: { try await attempt(name, ttl: ttl) }).value {
                return FencedLock(fencingToken: token, name: name, client: self)
            }
            guard .now < deadline else { throw CacheError.lockBusy }
            failures += 1
            let delay = backoff(afterFailures: failures, from: .milliseconds(5), limit: .milliseconds(100))
            await pause(min(delay, deadline - .now))
        }
    }

    private func attempt(_ name: String, ttl: Duration) async throws -> Int? {
        let fence = companion(of: name, ":fence")
        do {
            return try await watch(name, fence, attempts: 1) { session in
                if try await session.send(.exists(name)) { return nil }
                // The clock keeps tokens rising if the counter is evicted, or set back by a failover.
                let last = try await session.send(.get(fence, as: Int.self)) ?? 0
                let token = max(last &+ 1, Int(Date().timeIntervalSince1970 * 1e6))
                try await session.commit(
                    .set(name, token, ttl: ttl), .set(fence, token, ttl: ttl + .seconds(86_400)))
                return token
            }
        } catch let error as ClientError where error.code == .conflict {
            return nil
        }
    }
}
