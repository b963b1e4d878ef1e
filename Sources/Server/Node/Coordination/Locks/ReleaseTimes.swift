/// A key of a shard: its hash stands for it, whatever its database (COPY touches two). Keys with one hash share a lock, which is safe.
struct LockKey: Hashable, Sendable {
    var hash: UInt64

    init(hash: UInt64) { self.hash = hash }
}

/// When multi-shard writes last let go of keys of one shard, by its time in `MultiWrites`. Keys share places: one may seem
/// released when another one was, which costs a read a second time.
struct ReleaseTimes {
    private static let placeCount = 1024

    /// By hash; empty until there has been such a write.
    private var places: [UInt64] = []
    private var latest: UInt64 = 0
    /// When all keys were released at once.
    private var latestOfWholeShard: UInt64 = 0

    init() {}

    /// Keys are released.
    /// - Parameter keys: nil for the whole shard.
    mutating func note(_ keys: [LockKey]?, at time: UInt64) {
        latest = time
        guard let keys else { return latestOfWholeShard = time }
        for key in keys { note(key.hash, at: time) }
    }

    /// One key is released.
    @inline(__always)
    private mutating func note(_ hash: UInt64, at time: UInt64) {
        latest = time
        if places.isEmpty { places = Array(repeating: 0, count: Self.placeCount) }
        places[Self.place(of: hash)] = time
    }

    /// Whether any key was released after `time`.
    func hasReleased(since time: UInt64) -> Bool { latest > time }

    /// Whether one of the keys was released after `time`.
    /// - Parameter keys: nil: any key of the shard.
    func hasReleased(_ keys: [LockKey]?, since time: UInt64) -> Bool {
        guard latest > time else { return false }
        guard let keys, latestOfWholeShard <= time else { return true }
        return keys.contains { places[Self.place(of: $0.hash)] > time }
    }

    private static func place(of hash: UInt64) -> Int { Int(truncatingIfNeeded: hash) & (placeCount - 1) }
}
