/// Hands out the entries of a sample by falling score, without sorting all of them. Lives in one shard.
///
/// The entries stand in rows of eight, and each row knows its best. Taking the best of all compares those, and then one row again.
/// No branch depends on a score, since the processor could not predict it.
struct SampleRanking: ~Copyable {
    /// `| score + 1 | index 6 |`; 0 for an entry that has been taken.
    private let ranks = Cells<UInt64>(count: EntrySample.capacity) { _ in 0 }
    private let bestOfRows = Cells<UInt64>(count: EntrySample.capacity / 8) { _ in 0 }
    private var rows = 0

    /// - Parameter score: below 2^57.
    @inline(__always) func set(_ index: Int, score: UInt64) {
        ranks[index] = (score &+ 1) << 6 | UInt64(truncatingIfNeeded: index)
    }

    /// The first `count` entries have been `set`.
    mutating func begin(count: Int) {
        rows = (count + 7) / 8
        for index in count..<rows * 8 { ranks[index] = 0 }
        for row in 0..<rows { compare(row) }
    }

    @inline(__always) func takeBest() -> (index: Int, score: UInt64)? {
        var best: UInt64 = 0
        // Unsafe: `begin` has written so many rows.
        for row in 0..<rows { best = max(best, unsafe bestOfRows.address(row).pointee) }
        if best == 0 { return nil }
        let index = Int(truncatingIfNeeded: best & 63)
        ranks[index] = 0
        compare(index / 8)
        return (index, best >> 6 &- 1)
    }

    @inline(__always) private func compare(_ row: Int) {
        var best = ranks[row &* 8 &+ 7]
        // Unsafe: the end of the row has just been checked.
        for column in 0..<7 { best = max(best, unsafe ranks.address(row &* 8 &+ column).pointee) }
        bestOfRows[row] = best
    }
}
