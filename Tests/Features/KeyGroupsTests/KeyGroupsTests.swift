import Keyspace
import Testing

@testable import KeyGroups

struct HitRatioCurveTests {
    private func sample(reads: Double, misses: Double, sampled: Double, seconds: Double = 1) -> CurveSample {
        var traffic = CurveTraffic()
        (traffic.reads, traffic.misses, traffic.sampledMisses) = (reads, misses, sampled)
        for size in 0..<CurveSizes.count { traffic.simulatedMisses[size] = sampled * 4 / Double(size + 1) }
        return CurveSample(groups: [traffic], seconds: seconds, keysPerSample: 16)
    }

    private func ratios(_ samples: CurveSample...) -> [Int]? {
        HitRatioCurve(samples, groups: 0..<1).map { curve in
            [1, 3, 7].map { Int((100 * curve.hitRatios[$0]).rounded()) }
        }
    }

    @Test func fewReadsGiveNoCurve() { #expect(ratios(sample(reads: 15_000, misses: 0, sampled: 0)) == nil) }

    @Test func aSampleThatIsTooSmallIsScaledUp() {
        #expect(ratios(sample(reads: 1e6, misses: 200_000, sampled: 180_000)) == [60, 80, 90])
    }

    @Test func aKeyThatIsNeverStoredMissesAtEverySize() {
        #expect(ratios(sample(reads: 1e6, misses: 520_000, sampled: 20_000)) == [46, 48, 49])
    }

    @Test func shardsCountByTheirRates() {
        let (busy, quiet) = (
            sample(reads: 1e5, misses: 0, sampled: 0),
            sample(reads: 1e5, misses: 2e4, sampled: 2e4, seconds: 3)
        )
        #expect(ratios(busy, quiet)?[1] == 95)
    }
}
