import TestSupport
import Testing

@testable import ClusterAdmin

@Suite struct SlotPlacementTests {
    private func nodes(_ count: Int, cores: Int = 16) -> [SlotPlacement.Primary] {
        (0..<count).map { SlotPlacement.Primary(name: "10.0.0.\($0):6379", cores: cores) }
    }

    /// The owner of each slot. Checks that there is exactly one.
    private func owners(_ slots: [[ClosedRange<Int>]]) -> [Int] {
        var owners = [Int](repeating: -1, count: 16384)
        for (node, ranges) in slots.enumerated() {
            for slot in ranges.joined() { owners[slot] = owners[slot] == -1 ? node : -2 }
        }
        #expect(owners.allSatisfy { $0 >= 0 })
        return owners
    }

    /// Relative to the mean, for equal nodes of 16 cores.
    private func busiestCore(_ slots: [[ClosedRange<Int>]]) -> Double {
        var loads = [Int](repeating: 0, count: slots.count * 16)
        for (slot, node) in owners(slots).enumerated() { loads[node * 16 + slot / 16 % 16] += 1 }
        return Double((loads.max() ?? 0) * loads.count) / 16384
    }

    @Test(arguments: [1, 16, 32])
    func aMapOfRangesStaysOneWhileNodesJoin(cores: Int) {
        var slots = SlotPlacement(nodes(3, cores: cores), layout: .ranges).slots
        #expect(slots.joined().count == 3)
        for count in 4...32 {
            let primaries = nodes(count, cores: cores)
            let next = SlotPlacement(primaries, current: slots, layout: .ranges).slots
            #expect(zip(owners(slots), owners(next)).allSatisfy { $0 == $1 || $1 == count - 1 })
            #expect(
                SlotPlacement.layout(of: next, among: primaries) == .ranges,
                "\(next.joined().count) ranges on \(count) nodes")
            #expect(next.joined().count <= count * count / 2)
            slots = next
        }
    }

    @Test(arguments: [2, 3, 32], [1, 16])
    func theRingIsRecognised(count: Int, cores: Int) {
        let primaries = nodes(count, cores: cores)
        #expect(SlotPlacement.layout(of: SlotPlacement(primaries).slots, among: primaries) == .ring)
    }

    @Test(arguments: [2, 4, 16]) func aJoiningNodeTakesItsShareAndNothingElseMoves(count: Int) {
        let before = SlotPlacement(nodes(count)).slots
        let after = SlotPlacement(nodes(count + 1), current: before).slots
        let moves = zip(owners(before), owners(after)).filter { $0 != $1 }
        #expect(moves.allSatisfy { $0.1 == count })
        #expect(abs(moves.count - 16384 / (count + 1)) <= 16)
        #expect(busiestCore(before) < 1.07)
        #expect(busiestCore(after) < 1.07)
    }

    @Test(arguments: [3, 5, 7, 17]) func coresAreLoadedEvenly(count: Int) {
        #expect(busiestCore(SlotPlacement(nodes(count)).slots) < 1.1)
    }

    @Test func weightZeroDrainsANodeAndNothingElseMoves() {
        var primaries = nodes(5)
        let before = SlotPlacement(primaries).slots
        primaries[2].weight = 0
        let after = SlotPlacement(primaries, current: before).slots
        #expect(after[2].isEmpty)
        #expect(zip(owners(before), owners(after)).allSatisfy { $0 == $1 || $0 == 2 })
    }

    @Test func theRingAloneKeepsMostSlotsInPlace() {
        let before = owners(SlotPlacement(nodes(4, cores: 1)).slots)
        let after = owners(SlotPlacement(nodes(5, cores: 1)).slots)
        #expect(zip(before, after).count { $0 != $1 } < 16384 * 3 / 10)
    }

    @Test(arguments: 1...12) func unequalNodesGetTheirSharesAndThenStayPut(seed: Int) {
        var dice = Dice(seed: UInt64(seed))
        var primaries = nodes(1 + dice.below(8))
        for index in primaries.indices {
            primaries[index].weight = 1 + dice.below(9)
            primaries[index].cores = 1 + dice.below(24)
            primaries[index].stripeWidth = [8, 16, 24, 64][dice.below(4)]
        }
        let slots = SlotPlacement(primaries).slots
        let owners = owners(slots)
        let total = primaries.reduce(0) { $0 + $1.weight }
        let width = primaries.map(\.stripeWidth).min() ?? 0
        for (node, primary) in primaries.enumerated() {
            let count = owners.count { $0 == node }
            let share = 16384 * primary.weight / total
            #expect(abs(count - share) <= width)
        }
        #expect(SlotPlacement(primaries, current: slots).slots == slots)
    }
}

@Suite struct ReplicaPlacementTests {
    @Test func equalNodesKeepTheirOrderAndSpareOnesBecomeReplicas() {
        let sites = Array(repeating: ReplicaPlacement.Site(host: "one"), count: 7)
        #expect(ReplicaPlacement.groups(of: sites, count: 3) == [[0, 3, 6], [1, 4], [2, 5]])
    }

    @Test(arguments: [false, true]) func copiesAreSeparatedInAnyOrderOfNodes(byZone: Bool) {
        var dice = Dice(seed: 1)
        for _ in 0..<100 {
            let copies = 2 + dice.below(2)
            let domainCount = copies + dice.below(3)
            let count = 1 + dice.below(7)
            let domains = (0..<count * copies).map { String($0 % domainCount) }.shuffled(using: &dice)
            let sites = domains.enumerated().map { index, name in
                ReplicaPlacement.Site(host: byZone ? String(index) : name, zone: byZone ? name : "")
            }
            let groups = ReplicaPlacement.groups(of: sites, count: count)
            #expect(groups.joined().sorted() == Array(sites.indices))
            #expect(Set(groups.map { domains[$0[0]] }).count == min(count, domainCount))
            for group in groups { #expect(Set(group.map { domains[$0] }).count == copies, "\(domains)") }
        }
    }
}
