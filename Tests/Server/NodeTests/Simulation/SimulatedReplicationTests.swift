import Reactor
import TestSupport
import Testing

/// Whole nodes outside a cluster: a primary, its replica, and a replica of either.
struct SimulatedReplicationTests {
    private func writes(_ random: inout SimulatedRandom) -> [[String]] {
        let (a, b, n) = ("k\(random.below(8))", "k\(random.below(8))", "\(random.below(100))")
        let choices: [[[String]]] = [
            [["MSET", "a", n, "b", n, "c", n]],
            [["MULTI"], ["INCR", "a"], ["INCR", "b"], ["INCR", "c"], ["EXEC"]],
            [["SET", a, n, "PX", "\(1 + random.below(300))"]], [["INCR", a]], [["RENAME", a, b]],
            [["PERSIST", a]], [["DEL", a, b]],
            [["MULTI"], ["MSET", a, n, b, n], ["MOVE", a, "1"], ["PUBLISH", "news", n], ["EXEC"]],
            [["SWAPDB", "1", "2"]],
        ]
        return choices[random.below(choices.count)]
    }

    private func isLinkUp(of replica: Int, in network: SimulatedNetwork) -> Bool {
        network.ask(replica, "INFO", "replication").contains("master_link_status:up")
    }

    @Test(arguments: 1...UInt64(TestTier.isLong ? 200 : 8))
    func replicasConvergeAndShowWholeTransactions(seed: UInt64) throws {
        let network = SimulatedNetwork(seed: seed)
        network.delayMillisMax = 15
        for index in 0..<3 {
            var directives = ["enable-debug-command": "yes", "protected-mode": "no"]
            directives["repl-connection-per-core"] = seed % 4 == 0 ? "no" : "yes"
            if index > 0 {
                directives["replicaof"] = "\(SimulatedNetwork.host(network.random.below(index))) 6379"
            }
            try network.add(cores: 1 + network.random.below(3), directives)
        }
        let writers = [network.client(of: 0), network.client(of: 0)].compactMap { $0 }
        for _ in 0..<40 {
            for writer in writers { for request in writes(&network.random) { writer.send(request) } }
            let replica = 1 + network.random.below(2)
            let lines = network.ask(replica, "MGET", "a", "b", "c").split(separator: "\r\n").dropFirst()
            #expect(lines.count % 3 == 0 && Set(lines).count <= 2, "half a write: \(lines)")
            switch network.random.below(20) {
            case 0, 1: network.cutConnections(of: replica)
            case 2:
                network.crash(replica)
                try network.restart(replica)
            default: break
            }
            network.run(millis: network.random.below(80))
        }
        network.run(millis: 4000)
        // After a failed sync, a replica waits up to 30 seconds. Its own replica waits for it, and then as long again.
        for _ in 0..<120 where !(1...2).allSatisfy({ isLinkUp(of: $0, in: network) }) {
            network.run(millis: 500)
        }
        let digests = network.indices.map { network.ask($0, "DEBUG", "DIGEST") }
        #expect(Set(digests).count == 1 && digests[0].hasPrefix("+") && !digests[0].hasPrefix("+00000000"))
        let leftOvers: [String] = network.indices.flatMap { network[$0]?.leftOvers ?? [] }
        #expect(leftOvers.isEmpty)
    }
}
