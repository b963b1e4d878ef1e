import Hooks
import Keyspace
import Reactor

/// Keeps an eighth of one shard's `shard-reserve` free, however much room the other cores have. Lives on that core.
///
/// Only writes cause evictions, so data that was loaded stays. Refused writes count too, or a full shard would stay full.
struct ShardHeadroom {
    /// A write has found no room, so a quarter is kept free until the shard is nearly empty. When the sizes of values change, more than
    /// an eighth can lie in gaps that are too short for the new ones.
    private(set) var isDoubled = false
    /// Bytes that nothing has been evicted for yet. They outlast a turn only while the keys are locked.
    private var unpaid = (stored: 0, refused: 0)

    /// Once a turn.
    mutating func charge(growth: Int, refused: Int, on shard: borrowing Shard) {
        isDoubled = (isDoubled || refused > 0) && shard.usedBytes > shard.limitBytes / 4
        unpaid = (unpaid.stored + max(0, growth), max(unpaid.refused, refused))
    }

    /// There is no time limit: the work is proportional to what was written.
    mutating func pay(
        with evictor: inout Evictor, from shard: inout Shard, locks: some KeyLocks, at now: UnixMillis
    ) {
        let most = shard.limitBytes - shard.limitBytes / (isDoubled ? 4 : 8)
        let forStored = min(2 * unpaid.stored, shard.usedBytes + shard.bytesAside - most)
        // Gaps of several slabs are rare until about half of the shard is free.
        let forRefused = min(unpaid.refused, shard.usedBytes - shard.limitBytes / 2)
        if case let wanted = max(forStored, forRefused), wanted > 0 {
            let freed = evictor.evict(
                atLeast: wanted, within: .max, Evictor.Choice(), from: &shard, locks: locks, at: now)
            if freed.isStuck { return }
        }
        unpaid = (0, 0)
    }
}
