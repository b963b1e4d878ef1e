import NIOCore
import Testing

@testable import CoronetClient

@Suite struct ScriptCallsTests {
    private static let moved = "MOVED 1 host:1"

    /// The number of commands that were sent, and the outcome of these replies.
    private func call(hasMarks: Bool, mayWrap: Bool = true, isBulkError: Bool = false, _ replies: Reply...)
        throws
        -> (commands: Int, outcome: ScriptCalls.Outcome?)
    {
        var request = Command<Int>("evalsha", "digest", 0).request
        request.script?.mayWrap = mayWrap
        let exchange = Exchange(request, deadline: .distantFuture)
        var calls = ScriptCalls()
        calls.hasMarks = hasMarks
        let script = try #require(request.script)
        let bytes = calls.bytes(for: exchange, script: script, mayWrap: true)
        let outcomes = replies.map { calls.take($0, isBulkError: isBulkError, for: exchange) }
        #expect(outcomes.dropLast().allSatisfy { $0 == nil })
        return (bytes.readableBytesView.count { $0 == UInt8(ascii: "*") }, outcomes.last ?? nil)
    }

    @Test func onlyAProvenRefusalIsTheServers() throws {
        let error = Reply.error(Self.moved)
        let (ok, queued, aborted) = (Reply.status("OK"), Reply.status("QUEUED"), Reply.error("EXECABORT"))
        let (refusal, own) = (ScriptCalls.Outcome.reply(error), ScriptCalls.Outcome.scriptError(Self.moved))
        let table: [((commands: Int, outcome: ScriptCalls.Outcome?), Int, ScriptCalls.Outcome)] = [
            (try call(hasMarks: true, error), 1, refusal),
            (try call(hasMarks: true, isBulkError: true, error), 1, own),
            (try call(hasMarks: false, mayWrap: false, error), 1, own),
            (try call(hasMarks: false, ok, error, aborted), 3, refusal),
            (try call(hasMarks: false, ok, queued, error), 3, refusal),
            (try call(hasMarks: false, ok, queued, .array([error])), 3, own),
            (try call(hasMarks: false, ok, queued, .array([.integer(7)])), 3, .reply(.integer(7))),
            (try call(hasMarks: false, .error("NOPERM"), error, aborted), 3, own),
            (try call(hasMarks: false, ok, .error("OOM"), aborted), 3, .sendAgain),
        ]
        for (got, commands, outcome) in table { #expect(got.commands == commands && got.outcome == outcome) }
    }

    @Test(arguments: [
        String(repeating: "*2\r\n:1\r\n", count: 100) + "%1\r\n_\r\n$-1\r\n",
        "*3\r\n:1\r\n|1\r\n+a\r\n$300\r\n" + String(repeating: "\r\n", count: 151) + ":2\r\n:3\r\n",
        "-" + String(repeating: "e", count: 70_000) + "\r\n",
    ])
    func aReplyAboveALimitIsSkipped(reply: String) throws {
        var parser = ReplyParser(replyBytesMax: reply.hasPrefix("*3") ? 200 : 1 << 20)
        var (frames, refusals) = ([ReplyParser.Frame](), 0)
        let bytes = Array((reply + "+next\r\n").utf8)
        for start in stride(from: 0, to: bytes.count, by: 997) {
            parser.append(ByteBuffer(bytes: bytes[start...].prefix(997)))
            while let frame = try parser.next(onRefusal: { _ in refusals += 1 }) { frames.append(frame) }
        }
        #expect(refusals == 1 && frames == [.reply(.null), .reply(.status("next"))])
    }
}
