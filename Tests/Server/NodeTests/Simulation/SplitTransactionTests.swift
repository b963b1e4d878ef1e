import Reactor
import Testing

@testable import Node

/// Multi-key commands inside EXEC.
@Suite struct SplitTransactionTests {
    /// The replies to a random transaction.
    private func run(seed: UInt64, cores: Int) throws -> String {
        let node = try NodeHarness(
            seed: seed, cores: cores, bufferSize: 16384, cutsStreams: false)
        var random = SimulatedRandom(seed: seed)
        let client = node.connect(core: Int(seed) % cores)
        client.send(RequestText.bytes(["MULTI"]))
        for number in 0..<400 {
            let keys = (0..<3).map { _ in "key\(random.below(8))" }
            let commands: [[String]] = [
                ["MGET"] + keys, ["EXISTS"] + keys, ["DEL"] + keys, ["INCR", keys[0]], ["GET", keys[0]],
                ["MSET", keys[0], "\(number)", keys[1], "7"],
            ]
            client.send(
                RequestText.bytes(
                    number == 200 ? ["RENAME", keys[0], keys[1]] : commands[random.below(commands.count)]))
        }
        node.settle()
        client.send(RequestText.bytes(["EXEC"]) + RequestText.bytes(["MGET"] + (0..<8).map { "key\($0)" }))
        var turns = 0
        while turns < 20_000, node.step() { turns += 1 }
        #expect(node.leftOvers == [])
        return String(decoding: client.read(), as: UTF8.self)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func theyReplyAsOnOneCore(seed: UInt64) throws {
        #expect(try run(seed: seed, cores: 4) == run(seed: seed, cores: 1))
    }
}
