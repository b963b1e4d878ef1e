import Reactor
import Testing

@testable import Node

@Suite struct TurnClockTests {
    private let start = Instant(nanoseconds: 5_000_000_000)
    private let wall: Int64 = 1_767_225_600_000_900_000
    private let setting = WallClockSetting()

    /// - Parameter heldUp: nanoseconds from the turn's reading of the monotonic clock to its look at the wall.
    private func millis(after nanos: UInt64, _ clock: inout TurnClock, wall: Int64, heldUp: UInt64 = 0)
        -> Int64
    {
        let instant = start.advanced(byNanoseconds: nanos)
        return clock.read(at: instant, setting) { (wall, instant.advanced(byNanoseconds: heldUp)) }
            / 1_000_000
    }

    @Test func itGoesOnWithTheMonotonicClock() {
        var clock = TurnClock()
        #expect(millis(after: 0, &clock, wall: wall) == 1_767_225_600_000)
        // The look's own fraction counts: the next millisecond begins where the wall's does.
        #expect(millis(after: 99_999, &clock, wall: 0) == 1_767_225_600_000)
        #expect(millis(after: 100_000, &clock, wall: 0) == 1_767_225_600_001)
        #expect(millis(after: 99_999_999, &clock, wall: 0) == 1_767_225_600_100)
    }

    @Test func aClockThatIsSetIsFollowedWithinATenthOfASecond() {
        var clock = TurnClock()
        _ = millis(after: 0, &clock, wall: wall)
        let set = wall - 5_000_000_000
        #expect(millis(after: 100_000_000, &clock, wall: set) == 1_767_225_595_000)
        #expect(millis(after: 103_000_000, &clock, wall: 0) == 1_767_225_595_003)
        #expect(clock.setBackMillis == 5100)
    }

    @Test func aThreadThatIsHeldUpBetweenItsReadingsKeepsItsTime() {
        var clock = TurnClock()
        _ = millis(after: 0, &clock, wall: wall)
        #expect(
            millis(after: 100_000_000, &clock, wall: wall + 130_000_000, heldUp: 30_000_000)
                == 1_767_225_600_100)
        #expect(clock.setBackMillis == 0)
    }

    @Test func allCoresFollowTheFirstThatFindsTheClockSetBack() {
        var (first, second) = (TurnClock(), TurnClock())
        _ = millis(after: 0, &first, wall: wall)
        _ = millis(after: 50_000_000, &second, wall: wall + 50_000_000)
        _ = millis(after: 100_000_000, &first, wall: wall - 800_000_000)
        #expect(millis(after: 101_000_000, &second, wall: wall - 799_000_000) == 1_767_225_599_201)
        #expect([first.setBackMillis, second.setBackMillis] == [900, 900])
    }
}
