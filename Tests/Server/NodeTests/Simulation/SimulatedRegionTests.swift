import Hooks
import Reactor
import Testing

@testable import Node
@testable import Regions

/// Three regions of one node each, under partitions, clock skew, lost connections and restarts.
@Suite struct SimulatedRegionTests {
    private static let keys = (0..<6).map { "m:\($0)" }

    private func regions(seed: UInt64, _ directives: (Int) -> [String: String]) throws -> SimulatedNetwork {
        let network = SimulatedNetwork(seed: seed)
        network.delayMillisMax = 40
        for index in 0..<3 {
            let peers = (0..<3).filter { $0 != index }.map { "r\($0) \(SimulatedNetwork.host($0)) 6379" }
            let common = [
                "region": "r\(index)", "region-peer": peers.joined(separator: " "), "appendonly": "yes",
                "appendfsync": "always",
                "enable-debug-command": "yes", "databases": "1",
            ]
            try network.add(cores: 1 + index % 2, common.merging(directives(index)) { $1 })
        }
        return network
    }

    private func isSettled(_ network: SimulatedNetwork) -> Bool {
        network.indices.allSatisfy { index in
            guard let node = network[index]?.node, let state = node.region?.state.withLock({ $0 }) else {
                return false
            }
            return state.position == node.journal.end && !state.isStarting && state.links.count == 2
                && state.links.allSatisfy { ($0.state == .streaming || $0.state == .idle) && $0.pending == 0 }
        }
    }

    /// Until the links have been quiet for longer than it takes them to notice a restart.
    private func settle(_ network: SimulatedNetwork) throws {
        network.heal()
        var quietSince = network.millis
        let isQuiet = network.run(atMost: 120_000) {
            if !isSettled(network) { quietSince = network.millis }
            return network.millis - quietSince > 300
        }
        try #require(isQuiet, "\(network.indices.map { network.ask($0, "INFO", "regions") })")
    }

    private func disturb(_ network: SimulatedNetwork) throws {
        let index = network.random.below(3)
        switch network.random.below(12) {
        case 0: network.partition([index])
        case 1: network.heal()
        case 2: network.cutConnections(of: index)
        case 3: network[index]?.world.wallClockMillis += Int64(network.random.below(300))
        case 4 where network.random.below(3) == 0:
            network.crash(index)
            try network.restart(index)
            network.run(atMost: 5000) {
                network[index]?.node.region?.state.withLock { $0.isStarting } == false
            }
        default: break
        }
        network.run(millis: network.random.below(60))
    }

    @Test(arguments: TestTier.seeds(10)) func activeRegionsConverge(seed: UInt64) throws {
        let network = try regions(seed: seed) { _ in ["region-prefix": "m:", "region-max-clock-skew": "60"] }
        var increments = 0
        for step in 0..<40 {
            let (key, other) = (Self.keys[network.random.below(6)], Self.keys[network.random.below(6)])
            let writes = [
                ["SET", key, "\(step)"], ["DEL", key], ["INCRBY", key, "3"],
                ["MSET", key, "text", other, "7"],
                ["PEXPIRE", key, "150"], ["APPEND", key, "1"], ["DEL", key, other], ["PERSIST", key],
            ]
            let replies = network.ask(
                network.random.below(3), pipeline: [writes[network.random.below(8)], ["INCR", "m:total"]])
            if replies.count == 2, replies[1].hasPrefix(":") { increments += 1 }
            try disturb(network)
        }
        network.run(millis: 3000)
        try settle(network)
        let values = network.indices.map {
            network.ask($0, pipeline: (["m:total"] + Self.keys).map { ["GET", $0] })
        }
        #expect(values[0] == values[1] && values[1] == values[2], "\(values)")
        #expect(increments > 20 && values[0].first == "$2\r\n\(increments)\r\n")
    }

    @Test(arguments: TestTier.seeds(10)) func passiveRegionsFollow(seed: UInt64) throws {
        let network = try regions(seed: seed) { ["region-mode": $0 == 0 ? "active" : "passive"] }
        try settle(network)
        for step in 0..<40 {
            let (key, other) = ("\(network.random.below(3))", "\(network.random.below(3))")
            let writes = [
                ["INCR", "n" + key], ["HINCRBY", "h" + key, other, "1"], ["XADD", "x", "*", "f", key],
                ["DEL", "h" + key, "n" + other],
                ["RENAME", "h" + key, "h" + other], ["MSET", "n" + key, "\(step)", "n" + other, "1"],
                ["APPEND", "a", key],
            ]
            network.ask(0, pipeline: (0..<4).map { _ in writes[network.random.below(writes.count)] })
            try disturb(network)
        }
        try settle(network)
        let digests = network.indices.map { network.ask($0, "DEBUG", "DIGEST") }
        #expect(Set(digests).count == 1 && network.ask(2, "EXISTS", "x") == ":1\r\n", "\(digests)")
    }
}
