import Bounds
import Keyspace
import Reactor

/// When the periodic work of a core is due. Lives on one core.
package struct BackgroundState {
    /// Nanoseconds between two ticks of bookkeeping.
    static var tickNanos: UInt64 { Bound.fixed(1_000_000_000, .promised) }
    var nextTick = Instant(nanoseconds: 0)
    /// Keys reclaimed in one slice: some ten microseconds.
    static var expiriesPerSlice: Int { Bound.varied(128, atLeast: 1) }
    /// Table segments merged in one slice.
    static var mergesPerSlice: Int { Bound.varied(8, atLeast: 1) }
    /// Work is left over: the next turn must not sleep.
    var isBehind = false
    /// The millisecond in which the shard was looked after last: a busy core has many turns in one.
    var looked = UnixMillis(rawValue: 0)
    /// The same for `lookAround`.
    var lookedAround = UnixMillis(rawValue: 0)
    /// The shard's used bytes when it was looked after last.
    var usedBytesAtLook = 0
    /// If the shard has shrunk by this much since then, the core wakes for another look.
    static var freedBytesWorthWaking: Int { Bound.varied(256 << 10, atLeast: 256) }
    /// `HeapTrimmer.trims` at the last tick.
    var heapTrims = 0
    package var clock = TurnClock()

    init() {}
}
