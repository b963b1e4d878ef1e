import Commands
import Hooks
import Reactor
import Testing
import Wire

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
                ["PEXPIRE", key, "150"], ["GETSET", key, "1"], ["DEL", key, other], ["PERSIST", key],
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

    // MARK: Nearly full nodes

    /// Gives each node a limit at which it is 92 % full.
    private func fillNearly(_ network: SimulatedNetwork) throws {
        let filler = String(repeating: "x", count: 2000)
        for index in network.indices {
            network.ask(index, pipeline: (0..<1000).map { ["SET", "filler\($0)", filler] })
        }
        try settle(network)
        for index in network.indices {
            let info = network.ask(index, "INFO", "memory").split(whereSeparator: \.isNewline)
            let used = try #require(
                info.first { $0.hasPrefix("used_memory:") }.flatMap { Int($0.dropFirst(12)) })
            #expect(network.ask(index, "CONFIG", "SET", "maxmemory", "\(used * 100 / 92)") == "+OK\r\n")
        }
    }

    /// Each region has keys of its own in the same few slots, so the last acknowledged write of each key is known.
    @Test(arguments: TestTier.seeds(4)) func nearlyFullRegionsKeepWhatTheyAcknowledge(seed: UInt64) throws {
        let network = try regions(seed: seed) { _ in ["region-prefix": "m:", "region-tombstone-ttl": "20"] }
        try fillNearly(network)
        var (expected, sum): ([String: String], Int) = ([:], 0)
        for step in 0..<40 {
            if step % 20 == 2 { network.partition([network.random.below(3)]) }
            if step % 20 == 18 { network.heal() }
            let index = network.random.below(3)
            let key = "m:{\(network.random.below(2))}\(index):\(network.random.below(8))"
            let deletes = network.random.below(2) == 0
            let additions = [
                ["INCRBY", "m:sum", "1"], ["INCRBYFLOAT", "m:sum", "1"], ["INCREX", "m:sum", "BYFLOAT", "1"],
            ]
            let replies = network.ask(
                index,
                pipeline: [deletes ? ["DEL", key] : ["SET", key, "x"], additions[network.random.below(3)]])
            try #require(replies.count == 2)
            if !replies[0].hasPrefix("-") { expected[key] = deletes ? "$-1\r\n" : "$1\r\nx\r\n" }
            if !replies[1].hasPrefix("-") { sum += 1 }
            network.run(millis: 2500)
        }
        try settle(network)
        expected["m:sum"] = "$\("\(sum)".count)\r\n\(sum)\r\n"
        for index in network.indices {
            for (key, value) in expected {
                #expect(network.ask(index, "GET", key) == value, "\(key) in r\(index)")
            }
        }
        // The tombstones go once all regions have everything.
        let deleted = try #require(expected.filter { $0.value == "$-1\r\n" }.keys.min())
        let table = String(
            decoding: StampTable.names[Int(Slot.of(key: deleted.utf8.span.raw).rawValue)], as: UTF8.self)
        network.run(millis: 30_000)
        #expect(network.indices.allSatisfy { network.ask($0, "HEXISTS", table, deleted) == ":0\r\n" })
    }

    /// Transactions keep the sum of some numbers and lists at 0, whether they change their keys, create them or empty them.
    @Test(arguments: Set(TestTier.seeds(10) + [9]).sorted())
    func passiveRegionsShowWholeTransactions(seed: UInt64) throws {
        let network = try regions(seed: seed) { ["region-mode": $0 == 0 ? "active" : "passive"] }
        try settle(network)
        try fillNearly(network)
        let limit = network.ask(1, "CONFIG", "GET", "maxmemory").split(whereSeparator: \.isNewline).last ?? ""
        let readers = try [1, 2].map { try #require(network.client(of: $0)) }
        let read =
            [["MULTI"], ["MGET"] + (0..<12).map { "n\($0)" }] + (0..<3).map { ["LLEN", "l\($0)"] } + [
                ["EXEC"]
            ]
        var readCount = 0
        network.afterStep = {
            guard readers.allSatisfy({ $0.replies.count == readCount * read.count }) else { return }
            readCount += 1
            for reader in readers { for request in read { reader.send(request) } }
        }
        for step in 0..<60 {
            let (from, to) = ("n\(network.random.below(10))", "n\(network.random.below(10))")
            let (list, other) = ("l\(network.random.below(3))", "l\(network.random.below(3))")
            let writes = [
                [["MULTI"], ["DECRBY", from, "5"], ["INCRBY", to, "5"], ["EXEC"]],
                [["MULTI"], ["DECR", from], ["RPUSH", list, "x"], ["EXEC"]],
                [["MSET", "n10", "\(step)", "n11", "\(-step)"]], [["DEL", "n10", "n11"]],
                [["LMOVE", list, other, "LEFT", "RIGHT"]],
                [
                    ["MULTI"], ["SET", "spare", "\(step)"], ["COPY", "spare", "n10", "REPLACE"],
                    ["SET", "n11", "\(-step)"], ["EXEC"],
                ],
            ]
            network.ask(0, pipeline: (0..<3).flatMap { _ in writes[network.random.below(writes.count)] })
            switch network.random.below(10) {
            case 0: network.partition([network.random.below(3)])
            case 1, 2: network.heal()
            case 3: network.cutConnections(of: 0)
            case 4: network.ask(1, "CONFIG", "SET", "maxmemory", "1")
            case 5, 6: network.ask(1, "CONFIG", "SET", "maxmemory", String(limit))
            default: break
            }
            network.run(millis: network.random.below(100))
        }
        network.ask(1, "CONFIG", "SET", "maxmemory", String(limit))
        try settle(network)
        network.afterStep = {}
        for reader in readers {
            let states = reader.replies.filter { $0.hasPrefix("*") }
            let sums = states.map {
                $0.split(whereSeparator: \.isNewline).compactMap { Int($0.trimmingPrefix(":")) }.reduce(0, +)
            }
            #expect(
                Set(sums) == [0] && Set(states).count > 5, "\(zip(states, sums).first { $1 != 0 } ?? ("", 0))"
            )
        }
        #expect(Set(network.indices.map { network.ask($0, "DEBUG", "DIGEST") }).count == 1)
    }
}
