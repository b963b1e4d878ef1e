import Reactor
import SimulatedIO
import Testing

@testable import Node

/// A pipeline has written `a` on its own core, and its write of `b` is held up on the other. Key `d` lies with `a`, and `c` with `b`.
@Suite struct WaveBlockTests {
    private let node: JournalStreamTests.Publisher

    init() throws {
        node = try JournalStreamTests.Publisher(keepsOrder: true)
        node.harness.enableScripts()
    }

    private func owner(of key: String) -> Int {
        let bytes = Array(key.utf8)
        return node.harness.cores[0].state.base.owner(of: bytes.span.raw).index
    }

    /// Returns the replies that come while the core of `b` stands still.
    @discardableResult
    private func ask(_ peer: SimulatedPeer, _ commands: String) -> String {
        peer.send(commands: commands)
        while node.harness.step(except: owner(of: "b")) {}
        return replies(peer)
    }

    private func replies(_ peer: SimulatedPeer) -> String {
        String(decoding: peer.read(), as: UTF8.self).split(separator: "\r\n").joined(separator: " ")
    }

    private func client() -> SimulatedPeer { node.harness.connect(core: owner(of: "a")) }

    /// The journal once all cores have run, without the writer's SET of `b`, whose place in its block is left open.
    private func finish() -> String {
        node.harness.settle()
        #expect(node.harness.leftOvers == [])
        return node.commands().split(separator: ", ").filter { $0 != "SET b 1" && $0 != "select 0" }
            .joined(separator: ", ")
    }

    @Test(arguments: [
        ("GET a", "$1 1", ""),
        ("INCR a", ":2", ", INCR a"),
        ("MULTI, INCR a, INCR d, EXEC", "*2 :2 :1", ", multi, INCR a, INCR d, exec"),
        ("EVAL return(redis.call('INCR',KEYS[1])) 1 a", ":2", ", INCR a"),
        ("KEYS a", "*1 $1 a", ""),
        ("COPY a c", ":1", ", COPY a c"),
        ("FLUSHALL", "+OK", ", FLUSHALL"),
    ])
    func whatUsesAMarkedKeyFollowsItsBlock(commands: String, reply: String, records: String) {
        let (writer, other) = (client(), client())
        #expect(ask(writer, "SET b 1, SET a 1") == "")
        #expect(!ask(other, commands).hasSuffix(reply) && node.commands() == "")
        #expect(finish() == "multi, SET a 1, exec" + records)
        #expect(replies(writer) == "+OK +OK" && replies(other).hasSuffix(reply))
    }

    @Test func otherKeysAreServedAndRecordedMeanwhile() {
        ask(client(), "SET b 1, SET a 1")
        #expect(ask(client(), "INCR d, GET d") == ":1 $1 1")
        #expect(finish() == "INCR d, multi, SET a 1, exec")
    }

    @Test func aLaterWriteOfTheConnectionFollowsItsBlock() {
        let writer = client()
        ask(writer, "SET b 1, SET a 1")
        #expect(ask(writer, "INCR d") == "" && node.commands() == "")
        #expect(finish() == "multi, SET a 1, exec, INCR d")
    }

    @Test func aWriteWaitsForOneThatHasLeftWithoutABlock() {
        let writer = client()
        ask(writer, "SET b 1")
        #expect(ask(writer, "INCR d") == "" && ask(client(), "GET d") == "$-1")
        #expect(finish() == "INCR d")
    }

    @Test func aBlockedClientIsServedInTheBlockAndAnsweredAfterIt() {
        let (writer, worker) = (client(), client())
        ask(worker, "BLPOP a 0")
        ask(writer, "SET b 1, RPUSH a x, LLEN a")
        #expect(replies(worker) == "")
        #expect(finish() == "multi, RPUSH a x, LPOP a, exec")
        #expect(replies(writer) == "+OK :1 :0" && replies(worker) == "*2 $1 a $1 x")
    }

    @Test(arguments: ["BLMOVE a d LEFT LEFT 0", "BLPOP a d 0"])
    func aRequestThatWasSetAsideWakesAClientWhoseOtherKeyHasALaterMark(waiting: String) {
        let (writer, worker) = (client(), client())
        ask(worker, waiting)
        ask(client(), "SUNIONSTORE c a")
        ask(writer, "GET b, RPUSH a x")
        let other = client()
        ask(other, "GET b, RPUSH d y")
        _ = finish()
        node.harness.wait(millis: 10)
        #expect(replies(writer) == "$-1 :1" && replies(other) == "$-1 :1" && replies(worker) != "")
    }

    @Test func aBlockedClientComesFirstWhileAnotherBlockWaitsForALock() {
        let (writer, worker) = (client(), client())
        ask(worker, "BLPOP a {a}other 0")
        ask(client(), "SUNIONSTORE c d")
        ask(client(), "GET b, SET d 1")
        ask(writer, "GET b, RPUSH a x, LPOP a")
        _ = finish()
        #expect(replies(writer) == "$-1 :1 $-1" && replies(worker) == "*2 $1 a $1 x")
    }

    @Test func aWokenClientDoesNotPassARequestThatIsQueuedForItsDestination() {
        let (writer, worker) = (client(), client())
        ask(worker, "BLMOVE a {a}done LEFT LEFT 0")
        ask(client(), "SUNIONSTORE c d")
        ask(writer, "GET b, DEL d {a}done")
        ask(writer, "RPUSH a x")
        _ = finish()
        #expect(replies(writer) == "$-1 :0 :1" && replies(worker) == "$1 x")
    }

    @Test(arguments: ["BLPOP a {a}other 0", "BLMOVE a {a}other LEFT LEFT 0"])
    func aBlockedClientComesBeforeTheNextRequestThatWasSetAside(waiting: String) {
        let (writer, worker) = (client(), client())
        ask(worker, waiting)
        ask(client(), "SUNIONSTORE c a")
        ask(writer, "GET b, RPUSH a x, LPOP a")
        _ = finish()
        #expect(replies(writer) == "$-1 :1 $-1" && replies(worker).hasSuffix("$1 x"))
    }

    @Test func theEvictionOfAMarkedKeyGoesIntoItsBlock() {
        ask(client(), "SET b 1, SET a 1")
        var tuning = node.harness.cores[0].state.base.tuning
        (tuning.maxMemory, tuning.eviction.policy) = (1, .allKeysRandom)
        node.harness.retune(owner(of: "a"), tuning)
        node.harness.world.advance(byMillis: 5)
        for _ in 0..<20 { node.harness.turn(core: owner(of: "a")) }
        #expect(node.harness.sum { UInt64($0.own.shard.keyCount) } == 0 && node.commands() == "")
        #expect(finish().hasPrefix("multi, SET a 1, DEL a, exec"))
    }
}
