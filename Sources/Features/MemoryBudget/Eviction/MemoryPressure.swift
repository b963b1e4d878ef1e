import Keyspace

/// How near a node is to `maxmemory`, and what follows from it. Pure.
///
/// ```
///  used    |------------------- 95 % ======== limit
///  freed for each byte that comes in:  0 ... 1 ... 1.5      one for one at 99 % of the limit
/// ```
/// Above 95 % of the limit, each turn evicts in proportion to what it has stored, and more the nearer the limit is. So an idle node
/// evicts nothing, and a busy one settles just below the limit, where a write rarely has to wait for eviction.
@usableFromInline @frozen package struct MemoryPressure {
    /// Bytes of `maxmemory`; more than 0.
    @usableFromInline package let limit: Int
    /// Bytes that count, of all cores.
    @usableFromInline package let used: Int

    @inlinable package init(limit: Int, used: Int) { (self.limit, self.used) = (limit, used) }

    @inlinable package var isOver: Bool { used > limit }

    /// Bytes above the limit.
    var excess: Int { max(0, used - limit) }

    @inlinable var thresholds: Thresholds { Thresholds(limit) }

    package var isEvicting: Bool { used > thresholds.evictionStart }

    /// The bytes to evict after the keys have grown by `growth` bytes.
    /// - Parameter idleBytes: of resident pages that hold no data. The node settles so much lower, but not below 95 %.
    func debt(forGrowth growth: Int, idleBytes: Int = 0) -> Int {
        guard growth > 0, isEvicting else { return 0 }
        let begin = thresholds.evictionStart
        let share = min(1, Double(used + idleBytes - begin) / Double(max(1, limit - begin)))
        return Int(Double(growth) * 1.5 * share * share)
    }
}
