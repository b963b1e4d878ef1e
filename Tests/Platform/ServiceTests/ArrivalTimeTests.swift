import Service
import Testing

struct ArrivalTimeTests {
    private static let milli: UInt64 = 1_000_000

    /// All times are milliseconds. The random moment lies 30 ms back where the previous turn allows that.
    private func waitedNanos(turn: UInt64, gap: UInt64, silence: UInt64?, isAlone: Bool) -> UInt64 {
        ArrivalTime.waitedNanos(
            turnNanos: turn * Self.milli, gapNanos: gap * Self.milli,
            silenceNanos: silence.map { $0 * Self.milli },
            isAlone: isAlone, random: 30 * Self.milli)
    }

    @Test(
        arguments: [
            (50, 0, nil, true, 30), (50, 0, 31, true, 30), (50, 5, nil, true, 0), (0, 500, 0, true, 0),
            (50, 0, 1, true, 0), (50, 0, 1, false, 0), (50, 0, nil, false, 0),
        ] as [(UInt64, UInt64, UInt64?, Bool, UInt64)])
    func aRequestHasWaited(turn: UInt64, gap: UInt64, silence: UInt64?, isAlone: Bool, waited: UInt64) {
        #expect(waitedNanos(turn: turn, gap: gap, silence: silence, isAlone: isAlone) == waited * Self.milli)
    }

    @Test(arguments: [false, true], [0, 500] as [UInt64])
    func theSilenceCountsWithoutTheTickThatIsInDoubt(isAlone: Bool, gap: UInt64) {
        #expect(
            waitedNanos(turn: 50, gap: gap, silence: 200, isAlone: isAlone) == 200 * Self.milli
                - ArrivalTime.tickNanos)
    }
}
