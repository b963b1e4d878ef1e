import Keyspace
import Synchronization
import Testing

@testable import Node
@testable import Reactor

/// A core with mail for a sleeping one handles it there itself, and wakes that core only for what it cannot do.
@Suite struct BorrowingTests {
    /// Two cores at rest, and a client of each.
    private struct Pair {
        let node: NodeHarness
        let near: SimulatedPeer
        let far: SimulatedPeer
        /// A key of the second core.
        let key: String

        init(tune: (inout CoreTuning) -> Void = { _ in }) throws {
            node = try NodeHarness(seed: 1, cores: 2, cutsStreams: false, tune: tune)
            node.borrows = true
            (near, far, key) = (node.connect(core: 0), node.connect(core: 1), node.tag(of: 1))
            node.settle()
        }

        var wakes: UInt64 { node.sum { $0.statistics.counters.wakesSent } }
        var borrowedTurns: UInt64 { node.sum { $0.statistics.counters.turnsBorrowed } }
    }

    @Test func briefCommandsWakeNobody() throws {
        let pair = try Pair()
        let (own, other, wakes) = (pair.node.tag(of: 0), pair.key, pair.wakes)
        #expect(pair.node.ask(pair.near, ["SET", other, "1"], ["INCR", other]) == "+OK\r\n:2\r\n")
        #expect(pair.node.ask(pair.near, ["MSET", own, "a", other, "b"]) == "+OK\r\n")
        #expect(pair.node.ask(pair.near, ["MGET", own, other]) == "*2\r\n$1\r\na\r\n$1\r\nb\r\n")
        #expect(pair.node.ask(pair.near, ["DEL", own, other]) == ":2\r\n")
        #expect(pair.wakes == wakes && pair.borrowedTurns >= 4)
        #expect(pair.node.leftOvers.isEmpty)
    }

    @Test func aCommandOverSleepingCoresNeedsNoMessage() throws {
        let pair = try Pair()
        let (own, other) = (pair.node.tag(of: 0), pair.key)
        let messages = pair.node.sum { $0.statistics.counters.messagesSent }
        #expect(pair.node.ask(pair.near, ["MSET", other, "1", own, "2", other, "3"]) == "+OK\r\n")
        #expect(
            pair.node.ask(pair.near, ["MGET", other, own, "none", other])
                == "*4\r\n$1\r\n3\r\n$1\r\n2\r\n$-1\r\n$1\r\n3\r\n")
        #expect(
            pair.node.ask(pair.near, ["EXISTS", own, other, other], ["DEL", other, own]) == ":3\r\n:2\r\n")
        #expect(pair.node.sum { $0.statistics.counters.messagesSent } == messages)
    }

    @Test(arguments: [["LRANGE", "key", "0", "-1"], ["KEYS", "*"], ["FLUSHALL"], ["INFO", "cpu"]])
    func otherWorkStaysWithItsCore(_ command: [String]) throws {
        let pair = try Pair()
        let wakes = pair.wakes
        #expect(!pair.node.ask(pair.near, command.map { $0 == "key" ? pair.key : $0 }).isEmpty)
        #expect(pair.wakes > wakes && pair.borrowedTurns == 0)
    }

    @Test func itCanBeSwitchedOff() throws {
        let pair = try Pair { $0.borrowsCores = false }
        #expect(pair.node.ask(pair.near, ["SET", pair.key, "1"]) == "+OK\r\n")
        #expect(pair.borrowedTurns == 0)
    }

    @Test func onlyWithinANUMANode() throws {
        let pair = try Pair()
        pair.node.node.mail.locks[1].place(on: 1)
        #expect(pair.node.ask(pair.near, ["SET", pair.key, "1"]) == "+OK\r\n")
        #expect(pair.borrowedTurns == 0)
    }

    @Test func theSleeperLearnsOfAnEarlierDeadline() throws {
        let pair = try Pair()
        #expect(pair.node.ask(pair.near, ["SET", pair.key, "1", "PX", "20"]) == "+OK\r\n")
        #expect(pair.borrowedTurns > 0)
        // Well before its next round of bookkeeping.
        pair.node.wait(millis: 200)
        #expect(pair.node.cores[1].state.shard.keyCount == 0)
    }

    @Test func theSleepersClientsAreServed() throws {
        let pair = try Pair()
        #expect(pair.node.ask(pair.far, ["BLPOP", pair.key, "0"]).isEmpty)
        let borrowed = pair.borrowedTurns
        #expect(pair.node.ask(pair.near, ["LPUSH", pair.key, "job"]) == ":1\r\n")
        #expect(pair.node.ask(pair.far).hasSuffix("$3\r\njob\r\n"))
        #expect(pair.borrowedTurns > borrowed)
    }

    @Test func theSleepersTrackingClientsAreTold() throws {
        let pair = try Pair()
        _ = pair.node.ask(pair.far, ["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], ["GET", pair.key])
        #expect(pair.node.ask(pair.near, ["SET", pair.key, "1"]) == "+OK\r\n")
        #expect(pair.node.ask(pair.far).contains("invalidate"))
    }

    private final class Tally: Sendable {
        let borrowed = Atomic(0)
        let isDone = Atomic(false)
    }

    /// Borrowers that sometimes hold on long enough for the owner to stop spinning.
    @Test func ownerAndBorrowersExcludeEachOther() throws {
        let (lock, tally) = (CoreLock<Int>(), Tally())
        let borrow: @Sendable () -> Void = {
            while !tally.isDone.load(ordering: .relaxed) {
                let isServed: Void? = lock.borrow { count in
                    let seen = count
                    if seen % 16 == 0 { Semaphore().wait(millisMax: 1) }
                    count = seen + 1
                    tally.borrowed.add(1, ordering: .relaxed)
                }
                if isServed == nil { Semaphore().wait(millisMax: 0) }
            }
        }
        let first = try PinnedThread(name: "borrower", body: borrow)
        let second = try PinnedThread(name: "borrower", body: borrow)
        var (count, own) = (0, 0)
        while tally.borrowed.load(ordering: .relaxed) < 2000 {
            lock.offer(&count) { Semaphore().wait(millisMax: 0) }
            count += 1
            own += 1
        }
        tally.isDone.store(true, ordering: .relaxed)
        first.join()
        second.join()
        lock.deallocate()
        #expect(count == own + tally.borrowed.load(ordering: .relaxed))
    }
}
