import Bounds
import Reactor
import Synchronization

/// The wall clock as one core tells it: by the monotonic clock, which each turn reads anyway, and ten times a second by a
/// look at the wall. A clock that is set is followed within a tenth of a second. Lives on one core.
package struct TurnClock {
    static var nanosBetweenLooks: UInt64 { Bound.fixed(100_000_000, .promised) }
    /// Nanoseconds from the monotonic clock to the wall's.
    var offset: Int64 = 0
    package var nextLook = Instant.past
    /// `WallClockSetting.setBackMillis` as of `offset`.
    package private(set) var setBackMillis: Int64 = 0

    init() {}

    /// Whether `offset` is out of date.
    @inline(__always)
    func mustLook(at instant: Instant, setBackMillis: Int64) -> Bool {
        instant >= nextLook || setBackMillis != self.setBackMillis
    }

    /// Nanoseconds since 1970 at an instant that has just passed.
    /// - Parameter look: reads the wall clock, and after it the monotonic clock.
    @inline(__always)
    mutating func read(
        at instant: Instant, _ setting: WallClockSetting, look: () -> (wall: Int64, after: Instant)
    ) -> Int64 {
        let now = Int64(bitPattern: instant.nanoseconds)
        if mustLook(at: instant, setBackMillis: setting.setBackMillis.load(ordering: .relaxed)) {
            nextLook = instant.advanced(byNanoseconds: Self.nanosBetweenLooks)
            // The thread may be held up between the readings, so they only bound the offset.
            let (wall, after) = look()
            (offset, setBackMillis) = setting.agree(
                atLeast: wall &- Int64(bitPattern: after.nanoseconds), atMost: wall &- now)
        }
        return now &+ offset
    }
}

/// How a node's wall clock stands to its monotonic clock. Shared, so that all cores follow a clock that is set back at once.
final class WallClockSetting: Sendable {
    /// By how much the clock has been set back in all. The wall clock plus this never decreases.
    let setBackMillis = Atomic<Int64>(0)
    private let offset = Mutex<Int64?>(nil)

    /// The two clocks may be rounded differently by so much.
    private static var toleranceNanos: Int64 { Bound.fixed(20_000, .scale) }

    /// Takes a core's bounds for the offset. Returns an offset that is not ahead of the wall clock.
    @inline(never)
    func agree(atLeast least: Int64, atMost most: Int64) -> (offset: Int64, setBackMillis: Int64) {
        offset.withLock { known in
            var agreed = max(known ?? least, least)
            if agreed > most &+ Self.toleranceNanos {
                setBackMillis.add((agreed &- least &+ 999_999) / 1_000_000, ordering: .relaxed)
                agreed = least
            }
            known = agreed
            return (agreed, setBackMillis.load(ordering: .relaxed))
        }
    }
}
