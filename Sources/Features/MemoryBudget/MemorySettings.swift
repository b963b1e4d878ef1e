import Keyspace

/// The settings that a core's memory budget follows.
package struct MemorySettings: Equatable, Sendable {
    /// `maxmemory` in bytes, for all cores together; 0 for no limit.
    let limit: Int
    /// What resident memory is kept near: `maxmemory` also on a replica, whose `limit` is 0.
    let residentLimit: Int
    let policy: EvictionPolicy
    /// Cycles that a turn's slice of eviction may take.
    let evictionCycles: UInt64
    /// Cycles from which on a delay enters LATENCY HISTORY; the largest number: never.
    let latencyCycles: UInt64
    let compaction: CompactionPlan

    package init(
        limit: Int = 0, residentLimit: Int? = nil, policy: EvictionPolicy = .noEviction,
        evictionCycles: UInt64 = .max,
        latencyCycles: UInt64 = .max, compaction: CompactionPlan = CompactionPlan()
    ) {
        (self.limit, self.policy, self.compaction) = (limit, policy, compaction)
        self.residentLimit = residentLimit ?? limit
        (self.evictionCycles, self.latencyCycles) = (evictionCycles, latencyCycles)
    }

    /// The same for the keys under another limit.
    func limited(to bytes: Int) -> MemorySettings {
        MemorySettings(
            limit: bytes, policy: policy, evictionCycles: evictionCycles, latencyCycles: latencyCycles)
    }
}

/// `maxmemory-eviction-tenacity`: how long a slice of eviction may take. Pure.
package enum EvictionTenacity {
    /// Microseconds a turn; nil for as long as it takes. 100 at the default of 10; in proportion below, 15 % more for each
    /// step above, as in Redis (whose cycles are five times as long, and rarer).
    package static func micros(_ tenacity: Int) -> Int64? {
        if tenacity >= 100 { return nil }
        if tenacity <= 10 { return Int64(max(1, tenacity * 10)) }
        var micros = 100.0
        for _ in 10..<tenacity { micros *= 1.15 }
        return Int64(micros)
    }
}
