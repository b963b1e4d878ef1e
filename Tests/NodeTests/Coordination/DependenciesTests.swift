import Reactor
import Testing

@testable import Node

@Suite struct DependenciesTests {
    private static func keys(_ numbers: some Sequence<Int>) -> [LockKey] {
        numbers.map { number in
            var random = SimulatedRandom(seed: UInt64(number) + 1)
            return LockKey(hash: random.next())
        }
    }

    /// Steps have keys 1 and 3, and gatherings have keys 2 and 3.
    private var busy: Dependencies {
        var dependencies = Dependencies()
        dependencies.noteStep(on: Self.keys([1, 3]), ticket: 0)
        dependencies.noteGathering(7, ticket: 1)
        dependencies.noteGathered(Self.keys([2, 3]))
        return dependencies
    }

    static let rows: [(keys: [Int]?, read: Dependencies.Verdict, write: Dependencies.Verdict)] = [
        ([], .now, .now), ([4, 5], .now, .now), ([4, 1], .behindSteps, .behindSteps),
        ([4, 2], .behindGatherings, .wait), ([3], .wait, .wait), ([1, 2], .wait, .wait), (nil, .wait, .wait),
    ]

    @Test(arguments: rows.indices) func theKeysDecide(index: Int) {
        let row = Self.rows[index]
        #expect(busy.verdict(on: row.keys.map(Self.keys), isWrite: false) == row.read)
        #expect(busy.verdict(on: row.keys.map(Self.keys), isWrite: true) == row.write)
    }

    @Test func aWholeShardAndAScanConcernEveryKey() {
        var dependencies = Dependencies()
        dependencies.noteStep(on: nil, ticket: 0)
        #expect(dependencies.verdict(on: Self.keys([9]), isWrite: false) == .behindSteps)
        dependencies.reset(at: 1)
        #expect(dependencies.verdict(on: nil, isWrite: true) == .now)
        dependencies.noteScan(ticket: 1)
        #expect(dependencies.verdict(on: Self.keys([9]), isWrite: false) == .wait)
    }

    @Test func aFilterNeverMissesAKeyAndSeldomInventsOne() {
        var filter = KeyFilter()
        filter.insert(Self.keys(0..<250))
        #expect((0..<250).allSatisfy { filter.overlaps(Self.keys([$0])) })
        #expect((250..<10_250).count { filter.overlaps(Self.keys([$0])) } < 20)
    }

    @Test func aCrowdedFilterMakesItsMatchesWait() {
        var dependencies = Dependencies()
        dependencies.noteStep(on: Self.keys(0..<2 * KeyFilter.keysMax), ticket: 0)
        #expect(dependencies.verdict(on: Self.keys([1]), isWrite: true) == .wait)
    }

    @Test(arguments: [0, UInt32.max - 2]) func messagesFollowTheTicketsBeforeThem(start: UInt32) {
        var dependencies = Dependencies()
        dependencies.reset(at: start)
        for number in UInt8(1)...3 { dependencies.noteMessage([number], before: start &+ 2 * UInt32(number)) }
        #expect(dependencies.takeMessages(before: start &+ 1) == [])
        #expect(
            dependencies.takeMessages(before: start &+ 5) == [1, 2] && !dependencies.isOver(at: start &+ 5))
        #expect(dependencies.takeMessages(before: nil) == [3] && dependencies.isOver(at: start &+ 6))
    }
}
