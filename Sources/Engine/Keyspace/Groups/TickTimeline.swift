/// When the insertion clock of `allkeys-s3fifo` showed what, so that an age in ticks can be told as a time. Pure.
struct TickTimeline {
    /// Oldest first. When they are `countMax`, every other one of the older half goes.
    private var points: [(ticks: UInt64, time: Int64)] = []

    private static var countMax: Int { 256 }
    private static var millisBetween: Int64 { 100 }

    mutating func note(ticks: UInt64, at now: UnixMillis) {
        if let last = points.last {
            // The clock was set back, or the shard has joined the node's count.
            if ticks < last.ticks || now.rawValue < last.time { points = [] }
            if !points.isEmpty, now.rawValue - last.time < Self.millisBetween { return }
        }
        // While the clock stands, only the first and the last moment matter.
        if points.count >= 2, points[points.count - 2].ticks == ticks { points.removeLast() }
        if points.count == Self.countMax {
            points = points.indices.filter { $0 % 2 == 0 || $0 >= Self.countMax / 2 }.map { points[$0] }
        }
        points.append((ticks, now.rawValue))
    }

    /// Milliseconds since the middle of a tick; for one before the first point, since that.
    func millis(sinceTick tick: UInt64, ticksNow: UInt64, at now: UnixMillis) -> Int {
        var (low, high) = (0, points.count)
        while low < high {
            let middle = (low + high) / 2
            if points[middle].ticks > tick { high = middle } else { low = middle + 1 }
        }
        guard low > 0 else { return Int(max(0, now.rawValue - (points.first?.time ?? now.rawValue))) }
        let before = points[low - 1]
        let after = low < points.count ? points[low] : (ticks: max(ticksNow, tick) + 1, time: now.rawValue)
        let share = (Double(tick - before.ticks) + 0.5) / Double(after.ticks - before.ticks)
        return max(0, Int(now.rawValue - before.time) - Int(share * Double(after.time - before.time)))
    }
}
