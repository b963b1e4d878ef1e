import Reactor
import TestSupport
import Testing

@testable import Node

/// Transactions over several cores, in every order that the seeds find.
@Suite struct TransactionTests {
    /// What waits for every write waits for no transaction that it is a part of.
    @Test(arguments: [["CLIENT", "PAUSE", "1", "WRITE"], ["CLIENT", "KILL", "ID", "99999"], ["RANDOMKEY"]])
    func aTransactionDoesNotWaitForItself(request: [String]) throws {
        let harness = try NodeHarness(seed: 1, cores: 2)
        let (peer, other) = (harness.connect(core: 0), harness.connect(core: 1))
        let keys = (0..<4).map { "k\($0)" }
        let replies = harness.ask(peer, ["MULTI"], ["MGET"] + keys, request, ["EXEC"])
        #expect(replies.contains("*2\r\n*4\r\n"))
        harness.wait(millis: 100)
        #expect(harness.ask(other, ["EXISTS"] + keys) == ":0\r\n")
    }

    private static let accounts = (0..<6).map { "account:\($0)" }

    /// Amounts move between accounts; clients look, leave, and watch. The sum never changes, and nobody waits for ever.
    @Test(arguments: [1 as UInt64, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12], [1, 2, 3])
    func theSumNeverChanges(seed: UInt64, cores: Int) throws {
        try checkSum(seed: seed, cores: cores, rounds: 120)
    }

    func checkSum(seed: UInt64, cores: Int, rounds: Int) throws {
        let harness = try NodeHarness(seed: seed, cores: cores)
        let first = harness.connect(core: 0)
        #expect(harness.ask(first, ["MSET"] + Self.accounts.flatMap { [$0, "100"] }) == "+OK\r\n")
        var movers = (0..<4).map { harness.connect(client: $0) }
        let looker = harness.connect(core: cores - 1)
        for _ in 0..<rounds {
            let index = harness.world.random.below(movers.count)
            for request in transfer(&harness.world.random) { movers[index].send(RequestText.bytes(request)) }
            if harness.world.random.once(in: 8) {
                movers[index].reset()
                movers[index] = harness.connect(client: index)
            }
            if harness.world.random.once(in: 3) { looker.send(RequestText.bytes(["MGET"] + Self.accounts)) }
            for _ in 0..<harness.world.random.below(25) { harness.step() }
        }
        #expect(harness.settle(turns: 200_000), "seed \(seed): the node does not come to rest")
        looker.send(RequestText.bytes(["MGET"] + Self.accounts))
        #expect(harness.settle())
        let replies = String(decoding: looker.arrived, as: UTF8.self).split(separator: "*6\r\n")
        #expect(replies.count > rounds / 12)
        for reply in replies {
            let amounts = reply.split(separator: "\r\n").filter { $0.first != "$" }.compactMap { Int($0) }
            #expect(amounts.count == 6 && amounts.reduce(0, +) == 600, "seed \(seed): \(amounts)")
        }
        #expect(harness.leftOvers == [], "seed \(seed)")
        #expect(harness.node.multiWrites.areDone)
    }

    /// A transaction that has to wait for somebody else's call keeps its place in front of what its client asks next.
    @Test(arguments: 1...20 as ClosedRange<UInt64>, [1, 2])
    func whatFollowsATransactionDoesNotOvertakeIt(seed: UInt64, cores: Int) throws {
        let harness = try NodeHarness(seed: seed, cores: cores)
        let peers = (0..<cores).map { harness.connect(core: $0) }
        let other = harness.connect(core: 0)
        for round in 0..<60 {
            // Over both cores, or on one core the long way.
            for request in [["MULTI"], ["SELECT", "0"], ["MSET", "x", "0", "z", "0", "w", "0"], ["EXEC"]] {
                other.send(RequestText.bytes(request))
            }
            for _ in 0..<harness.world.random.below(12) { harness.step() }
            for (index, peer) in peers.enumerated() {
                let key = "{x}\(index)"
                for request in [
                    ["MULTI"], ["SET", "x", "1"], ["SET", key, "old"], ["EXEC"], ["SET", key, "\(round)"],
                ] {
                    peer.send(RequestText.bytes(request))
                }
            }
            #expect(harness.settle())
            for index in peers.indices {
                let value = harness.ask(other, ["GET", "{x}\(index)"])
                #expect(value.hasSuffix("\r\n\(round)\r\n"), "seed \(seed)")
            }
        }
    }

    /// In one of several ways, some of which end in nothing.
    private func transfer(_ random: inout SimulatedRandom) -> [[String]] {
        let (from, to) = (Self.accounts[random.below(6)], Self.accounts[random.below(6)])
        let amount = "\(random.below(50))"
        let both = [["MULTI"], ["DECRBY", from, amount], ["INCRBY", to, amount], ["EXEC"]]
        return switch random.below(5) {
        case 0: [["WATCH", from, to]] + both
        case 1:
            [
                ["MULTI"], ["DECRBY", from, amount], ["MGET"] + Self.accounts, ["INCRBY", to, amount],
                ["EXEC"],
            ]
        case 2: [["MULTI"], ["DECRBY", from, amount], ["DBSIZE"], ["INCRBY", to, amount], ["EXEC"]]
        case 3: [["MULTI"], ["DECRBY", from, amount], ["NOSUCH"], ["EXEC"]]
        default: both
        }
    }
}
