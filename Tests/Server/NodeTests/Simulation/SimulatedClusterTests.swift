import Reactor
import TestSupport
import Testing

private func seeds(_ quick: UInt64, _ long: UInt64) -> Range<UInt64> { 0..<(TestTier.isLong ? long : quick) }

@Suite struct SimulatedClusterTests {
    private enum Fault: CaseIterable {
        case crash, quickRestart, partition, freeze, cutConnections, powerLoss
    }

    private static let timeout = SimulatedCluster.nodeTimeout

    private func begin(_ fault: Fault, at index: Int, _ network: SimulatedNetwork) throws {
        switch fault {
        case .crash, .quickRestart: network.crash(index)
        case .powerLoss: network.crash(index, losesPower: true)
        case .partition: network.partition([index])
        case .freeze: network.setFrozen(index, true)
        case .cutConnections: network.cutConnections(of: index)
        }
        if fault == .quickRestart { try network.restart(index) }
    }

    private func repair(_ network: SimulatedNetwork) throws {
        network.heal()
        for index in network.indices {
            network.setFrozen(index, false)
            if network[index] == nil { try network.restart(index) }
        }
    }

    private func loadedCluster(seed: UInt64, _ directives: [String: String] = [:]) throws -> SimulatedCluster
    {
        let cluster = try SimulatedCluster(seed: seed, replicas: 1 + Int((seed + seed / 6) % 2), directives)
        cluster.network.delayMillisMax = [0, 10, 40][cluster.network.random.below(3)]
        cluster.isWriting = true
        try #require(cluster.network.run(atMost: 5000) { cluster.confirmed.count >= 3 })
        cluster.network.run(millis: cluster.network.random.below(1000))
        return cluster
    }

    @Test(arguments: seeds(12, 1200))
    func confirmedWritesSurviveAnyOneFailure(seed: UInt64) throws {
        let cluster = try loadedCluster(seed: seed, seed % 5 < 2 ? ["appendonly": "yes"] : [:])
        let network = cluster.network
        let first = (fault: Fault.allCases[Int(seed % 6)], node: 0)
        let second = (
            fault: Fault.allCases[network.random.below(6)], node: network.random.below(network.indices.count)
        )
        for (fault, node) in [first, second] {
            try begin(fault, at: node, network)
            network.run(millis: 100 + network.random.below(2 * Self.timeout))
            try repair(network)
            let before = cluster.confirmed.count
            try #require(
                network.run(atMost: 30_000) { cluster.confirmed.count > before + 1 },
                "after \(fault) of \(node)")
            try cluster.settle()
        }
        try cluster.verify { $0.confirmed }
    }

    @Test(arguments: seeds(6, 600))
    func theClusterConvergesAfterOverlappingFailures(seed: UInt64) throws {
        let cluster = try loadedCluster(seed: seed)
        let network = cluster.network
        for _ in 0..<6 {
            let node =
                network.random.once(in: 2)
                ? cluster.primaries.last ?? 0 : network.random.below(network.indices.count)
            try begin(Fault.allCases[network.random.below(6)], at: node, network)
            network.run(millis: network.random.below(3 * Self.timeout / 2))
            if network.random.once(in: 2) { try repair(network) }
        }
        try repair(network)
        try cluster.verify { _ in [] }
    }

    @Test(arguments: seeds(3, 120))
    func writesResumeWithinTheTimeoutAndASecondAndAHalf(seed: UInt64) throws {
        let cluster = try loadedCluster(seed: seed)
        let network = cluster.network
        let fault = [Fault.crash, .freeze, .partition][Int(seed % 3)]
        let start = network.millis
        try begin(fault, at: 0, network)
        try #require(network.run(atMost: 10_000) { cluster.primaries.contains { $0 != 0 } })
        #expect(network.ask(cluster.primaries.last ?? 0, "SET", SimulatedCluster.tag, "new") == "+OK\r\n")
        #expect(network.millis - start <= Self.timeout + 1500)
        // Neither cut off for the timeout nor just woken does the old primary take a write. Each side counts from the last message
        // that it got, so the election can end first. The old primary notices in the next tick of 100 ms.
        let lastMessage = start + network.delayMillisMax
        if fault == .partition {
            network.run(millis: max(0, lastMessage + Self.timeout + 100 - network.millis))
        }
        network.setFrozen(0, false)
        if fault != .crash { #expect(network.ask(0, "SET", SimulatedCluster.tag, "old").hasPrefix("-")) }
    }

    @Test(arguments: seeds(3, 120))
    func manualFailoverLosesNoAcknowledgedWrite(seed: UInt64) throws {
        let cluster = try loadedCluster(seed: seed)
        for replica in [3, 0] {
            #expect(cluster.network.ask(replica, "CLUSTER", "FAILOVER") == "+OK\r\n")
            try #require(cluster.network.run(atMost: 2000) { cluster.primaries == [replica] })
            try cluster.settle()
        }
        try cluster.verify { $0.acknowledged }
    }

    @Test func aStallShorterThanTheTimeoutCausesNoFailover() throws {
        let cluster = try loadedCluster(seed: 2)
        for _ in 0..<3 {
            cluster.network.setFrozen(0, true)
            cluster.network.run(millis: Self.timeout - 700)
            cluster.network.setFrozen(0, false)
            cluster.network.run(millis: 700)
            #expect(cluster.network.ask(0, "SET", "b", "1") == "+OK\r\n")
        }
    }

    @Test(arguments: ["yes", "no"])
    func protectedModeKeepsOtherHostsOffTheBus(mode: String) throws {
        let network = SimulatedNetwork(seed: 1)
        for _ in 0..<2 { try network.add(cores: 1, ["cluster-enabled": "yes"]) }
        network.ask(0, "CONFIG", "SET", "protected-mode", mode)
        network.ask(1, "CLUSTER", "MEET", SimulatedNetwork.host(0), "6379")
        network.run(millis: 1000)
        #expect(network.ask(1, "CLUSTER", "NODES").contains("handshake") == (mode == "yes"))
    }

    @Test func aVoteThatCannotBeSavedIsNotSent() throws {
        let cluster = try loadedCluster(seed: 1)
        let disk = try #require(cluster.network[1]).world.disk
        disk.faults.bytesFree = 0
        cluster.network.crash(0)
        cluster.network.run(millis: 3 * Self.timeout)
        #expect(cluster.primaries.isEmpty)
        disk.faults.bytesFree = nil
        #expect(cluster.network.run(atMost: 30_000) { cluster.primaries.count == 1 })
    }
}

@Suite struct SimulatedNetworkTests {
    @Test func theSameSeedGivesTheSameRun() throws {
        func traces(seed: UInt64) throws -> [UInt64?] {
            let cluster = try SimulatedCluster(seed: seed, replicas: 0)
            let network = cluster.network
            network.delayMillisMax = 30
            #expect(network.ask(1, "GET", "b") == "-MOVED 3300 10.0.0.1:6379\r\n")
            network.partition([0])
            network.run(millis: SimulatedCluster.nodeTimeout + 300)
            #expect(network.ask(0, "SET", "b", "1") == "-CLUSTERDOWN The cluster is down\r\n")
            network.heal()
            network.crash(1, losesPower: true)
            try network.restart(1)
            try cluster.settle()
            return network.indices.map { network[$0]?.world.trace }
        }
        let runs = try [1, 1, 2].map(traces)
        #expect(runs[0] == runs[1] && runs[0] != runs[2])
    }
}
