import BasicContainers
import Reactor
import SimulatedIO
import TestSupport
import Testing
import Wire

@testable import Node

/// A writer pipelines `SET data n`, `SET flag n` on eight cores. A reader of flag, then data, must not find data older.
@Suite struct PipelineOrderTests {
    enum Reading { case waitingForEach, pipelined, mget }
    enum Writing: CaseIterable { case set, mset, transaction, msetThenSet, setThenMSet, transactionThenSet }

    var cores = 8
    var seeds = 0..<4

    /// The core that has the part of this one of eight.
    private func place(_ core: Int) -> Int { core * cores / 8 }

    private func key(_ name: String, on core: Int) -> String {
        let keys = (0...).lazy.map { "\(name)\($0)" }
        return keys.first { key in
            let bytes = Array(key.utf8)
            return Slot.of(key: bytes.span.raw).owner(amongCores: cores) == place(core)
        } ?? name
    }

    /// Reads the two keys over and over.
    private struct Reader {
        let peer: SimulatedPeer
        var values: [Int] = []
        var awaited = 0

        /// Returns whether a read has just found the data older than the flag.
        mutating func advance(_ reading: Reading, flag: String, data: String) -> Bool {
            let arrived = String(decoding: peer.read(), as: UTF8.self).split(separator: "\r\n").compactMap {
                Int($0)
            }
            values += arrived
            awaited -= arrived.count
            guard awaited == 0 else { return false }
            let isStale = values.count == 2 && values[1] < values[0]
            if values.count == 2 { values = [] }
            let requests: [[String]] =
                switch reading {
                case .waitingForEach: [["GET", values.isEmpty ? flag : data]]
                case .pipelined: [["GET", flag], ["GET", data]]
                case .mget: [["MGET", flag, data]]
                }
            peer.send(requests.flatMap(RequestText.bytes))
            awaited = reading == .waitingForEach ? 1 : 2
            return isStale
        }
    }

    func staleReads(_ reading: Reading, _ writing: Writing, tune: (inout CoreTuning) -> Void) throws
        -> Int
    {
        var stale = 0
        for seed in seeds {
            let node = try NodeHarness(seed: UInt64(seed), cores: cores, cutsStreams: false, tune: tune)
            let (data, flag) = (key("data", on: 2 * seed), key("flag", on: 7 - 2 * seed))
            let (other, another) = (key("other", on: 3), key("another", on: 4))
            let (writer, locker) = (
                node.connect(core: place(seed % 2 == 0 ? 7 : 0)), node.connect(core: place(5))
            )
            #expect(node.ask(writer, ["MSET", data, "0", flag, "0"]) == "+OK\r\n")
            var readers = [1, 2, 6].map { Reader(peer: node.connect(core: place($0))) }
            let bystanders = [1, 2, 6].map { node.connect(core: place($0)) }
            for round in 1...12 {
                let (first, second) = (["SET", data, "\(round)"], ["SET", flag, "\(round)"])
                let writes: [[String]] =
                    switch writing {
                    case .set: [first, second]
                    case .mset:
                        [["MSET", data, "\(round)", other, "x"], ["MSET", flag, "\(round)", another, "x"]]
                    case .msetThenSet: [["MSET", data, "\(round)", other, "x"], second]
                    case .setThenMSet: [first, ["MSET", flag, "\(round)", another, "x"]]
                    case .transactionThenSet: [["MULTI"], first, ["SET", other, "x"], ["EXEC"], second]
                    case .transaction: [["MULTI"], first, ["EXEC"], ["MULTI"], second, ["EXEC"]]
                    }
                writer.send(writes.flatMap(RequestText.bytes))
                // A core serves those first whose mail came first, and all of their mail.
                for peer in bystanders { peer.send(RequestText.bytes(["EXISTS", data])) }
                // Locks a key without changing it.
                if round % 4 == 0 { locker.send(RequestText.bytes(["MSETNX", data, "0", other, "x"])) }
                // One of the two owners falls behind for a while.
                let late = round % 2 == 0 ? 7 - 2 * seed : 2 * seed
                for turn in 0..<70 {
                    node.step(except: turn < 30 ? place(late) : nil)
                    for index in readers.indices {
                        if readers[index].advance(reading, flag: flag, data: data) { stale += 1 }
                    }
                }
            }
            #expect(node.settle())
            #expect(node.ask(node.connect(core: 0), ["GET", flag]) == "$2\r\n12\r\n")
            #expect(node.leftOvers == [])
        }
        return stale
    }

    @Test(arguments: Writing.allCases, [false, true])
    func aClientThatWaitsForEachReplySeesWritesInOrder(writing: Writing, isStrict: Bool) throws {
        #expect(try staleReads(.waitingForEach, writing) { $0.hasStrictOrder = isStrict } == 0)
    }

    @Test(arguments: [Reading.pipelined, .mget], Writing.allCases)
    func strictOrderHoldsForEveryReader(reading: Reading, writing: Writing) throws {
        #expect(try staleReads(reading, writing) { $0.hasStrictOrder = true } == 0)
    }

    @Test func theScheduleFindsReorderingWhereNothingPreventsIt() throws {
        #expect(try staleReads(.pipelined, .set) { _ in } > 0)
    }
}
