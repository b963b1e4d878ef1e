import Reactor
import SimulatedIO
import Testing

@testable import Node

/// The node sizes and seeds of the tests on many cores.
enum ManyCores {
    static let sizes = [2, 8, 32, 128]
    static let seeds: ClosedRange<UInt64> = TestTier.isLong ? 1...5 : 1...1

    /// The quick tier does less on the larger nodes.
    static func count(_ full: Int, on cores: Int) -> Int {
        TestTier.isLong ? full : full / (cores > 8 ? 6 : 3)
    }
}

/// The model and property simulations on nodes of 2 to 128 cores, with clients and keys on cores of all numbers.
@Suite struct ManyCoresTests {
    @Test(arguments: ManyCores.sizes, ManyCores.seeds)
    func randomCommandsMatchTheModel(cores: Int, seed: UInt64) throws {
        _ = try SimulatedNodeTests().run(seed: seed, cores: cores, requests: ManyCores.count(180, on: cores))
    }

    @Test(arguments: ManyCores.sizes, ManyCores.seeds)
    func multiKeyWritesAreAtomic(cores: Int, seed: UInt64) throws {
        try SpreadCommandTests().checkReads(seed: seed, cores: cores, rounds: ManyCores.count(150, on: cores))
    }

    @Test(arguments: ManyCores.sizes, ManyCores.seeds)
    func transactionsKeepTheSum(cores: Int, seed: UInt64) throws {
        try TransactionTests().checkSum(seed: seed, cores: cores, rounds: ManyCores.count(120, on: cores))
    }

    @Test(arguments: ManyCores.sizes, TestTier.isLong ? PipelineOrderTests.Writing.allCases : [.set])
    func pipelinedWritesAreSeenInOrder(cores: Int, writing: PipelineOrderTests.Writing) throws {
        let tests = PipelineOrderTests(cores: cores, seeds: TestTier.isLong ? 0..<4 : 1..<2)
        #expect(try tests.staleReads(.waitingForEach, writing) { _ in } == 0)
        guard TestTier.isLong else { return }
        #expect(try tests.staleReads(.mget, writing) { $0.hasStrictOrder = true } == 0)
    }

    /// Clients wait on lists of several cores. Each element reaches exactly one of them.
    @Test(arguments: ManyCores.sizes, ManyCores.seeds)
    func blockedClientsGetEachElementOnce(cores: Int, seed: UInt64) throws {
        let harness = try NodeHarness(seed: seed, cores: cores)
        let lists = (0..<6).map { "list:\($0)" }
        let waiters = (0..<6).map { harness.connect(client: $0) }
        let pushers = (6..<9).map { harness.connect(client: $0) }
        let each = ManyCores.count(18, on: cores)
        for waiter in waiters {
            for _ in 0..<each { waiter.send(RequestText.bytes(["BLPOP"] + lists + ["0"])) }
        }
        let elements = (0..<each * waiters.count).map { "element:\($0)" }
        for element in elements {
            for _ in 0..<harness.world.random.below(40) { harness.step() }
            let list = lists[harness.world.random.below(lists.count)]
            pushers[harness.world.random.below(3)].send(RequestText.bytes(["RPUSH", list, element]))
        }
        #expect(harness.settle(turns: 200_000))
        let received = waiters.flatMap { $0.lines.filter { $0.hasPrefix("element:") } }
        #expect(received.sorted() == elements.sorted())
        #expect(harness.ask(pushers[0], ["EXISTS"] + lists).hasSuffix(":0\r\n"))
        #expect(harness.leftOvers == [])
    }

    /// Every subscriber gets every message once, and those of one publisher in order.
    @Test(arguments: ManyCores.sizes, ManyCores.seeds)
    func subscribersGetEveryMessageInOrder(cores: Int, seed: UInt64) throws {
        let harness = try NodeHarness(seed: seed, cores: cores)
        let subscribers = (0..<(TestTier.isLong ? cores : 6)).map { harness.connect(client: $0) }
        for (index, peer) in subscribers.enumerated() {
            peer.send(RequestText.bytes(index % 2 == 0 ? ["SUBSCRIBE", "news"] : ["PSUBSCRIBE", "n*"]))
        }
        #expect(harness.settle())
        let publishers = (6..<9).map { harness.connect(client: $0) }
        let count = ManyCores.count(30, on: cores)
        for number in 0..<count {
            for (index, peer) in publishers.enumerated() {
                peer.send(RequestText.bytes(["PUBLISH", "news", "from\(index):\(number)"]))
            }
            for _ in 0..<harness.world.random.below(30) { harness.step() }
        }
        #expect(harness.settle(turns: 200_000))
        for (index, publisher) in publishers.enumerated() {
            #expect(publisher.lines == Array(repeating: ":\(subscribers.count)", count: count))
            let expected = (0..<count).map { "from\(index):\($0)" }
            for peer in subscribers {
                #expect(peer.lines.filter { $0.hasPrefix("from\(index):") } == expected)
            }
        }
    }

    /// The counter behind `core_messages` and perf/many-cores.
    @Test func aForwardedGetIsTwoMessagesAndALocalOneIsNone() throws {
        let harness = try NodeHarness(seed: 1, cores: 8)
        let peer = harness.connect(core: 3)
        #expect(harness.ask(peer, ["GET", harness.tag(of: 3)]) == "$-1\r\n")
        #expect(harness.sum { $0.base.statistics.counters.messagesSent } == 0)
        #expect(harness.ask(peer, ["GET", harness.tag(of: 5)]) == "$-1\r\n")
        #expect(harness.sum { $0.base.statistics.counters.messagesSent } == 2)
    }
}

extension SimulatedPeer {
    /// The lines that have arrived and not been read.
    var lines: [String] { String(decoding: arrived, as: UTF8.self).split(separator: "\r\n").map(String.init) }
}
