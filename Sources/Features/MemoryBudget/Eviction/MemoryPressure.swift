/// How near a node is to `maxmemory`, and what follows from it. Pure.
///
/// ```
///  used    |------------------- 95 % ======== limit
///  freed for each byte that comes in:  0 ... 1 ... 1.5      one for one at 99 % of the limit
/// ```
/// Eviction pays for growth, ahead of the limit: what a turn stored is freed again by the same turn's background slice, the
/// nearer to the limit the more of it. So an idle node evicts nothing, and a busy one settles just below the limit
/// and hardly ever has to evict while a write waits.
@usableFromInline @frozen package struct MemoryPressure {
    /// Bytes of `maxmemory`; more than 0.
    @usableFromInline package let limit: Int
    /// Bytes that count, of all cores.
    @usableFromInline package let used: Int

    @inlinable package init(limit: Int, used: Int) { (self.limit, self.used) = (limit, used) }

    @inlinable package var isOver: Bool { used > limit }

    /// Bytes above the limit.
    var excess: Int { max(0, used - limit) }

    /// Where eviction begins: 95 % of the limit.
    static func floor(of limit: Int) -> Int { limit - limit / 20 }

    /// Bytes that pages may take beyond what is used before keys have to go for it: a 32nd of the limit, and what a few
    /// half empty slabs of every size make out in a small node.
    static func waste(of limit: Int) -> Int { limit / 32 + (8 << 20) }

    /// The same where pages beyond the limit count too: they are as bad as data, until they have been given back or compacted.
    /// That takes a while, and no key that goes meanwhile makes it faster: so they count for a sixteenth of the limit at most.
    func counting(committed: Int) -> MemoryPressure {
        let wasted = committed - Self.waste(of: limit) - used
        return MemoryPressure(limit: limit, used: used + min(max(0, wasted), limit / 16))
    }

    package var isEvicting: Bool { used > Self.floor(of: limit) }

    /// Bytes to free for so many that came in.
    func debt(forGrowth growth: Int) -> Int {
        guard growth > 0, isEvicting else { return 0 }
        let begin = Self.floor(of: limit)
        let share = min(1, Double(used - begin) / Double(max(1, limit - begin)))
        return Int(Double(growth) * 1.5 * share * share)
    }
}
