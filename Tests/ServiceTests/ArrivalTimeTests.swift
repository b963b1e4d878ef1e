import Service
import Testing

struct ArrivalTimeTests {
    /// All times are milliseconds. The random moment lies 30 ms back where the previous turn allows that.
    @Test(
        arguments: [
            (50, 0, nil, true, 30), (50, 5, nil, true, 0), (0, 500, 0, true, 0), (0, 500, 200, true, 200),
            (50, 0, 1, true, 1),
            (50, 0, 1, false, 30), (50, 0, 90, false, 90),
        ] as [(UInt64, UInt64, UInt64?, Bool, UInt64)])
    func aRequestHasWaited(turn: UInt64, gap: UInt64, silence: UInt64?, isLast: Bool, waited: UInt64) {
        let milli: UInt64 = 1_000_000
        let nanos = ArrivalTime.waitedNanos(
            turnNanos: turn * milli, gapNanos: gap * milli, silenceNanos: silence.map { $0 * milli },
            isLast: isLast, random: 30 * milli)
        #expect(nanos == waited * milli)
    }
}
