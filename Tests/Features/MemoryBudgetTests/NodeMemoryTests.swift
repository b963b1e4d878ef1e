import Hooks
import Reactor
import Testing

@testable import MemoryBudget

@Suite struct NodeMemoryTests {
    @Test(arguments: [0, 1, 100, 4096])
    func whatACoreShowsStaysWithinItsBounds(step: Int) {
        var random = SimulatedRandom(seed: UInt64(step))
        var (actual, shown, changes) = (MemoryUse(), MemoryUse(), 0)
        for _ in 0..<2000 {
            actual.used = max(0, actual.used + random.below(201) - 90)
            actual.evictable = max(0, actual.evictable + random.below(21) - 10)
            let next = shown.following(actual, step: step)
            if next.used != shown.used { changes += 1 }
            shown = next
            #expect((actual.used - step...actual.used).contains(shown.used))
            #expect(abs(shown.evictable - actual.evictable) <= actual.evictable / 64)
        }
        if step == 4096 { #expect(changes < 100, "the shared totals are rarely written") }
    }

    @Test func nothingIsHeldBackNearTheLimit() {
        let limit = 1 << 30
        let steps = [limit / 100 * 99, limit - 1, limit * 2].map {
            NodeMemory.step(at: MemoryPressure(limit: limit, used: $0), coreCount: 128)
        }
        #expect(steps == [8 << 10, 0, 0])
    }
}
