import Reactor
import TestSupport
import Testing

@testable import Node

/// The messages between cores for a change of roles or slots grow no faster than the cores.
@Suite struct ClusterMessageCountTests {
    @Test(arguments: TestTier.isLong ? ManyCores.sizes : [2, 32])
    func aSlotMoveAndAFailoverAreLinearInTheCores(cores: Int) throws {
        let network = SimulatedNetwork(seed: 1)
        let directives = [
            "cluster-enabled": "yes", "repl-diskless-sync-delay": "0",
            "cluster-allow-replica-migration": "no",
        ]
        for _ in 0..<3 { try network.add(cores: cores, directives) }
        network.run(millis: 10)
        func wait(for node: Int, _ request: [String], toSay text: String) throws {
            for _ in 0..<300 {
                if network.ask(node, pipeline: [request]).joined().contains(text) { return }
                network.run(millis: 100)
            }
            try #require(Bool(false), "\(request) never says \(text)")
        }
        func id(_ node: Int) -> String {
            String(network.ask(node, "CLUSTER", "MYID").split(separator: "\r\n")[1])
        }
        func messages() -> Int {
            network.indices.reduce(0) {
                $0 + Int(network[$1]?.sum { $0.base.statistics.counters.messagesSent } ?? 0)
            }
        }
        network.ask(0, "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
        for node in 1...2 { network.ask(node, "CLUSTER", "MEET", SimulatedNetwork.host(0), "6379") }
        try wait(for: 1, ["CLUSTER", "REPLICATE", id(0)], toSay: "+OK")
        try wait(for: 1, ["ROLE"], toSay: "\r\nconnected\r\n")
        try wait(for: 2, ["CLUSTER", "NODES"], toSay: "slave")
        try wait(for: 1, ["CLUSTER", "NODES"], toSay: id(2))
        network.run(millis: 3000)

        var before = messages()
        try wait(for: 0, ["CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", "999", "NODE", id(2)], toSay: "+OK")
        try wait(for: 1, ["CLUSTER", "NODES"], toSay: "connected 0-999")
        network.run(millis: 1000)
        #expect(messages() - before <= 64 * (cores - 1))

        before = messages()
        try wait(for: 1, ["CLUSTER", "FAILOVER"], toSay: "+OK")
        try wait(for: 0, ["ROLE"], toSay: "\r\nconnected\r\n")
        #expect(messages() - before <= 90 * (cores - 1))
    }
}
