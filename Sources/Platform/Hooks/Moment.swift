import Keyspace
import Reactor

/// The time of a turn, by both clocks.
package struct Moment: Sendable {
    /// The calendar, which deadlines of keys use. It may jump.
    package var now: UnixMillis
    /// The monotonic clock, which timeouts use.
    package var instant: Instant

    package init(now: UnixMillis, instant: Instant) { (self.now, self.instant) = (now, instant) }
}

/// The earlier of two deadlines; nil stands for never.
package func earlier(_ one: Instant?, _ other: Instant?) -> Instant? {
    guard let one, let other else { return one ?? other }
    return min(one, other)
}
