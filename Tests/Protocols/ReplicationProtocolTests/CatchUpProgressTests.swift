import ReplicationProtocol
import Testing

struct CatchUpProgressTests {
    /// Rates are in MB a second. Returns the first verdict other than `behind`, and the lag in MB then.
    private func outcome(lag: Int64, writes: Int64, applies: Int64, spoolsAbove: Int64, ackMillis: Int64) -> (
        verdict: CatchUpProgress.Verdict, lag: Int64
    ) {
        var (progress, end, applied, acknowledged) = (CatchUpProgress(), lag * 1_000_000, Int64(0), Int64(0))
        for now in stride(from: Int64(0), to: 3_600_000, by: 100) {
            end += writes * 100_000
            applied = min(end, applied + applies * 100_000)
            if now % ackMillis == 0 { acknowledged = applied }
            let verdict = progress.judge(
                applied: acknowledged, end: end, isSpooling: end - applied > spoolsAbove * 1_000_000,
                now: now,
                timeoutMillis: 60_000)
            if verdict != .behind { return (verdict, (end - applied) / 1_000_000) }
        }
        return (.behind, (end - applied) / 1_000_000)
    }

    @Test(arguments: [100, 1000] as [Int64], [8, 512, 1 << 20] as [Int64])
    func aReplicaCatchesUpOnlyIfItIsFasterThanTheWrites(ackMillis: Int64, spoolsAbove: Int64) {
        let rows: [(lag: Int64, writes: Int64, applies: Int64, verdict: CatchUpProgress.Verdict)] = [
            (0, 0, 10, .caughtUp), (5000, 0, 10, .caughtUp), (5000, 100, 110, .caughtUp),
            (0, 500, 600, .caughtUp),
            (100, 20, 10, .notGaining), (100, 20, 20, .notGaining), (100, 0, 0, .notGaining),
        ]
        for row in rows {
            let found = outcome(
                lag: row.lag, writes: row.writes, applies: row.applies, spoolsAbove: spoolsAbove,
                ackMillis: ackMillis)
            #expect(found.verdict == row.verdict, "\(row)")
            if found.verdict == .caughtUp { #expect(found.lag <= max(8, 2 * row.writes), "\(row)") }
        }
    }
}
