import Hooks
import Reactor
import TestSupport
import Testing

@testable import Node

/// Requests that span receive buffers: their end is copied, what follows is parsed in place, and a large one takes its buffer along.
@Suite struct LargeRequestTests {
    private static let lengths = [1, 200, 5000, 20_000, 32_760, 40_000, 100_000]

    @Test(arguments: 1...6 as ClosedRange<UInt64>, [1, 2, 3])
    func pipelinesMatchAModel(seed: UInt64, cores: Int) throws {
        let harness = try NodeHarness(
            seed: seed, cores: cores, bufferSize: 16 << 10, cutsStreams: seed % 2 == 0)
        let peer = harness.connect(core: 0)
        var model: [String: String] = [:]
        for _ in 0..<3 {
            var (sent, expected) = ([UInt8](), "")
            for number in 0..<20 {
                let key = "key\(harness.world.random.below(4))"
                let length = Self.lengths[harness.world.random.below(Self.lengths.count)]
                let value = "\(number)" + String(repeating: "v", count: length) + "\(number)"
                let old = model[key].map { "$\($0.utf8.count)\r\n\($0)\r\n" } ?? "$-1\r\n"
                let (requests, replies): ([[String]], String) =
                    switch harness.world.random.below(5) {
                    case 0: ([["SET", key, value, "GET", "EX", "1000"]], old)
                    case 1: ([["MULTI"], ["SET", key, value], ["EXEC"]], "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n")
                    case 2: ([["MSET", key, value, "other", "1"]], "+OK\r\n")
                    case 3:
                        (
                            [["MULTI"], ["SELECT", "0"], ["SET", key, value], ["EXEC"]],
                            "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n"
                        )
                    default: ([["SET", key, value], ["STRLEN", key]], "+OK\r\n:\(value.utf8.count)\r\n")
                    }
                sent += requests.flatMap(RequestText.bytes) + Array("PING\r\n".utf8)
                expected += replies + "+PONG\r\n"
                model[key] = value
            }
            peer.send(sent)
            var received: [UInt8] = []
            _ = harness.run {
                received += peer.read()
                return received.count >= expected.utf8.count
            }
            #expect(received.elementsEqual(expected.utf8), "seed \(seed)")
        }
        #expect(harness.settle() && harness.leftOvers == [])
    }

    @Test func requestsThatCannotRunYetStayInTheSocket() throws {
        let harness = try NodeHarness(seed: 1, cores: 2, bufferSize: 16 << 10, cutsStreams: false)
        let peer = harness.connect(core: 0)
        let request = RequestText.bytes(["SET", harness.tag(of: 1), String(repeating: "v", count: 100_000)])
        for _ in 0..<25 { peer.send(request) }
        while harness.step(except: 1) {}
        let waiting = harness.cores[0].state.clients.connections[ConnectionIndex(0)].queryBuffer.count
        #expect(waiting > 0 && waiting < 2 * request.count)
        #expect(harness.ask(peer) == String(repeating: "+OK\r\n", count: 25))
    }

    @Test(arguments: [0, 1], [40_000, 1_200_000]) func aClientThatBlocksAmidLargeRequestsIsSeenToLeave(
        core: Int, length: Int
    ) throws {
        let harness = try NodeHarness(seed: 1, cores: 2, bufferSize: 16 << 10, cutsStreams: false)
        let peer = harness.connect(core: 0)
        let large = RequestText.bytes(["SET", harness.tag(of: 0), String(repeating: "v", count: length)])
        peer.send(large + RequestText.bytes(["BLPOP", harness.tag(of: core) + "queue", "0"]) + large)
        while harness.step(except: 1) {}
        #expect(harness.ask(peer) == "+OK\r\n")
        peer.finish()
        #expect(harness.settle() && peer.isClosed)
    }

    @Test func aLargeRequestTravelsInTheBufferThatCollectedIt() throws {
        let harness = try NodeHarness(seed: 1, cores: 2, bufferSize: 16 << 10, cutsStreams: false)
        let (peer, key) = (harness.connect(core: 0), harness.tag(of: 1))
        #expect(harness.ask(peer, ["SET", key, "small"]) == "+OK\r\n")
        peer.send(RequestText.bytes(["SET", key, String(repeating: "v", count: 100_000)]))
        while harness.step(except: 1) {}
        let whileAway = harness.cores[0].state.clients.bufferPool.bytes
        #expect(harness.ask(peer) == "+OK\r\n")
        let afterwards = harness.cores[0].state.clients.bufferPool.bytes
        #expect(whileAway < 100_000 && afterwards >= 100_000)
    }
}
