import Testing

@testable import Bench

@Suite struct RateSearchTests {
    private static let good = Trial(
        p50: 50, p99: 300, p99OutsidePauses: 200, leftOutShare: 0.02, generatorShare: 0.3)

    private static func changed(_ change: (inout Trial) -> Void) -> Trial {
        var trial = good
        (trial.p99, trial.p99OutsidePauses) = (5000, 4000)
        change(&trial)
        return trial
    }

    private func search(
        ceiling: Double = 1_000_000, limit: RateSearch.Limit = .connections, _ server: (Double) -> Trial
    ) -> RateSearch {
        var search = RateSearch(boundMicros: 1000, ceiling: ceiling, limitAtCeiling: limit)
        for _ in 0..<60 {
            guard let rate = search.nextRate else { return search }
            #expect(rate > 0 && rate <= ceiling)
            search.note(server(rate), at: rate)
        }
        Issue.record("the search does not end")
        return search
    }

    @Test(arguments: [0.04, 0.2, 0.333, 0.5, 0.77, 0.94], [3, 150, 123_456, 1e7])
    func findsTheKnee(share: Double, ceiling: Double) throws {
        let knee = share * ceiling
        let found = search(ceiling: ceiling) { $0 <= knee ? Self.good : Self.changed { _ in } }
        for figure in Trial.Figure.allCases {
            let rate = try #require(found.best(for: figure)?.rate)
            #expect(rate <= knee && rate >= 0.95 * knee)
            #expect(found.limit(for: figure) == .server)
        }
    }

    private static let failures: [(Trial, RateSearch.Limit)] = [
        (changed { $0.generatorShare = 0.97 }, .generator),
        (changed { ($0.ownDelay, $0.sendDelay) = (900, 900) }, .generator),
        (changed { $0.sendDelay = 4800 }, .connections),
        (changed { ($0.leftOutShare, $0.p99OutsidePauses) = (0.8, 100) }, .host),
        (changed { ($0.p99, $0.p99OutsidePauses, $0.error) = (300, 200, "OOM") }, .errors),
        (changed { ($0.p99, $0.p99OutsidePauses, $0.isOverloaded) = (900, 900, true) }, .server),
        (changed { ($0.p99OutsidePauses, $0.leftOutShare) = (nil, nil) }, .server),
    ]

    @Test(arguments: failures.indices)
    func namesWhatHasStoppedIt(number: Int) {
        let (trial, limit) = Self.failures[number]
        let found = search { $0 <= 500_000 ? Self.good : trial }
        for figure in Trial.Figure.allCases {
            #expect(found.best(for: figure)?.rate == 500_000 && found.limit(for: figure) == limit)
        }
    }

    @Test(arguments: [0, 250_000.0])
    func pausesLimitOnlyTheFigureOfAllRequests(calmUpTo: Double) {
        let found = search { rate in
            rate <= calmUpTo ? Self.good : Self.changed { if rate <= 750_000 { $0.p99OutsidePauses = 400 } }
        }
        #expect(found.best(for: .all)?.rate ?? 0 == calmUpTo && found.limit(for: .all) == .host)
        #expect(
            found.best(for: .outsidePauses)?.rate == 750_000 && found.limit(for: .outsidePauses) == .server)
        #expect(SearchReport(BenchOptions(), found).exitCode == (calmUpTo == 0 ? 2 : 0))
    }

    @Test(arguments: [0, 1])
    func oneOddTrialAtEachRateChangesNothing(odd: Int) {
        var counts: [Double: Int] = [:]
        let found = search { rate in
            defer { counts[rate, default: 0] += 1 }
            return (rate <= 500_000) != (counts[rate, default: 0] == odd) ? Self.good : Self.changed { _ in }
        }
        #expect(found.best(for: .all)?.rate == 500_000 && counts.values.allSatisfy { $0 == 3 })
    }

    @Test func aRateThatIsGivenIsTriedFirst() {
        let found = search(ceiling: 1234, limit: .rate) { _ in Self.good }
        #expect(found.steps.map(\.rate) == [1234] && found.limit(for: .all) == .rate)
    }

    @Test(arguments: [
        ("1ms", 1_000_000), ("500us", 500_000), ("0.25ms", 250_000), ("1.5µs", 1500), ("2s", 2_000_000_000),
    ])
    func boundsAreRead(text: String, nanoseconds: UInt64) throws {
        #expect(try BenchOptions.latency(parsing: text) == nanoseconds)
        #expect(try BenchOptions.latency(parsing: SearchReport.time(nanoseconds)) == nanoseconds)
    }

    @Test(arguments: ["", "1", "ms", "0ms", "-1ms", "nanms", "infs", "61s", "1 ms", "1ns"])
    func otherBoundsAreRefused(text: String) {
        #expect(throws: OptionError.self) { try BenchOptions.latency(parsing: text) }
    }
}
