/// One `key-group` line. A group's number is its place in a list of these, where number 0 is `other`.
package struct KeyGroupRule: Hashable, Sendable {
    package let name: String
    package let prefix: [UInt8]
    /// For the whole node; 0 for none.
    package var maxBytes: Int
    package var reservedBytes: Int

    /// The keys that have none of the prefixes.
    package static let other = KeyGroupRule(name: "other", prefix: [])
    /// Besides `other`.
    package static var countMax: Int { 1024 }

    package init(name: String, prefix: [UInt8], maxBytes: Int = 0, reservedBytes: Int = 0) {
        (self.name, self.prefix, self.maxBytes, self.reservedBytes) = (name, prefix, maxBytes, reservedBytes)
    }

    package var isLimited: Bool { maxBytes > 0 || reservedBytes > 0 }
}

/// What some keys take, or a change of that.
package struct Footprint: Equatable, Sendable {
    package var keys = 0
    /// Those that have a deadline.
    package var expiring = 0
    /// As MEMORY USAGE counts them.
    package var bytes = 0

    @inline(__always) static func += (sum: inout Footprint, more: Footprint) {
        sum.keys &+= more.keys
        sum.expiring &+= more.expiring
        sum.bytes &+= more.bytes
    }

    @inline(__always) static prefix func - (all: Footprint) -> Footprint {
        Footprint(keys: 0 &- all.keys, expiring: 0 &- all.expiring, bytes: 0 &- all.bytes)
    }

    /// The keys that a policy may evict.
    package func evictable(by policy: EvictionPolicy) -> Int {
        policy == .noEviction ? 0 : policy.isVolatile ? expiring : keys
    }
}

/// What has happened to the keys of a group on one shard.
package struct GroupEvents: Equatable, Sendable {
    package var hits = 0
    package var misses = 0
    package var writes = 0
    package var evicted = 0
    package var expired = 0
    /// How long the evicted keys had not been used, in all.
    package var evictedIdleMillis = 0
    /// The same for about the last thousand of them, and their number.
    package var recentIdleMillis = 0
    package var recentlyEvicted = 0

    package init() {}

    mutating func noteEviction(idleMillis: Int) {
        evicted += 1
        evictedIdleMillis &+= idleMillis
        if recentlyEvicted >= 1024 { (recentIdleMillis, recentlyEvicted) = (recentIdleMillis / 2, 512) }
        recentIdleMillis += idleMillis
        recentlyEvicted += 1
    }
}
