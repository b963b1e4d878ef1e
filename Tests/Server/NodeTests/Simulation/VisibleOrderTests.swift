import Reactor
import SimulatedIO
import TestSupport
import Testing
import Wire

@testable import Node

/// Subscribers, blocked clients, tracking clients and replicas see the order that the replies show.
@Suite struct VisibleOrderTests {
    private func text(_ peer: SimulatedPeer) -> String { String(decoding: peer.read(), as: UTF8.self) }

    /// Writes of all kinds on few keys.
    private func pipeline(_ count: Int, kinds: [String], _ random: inout SimulatedRandom) -> [[String]] {
        (0..<count).flatMap { number in
            RequestKinds.requests(kinds[random.below(kinds.count)], number: number) { letter in
                "{\(random.below(6))}" + (["a": "a", "b": "a", "c": "a", "l": "l", "m": "l"][letter] ?? "s")
            }
        }
    }

    private static let oneKeyEach = [
        "SET a n", "INCR a", "DEL a", "EXPIRE a 900", "RPUSH l n", "SADD s n", "GET a", "PUBLISH news n",
        "MULTI; SET a n; RPUSH l n; INCR b; EXEC", "EVAL return(redis.call('incr',KEYS[1])) 1 a",
    ]
    private static let severalKeys = [
        "MSET a n b n", "DEL a b c", "RENAME a b", "COPY a b REPLACE", "LMOVE l m LEFT RIGHT", "SMOVE s t n",
        "MGET a b",
        "SUNIONSTORE s t s", "RPUSH {0}l n; BRPOP l {0}l 1", "MULTI; RENAME a b; PUBLISH news n; EXEC",
        "DBSIZE", "MULTI; SET a n; DBSIZE; SET b n; DEL c; EXEC",
        "WATCH a b; MULTI; INCR a; INCR b; EXEC",
        "EVAL return(redis.call('publish','news',redis.call('incr',KEYS[1]))) 1 a",
    ]

    @Test(arguments: TestTier.seeds(8))
    func aSubscriberHearsWhatItWouldOnOneCore(seed: UInt64) throws {
        var random = SimulatedRandom(seed: seed)
        let sides = try [2 + Int(seed % 4), 1].map { cores in
            let node = try NodeHarness(seed: seed, cores: cores, bufferSize: 4096, cutsStreams: seed % 2 == 0)
            {
                ($0.hasStrictOrder, $0.keyEvents) = (true, .init(letters: "KA"))
            }
            node.enableScripts()
            if seed % 3 == 0 { node.letStepsBeKept() }
            let subscriber = node.connect(core: random.below(cores))
            _ = node.ask(subscriber, ["PSUBSCRIBE", "*"])
            return (node: node, subscriber: subscriber, writer: node.connect(core: 0))
        }
        for round in 0..<12 {
            let requests = pipeline(
                [1, 3, 10, 60][round % 4], kinds: Self.oneKeyEach + Self.severalKeys, &random)
            let seen = sides.map { side in
                side.writer.send(requests.flatMap(RequestText.bytes))
                side.node.settle()
                side.node.wait(millis: 50)
                return [text(side.writer), text(side.subscriber)]
            }
            try #require(seen[0] == seen[1], "round \(round): \(requests)")
        }
        #expect(sides[0].node.leftOvers == [])
    }

    /// Without a subscriber of its own, the primary records a pipeline's writes in blocks.
    @Test(arguments: TestTier.seeds(6))
    func aReplicasSubscriberHearsTheWritesInTheirOrder(seed: UInt64) throws {
        var random = SimulatedRandom(seed: seed)
        let network = SimulatedNetwork(seed: seed)
        let events = ["notify-keyspace-events": "KA"]
        try network.add(cores: 2 + Int(seed % 3))
        try network.add(
            cores: 1 + Int(seed % 4), events.merging(["replicaof": "\(SimulatedNetwork.host(0)) 6379"]) { $1 }
        )
        try network.add(cores: 1, events)
        for index in [0, 2] { network[index]?.enableScripts() }
        #expect(network.run(atMost: 20_000) { network.ask(0, "WAIT", "1", "10") == ":1\r\n" })
        let subscribers = try [1, 2].map { try #require(network.client(of: $0)) }
        for subscriber in subscribers { subscriber.send(["PSUBSCRIBE", "__keyspace*"]) }
        network.run(millis: 50)
        for round in 0..<10 {
            let kinds = Self.oneKeyEach + ["RENAME a b", "SELECT 1; INCR a; SET b n; SELECT 0"]
            let requests = pipeline(round % 2 == 0 ? 4 : 40, kinds: kinds, &random)
            network.ask(0, pipeline: requests + [["WAIT", "1", "0"]])
            network.ask(2, pipeline: requests)
            network.run(millis: 50)
            try #require(subscribers[0].replies == subscribers[1].replies, "round \(round): \(requests)")
        }
    }

    @Test(arguments: 0..<18, ["BRPOP U B 0", "BLMPOP 0 2 U B RIGHT"])
    func aBlockedClientGetsTheEarlierPush(placement: Int, pop: String) throws {
        let node = try NodeHarness(seed: UInt64(placement), cores: 3, cutsStreams: false) {
            $0.hasStrictOrder = true
        }
        let (worker, producer) = (node.connect(core: placement % 3), node.connect(core: placement / 3 % 3))
        let (urgent, bulk) = (node.tag(of: placement / 9) + "urgent", node.tag(of: 2) + "bulk")
        for _ in 0..<4 {
            #expect(
                node.ask(
                    worker, pop.split(separator: " ").map { ["U": urgent, "B": bulk][$0] ?? String($0) })
                    == "")
            _ = node.ask(producer, ["LPUSH", urgent, "job"], ["LPUSH", bulk, "job"])
            #expect(text(worker).contains("urgent"))
            _ = node.ask(producer, ["DEL", bulk])
        }
    }

    /// The other cores have nothing in their mail that could fill an earlier key, so no step lets the pop get ahead.
    @Test(arguments: 0..<16) func aBlockedClientIsServedAheadOfThePushersPop(placement: Int) throws {
        let node = try NodeHarness(seed: UInt64(placement), cores: 4, cutsStreams: false) {
            $0.hasStrictOrder = true
        }
        let (worker, producer) = (node.connect(core: placement % 4), node.connect(core: placement / 4))
        let (urgent, bulk) = (node.tag(of: 0) + "urgent", node.tag(of: 1) + "bulk")
        for _ in 0..<8 {
            #expect(node.ask(worker, ["BLPOP", urgent, bulk, "0"]) == "")
            _ = node.ask(producer, ["GET", urgent])
            #expect(node.ask(producer, ["RPUSH", bulk, "job"], ["LPOP", bulk]) == ":1\r\n$-1\r\n")
            try #require(text(worker).contains("job"))
        }
    }

    @Test(arguments: 0..<40 as Range<UInt64>) func theNextWaiterIsServedBeforeWhatAMoveHasWoken(seed: UInt64)
        throws
    {
        let node = try NodeHarness(seed: seed, cores: 2, cutsStreams: false)
        let (source, target) = (node.tag(of: 0), node.tag(of: 1))
        let peers = (0..<4).map { node.connect(core: Int(seed >> $0) & 1) }
        _ = node.ask(peers[0], ["BLMOVE", source, target, "LEFT", "RIGHT", "0"])
        _ = node.ask(peers[1], ["BLPOP", source, "0"])
        _ = node.ask(peers[2], ["BRPOPLPUSH", target, source, "0"])
        _ = node.ask(peers[3], ["RPUSH", source, "first", "second"])
        #expect(text(peers[1]).contains("second"))
    }

    /// The owner of the cached key stands still, so it cannot have sent its invalidation.
    @Test(
        arguments: ["MSET C 1 A 1", "MULTI, SET C 1, SET A 1, EXEC", "SET C 1, SET A 1", "MSETEX 2 C 1 A 1"],
        0..<2)
    func noReplyShowsAWriteAheadOfItsInvalidations(write: String, origin: Int) throws {
        let node = try NodeHarness(seed: 1, cores: 3, cutsStreams: false) { $0.hasStrictOrder = true }
        let (reader, writer) = (node.connect(core: 0), node.connect(core: origin))
        let (cached, asked) = (node.tag(of: 2) + "price", node.tag(of: 1) + "currency")
        _ = node.ask(reader, ["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], ["GET", cached])
        writer.send(
            commands: write.replacing(" C ", with: " \(cached) ").replacing(" A ", with: " \(asked) "))
        var seen = ""
        for _ in 0..<6 {
            while node.step(except: 2) {}
            reader.send(commands: "GET \(asked)")
            while node.step(except: 2) {}
            seen += text(reader)
            node.turn(core: 2)
        }
        seen += node.ask(reader, ["GET", asked])
        let value = try #require(seen.firstRange(of: "$1\r\n1"))
        #expect(seen[..<value.lowerBound].contains(cached), "\(seen)")
    }

    /// A step that waits for a core which stands still holds the hash.
    @Test(
        arguments: [
            "HSET J 1 x", "MULTI, HSET J 1 x, EXEC", "EVAL return(redis.call('hset',KEYS[1],1,'x')) 1 J",
        ], 0..<2)
    func aWriteThatWaitsForALockIsNotOvertakenOnItsCore(first: String, origin: Int) throws {
        let node = try NodeHarness(seed: 1, cores: 3, cutsStreams: false)
        node.enableScripts()
        let cursor = node.node.journal.openCursor(for: .replicas).cursor
        node.beginStep { $0.own.setJournalsForReplicas(true, &$0.base) }
        node.settle()
        let (jobs, queue) = (node.tag(of: 0) + "jobs", node.tag(of: 0) + "queue")
        node.connect(core: 1).send(commands: "LCS \(jobs) \(node.tag(of: 2))")
        while node.step(except: 2) {}
        node.connect(core: origin).send(
            commands: first.replacing(" J", with: " \(jobs)") + ", RPUSH \(queue) 1")
        while node.step(except: 2) {}
        node.settle()
        var stream = ByteBuffer()
        node.node.journal.read(cursor, into: &stream)
        let records = stream.bytes.text
        let id = try #require(records.firstRange(of: queue))
        #expect(records[..<id.lowerBound].contains(jobs))
    }

    @Test(arguments: ["RENAME A B", "COPY A B", "SUNIONSTORE B A", "ZUNIONSTORE B 1 A"])
    func theJournalGetsTheCommandAndNotItsResult(command: String) throws {
        let node = try NodeHarness(seed: 1, cores: 2, bufferSize: 1 << 16, cutsStreams: false)
        let (peer, source, target) = (node.connect(core: 0), node.tag(of: 0), node.tag(of: 1))
        _ = node.ask(peer, ["SADD", source] + (0..<2000).map { "\($0)" })
        let cursor = node.node.journal.openCursor(for: .replicas).cursor
        node.beginStep { $0.own.setJournalsForReplicas(true, &$0.base) }
        node.settle()
        let words = command.split(separator: " ").map { ["A": source, "B": target][$0] ?? String($0) }
        #expect(!node.ask(peer, words).hasPrefix("-"))
        var stream = ByteBuffer()
        node.node.journal.read(cursor, into: &stream)
        #expect(stream.bytes.copied().suffix(RequestText.bytes(words).count) == RequestText.bytes(words)[...])
        #expect(stream.count < 100)
    }
}
