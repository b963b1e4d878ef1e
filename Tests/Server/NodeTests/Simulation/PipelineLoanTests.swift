import Reactor
import SimulatedIO
import Testing

@testable import Node

/// A pipeline's loan does not make other clients wait for what they would not wait for without it.
@Suite struct PipelineLoanTests {
    private func text(_ peer: SimulatedPeer) -> String { String(decoding: peer.read(), as: UTF8.self) }

    /// The first moves stay on the cores that work, and earn the loan. The last needs the one that stands still.
    @Test(arguments: 0..<8 as Range<UInt64>) func aLoanThatLacksAShardIsGivenUp(seed: UInt64) throws {
        let node = try NodeHarness(seed: seed, cores: 3, bufferSize: 1 << 16, cutsStreams: false)
        let (mover, keys) = (node.connect(core: 0), (0..<3).map { node.tag(of: $0) })
        let readers = (0..<2).map { node.connect(core: $0) }
        node.settle()
        let moves = Array(repeating: "COPY \(keys[0]) \(keys[1])", count: 40) + ["COPY \(keys[0]) \(keys[2])"]
        mover.send(commands: moves.joined(separator: ", "))
        while node.step(except: 2) {}
        try #require(node.cores[0].state.exclusive.stage == .locking)
        for (reader, key) in zip(readers, keys) { reader.send(commands: "GET \(key)other") }
        for _ in 0..<3 {
            node.world.advance(byMillis: 3)
            node.turn(core: 0)
            while node.step(except: 2) {}
        }
        #expect(readers.map(text) == ["$-1\r\n", "$-1\r\n"])
        node.settle()
        #expect(text(mover) == String(repeating: ":0\r\n", count: moves.count))
    }

    @Test(arguments: [(SlowCommands.keyBytesMin, 0), (1, 1)]) func aSlowCommandStaysOffLoansForLargeKeys(
        bytes: Int, onLoan: Int
    ) throws {
        let node = try NodeHarness(seed: 1, cores: 2, bufferSize: 1 << 17, cutsStreams: false)
        let (peer, here, there) = (node.connect(core: 0), node.tag(of: 0), node.tag(of: 1))
        _ = node.ask(peer, ["SET", there, String(repeating: "x", count: bytes)])
        node.beginStep {
            if $0.base.id == .first {
                $0.lending.slowCommands.note(.bitcount, micros: 1000, at: $0.base.instant)
            }
        }
        node.settle()
        func hopsOfCount() -> Int {
            let before = node.sum { $0.base.statistics.counters.hops }
            peer.send(
                commands: String(repeating: "COPY \(here)a \(there)b, ", count: 40) + "BITCOUNT \(there)")
            node.settle()
            #expect(text(peer).hasSuffix(":\(4 * bytes)\r\n"))
            return Int(node.sum { $0.base.statistics.counters.hops } - before)
        }
        #expect(hopsOfCount() == 1 - onLoan)
        node.wait(millis: 101)
        #expect(hopsOfCount() == 0)
    }
}
