/// How a ``Cache`` keeps and loads its values. All processes that share a cache name should use the same policy.
///
/// ```text
/// stored ---- ttl ----> stale ---- staleWhileRevalidate ----> callers wait for the load
///                             ---- staleOnError -----------------------------> gone
/// ```
public struct CachePolicy: Sendable {
    /// How long a value is fresh. Above zero.
    public var ttl: Duration
    /// Each TTL is shortened by a random share up to this one, so that keys loaded together expire apart. In `0..<1`.
    public var jitter = 0.1
    /// How long "does not exist" is cached. With nil it is not.
    public var absentTTL: Duration?
    /// For this long after `ttl`, callers get the old value at once while one of them reloads it in the background.
    public var staleWhileRevalidate: Duration
    /// For this long after `ttl`, callers get the old value if loading fails.
    public var staleOnError: Duration
    /// The beta of XFetch, which reloads a busy key shortly before it goes stale. Higher is earlier; 0 is off.
    public var earlyRefresh = 1.0
    /// The time for one load, up to an hour. Then it is cancelled, and its lease passes to another caller. The lease of a
    /// process that has died passes on within 5 seconds.
    public var loadTimeout = Duration.seconds(5)
    /// Calls of `fetch` that this cache runs at once. Further ones queue. This protects the database when the cache is down.
    public var maxConcurrentLoads = 32
    /// Keys and tags whose failed invalidation is being retried, at most. Further ones are not retried.
    public var maxPendingInvalidations = 100_000
    /// Keeps decoded values in this process too.
    public var near: NearCachePolicy?
    /// Spreads the reads of hot keys over copies. With a near cache, reads use that instead.
    public var hotKeys: HotKeyPolicy?

    /// Creates a policy. The other settings are properties.
    public init(
        ttl: Duration, absentTTL: Duration? = nil, staleWhileRevalidate: Duration = .zero,
        staleOnError: Duration = .zero, near: NearCachePolicy? = nil, hotKeys: HotKeyPolicy? = nil
    ) {
        self.ttl = ttl
        self.absentTTL = absentTTL
        self.staleWhileRevalidate = staleWhileRevalidate
        self.staleOnError = staleOnError
        self.near = near
        self.hotKeys = hotKeys
    }

    var problem: String? {
        let rules: [(holds: Bool, problem: String)] = [
            (ttl > .zero && absentTTL ?? ttl > .zero, "ttl and absentTTL must be above zero"),
            ((0..<1).contains(jitter), "jitter must be in 0..<1"),
            (staleWhileRevalidate >= .zero && staleOnError >= .zero, "a stale period cannot be negative"),
            (earlyRefresh >= 0 && earlyRefresh.isFinite, "earlyRefresh must be finite and not negative"),
            (
                loadTimeout > .zero && loadTimeout <= .seconds(3600),
                "loadTimeout must be above zero, up to an hour"
            ),
            (maxConcurrentLoads > 0, "maxConcurrentLoads must be above zero"),
            (maxPendingInvalidations >= 0, "maxPendingInvalidations cannot be negative"),
            ((2...256).contains(hotKeys?.copies ?? 2), "a hot key needs 2 to 256 copies"),
        ]
        return rules.first { !$0.holds }?.problem
    }
}

/// A cache of decoded values inside the process. `maxBytes` counts keys, encoded values and 128 bytes per entry.
public struct NearCachePolicy: Sendable {
    let isTracked: Bool
    let maxAge: Duration
    let maxBytes: Int

    /// Keeps a value for a fixed time, during which writes by other processes are not seen.
    public static func ttl(_ ttl: Duration, maxBytes: Int = 64 << 20) -> Self {
        Self(isTracked: false, maxAge: ttl, maxBytes: maxBytes)
    }

    /// Keeps a value until the server reports a change (`CLIENT TRACKING`), the connection breaks, or `maxAge` has passed.
    public static func tracked(maxAge: Duration = .seconds(5), maxBytes: Int = 64 << 20) -> Self {
        Self(isTracked: true, maxAge: maxAge, maxBytes: maxBytes)
    }
}

/// When a key is split over copies in other hash slots. Every write then deletes all copies, also of keys that are not hot.
public struct HotKeyPolicy: Sendable {
    let isAutomatic: Bool
    let copies: Int

    /// Splits the keys given to ``Cache/split(_:for:)``, over 2 to 256 copies.
    public static func manual(copies: Int = 8) -> Self { Self(isAutomatic: false, copies: copies) }

    /// Also splits the keys that a Coronet node announces as hot.
    public static func automatic(copies: Int = 8) -> Self { Self(isAutomatic: true, copies: copies) }
}

/// A failure of a caching pattern.
public enum CacheError: Error, Sendable {
    /// The load took longer than `loadTimeout`, or other processes kept the key's lease for twice that.
    case loadTimedOut
    /// 65,536 loads are queued behind `maxConcurrentLoads`.
    case tooManyLoads
    /// The database was written, but the cache failed with this error. Other processes may read the old value until a retry succeeds.
    case notInvalidated(any Error)
    /// The codec produced the bytes that stand for "does not exist".
    case reservedValue
    /// Another holder kept the lock for the whole wait.
    case lockBusy
    /// The lock has expired, and may have another holder.
    case lockLost
    /// The write-behind queue has been closed.
    case closed
}
