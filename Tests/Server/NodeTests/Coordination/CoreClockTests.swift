import Keyspace
import TestSupport
import Testing

@testable import Node

@Suite struct CoreClockTests {
    private static func millis(_ number: Int64) -> UnixMillis { UnixMillis(rawValue: number) }

    /// A cycle is a nanosecond, and the counter agrees with the wall clock.
    private func read(_ clock: inout CoreClock, nanos: Int64) {
        clock.read(wallNanos: nanos, cycles: UInt64(nanos), milliCycles: 1_000_000)
    }

    @Test func itIsReadAgainWhenTheMillisecondEnds() {
        var clock = CoreClock()
        read(&clock, nanos: 100_250_000)
        #expect(clock.isBehind && clock.dueCycles == 0)
        clock.advance(notPast: nil)
        #expect(clock.time == RequestTime(now: Self.millis(100)) && clock.dueCycles == 101_000_000)
    }

    @Test func aRequestAheadOfAWaveSeesItsDeadlinesAndCountsTTLsFromThePresent() {
        var clock = CoreClock()
        read(&clock, nanos: 900_000_000)
        clock.advance(notPast: Self.millis(100))
        #expect(clock.time == RequestTime(now: Self.millis(100), lateMillis: 800) && clock.isBehind)
        clock.advance(notPast: nil)
        #expect(clock.time == RequestTime(now: Self.millis(900)) && !clock.isBehind)
    }

    @Test func onlyTheCommandsOfOneRequestShareTheirLateness() {
        var clock = CoreClock()
        read(&clock, nanos: 200_000_000)
        clock.advance(notPast: nil)
        let batch = clock.stop(at: Self.millis(100))
        let transaction = clock.stop(at: clock.time)
        read(&clock, nanos: 300_000_000)
        clock.advance(notPast: nil)
        #expect(clock.time == RequestTime(now: Self.millis(100), lateMillis: 100))
        clock.resume(transaction)
        #expect(clock.time == RequestTime(now: Self.millis(100), lateMillis: 200))
        clock.resume(batch)
        #expect(clock.time == RequestTime(now: Self.millis(200), lateMillis: 100) && clock.isBehind)
    }

    @Test func noOrderOfCallsTakesItAheadOfTheWallClock() {
        var (dice, clock) = (Dice(seed: freshSeed("CoreClockTests")), CoreClock())
        var (nanos, stops) = (Int64(1_000_000_000), [CoreClock.Stopped]())
        for _ in 0..<10_000 {
            let earlier = Self.millis(clock.present.rawValue - Int64(dice.below(50)))
            switch dice.below(7) {
            case 0:
                nanos += Int64(dice.below(3_000_000))
                read(&clock, nanos: nanos)
            case 1: clock.advance(notPast: dice.below(2) == 0 ? nil : earlier)
            case 2 where stops.isEmpty:
                if dice.below(2) == 0 { clock.enterWave(at: earlier) } else { clock.leaveWave() }
            case 3: stops.append(dice.below(2) == 0 ? clock.stop(at: earlier) : clock.stop(at: clock.time))
            default: if let stopped = stops.popLast() { clock.resume(stopped) }
            }
            let start = clock.now.rawValue + Int64(clock.time.lateMillis)
            #expect(start <= nanos / 1_000_000 && (clock.isStopped || start == clock.present.rawValue))
        }
    }

    @Test func holdsAndTheirCountEndTogether() {
        let grid = MailGrid(coreCount: 1)
        var holds = ExpiryPins(inbox: grid.inboxes[0])
        let first = holds.begin(at: Self.millis(10), isFenced: true)
        let mark = holds.mark
        let unfenced = holds.begin(at: Self.millis(15), isFenced: false)
        let last = holds.begin(at: Self.millis(20), isFenced: true)
        #expect(
            grid.inboxes[0].fencedCount == 2 && holds.timeToExpire(at: Self.millis(30)) == Self.millis(10))
        #expect(
            holds.timeOfWave(since: 0) == Self.millis(10) && holds.timeOfWave(since: mark) == Self.millis(20))
        holds.end(last)
        #expect(holds.timeOfWave(since: mark) == nil)
        holds.end(first)
        #expect(
            grid.inboxes[0].fencedCount == 0 && holds.timeToExpire(at: Self.millis(30)) == Self.millis(15))
        holds.end(unfenced)
        #expect(holds.isEmpty)
    }
}
