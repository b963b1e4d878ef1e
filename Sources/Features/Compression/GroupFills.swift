import Keyspace
import Reactor

/// How full a shard's key groups are, and which of them evict. What one group does says nothing about another.
struct GroupFills {
    /// The percent of its `max` that the fullest group takes, and that `max`.
    private(set) var fullest = (percent: 0, maxBytes: 0)
    /// The same percent among the groups that have no key to evict, and among those that have evicted none lately.
    private(set) var stuckPercent = 0
    private(set) var restingPercent = 0
    private var evictions: [(count: Int, until: Instant)] = []
    private var nextLook = Instant.past

    /// The more groups there are, the more rarely it looks.
    mutating func follow(_ shard: borrowing Shard, at instant: Instant) {
        guard instant >= nextLook else { return }
        let rules = shard.keyGroupRules
        nextLook = instant.advanced(byNanoseconds: rules.isEmpty ? 5_000_000 : 5000 * UInt64(rules.count))
        (fullest, stuckPercent, restingPercent) = ((0, 0), 0, 0)
        if evictions.count != rules.count { evictions = Array(repeating: (0, .past), count: rules.count) }
        for group in rules.indices where rules[group].maxBytes > 0 {
            let (percent, evicted) = (shard.fillPercent(ofGroup: group), shard.events(ofGroup: group).evicted)
            if evicted > evictions[group].count { evictions[group].until = instant.advanced(byMillis: 1000) }
            evictions[group].count = evicted
            if percent > fullest.percent { fullest = (percent, rules[group].maxBytes) }
            if shard.evictableCount(of: .group(group)) == 0 { stuckPercent = max(stuckPercent, percent) }
            if instant >= evictions[group].until { restingPercent = max(restingPercent, percent) }
        }
    }
}
