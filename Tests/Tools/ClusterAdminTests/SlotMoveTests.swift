import Testing

@testable import ClusterAdmin

@Suite struct SlotMoveTests {
    private let ids = ["a", "b", "c", "d", "e"]
    private var primaries: [SlotPlacement.Primary] { ids.map { SlotPlacement.Primary(name: $0) } }
    private var fourOwners: [String?] { (0..<16384).map { ids[$0 / 4096] } }

    @Test func aFifthNodeTakesAFifthAndNothingElseMoves() {
        let moves = SlotMove.byShare(owners: fourOwners, ids: ids, primaries: primaries)
        #expect(moves.map(\.target) == ["e", "e", "e", "e"])
        #expect(abs(moves.flatMap(\.slots).count - 3277) <= 16)
    }

    @Test func costsEndWithinTheTolerance() {
        let costs: [Double] = (0..<16384).map { $0 < 4096 ? 10 : 1 }
        var owners = fourOwners
        for move in SlotMove.byCost(costs, owners: owners, ids: ids, primaries: primaries) {
            #expect(move.source == "a")
            for slot in move.slots { owners[slot] = move.target }
        }
        let share = costs.reduce(0, +) / 5
        for id in ids {
            let cost: Double = owners.indices.filter { owners[$0] == id }.map { costs[$0] }.reduce(0, +)
            #expect(abs(cost - share) < share * SlotMove.tolerance)
        }
        #expect(SlotMove.byCost(costs, owners: owners, ids: ids, primaries: primaries).isEmpty)
    }

    @Test func oneExpensiveSlotStaysWhereItIs() {
        let costs: [Double] = (0..<16384).map { $0 == 5 ? 1000 : 0 }
        #expect(SlotMove.byCost(costs, owners: fourOwners, ids: ids, primaries: primaries).isEmpty)
    }

    @Test func progressEstimatesTheRest() {
        let line = MoveProgress(slotsTotal: 400, slotsDone: 100, keys: 7).line(seconds: 21)
        #expect(line == "[#####---------------] 25%  100/400 slots, 7 keys, ETA 1:03")
    }
}
