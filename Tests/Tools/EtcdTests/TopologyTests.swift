import Etcd
import Testing

@Suite struct TopologyOrderTests {
    private func topology(_ epoch: UInt64, _ nodes: (String, UInt64, [ClosedRange<Int>])...)
        -> ClusterTopology
    {
        ClusterTopology(
            epoch: epoch,
            nodes: nodes.map { .init(id: $0.0, host: "10.0.0.1", port: 1, epoch: $0.1, slots: $0.2) })
    }

    @Test func aVoterThatHasNotSeenTheWinnerIsBehind() {
        let before = topology(3, ("a", 1, [0...9]), ("b", 0, []))
        let after = topology(3, ("a", 1, []), ("b", 3, [0...9]))
        #expect(before.isOlder(than: after, reporter: "a"))
        #expect(!after.isOlder(than: before))
        #expect(after.isOlder(than: ClusterTopology(epoch: 4, nodes: after.nodes)))
    }

    @Test func onlyTheOwnerOrItsRemovalLowersASlotsEpoch() {
        var stored = topology(5, ("a", 5, [0...9]), ("b", 4, []))
        let moved = topology(5, ("a", 5, []), ("b", 4, [0...9]))
        #expect(moved.isOlder(than: stored, reporter: "b"))
        #expect(!moved.isOlder(than: stored, reporter: "a"))
        let alone = topology(5, ("b", 4, [0...9]))
        #expect(alone.isOlder(than: stored))
        stored.nodes[0].failed = true
        #expect(!alone.isOlder(than: stored))
    }

    @Test func slotsAreInRangeAndListedOnce() {
        #expect(topology(1, ("a", 1, [0...9, 10...16383])).isValid)
        let broken: [[ClosedRange<Int>]] = [[0...9, 9...10], [-1...0], [0...16384], [0...Int.max]]
        for slots in broken { #expect(!topology(1, ("a", 1, slots)).isValid) }
    }
}
