import Hooks
import Keyspace
import Reactor
import TestSupport
import Testing

@testable import MemoryBudget

struct EvictionSurveyTests {
    struct Row: Sendable, CustomTestStringConvertible {
        let testDescription: String
        /// By core: its keys, and the scores of its sample.
        let cores: [(keys: Int, scores: [UInt64])]
        var bytesOfFirst = 100
        let percents: [Int]
        let bar: UInt64?
    }

    static let rows = [
        Row(
            testDescription: "alike", cores: [(100, [5, 4, 3, 2, 1]), (100, [5, 4, 3, 2, 1])],
            percents: [50, 50],
            bar: 4),
        Row(
            testDescription: "one core is idle", cores: [(100, [9, 9, 8, 8, 7]), (100, [2, 1, 1, 0, 0])],
            percents: [100, 0], bar: 8),
        Row(
            testDescription: "ties go by the number of keys",
            cores: [(300, [1, 1]), (100, [1, 1]), (0, [])],
            percents: [75, 25, 0], bar: 1),
        Row(
            testDescription: "a tie only fills up what is missing", cores: [(100, [9]), (900, [1])],
            percents: [50, 50], bar: 1),
        Row(
            testDescription: "a giant key counts as one portion", cores: [(1, [1]), (1584, [1])],
            bytesOfFirst: 1 << 30, percents: [1, 99], bar: 1),
        Row(testDescription: "nothing may go", cores: [(0, []), (7, [])], percents: [0, 0], bar: nil),
    ]

    @Test(arguments: rows) func sharesFollowTheWorstFifth(_ row: Row) {
        var survey = EvictionSurvey(coreCount: row.cores.count)
        for (core, part) in row.cores.enumerated() {
            let bytes = core == 0 ? row.bytesOfFirst : 100
            let sample = part.scores.map { SurveyedKey(mark: EvictionMark(rawValue: $0), bytes: bytes) }
            survey.replace(core: core, keys: part.keys, sample: sample, at: start)
        }
        let terms = survey.divide(keysPerVictim: 5, portionMax: 16 << 10) { $0.rawValue }
        #expect(survey.shares.map { Int($0 * 100 + 0.5) } == row.percents)
        #expect(terms.bar?.rawValue == row.bar)
    }

    @Test func coresAreDrawnByTheirShares() {
        let (node, shares) = (NodeEviction(coreCount: 5), [0, 0.5, 0, 0.125, 0.375])
        #expect(node.drawCore(1) == nil)
        node.publish(EvictionSurvey.Terms(), shares: shares)
        var (work, counts) = (EvictionWork(), [0, 0, 0, 0, 0])
        for _ in 0..<800 { counts[node.drawCore(work.nextPlace())?.index ?? 0] += 1 }
        #expect(zip(counts, shares).allSatisfy { abs(Double($0) - 800 * $1) <= 3 && ($0 == 0) == ($1 == 0) })
    }

    @Test func ofTwoCoresThatSeeOneExcessOneDealsItOut() {
        let node = NodeEviction(coreCount: 2)
        let owed = node.owed
        #expect(node.announce(100, ifOwed: owed) && !node.announce(100, ifOwed: owed) && node.owed == 100)
    }

    @Test(arguments: [(32 << 20, 30 << 20), (100 << 20, 96 << 20), (1000, 1 << 20)])
    func theLargestValueIsNearlyTheLimit(limit: Int, largest: Int) {
        #expect((largest - 512...largest).contains(Thresholds(limit).largestValue))
    }
}
