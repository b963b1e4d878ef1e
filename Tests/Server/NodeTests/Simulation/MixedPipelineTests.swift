import Commands
import Reactor
import Testing

@testable import Node

/// Pipelines of all kinds of requests on few keys, as a multiplexing client sends them.
@Suite struct MixedPipelineTests {
    private func node(_ seed: UInt64, cores: Int) throws -> NodeHarness {
        let node = try NodeHarness(seed: seed, cores: cores, bufferSize: 1024, cutsStreams: seed % 2 == 0)
        node.enableScripts()
        return node
    }

    /// Runs a few turns, often without one of the cores.
    private func stumble(_ node: NodeHarness) {
        let late = node.world.random.below(2 * node.cores.count)
        for _ in 0..<node.world.random.below(12) { node.step(except: late) }
    }

    @Test func theKindsHaveEveryCommandThatDividesByKey() {
        let names = Set(RequestKinds.flowing.compactMap { $0.split(separator: " ").first?.lowercased() })
        for command in CommandID.allCases {
            guard case .eachKey = CommandTable.profile(of: command).route else { continue }
            #expect(names.contains(CommandTable.spec(of: command).name), "\(command)")
        }
    }

    // MARK: One client's own order

    /// The first reply that differs from a node of one core. Another client keeps locking the keys without changing them.
    private func difference(seed: UInt64, cores: Int) throws -> String? {
        let (node, model) = (
            try node(seed, cores: cores), try node(1, cores: 1)
        )
        let (client, reference) = (
            SimulatedClient(node.connect(core: 0)), SimulatedClient(model.connect(core: 0))
        )
        let locker = node.connect(core: cores - 1)
        func key(_ letter: String) -> String {
            let type = "abc".contains(letter) ? "string" : "lm".contains(letter) ? "list" : "set"
            return node.tag(of: node.world.random.below(min(cores, 3))) + type
                + "\(node.world.random.below(2))"
        }
        let anchor = node.tag(of: 1) + "anchor"
        for one in [node, model] { _ = one.ask(one.connect(core: 0), ["SET", anchor, "1"]) }
        // The order of a scan depends on the number of cores.
        let rare = RequestKinds.waiting.keys.sorted().filter { !$0.hasPrefix("SCAN") } + ["FLUSHDB; SET z n"]
        var sent: [[String]] = []
        for round in 0..<30 {
            var requests: [[String]] = []
            for number in 0..<1 + node.world.random.below(30) {
                let kinds = node.world.random.below(25) == 0 ? rare : RequestKinds.flowing
                let kind = kinds[node.world.random.below(kinds.count)]
                guard !kind.hasPrefix("FLUSHDB") else {
                    requests += [
                        ["SELECT", "1"], ["SET", key("a"), "1"], ["FLUSHDB"], ["DBSIZE"], ["SELECT", "0"],
                    ]
                    continue
                }
                requests += RequestKinds.requests(kind, number: 100 * round + number, key: key)
            }
            for one in [client, reference] { one.peer.send(requests.flatMap(RequestText.bytes)) }
            sent += requests
            for _ in 0..<3 {
                locker.send(
                    RequestText.bytes(["MSETNX", anchor, "0", key("a"), "0", key("a"), "0", key("l"), "0"]))
                stumble(node)
            }
        }
        #expect(
            node.run { client.replies.count == sent.count }
                && model.run { reference.replies.count == sent.count })
        node.wait(millis: 50)
        #expect(node.leftOvers == [] && node.node.multiWrites.areDone)
        let (found, expected) = (client.replies, reference.replies)
        guard let first = sent.indices.first(where: { found[$0] != expected[$0] }) else { return nil }
        let around = sent.indices.filter { abs($0 - first) < 20 }.map {
            "\($0): " + sent[$0].joined(separator: " ")
        }
        return
            "\(first): \(found[first].debugDescription), not \(expected[first].debugDescription), among \(around)"
    }

    @Test(arguments: TestTier.seeds(12), [2, 3, 8])
    func aClientGetsTheRepliesOfOneCore(seed: UInt64, cores: Int) throws {
        let found = try difference(seed: seed, cores: cores)
        #expect(found == nil)
    }

    // MARK: What other clients see

    /// One client counts up three keys together, and publishes each number. Returns what the others have seen and must not.
    private func anomalies(seed: UInt64, cores: Int) throws -> [String] {
        let node = try node(seed, cores: cores)
        let keys = (0..<3).map { node.tag(of: $0 % cores) + "k\($0)" }
        let single = node.tag(of: cores - 1) + "single"
        func client() -> SimulatedClient {
            SimulatedClient(node.connect(core: node.world.random.below(cores)))
        }
        func numbers(_ reply: String) -> [Int] { reply.split(separator: "\r\n").compactMap { Int($0) } }
        let (writer, subscriber, checker, readers) = (client(), client(), client(), [client(), client()])
        _ = node.ask(node.connect(core: 0), ["MSET", single, "0"] + keys.flatMap { [$0, "0"] })
        subscriber.send(["SUBSCRIBE", "news"])
        node.settle()
        // By request: the keys whose values its reply has.
        var (asked, checked): ([[[String]]], [Int]) = ([[], []], [])
        for number in 1...60 {
            let writes: [[[String]]] = [
                [["MSET"] + keys.flatMap { [$0, "\(number)"] }],
                [["MULTI"]] + keys.map { ["INCR", $0] } + [["EXEC"]],
                [
                    ["MULTI"], ["MSET", keys[0], "\(number)", keys[1], "\(number)"], ["INCR", keys[2]],
                    ["EXEC"],
                ],
            ]
            let requests =
                writes[node.world.random.below(3)] + [["INCR", single], ["PUBLISH", "news", "\(number)"]]
            writer.peer.send(requests.flatMap(RequestText.bytes))
            for (index, reader) in readers.enumerated() {
                var pipeline: [[String]] = []
                for _ in 0..<6 {
                    let one = keys[node.world.random.below(3)]
                    switch node.world.random.below(6) {
                    case 0, 1:
                        (pipeline, asked[index]) = (pipeline + [["MGET"] + keys], asked[index] + [keys])
                    case 2:
                        pipeline += [["MULTI"], ["GET", keys[0]], ["MGET", keys[1], keys[2]], ["EXEC"]]
                        asked[index] += [[], [], [], keys]
                    default: (pipeline, asked[index]) = (pipeline + [["GET", one]], asked[index] + [[one]])
                    }
                }
                reader.peer.send(pipeline.flatMap(RequestText.bytes))
            }
            for _ in 0..<3 {
                stumble(node)
                for message in subscriber.replies.dropFirst(1 + checked.count) {
                    checked += numbers(message)
                    checker.send(["GET", (keys + [single])[node.world.random.below(4)]])
                }
            }
        }
        #expect(node.settle() && node.leftOvers == [] && !checked.isEmpty)
        var found = zip(checked, checker.replies).filter { numbers($1)[0] < $0 }.map {
            "message \($0), then \($1)"
        }
        for (reader, requests) in zip(readers, asked) {
            var latest: [String: Int] = [:]
            #expect(reader.replies.count == requests.count)
            for (names, reply) in zip(requests, reader.replies) {
                if Set(numbers(reply)).count > 1 { found.append("half a write: \(numbers(reply))") }
                for (name, value) in zip(names, numbers(reply)) {
                    if let before = latest.updateValue(value, forKey: name), before > value {
                        found.append("\(name) went back from \(before) to \(value)")
                    }
                }
            }
        }
        return found
    }

    @Test(arguments: TestTier.seeds(12), [2, 3, 8])
    func readsAreAtomicAndNeverGoBack(seed: UInt64, cores: Int) throws {
        #expect(try anomalies(seed: seed, cores: cores) == [])
    }

    /// Clients count up one key each, and read all keys across the cores. No reply may be ahead of another in one key and behind it in
    /// another: all of them are states of one history.
    @Test(arguments: TestTier.seeds(6), [2, 3, 8])
    func readsAcrossCoresHaveOneSerialOrder(seed: UInt64, cores: Int) throws {
        let node = try node(seed, cores: cores)
        let keys = (0..<min(cores, 3)).map { node.tag(of: $0) + "count" }
        _ = node.ask(node.connect(core: 0), ["MSET"] + keys.flatMap { [$0, "0"] })
        let clients = (0..<6).map { SimulatedClient(node.connect(core: $0 % cores)) }
        let reads = [[["MGET"] + keys], [["MULTI"]] + keys.map { ["GET", $0] } + [["EXEC"]]]
        for _ in 0..<25 {
            for client in clients {
                let pipeline = (0..<3).flatMap { _ in
                    [["INCR", keys[node.world.random.below(keys.count)]]]
                        + reads[node.world.random.below(4) / 3]
                }
                client.peer.send(pipeline.flatMap(RequestText.bytes))
            }
            stumble(node)
        }
        #expect(node.settle() && node.leftOvers == [])
        let states = clients.flatMap(\.replies).filter { $0.hasPrefix("*") }
            .map { $0.split(separator: "\r\n").compactMap { Int($0) } }
            .sorted { $0.lexicographicallyPrecedes($1) }
        #expect(states.count == 25 * 3 * clients.count)
        let crossed = zip(states, states.dropFirst()).filter { zip($0, $1).contains { $0 > $1 } }
        #expect(crossed.map { "\($0) and \($1)" }.prefix(3) == [])
    }

}
