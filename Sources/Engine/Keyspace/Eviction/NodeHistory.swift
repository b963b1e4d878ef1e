import Synchronization

/// What the shards of a node share under `allkeys-s3fifo`, so that they age and rank their keys as one cache: see `AccessHistory`.
/// A core writes it at most twice a turn.
package final class NodeHistory: Sendable {
    /// Insertions into all shards, in ticks.
    let ticks = Atomic<UInt64>(0)
    /// The tick of the node's first eviction; the largest number before that.
    let contestedSince = Atomic<UInt64>(.max)
    /// The share of newcomers (keys that have not been used since their insertion) among the node's keys, in 65536ths.
    let newcomerShare = Atomic<Int>(0)

    package init() {}

    package func setNewcomers(_ count: Int, of all: Int) {
        newcomerShare.store(count * 65_536 / max(1, all), ordering: .relaxed)
    }
}
