import Reactor
import TestSupport
import Testing

@testable import Node

/// A pipeline that alternates two kinds of request on different keys takes a number of turns that does not grow with its length.
@Suite struct MixedTurnCountTests {
    /// Pairs of requests in the short and the long pipeline. With a round trip for each, the long one takes 60 turns more at least.
    private static let (short, long, allowance) = (2, 32, UInt64(30))

    /// The keys of one request lie on different cores; in a cluster, in one slot.
    private func pipeline(_ kinds: [String], pairs: Int, on node: NodeHarness, isCluster: Bool = false)
        -> [[String]]
    {
        (0..<2 * pairs).flatMap { number in
            RequestKinds.requests(kinds[number % 2], number: number) { letter in
                let place = number / 2 + (isCluster ? 0 : ["b": 1, "m": 1, "t": 1][letter] ?? 0)
                return node.tag(of: place % node.cores.count) + "\(letter)\(number)"
            }
        }
    }

    private func turns(of node: NodeHarness) -> UInt64 { node.sum { $0.base.statistics.counters.turns } }

    /// How many more turns the long pipeline takes, once the connection's window has opened.
    private func growth(
        _ kinds: [String], _ client: SimulatedClient, _ node: NodeHarness, isCluster: Bool = false
    ) -> UInt64 {
        let counts = [Self.short, Self.long].map { pairs in
            let requests = pipeline(kinds, pairs: pairs, on: node, isCluster: isCluster)
            let (before, end) = (turns(of: node), client.replies.count + requests.count)
            client.peer.send(requests.flatMap(RequestText.bytes))
            #expect(node.run { client.replies.count == end })
            node.settle()
            return turns(of: node) - before
        }
        return counts[1] - min(counts[0], counts[1])
    }

    private func warmClient(of node: NodeHarness) -> SimulatedClient {
        node.enableScripts()
        let client = SimulatedClient(node.connect(core: 0))
        for _ in 0..<8 {
            client.send(["GET", node.tag(of: 1)])
            node.settle()
        }
        return client
    }

    @Test(arguments: RequestKinds.flowing)
    func onANode(first: String) throws {
        let node = try NodeHarness(seed: 1, cores: 2, bufferSize: 1 << 16, cutsStreams: false)
        let client = warmClient(of: node)
        for second in RequestKinds.flowing {
            #expect(growth([first, second], client, node) < Self.allowance, "\(first) | \(second)")
        }
    }

    @Test(arguments: RequestKinds.flowing)
    func withAJournal(first: String) throws {
        let node = try NodeHarness(seed: 1, cores: 2, bufferSize: 1 << 16, cutsStreams: false) {
            $0.hasStrictOrder = true
        }
        node.beginStep { $0.own.setJournalsForReplicas(true, &$0.base) }
        let client = warmClient(of: node)
        for second in RequestKinds.flowing {
            #expect(growth([first, second], client, node) < Self.allowance, "\(first) | \(second)")
        }
    }

    @Test(arguments: ["GET a", "MGET a b", "MSET a n b n", "MULTI; INCR a; SET b n; RPUSH l n; EXEC"])
    func aCountOfAllKeysFlowsAmongWaves(other: String) throws {
        let node = try NodeHarness(seed: 1, cores: 2, bufferSize: 1 << 16, cutsStreams: false)
        #expect(growth(["DBSIZE", other], warmClient(of: node), node) < Self.allowance)
    }

    @Test(arguments: RequestKinds.waiting.keys.sorted())
    func whatHasToWaitStallsOnce(kind: String) throws {
        let node = try NodeHarness(seed: 1, cores: 2, bufferSize: 1 << 16, cutsStreams: false)
        let stallsEachTime = ["BLPOP", "CLIENT"].contains(where: kind.hasPrefix)
        let grows = growth([kind, "MSET a n b n"], warmClient(of: node), node) >= Self.allowance
        #expect(grows == stallsEachTime)
    }

    @Test func inClusterMode() throws {
        let network = SimulatedNetwork(seed: 1)
        try network.add(cores: 2, ["cluster-enabled": "yes"])
        let node = try #require(network[0])
        #expect(network.ask(0, "CLUSTER", "ADDSLOTSRANGE", "0", "16383") == "+OK\r\n")
        #expect(network.run(atMost: 20_000) { network.ask(0, "SET", "k", "v") == "+OK\r\n" })
        let client = warmClient(of: node)
        for first in RequestKinds.flowing {
            for second in TestTier.isLong ? RequestKinds.flowing : ["SET a n", "MGET a b", "PUBLISH news n"] {
                #expect(
                    growth([first, second], client, node, isCluster: true) < 2 * Self.allowance,
                    "\(first) | \(second)")
            }
        }
        #expect(!client.replies.contains { $0.hasPrefix("-CROSSSLOT") || $0.hasPrefix("-CLUSTERDOWN") })
    }

    @Test(arguments: [
        ["MSET a n b n", "INCR a", "PUBLISH news n", "GET b"],
        ["INCR a", "MSET a n b n", "MGET a b", "DEL a b"],
    ])
    func onSharedKeysOfAPrimaryWithAReplica(kinds: [String]) throws {
        let network = SimulatedNetwork(seed: 1)
        try network.add(cores: 2, ["enable-debug-command": "yes"])
        try network.add(
            cores: 2, ["enable-debug-command": "yes", "replicaof": "\(SimulatedNetwork.host(0)) 6379"])
        let primary = try #require(network[0])
        #expect(network.run(atMost: 20_000) { network.ask(0, "WAIT", "1", "10") == ":1\r\n" })
        let client = warmClient(of: primary)
        func cost(repetitions: Int) -> UInt64 {
            let requests = (0..<repetitions).flatMap { number in
                kinds.flatMap {
                    RequestKinds.requests($0, number: number) { primary.tag(of: $0 == "a" ? 0 : 1) + $0 }
                }
            }
            let (before, end) = (turns(of: primary), client.replies.count + requests.count)
            client.peer.send(requests.flatMap(RequestText.bytes))
            #expect(primary.run { client.replies.count == end })
            return turns(of: primary) - before
        }
        let (short, long) = (cost(repetitions: 4), cost(repetitions: 104))
        #expect(long < short + Self.allowance)
        #expect(
            network.run(atMost: 2000) {
                network.ask(0, "DEBUG", "DIGEST") == network.ask(1, "DEBUG", "DIGEST")
            })
    }

    /// The replica has the whole stream at hand. One connection is how Redis sends it.
    @Test(arguments: ["yes", "no"])
    func onAReplica(hasConnectionPerCore: String) throws {
        let network = SimulatedNetwork(seed: 1)
        let common = ["repl-connection-per-core": hasConnectionPerCore, "enable-debug-command": "yes"]
        try network.add(cores: 3, common)
        try network.add(cores: 2, common.merging(["replicaof": "\(SimulatedNetwork.host(0)) 6379"]) { $1 })
        let (primary, replica) = (try #require(network[0]), try #require(network[1]))
        primary.enableScripts()
        #expect(network.run(atMost: 20_000) { network.ask(0, "WAIT", "1", "10") == ":1\r\n" })
        func cost(_ kinds: [String], pairs: Int) -> UInt64 {
            let requests = pipeline(kinds, pairs: pairs, on: replica)
            // Every write changes something.
            let keys = Set(requests.joined().filter { $0.hasPrefix("{") })
            let creations = keys.sorted().map {
                [
                    $0.contains("}l") || $0.contains("}m") ? "RPUSH" : $0.contains("}s") ? "SADD" : "SET", $0,
                    "1",
                ]
            }
            network.ask(0, pipeline: [["FLUSHALL"]] + creations + [["WAIT", "1", "0"]])
            network.setFrozen(1, true)
            network.ask(0, pipeline: requests)
            let before = turns(of: replica)
            network.setFrozen(1, false)
            #expect(network.ask(0, "WAIT", "1", "0") == ":1\r\n")
            return turns(of: replica) - before
        }
        let writes = [
            "SET a n", "MSET a n b n", "UNLINK a b c", "RENAME a b", "LMOVE l m LEFT RIGHT", "PUBLISH news n",
            "MULTI; INCR a; SET b n; RPUSH l n; EXEC", "MULTI; MSET a n b n; DEL b c; EXEC",
            "MULTI; SET a n; PUBLISH news n; EXEC",
        ]
        for (index, first) in writes.enumerated() {
            for second in TestTier.isLong ? writes[...] : writes[index...] {
                let (short, long) = (
                    cost([first, second], pairs: Self.short), cost([first, second], pairs: Self.long)
                )
                #expect(long < short + 2 * Self.allowance, "\(first) | \(second)")
            }
        }
        #expect(network.ask(0, "DEBUG", "DIGEST") == network.ask(1, "DEBUG", "DIGEST"))
    }

    /// A primary of one core sends such commands as they came, as Redis does.
    @Test(arguments: ["yes", "no"], TestTier.seeds(3))
    func aReplicaJoinsTransactionsThatSpanItsCores(hasConnectionPerCore: String, seed: UInt64) throws {
        let network = SimulatedNetwork(seed: seed)
        let common = ["repl-connection-per-core": hasConnectionPerCore, "enable-debug-command": "yes"]
        try network.add(cores: 1, common)
        try network.add(cores: 3, common.merging(["replicaof": "\(SimulatedNetwork.host(0)) 6379"]) { $1 })
        let replica = try #require(network[1])
        #expect(network.run(atMost: 20_000) { network.ask(0, "WAIT", "1", "10") == ":1\r\n" })
        let (left, right) = (replica.tag(of: 1) + "l", replica.tag(of: 2) + "l")
        let (reader, subscriber) = (try #require(network.client(of: 1)), try #require(network.client(of: 1)))
        subscriber.send(["SUBSCRIBE", "news"])
        network.ask(0, pipeline: [["RPUSH", left, "a", "b", "c"], ["WAIT", "1", "0"]])
        var sent = 0
        func cost(transactions: Int) -> UInt64 {
            network.setFrozen(1, true)
            for _ in 0..<transactions {
                let (from, to) = sent % 2 == 0 ? (left, right) : (right, left)
                let move = ["LMOVE", from, to, "LEFT", "RIGHT"]
                network.ask(
                    0,
                    pipeline: [
                        ["MULTI"], ["SET", left + "n", "\(sent)"], move, ["SET", right + "n", "\(sent)"],
                        ["PUBLISH", "news", "\(sent)"], ["EXEC"], ["SELECT", "\(sent % 7 / 6)"],
                        ["INCR", "n"],
                        ["SELECT", "0"],
                    ])
                sent += 1
            }
            let before = turns(of: replica)
            network.setFrozen(1, false)
            reader.send(["MGET", left + "n", right + "n"])
            #expect(network.ask(0, "WAIT", "1", "0") == ":1\r\n")
            return turns(of: replica) - before
        }
        // Each transaction alone takes more than ten turns.
        let (short, long) = (cost(transactions: 4), cost(transactions: 100))
        #expect(long < short + 300)
        #expect(network.run(atMost: 2000) { subscriber.replies.count > sent && reader.replies.count == 2 })
        #expect(
            subscriber.replies.dropFirst().map { $0.split(separator: "\r\n").last }
                == (0..<sent).map { "\($0)" })
        for reply in reader.replies {
            let lines = reply.split(separator: "\r\n").dropFirst()
            #expect(lines.prefix(lines.count / 2) == lines.suffix(lines.count / 2))
        }
        #expect(network.ask(0, "DEBUG", "DIGEST") == network.ask(1, "DEBUG", "DIGEST"))
    }

    @Test func aScriptDoesNotWaitForStepsOnOtherKeys() throws {
        let node = try NodeHarness(seed: 1, cores: 2, bufferSize: 1 << 16, cutsStreams: false)
        let (client, locker) = (warmClient(of: node), node.connect(core: 0))
        locker.send(RequestText.bytes(["MSETNX", node.tag(of: 0) + "a", "1", node.tag(of: 1) + "a", "1"]))
        for _ in 0..<50 { node.step(except: 1) }
        let count = client.replies.count
        for key in ["b", "a"] {
            client.send(["EVAL", "return redis.call('incr', KEYS[1])", "1", node.tag(of: 0) + key])
            for _ in 0..<50 { node.step(except: 1) }
            #expect(client.replies[count...] == [":1\r\n"])
        }
        node.settle()
        #expect(client.replies[count...] == [":1\r\n", ":2\r\n"] && node.leftOvers == [])
    }

    /// The message enters the stream behind the write, which another core makes later.
    @Test(arguments: TestTier.seeds(6))
    func aReplicasSubscriberFindsWhatWasWrittenBefore(seed: UInt64) throws {
        let network = SimulatedNetwork(seed: seed)
        try network.add(cores: 3)
        try network.add(cores: 2, ["replicaof": "\(SimulatedNetwork.host(0)) 6379"])
        let primary = try #require(network[0])
        #expect(network.run(atMost: 20_000) { network.ask(0, "WAIT", "1", "10") == ":1\r\n" })
        _ = network.ask(1, "CONFIG", "SET", "notify-keyspace-events", "E$")
        let (subscriber, writer) = (
            try #require(network.client(of: 1)), SimulatedClient(primary.connect(core: 0))
        )
        subscriber.send(["SUBSCRIBE", "news", "__keyevent@0__:set"])
        network.run(millis: 50)
        let keys = (0..<20).map { primary.tag(of: $0 % 3) + "\($0)" }
        for key in keys {
            writer.peer.send([["SET", key, "v"], ["PUBLISH", "news", key]].flatMap(RequestText.bytes))
        }
        #expect(network.run(atMost: 2000) { subscriber.replies.count == 2 + 2 * keys.count })
        for key in keys {
            #expect(
                subscriber.replies.filter { $0.hasSuffix(key + "\r\n") }.map { $0.contains("news") } == [
                    false, true,
                ])
        }
    }
}
