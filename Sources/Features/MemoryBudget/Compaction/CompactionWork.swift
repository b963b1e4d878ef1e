import Bounds
import Reactor

/// What one core spends on compacting its shard. Lives on one core.
struct CompactionWork {
    /// Percent of the core's time; 0 while no pass is under way.
    var effort = 0
    /// When the next slice may begin.
    var nextSlice = Instant(nanoseconds: 0)
    /// When the last one began.
    var slicedAt = Instant(nanoseconds: 0)
    /// When the pass under way began.
    var beganAt = Instant(nanoseconds: 0)
    /// Memory behind the other cores' shards, as of the last millisecond.
    var committedBytesOfOthers = 0
    /// Nanoseconds that passes took, pauses between slices included.
    var nanos: UInt64 = 0
    /// When the log is to say how far the pass under way is, and whether it has.
    var nextReport = Instant(nanoseconds: 0)
    var isReported = false
    /// What lay between the blocks when the pass began.
    var wastedBytesBefore = 0

    /// A slice takes so long at least, and at most.
    static var sliceMicros: Int64 { Bound.varied(100, atLeast: 5) }
    static var sliceMicrosMax: Int64 { Bound.varied(1000, atLeast: 100) }
    /// Units of work between two looks at the clock: some microseconds.
    static var unitsPerLook: Int { Bound.varied(1024, atLeast: 1) }
    /// The time between a pass and the next look at the waste, and between two looks. Fast writes leave megabytes meanwhile.
    static var pauseMillis: UInt64 { Bound.varied(10, atLeast: 1) }
    /// The same without a limit, and after a plan that has found nothing to move.
    static var longPauseMillis: UInt64 { Bound.varied(100, atLeast: 1) }

    /// The shortest pass that is logged, the time between its progress lines, and the time before another pass is logged: under
    /// many writes one pass follows the other.
    static var reportMillisMin: UInt64 { Bound.fixed(1000, .reporting) }
    static var reportMillis: UInt64 { Bound.fixed(10_000, .reporting) }
    static var reportPauseMillis: UInt64 { Bound.fixed(60_000, .reporting) }

    /// Huge pages made ahead of what is used, where memory is to be tight.
    static var bytesAhead: Int { Bound.fixed(8 << 20, .notSimulated) }

    /// How long the next slice takes: its part of the time since the last, where turns are long.
    func sliceMicros(at now: Instant) -> Int64 {
        let micros = Int64(now.nanoseconds(since: slicedAt) / 1000) * Int64(effort) / 100
        return min(max(micros, Self.sliceMicros), Self.sliceMicrosMax)
    }

    /// Nanoseconds from one slice to the next at an effort.
    static func interval(at effort: Int) -> UInt64 {
        UInt64(sliceMicros) * 1000 * 100 / UInt64(max(1, min(effort, 100)))
    }
}
