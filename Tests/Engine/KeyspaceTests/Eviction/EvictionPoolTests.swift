import Memory
import Testing

@testable import Keyspace

/// The candidates that eviction remembers: the best come out first, whatever the order in which they came in.
@Suite struct EvictionPoolTests {
    private func candidate(_ number: Int, score: UInt64) -> EvictionPool.Candidate {
        .init(
            score: score, hash: KeyHash(rawValue: UInt64(number)), handle: Handle(rawValue: UInt32(number)),
            database: 0)
    }

    private func scores(of pool: consuming EvictionPool) -> [UInt64] {
        var (pool, scores) = (pool, [UInt64]())
        while let best = pool.takeBest() { scores.append(best.score) }
        return scores
    }

    @Test func theBestComeOutFirst() {
        var pool = EvictionPool()
        for (number, score) in [5, 1, 9, 3, 9, 7].enumerated() {
            pool.insert(candidate(number + 1, score: UInt64(score)))
        }
        #expect(pool.bestScore == 9)
        #expect(scores(of: pool) == [9, 9, 7, 5, 3, 1])
    }

    @Test func aFullPoolTakesOnlyBetterOnesAndLosesTheWorst() {
        var pool = EvictionPool()
        for number in 1...EvictionPool.capacity { pool.insert(candidate(number, score: UInt64(number * 10))) }
        #expect(!pool.admits(10))
        #expect(pool.admits(11))
        pool.insert(candidate(100, score: 11))
        let left = scores(of: pool)
        #expect(left.count == EvictionPool.capacity)
        #expect(left.last == 11)
    }

    @Test func oneThatIsThereGetsItsNewScore() {
        var pool = EvictionPool()
        for number in 1...3 { pool.insert(candidate(number, score: UInt64(number))) }
        pool.insert(candidate(1, score: 7))
        #expect(scores(of: pool) == [7, 3, 2])
    }

    @Test func aSampleOfAnyLengthIsRankedAsASortWould() {
        var state = EvictionState(seed: 1)
        for count in (0...EntrySample.capacity).reversed() {
            var scores: [UInt64] = []
            for index in 0..<count {
                scores.append(state.random() >> (count % 2 == 0 ? 62 : 24))
                state.ranking.set(index, score: scores[index])
            }
            state.ranking.begin(count: count)
            var order: [Int] = []
            while let (index, score) = state.ranking.takeBest() {
                #expect(score == scores[index])
                order.append(index)
            }
            #expect(order == scores.indices.sorted { (scores[$0], $0) > (scores[$1], $1) })
        }
    }

    @Test func nothingComesOutOfAnEmptyOne() {
        var pool = EvictionPool()
        #expect(pool.bestScore == nil)
        #expect(pool.takeBest() == nil)
    }
}
