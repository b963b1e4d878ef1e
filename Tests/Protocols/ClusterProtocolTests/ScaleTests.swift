import TestSupport
import Testing
import Wire

@testable import ClusterProtocol

/// `perf/cluster-scale` runs the same steps with 200 and 1,000 nodes. All times are simulated.
@Suite struct ClusterScaleTests {
    @Test func thirtyTwoNodesRebalanceAndSurviveTheLossOfAZone() throws {
        let scenario = ScaleScenario(nodes: 32, nodeTimeout: 2000, seed: 1)
        try scenario.startFromFiles()
        #expect(scenario.imbalance.node == 1 && scenario.imbalance.core == 1)

        #expect(abs(try scenario.join() - Slot.count / 17) <= scenario.stripeWidth)
        #expect(scenario.imbalance.node < 1.02 && scenario.imbalance.core < 1.1)

        let zone = scenario.nodes(inZone: 0)
        let one = try scenario.lose([zone[0]], as: .killed)
        #expect(one.primaries == 1 && one.detected >= 1500 && one.recovered < 2700)

        let many = try scenario.lose(Array(zone.dropFirst()), as: .silent)
        #expect(many.primaries == 5 && many.recovered < many.detected + 1000)
        try scenario.restart(zone)
    }

    @Test func nodesThatMeetOneMemberFindEachOther() throws {
        let scenario = ScaleScenario(nodes: 12, nodeTimeout: 15000, seed: 2)
        try scenario.create()
        #expect(scenario.primaries.count == 6 && scenario.simulation.now < 5000)
    }
}
