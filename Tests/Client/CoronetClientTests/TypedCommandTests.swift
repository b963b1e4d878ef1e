import NIOCore
import Testing

@testable import CoronetClient

@Suite struct TypedCommandTests {
    private func words(_ command: Command<some Sendable>) -> String {
        let lines = String(buffer: command.request.bytes).split(separator: "\r\n")
        return stride(from: 2, to: lines.count, by: 2).map { lines[$0] }.joined(separator: " ")
    }

    @Test func theFirstKeyPicksTheSlotWhereverItStands() {
        let requests = [
            Command.bitop(.not, "foo", ["bar"]).request, Command.eval("bar", keys: ["foo"]).request,
            Command.xread(["foo": .end]).request, Command.objectFreq(Array("foo".utf8)).request,
        ]
        #expect(requests.map(\.slot) == [12182, 12182, 12182, 12182])
    }

    @Test func onlyReadsWithoutStateMayGoToAReplica() {
        #expect(Command.hget("k", "f").request.effect == .read)
        #expect(Command.sscan("k", cursor: .start).request.effect == .repeatable)
        #expect(Command.leaseGet("k", lease: .seconds(1)).request.effect == .repeatable)
        #expect(Command.getdel("k").request.effect == .write)
    }

    @Test func onlyACallThatBlocksTakesAConnection() {
        #expect(Command.xread(["k": .end]).request.lane == .shared)
        #expect(Command.leaseGet("k", lease: .seconds(1), waitingFor: .zero).request.lane == .shared)
        #expect(Command.xread(["k": .end], blockingFor: .seconds(9)).request.blockTime == .seconds(9))
    }

    @Test func aShortTimeDoesNotBecomeZero() {
        #expect(words(Command.setex("k", "v", ttl: .milliseconds(1))) == "SETEX k 1 v")
        #expect(words(Command.blpop(["k"], timeout: .nanoseconds(1))) == "BLPOP k 0.001")
    }

    @Test func aTagIsNotTakenForTheOption() {
        #expect(words(Command.tagInvalidate(["a", "soft"])) == "TAG.INVALIDATE soft a")
        #expect(Command.tagInvalidate(["SOFT", "soft"]).request.refusal != nil)
    }

    @Test(arguments: [
        Reply.null, .array([]), .array([.integer(1)]), .array([.null, .array([.null])]), .map([:]),
        .status("x"),
    ])
    func aReplyOfAnotherShapeThrows(_ reply: Reply) {
        let commands = [
            Command.hscan("k", cursor: .start).discardingResponse(),
            Command.xpending("k", "g").discardingResponse(),
            Command.xinfoStream("k").discardingResponse(), Command.lcsMatches("a", "b").discardingResponse(),
            Command.leaseGet("k", lease: .seconds(1)).discardingResponse(),
            Command.ttl("k").discardingResponse(),
        ]
        for command in commands { #expect(throws: ClientError.self) { try command.decode(reply) } }
    }
}
