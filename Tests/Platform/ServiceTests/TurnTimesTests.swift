import Testing

@testable import Service

@Suite struct TurnTimesTests {
    @Test func turnsAreCountedUpToEachBound() {
        var times = TurnTimes()
        times.set(isOn: true)
        times.note(threadNanos: 1000)
        #expect(TurnTimes.summary(of: [times]) == nil)
        for nanos: UInt64 in [51_000, 291_000, 2_291_000] { times.note(threadNanos: nanos) }
        times.set(isOn: false)
        #expect(
            TurnTimes.summary(of: [times, TurnTimes(), times])
                == "turns=6,le_50=2,le_100=2,le_150=2,le_200=2,le_250=4,le_500=4,le_1000=4,max=2000")
        times.set(isOn: true)
        #expect(TurnTimes.summary(of: [times]) == nil)
    }
}
