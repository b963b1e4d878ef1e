import Hooks
import Reactor
import Testing

@testable import MemoryBudget

@Suite struct FlightBudgetTests {
    private let node = NodeFlight()
    private let mebibyte = 1 << 20

    private func at(_ millis: UInt64) -> Instant { Instant(nanoseconds: 1).advanced(byMillis: millis) }

    /// One core of a full node of two, whose budget is 8 MiB.
    private func core() -> FlightBudget {
        var budget = FlightBudget(node)
        budget.setLimit(memoryLimit: 64 << 20, usedBytes: 64 << 20, coreCount: 2)
        return budget
    }

    @Test(arguments: [(0, 0, nil), (64, 70, 8), (64, 24, 28), (6400, 6400, 100)] as [(Int, Int, Int?)])
    func theBudgetFollowsTheLimitAndWhatIsFree(limit: Int, used: Int, expected: Int?) {
        var budget = core()
        budget.setLimit(memoryLimit: limit << 20, usedBytes: used << 20, coreCount: 2)
        #expect(budget.limit == expected.map { $0 << 20 })
    }

    @Test func roomGoesToTheOldestAndThePassToOneMore() {
        var budget = core()
        let granted = (0..<12).filter { budget.ask(for: mebibyte, by: ConnectionIndex($0), at: at(0)) }
        #expect(granted == Array(0...8) && budget.room == 0)
        #expect(budget.nextToGo(at: at(1)) == nil)
        for index in 0..<3 { budget.release(ConnectionIndex(index)) }
        let next = (0..<3).map { _ in budget.nextToGo(at: at(2))?.offset }
        #expect(next == [9, 10, nil])
    }

    @Test func withoutRoomThePassGoesToTheOldestAndTheNewestInTurns() {
        var (budget, other) = (core(), core())
        other.countOrphans(100 * mebibyte)
        #expect((0..<5).filter { budget.ask(for: mebibyte, by: ConnectionIndex($0), at: at(0)) } == [0])
        #expect(other.hasWaiters && budget.covers(.max, of: ConnectionIndex(0)))
        #expect([499, 500, 501].map { budget.nextToGo(at: at($0))?.offset } == [nil, 1, nil])
        #expect(!budget.covers(2 * mebibyte, of: ConnectionIndex(0)))
        budget.release(ConnectionIndex(1))
        #expect(budget.nextToGo(at: at(502))?.offset == 4)
    }

    @Test func onlyCopiesMakeValuesPinnedAndOnlyOrphansMakePinsDear() {
        var budget = core()
        budget.count(20 * mebibyte, replies: 0, of: ConnectionIndex(0), keepsGrant: false)
        #expect(
            budget.room == 0 && budget.isOverrun && budget.roomForCopies == 2 * mebibyte
                && !budget.hasManyOrphans)
        budget.count(3 * mebibyte, replies: 3 * mebibyte, of: ConnectionIndex(0), keepsGrant: false)
        budget.countOrphans(5 * mebibyte)
        #expect(budget.room == 0 && !budget.isOverrun && budget.roomForCopies == 0 && budget.hasManyOrphans)
        budget.release(ConnectionIndex(0))
        budget.countOrphans(0)
        #expect(budget.room == 8 * mebibyte && budget.roomForCopies == 2 * mebibyte && !budget.hasManyOrphans)
    }

    /// Connections of two cores ask, finish and leave at random.
    @Test(arguments: 1...UInt64(20)) func nobodyWaitsForEverAndTheBoundHolds(seed: UInt64) {
        var (random, cores) = (SimulatedRandom(seed: seed), [core(), core()])
        var (waiting, holding): ([Int: Int], [Int: Int]) = ([:], [:])
        for step in 0..<4000 {
            let client = step < 3000 ? random.below(40) : step % 40
            let (index, core) = (ConnectionIndex(client / 2), client % 2)
            if holding.removeValue(forKey: client) != nil {
                cores[core].release(index)
            } else if step < 3000, waiting[client] == nil {
                let bytes = 1 + random.below(3 * mebibyte)
                if cores[core].ask(for: bytes, by: index, at: at(0)) {
                    holding[client] = bytes
                } else {
                    waiting[client] = bytes
                }
            } else if step < 3000, random.once(in: 10) {
                cores[core].cancelWait(of: index)
                waiting[client] = nil
            }
            while let next = cores[core].nextToGo(at: at(0)) {
                holding[2 * next.offset + core] = waiting.removeValue(forKey: 2 * next.offset + core)
            }
            #expect(node.bytes == holding.values.reduce(0, +) && node.bytes <= (8 + 2 * 3) * mebibyte)
        }
        #expect(waiting.isEmpty && node.bytes == 0 && !cores[0].hasWaiters)
    }
}
