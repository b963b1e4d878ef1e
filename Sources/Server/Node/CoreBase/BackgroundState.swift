import Keyspace
import Reactor

/// When the periodic work of a core is due. Lives on one core.
package struct BackgroundState {
    /// Nanoseconds between two ticks of bookkeeping.
    static let tickNanos: UInt64 = 1_000_000_000
    var nextTick = Instant(nanoseconds: 0)
    /// Keys reclaimed in one slice: some ten microseconds.
    static let expiriesPerSlice = 128
    /// Table segments merged in one slice.
    static let mergesPerSlice = 8
    /// Work is left over: the next turn must not sleep.
    var isBehind = false
    /// The millisecond in which the shard was looked after last: a busy core has many turns in one.
    var looked = UnixMillis(rawValue: 0)
    /// The same for `lookAround`.
    var lookedAround = UnixMillis(rawValue: 0)
    /// The shard's used bytes when it was looked after last.
    var usedBytesAtLook = 0
    /// If the shard has shrunk by this much since then, the core wakes for another look.
    static let freedBytesWorthWaking = 256 << 10
    package var clock = TurnClock()

    init() {}
}
