/// Tells when a tick of the `AccessHistory` began, so that a key's last use has a time under `allkeys-s3fifo` too. Pure.
///
/// It has a mark for each recent second. Older marks are thinned out, so a time is too early by a second, or by a few percent of its age.
struct AccessTimeline {
    private static var marksMax: Int { 1024 }
    /// Two marks stay at least this part of their age apart.
    private static var agePart: Int64 { 40 }

    /// In the order of both.
    private var marks: [(tick: UInt64, second: Int64)] = []

    var last: (tick: UInt64, second: Int64)? { marks.last }

    /// From this second on, keys are stamped with this tick or a later one.
    mutating func mark(_ tick: UInt64, at second: Int64) {
        marks.append((tick, second))
        guard marks.count > Self.marksMax else { return }
        var kept = [marks[0]]
        for mark in marks.dropFirst()
        where abs(mark.second - kept[kept.count - 1].second) > abs(second - mark.second) / Self.agePart {
            kept.append(mark)
        }
        marks = kept.suffix(Self.marksMax * 3 / 4)
    }

    /// The second in which a key was stamped with this tick. Nil before the first mark.
    func second(of tick: UInt64) -> Int64? { (marks.last { $0.tick <= tick } ?? marks.first)?.second }
}

extension Shard {
    /// Before requests run under `allkeys-s3fifo`, if `secondsSinceAccess` has to answer. Each second then takes at least one tick.
    package mutating func markTime(_ now: UnixMillis) {
        let (second, last) = (now.rawValue / 1000, eviction.timeline.last)
        guard second != last?.second else { return }
        // A tick that has begun since the last mark must not span more than two seconds.
        if eviction.history.ticks == last?.tick || second - 1 != last?.second { eviction.history.tick() }
        eviction.timeline.mark(eviction.history.ticks, at: second)
    }

    /// Nil if the policy's clock counts something else, such as uses or the time of the last write.
    package func secondsSinceAccess(of id: EntryID, at now: UnixMillis) -> Int? {
        if eviction.clock == .seconds { return idleSeconds(of: id, at: now) }
        guard eviction.clock == .history else { return nil }
        let (ticks, age) = (eviction.history.ticks, UInt64(eviction.history.age(entry(id).header.clock)))
        return eviction.timeline.second(of: ticks - min(ticks, age)).map {
            Int(max(0, now.rawValue / 1000 - $0))
        }
    }
}
