import Testing

@testable import Reactor

@Suite("Which cores run first")
struct PriorityPacingTests {
    /// Feeds looks of 100 ms each, in which the core worked so many of them.
    private func choices(millisWorked: [UInt64]) -> [Bool] {
        var pacing = PriorityPacing()
        var now = Instant(nanoseconds: 5_000_000_000)
        var used: UInt64 = 7_000_000
        _ = pacing.choose(at: now, busyNanos: used)
        return millisWorked.map { millis in
            now = now.advanced(byMillis: 100)
            used += millis * 1_000_000
            let before = pacing.runsFirst
            let hasChanged = pacing.choose(at: now, busyNanos: used)
            #expect(hasChanged == (pacing.runsFirst != before))
            return pacing.runsFirst
        }
    }

    @Test("A core that rests runs first; one that works all the time shares until it rests more")
    func restingCoresComeFirst() {
        #expect(
            choices(millisWorked: [50, 85, 85, 95, 85, 75, 85]) == [
                true, true, true, false, false, true, true,
            ])
    }

    /// The part of 60 s in which a core runs first that wants `demand` % of its CPU, apart from one burst, and gets a third while it shares.
    private func timeFirst(demand: UInt64) -> Double {
        var (pacing, now, used) = (PriorityPacing(), Instant(nanoseconds: 5_000_000_000), UInt64(0))
        let looksFirst = (0..<600).count { look in
            let wanted = (50..<53).contains(look) ? 100 : demand
            used += min(wanted, pacing.runsFirst ? 100 : 33) * 1_000_000
            now = now.advanced(byMillis: 100)
            _ = pacing.choose(at: now, busyNanos: used)
            return pacing.runsFirst
        }
        return Double(looksFirst) / 600
    }

    @Test(arguments: [UInt64(10), 45, 85]) func aCoreBehindOtherTasksGetsItsPriorityBack(demand: UInt64) {
        #expect(timeFirst(demand: demand) > 0.98)
    }

    @Test func aCoreThatOnlySeemsToRestSeldomRunsFirst() {
        #expect(timeFirst(demand: 100) < 0.05)
    }

    @Test("Nothing is chosen before there is something to look back at, nor too often")
    func looksBack() {
        var pacing = PriorityPacing()
        let now = Instant(nanoseconds: 5_000_000_000)
        let changes = [0, 99, 100].map {
            pacing.choose(at: now.advanced(byMillis: $0), busyNanos: 0)
        }
        #expect(changes == [false, false, true])
    }

    @Test(
        "What is not wanted for a while counts at once when it is, and nothing is tried again that the system refuses"
    )
    func followsWhatIsWanted() {
        var pacing = PriorityPacing()
        var now = Instant(nanoseconds: 5_000_000_000)
        _ = pacing.choose(at: now, busyNanos: 0)
        now = now.advanced(byMillis: 100)
        #expect(pacing.choose(at: now, busyNanos: 0) && pacing.runsFirst)
        #expect(pacing.choose(at: now, isWanted: false, busyNanos: 0) && !pacing.runsFirst)
        #expect(!pacing.choose(at: now, isWanted: false, busyNanos: 0) && !pacing.runsFirst)
        #expect(pacing.choose(at: now, busyNanos: 0) && pacing.runsFirst)
        pacing.giveUp()
        #expect(!pacing.choose(at: now.advanced(byMillis: 200), busyNanos: 0) && !pacing.runsFirst)
    }
}
