import Bounds
import Keyspace

/// How many bytes eviction leaves in a shard that nears the end of its address space. Pure.
///
/// Gaps that are too short for new values can take any part of a shard, so only a refusal shows how much fits. The level falls below
/// that point, or each refusal would make room for just one write. Gaps join while there is room, so it rises again with later writes.
struct ShardLevel {
    /// Nil until the shard has refused a write, and again when it is nearly empty.
    private var lowered: Int?

    /// So many bytes of writes raise the level by one.
    private static var writtenPerByte: Int { Bound.fixed(8, .scale) }

    func bytes(in space: Thresholds) -> Int { lowered ?? space.fullShard }

    mutating func follow(used: Int, growth: Int, hasRefused: Bool, in space: Thresholds) {
        guard lowered != nil || hasRefused, used > space.nearlyEmptyShard else { return lowered = nil }
        let level = bytes(in: space)
        let next =
            hasRefused
            ? min(level, used - space.marginAfterRefusal) : level + max(0, growth) / Self.writtenPerByte
        lowered = min(max(next, space.halfShard), space.wellFilledShard)
    }
}
