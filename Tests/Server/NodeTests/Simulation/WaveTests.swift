import Reactor
import SimulatedIO
import Testing

@testable import Node

/// Commands and transactions that several clients send in one turn share a wave, and each client sees only its own.
@Suite struct WaveTests {
    private let harness: NodeHarness
    private let clients: [SimulatedPeer]

    init() throws {
        let harness = try NodeHarness(seed: 1, cores: 2, bufferSize: 4096, cutsStreams: false)
        (self.harness, clients) = (harness, (0..<4).map { _ in harness.connect(core: 0) })
        for client in clients { _ = harness.ask(client, ["HELLO", "3"]) }
    }

    private func keys(_ name: Int) -> [String] { (0..<2).map { harness.tag(of: $0) + "\(name)" } }

    /// Sends one request from each client before any core runs. Returns the replies, and the number of messages between cores.
    private func askAtOnce(_ request: (Int) -> [String]) -> (replies: [String], messages: UInt64) {
        let before = harness.sum { $0.base.statistics.counters.messagesSent }
        for (number, client) in clients.enumerated() { client.send(RequestText.bytes(request(number))) }
        harness.wait(millis: 10)
        return (
            clients.map { harness.ask($0) }, harness.sum { $0.base.statistics.counters.messagesSent } - before
        )
    }

    @Test func theyCostTheMessagesOfOne() {
        let alone = askAtOnce { $0 == 0 ? ["MSET"] + keys(0).flatMap { [$0, "v"] } : ["PING"] }
        let all = askAtOnce { number in ["MSET"] + keys(number).flatMap { [$0, "\(number)"] } }
        #expect(all.replies == Array(repeating: "+OK\r\n", count: 4))
        #expect(alone.messages > 0 && all.messages == alone.messages)
        #expect(harness.ask(clients[0], ["MGET"] + keys(3)) == "*2\r\n$1\r\n3\r\n$1\r\n3\r\n")
        #expect(harness.leftOvers == [] && harness.node.multiWrites.areDone)
    }

    @Test func eachClientGetsItsOwnCount() {
        _ = harness.ask(
            clients[0], ["MSET", keys(1)[0], "v", keys(2)[0], "v", keys(2)[1], "v", keys(3)[1], "v"])
        #expect(askAtOnce { ["DEL"] + keys($0) }.replies == [":0\r\n", ":1\r\n", ":2\r\n", ":1\r\n"])
        _ = harness.ask(clients[0], ["MSET"] + keys(0).flatMap { [$0, "v"] })
        #expect(
            askAtOnce { _ in ["DEL"] + keys(0) }.replies.sorted() == [":0\r\n", ":0\r\n", ":0\r\n", ":2\r\n"])
    }

    @Test func transactionsShareAWaveWithCommands() {
        let before = harness.sum { $0.base.statistics.counters.messagesSent }
        for (number, client) in clients.enumerated() {
            let (own, next) = (keys(number), keys(number + 4))
            let requests = [
                ["MULTI"], ["MSET", own[0], "1", own[1], "2"], ["INCR", own[1]], ["MGET"] + own, ["EXEC"],
                ["UNLINK", own[0], next[1]], ["GET", own[0]],
            ]
            client.send(requests.flatMap(RequestText.bytes))
        }
        harness.wait(millis: 10)
        let replies = [
            "+OK", "+QUEUED", "+QUEUED", "+QUEUED", "*3", "+OK", ":3", "*2", "$1", "1", "$1", "3", ":1", "_",
        ]
        #expect(clients.allSatisfy { $0.lines == replies })
        #expect(harness.sum { $0.base.statistics.counters.messagesSent } - before == 2)
        #expect(harness.leftOvers == [] && harness.node.multiWrites.areDone)
    }

    @Test func aSlowCoreDelaysOnlyThoseWhoHaveAskedIt() throws {
        let harness = try NodeHarness(seed: 1, cores: 3, bufferSize: 4096, cutsStreams: false)
        let (slow, quick) = (harness.connect(core: 0), harness.connect(core: 0))
        harness.settle()
        let keys = (0..<3).map { harness.tag(of: $0) }
        slow.send(RequestText.bytes(["MGET"] + keys))
        quick.send(
            [["MSET", keys[0], "1", keys[1], "2"], ["EXISTS"] + keys.prefix(2)].flatMap(RequestText.bytes))
        for _ in 0..<20 { harness.step(except: 2) }
        #expect(quick.lines == ["+OK", ":2"] && slow.read() == [])
        #expect(harness.ask(slow).hasPrefix("*3\r\n") && harness.leftOvers == [])
    }

    /// Only that share waits, and with it what follows on its keys.
    @Test func aShareWaitsForAKeyThatAStepHolds() throws {
        let harness = try NodeHarness(seed: 1, cores: 3, bufferSize: 4096, cutsStreams: false)
        let (locker, writer, reader) = (
            harness.connect(core: 0), harness.connect(core: 0), harness.connect(core: 1)
        )
        harness.settle()
        let (free, held, late) = (harness.tag(of: 0), harness.tag(of: 1), harness.tag(of: 2))
        locker.send(RequestText.bytes(["MSETNX", held, "step", late, "step", free + "other", "step"]))
        for _ in 0..<20 { harness.step(except: 2) }
        writer.send(RequestText.bytes(["MSET", free, "wave", held, "wave"]))
        for _ in 0..<20 { harness.step(except: 2) }
        reader.send(RequestText.bytes(["MGET", free, held]))
        for _ in 0..<20 { harness.step(except: 2) }
        #expect(writer.read() == [] && reader.read() == [])
        #expect(harness.ask(reader) == "*2\r\n$4\r\nwave\r\n$4\r\nwave\r\n")
        #expect(locker.lines == [":1"] && writer.lines == ["+OK"] && harness.leftOvers == [])
    }

    /// As in Redis, the element is gone before the next transaction looks.
    @Test func aBlockedClientIsServedBetweenTwoTransactions() {
        let (queue, other) = (keys(0)[1], keys(0)[0])
        #expect(harness.ask(clients[1], ["BLPOP", queue, "0"]) == "")
        let requests = [
            ["MULTI"], ["SET", other, "v"], ["RPUSH", queue, "job"], ["EXEC"],
            ["MULTI"], ["SET", other, "v"], ["LLEN", queue], ["EXEC"],
        ]
        clients[0].send(requests.flatMap(RequestText.bytes))
        harness.settle()
        #expect(clients[0].lines.last == ":0" && clients[1].lines.last == "job")
    }

    @Test(arguments: 0..<4)
    func aClientWithNoLoopHearsOfTheOthersWritesOnly(tracker: Int) {
        _ = harness.ask(clients[tracker], ["CLIENT", "TRACKING", "ON", "BCAST", "NOLOOP"])
        let heard = askAtOnce { ["MSET"] + keys($0).flatMap { [$0, "v"] } }.replies[tracker]
        for number in 0..<4 {
            #expect(
                keys(number).allSatisfy { heard.contains($0) == (number != tracker) }, "\(number): \(heard)")
        }
    }
}
