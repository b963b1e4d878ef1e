import Testing
@testable import Persistence

@Suite struct RewriteRuleTests {
    @Test func eachFailureLeavesFilesSoThePausesGrow() {
        let pauses = [0, 1, 3, 4, 5, 10, 1000].map {
            RewriteRule.pause(afterFailures: $0, refusesWrites: false)
        }
        #expect(pauses == [0, 5, 5, 60, 120, 3600, 3600])
        #expect(RewriteRule.pause(afterFailures: 1000, refusesWrites: true) == 60)
    }

    private let rule = RewriteRule(percentage: 100, bytesMin: 1000)

    private func isDue(bytes: Int, baseBytes: Int, dataBytes: Int, after seconds: Int64) -> Bool {
        rule.reason(bytes: bytes, baseBytes: baseBytes, dataBytes: dataBytes, after: seconds) != nil
    }

    @Test func growthDecides() {
        #expect(!isDue(bytes: 9999, baseBytes: 5000, dataBytes: 5000, after: 5))
        #expect(isDue(bytes: 10_000, baseBytes: 5000, dataBytes: 5000, after: 5))
        #expect(
            !isDue(bytes: 1000, baseBytes: 1, dataBytes: 1000, after: 5), "small files are left alone")
        #expect(isDue(bytes: 1001, baseBytes: 0, dataBytes: 1000, after: 5))
    }

    @Test func aLogWithoutItsDataIsDue() {
        // FLUSHALL: nothing has grown.
        #expect(isDue(bytes: 5000, baseBytes: 5000, dataBytes: 100, after: 5))
        #expect(!isDue(bytes: 5000, baseBytes: 5000, dataBytes: 1250, after: 5))
        #expect(!isDue(bytes: 900, baseBytes: 900, dataBytes: 0, after: 5))
    }

    @Test(arguments: [(dataBytes: 1000, flushes: 1), (dataBytes: 100, flushes: 0)] as [(Int, UInt64)])
    func eachMassDeletionLeavesAnHour(dataBytes: Int, flushes: UInt64) {
        var deletion = MassDeletion()
        let first = (0..<Int64(9000)).first { second in
            let (bytes, count) = second < 3599 ? (1000, 0) : (dataBytes, flushes)
            let age = deletion.age(at: second, dataBytes: bytes, flushCount: count)
            return rule.reason(
                bytes: 5000, baseBytes: 5000, dataBytes: bytes, after: 5, secondsSinceDeletion: age) != nil
        }
        #expect(first == 7199)
    }

    @Test func aFlushDoesNotDelayARewriteForGrowth() {
        #expect(
            rule.reason(bytes: 10_000, baseBytes: 5000, dataBytes: 0, after: 5, secondsSinceDeletion: 0)
                != nil)
    }

    @Test func theReasonNamesItsFigures() {
        #expect(
            rule.reason(bytes: 12_000, baseBytes: 5000, dataBytes: 100, after: 5)
                == "on 140% growth, from 5000 to 12000 bytes")
        #expect(
            rule.reason(bytes: 5000, baseBytes: 5000, dataBytes: 100, after: 5)
                == "of 5000 bytes, more than 4 times the data's 100")
    }

    @Test func rewritesLeaveTimeBetweenThem() {
        #expect(!isDue(bytes: 10_000, baseBytes: 5000, dataBytes: 5000, after: 4))
        #expect(!isDue(bytes: 5000, baseBytes: 5000, dataBytes: 100, after: 0))
    }

    @Test func noPercentageMeansNever() {
        let never = RewriteRule(percentage: 0, bytesMin: 0)
        #expect(never.reason(bytes: 1 << 40, baseBytes: 1, dataBytes: 0, after: 5) == nil)
    }
}
