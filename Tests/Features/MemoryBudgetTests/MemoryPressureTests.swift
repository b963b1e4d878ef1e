import Keyspace
import Testing

@testable import MemoryBudget

struct MemoryPressureTests {
    @Test func growthIsPaidForMoreAndMoreAboveNineteenTwentieths() {
        func debt(_ used: Int) -> Int { MemoryPressure(limit: 1_000_000, used: used).debt(forGrowth: 1_000) }
        #expect(debt(500_000) == 0 && debt(950_000) == 0)
        #expect(debt(960_000) > 0 && debt(960_000) < 100)
        #expect(debt(991_000) > 980 && debt(991_000) < 1_020)
        #expect(debt(1_000_000) == 1_500 && debt(2_000_000) == 1_500)
        #expect(MemoryPressure(limit: 1_000_000, used: 999_000).debt(forGrowth: -5) == 0)
        #expect(
            MemoryPressure(limit: 1_000_000, used: 960_000).debt(forGrowth: 1_000, idleBytes: 30_000)
                == debt(990_000))
        #expect(
            MemoryPressure(limit: 1_000_000, used: 950_000).debt(forGrowth: 1_000, idleBytes: 500_000) == 0)
    }

    @Test func theLimitItselfIsNotOver() {
        #expect(!MemoryPressure(limit: 100, used: 100).isOver)
        #expect(MemoryPressure(limit: 100, used: 101).isOver)
        #expect(MemoryPressure(limit: 100, used: 101).excess == 1)
        // A limit of a byte must not divide by nothing.
        #expect(MemoryPressure(limit: 1, used: 5).debt(forGrowth: 8) == 12)
    }

    @Test(arguments: [2, 8, 32, 128]) func allReadCopiesTakeAThirtySecond(cores: Int) {
        #expect(Thresholds(32 << 20, cores: cores).readCopies * cores * cores == 1 << 20)
    }

    @Test func tenacityScalesTheSlice() {
        #expect(EvictionTenacity.micros(10) == 100)
        #expect(EvictionTenacity.micros(0) == 1 && EvictionTenacity.micros(5) == 50)
        #expect(EvictionTenacity.micros(20) == 404)
        #expect(EvictionTenacity.micros(100) == nil)
        let all = (0..<100).compactMap { EvictionTenacity.micros($0) }
        #expect(all == all.sorted())
    }
}
