/// How near the node is to `maxmemory`, and what follows for compression. Pure.
///
/// ```
///  used   0 ---------- 85 % ---------------------- 94 % ------- 100 %
///         idle values  | new ones too, and the unused sooner     | all, unless keys can be evicted
///         hot values become plain ------------------| only while writes evict keys anyway
///         off: all do  |
/// ```
/// Eviction begins at 95 %, and counts up to 6 % for the gaps that values leave when they all become plain.
package struct MemorySituation {
    let used: Int
    /// 0 for none.
    let limit: Int
    let mayEvict: Bool
    let isLoading: Bool
    /// Of its `max`, in the key group that is nearest to it.
    var fullestGroupPercent = 0

    package init(used: Int = 0, limit: Int = 0, mayEvict: Bool = false, isLoading: Bool = false) {
        (self.used, self.limit, self.mayEvict, self.isLoading) = (used, limit, mayEvict, isLoading)
    }

    private func exceeds(percent: Int, with more: Int = 0) -> Bool {
        limit > 0 && used + more > limit / 100 * percent
    }

    var isAboveLimit: Bool { limit > 0 && used > limit }
    var isPressed: Bool { exceeds(percent: 85) }

    /// Whether the node or a group needs room. Each onset costs a sweep, so it ends only well below where it begins.
    func needsRoom(hasBeen: Bool) -> Bool {
        exceeds(percent: hasBeen ? 80 : 85) || fullestGroupPercent > (hasBeen ? 80 : 85)
    }

    /// A value that becomes plain now will not soon be compressed again to make room.
    var hasMemoryToSpare: Bool { !exceeds(percent: 70) && fullestGroupPercent <= 70 }

    /// Having been so makes it last a little longer, so that a node at the limit does not change its mind with every write.
    func isExhausted(hasBeen: Bool) -> Bool {
        !mayEvict && (isAboveLimit || hasBeen && exceeds(percent: 97))
    }

    func hasRoomForHotValues(of bytes: Int) -> Bool { !exceeds(percent: 94, with: bytes) }

    func hasRoomToRestore(_ bytes: Int) -> Bool { !exceeds(percent: 85, with: bytes) }
}
