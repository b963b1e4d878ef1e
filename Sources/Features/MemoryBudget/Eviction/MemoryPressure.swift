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

    /// Where eviction begins: 95 % of the limit.
    static func floor(of limit: Int) -> Int { limit - limit / 20 }

    /// The fragmentation that is tolerated before it causes eviction: a 32nd of the limit, plus 8 MiB for the partly filled slabs of each
    /// size class.
    static func waste(of limit: Int) -> Int { limit / 32 + (8 << 20) }

    /// The pressure if fragmentation beyond `waste` counts as used memory. It counts for at most a sixteenth of the limit, because returning
    /// or compacting pages takes time, and more eviction would not make that faster.
    func counting(committed: Int) -> MemoryPressure {
        let wasted = committed - Self.waste(of: limit) - used
        return MemoryPressure(limit: limit, used: used + min(max(0, wasted), limit / 16))
    }

    package var isEvicting: Bool { used > Self.floor(of: limit) }

    /// The bytes to evict after the keys have grown by `growth` bytes.
    func debt(forGrowth growth: Int) -> Int {
        guard growth > 0, isEvicting else { return 0 }
        let begin = Self.floor(of: limit)
        let share = min(1, Double(used - begin) / Double(max(1, limit - begin)))
        return Int(Double(growth) * 1.5 * share * share)
    }
}
