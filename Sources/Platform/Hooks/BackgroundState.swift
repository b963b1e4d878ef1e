import Keyspace
import Reactor

/// When the periodic work of a core is due. Lives on one core.
package struct BackgroundState {
    /// Nanoseconds between two rounds of bookkeeping.
    package static let roundNanos: UInt64 = 1_000_000_000
    package var nextRound = Instant(nanoseconds: 0)
    /// Keys reclaimed in one slice: some ten microseconds.
    package static let expiriesPerSlice = 128
    /// Table segments merged in one slice.
    package static let mergesPerSlice = 8
    /// Work is left over: the next turn must not sleep.
    package var isBehind = false
    /// The millisecond in which the shard was looked after last: a busy core has many turns in one.
    package var looked = UnixMillis(rawValue: 0)
    /// The same for `lookAround`.
    package var lookedAround = UnixMillis(rawValue: 0)

    package init() {}
}
