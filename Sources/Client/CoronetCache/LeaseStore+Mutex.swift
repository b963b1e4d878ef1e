import CoronetClient
import Foundation
import NIOCore

// Leases on Redis and Valkey: a `SET NX` key beside the entry. A load stores its result only while that key holds its token,
// and an invalidation deletes both. The time left on the entry tells whether it is stale.
extension LeaseStore {
    static func mutex(of key: String) -> String { companion(of: key, ":lease") }

    static func deleteWithMutex(_ key: String) -> Request {
        Request("DEL", key: key, [mutex(of: key)], effect: .repeatable)
    }

    func lookUpWithMutex(_ key: String, isTracked: Bool) async throws(ClientError) -> Lookup {
        var read = Request("GET", key: key, effect: .repeatable)
        read.append(Request("PTTL", key: key))
        let replies = try await ask(read, lane: isTracked ? .tracked : .shared)
        // XFetch (Vattani, Chierichetti and Lowenstein, 2015): early by load time * beta * -ln(random).
        let loadTime = Double(loadMilliseconds.load(ordering: .relaxed))
        let early = min(loadTime * policy.earlyRefresh * -log(Double.random(in: 1e-9...1)), 1e12)
        let dueAt = lifetime.stale.milliseconds + Int(early)
        if case .bytes(let bytes) = try replies.element(0) {
            guard case .integer(0...dueAt) = try replies.element(1) else { return .hit(bytes) }
        }

        let lease = Lease(token: .random(in: 1..<1 << 53), isMutex: true)
        let reply = try await ask(
            Self.script(Self.acquire, key, lease, min(policy.loadTimeout, Self.leaseTime).milliseconds, dueAt)
        )
        switch (try Int(reply: reply.element(0)), try reply.element(1)) {
        case (2, .bytes(let bytes)): return .hit(bytes)
        case (1, .bytes(let bytes)):
            return .refresh(bytes, Lease(token: lease.token, isMutex: true, replacesValue: true))
        case (_, .bytes(let bytes)): return .stale(bytes)
        case (1, _): return .load(lease)
        default: return .busy
        }
    }

    static func mutexFulfill(_ key: String, _ lease: Lease, _ bytes: ByteBuffer, milliseconds: Int) -> Request
    {
        script(fulfill, key, lease, bytes, milliseconds)
    }

    static func mutexExtend(_ key: String, _ lease: Lease, milliseconds: Int) -> Request {
        script(extend, key, lease, milliseconds)
    }

    static func mutexRelease(_ key: String, _ lease: Lease) -> Request { script(release, key, lease) }

    private static func script(_ source: String, _ key: String, _ lease: Lease, _ arguments: any Argument...)
        -> Request
    {
        var request = Request(
            "EVAL", [source, 2, key, mutex(of: key), lease.token] + arguments, effect: .repeatable)
        request.slot = HashSlot.of(key)
        return request
    }

    /// Returns 2 if the entry has become fresh, 1 if the mutex was taken, or 0; and the entry.
    private static let acquire = """
        local value, left = redis.call('GET', KEYS[1]), redis.call('PTTL', KEYS[1])
        if value and (left < 0 or left > tonumber(ARGV[3])) then return {2, value} end
        return {redis.call('SET', KEYS[2], ARGV[1], 'NX', 'PX', ARGV[2]) and 1 or 0, value}
        """

    private static let fulfill = """
        if redis.call('GET', KEYS[2]) ~= ARGV[1] then return 0 end
        redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3])
        return redis.call('DEL', KEYS[2])
        """

    private static let extend = """
        if redis.call('GET', KEYS[2]) ~= ARGV[1] then return 0 end
        return redis.call('PEXPIRE', KEYS[2], ARGV[2])
        """

    private static let release = """
        if redis.call('GET', KEYS[2]) ~= ARGV[1] then return 0 end
        return redis.call('DEL', KEYS[2])
        """
}
