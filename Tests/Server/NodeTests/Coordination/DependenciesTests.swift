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

    @Test(
        arguments: [([], false), ([4, 5], false), ([4, 1], true), ([3], true), (nil, true)]
            as [([Int]?, Bool)])
    func theKeysDecide(keys: [Int]?, isBehind: Bool) {
        var dependencies = Dependencies()
        dependencies.noteStep(on: Self.keys([1, 3]), ticket: 0)
        #expect(dependencies.verdict(on: keys.map(Self.keys)) == (isBehind ? .behindSteps : .now))
    }

    @Test func aWholeShardAndAScanConcernEveryKey() {
        var dependencies = Dependencies()
        dependencies.noteStep(on: nil, ticket: 0)
        #expect(dependencies.verdict(on: Self.keys([9])) == .behindSteps)
        dependencies.reset(at: 1)
        #expect(dependencies.verdict(on: nil) == .now)
        dependencies.noteScan(ticket: 1)
        #expect(dependencies.verdict(on: Self.keys([9])) == .wait)
    }

    @Test func aFilterNeverMissesAKeyAndSeldomInventsOne() {
        var filter = KeyFilter()
        filter.insert(Self.keys(0..<250))
        #expect((0..<250).allSatisfy { filter.overlaps(Self.keys([$0])) })
        #expect((250..<10_250).count { filter.overlaps(Self.keys([$0])) } < 20)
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
