import Commands
import Hooks
import Keyspace
import Logging
import Scripting
import TestSupport
import Testing
import Wire

private func request(_ words: [String]) -> RequestCopy {
    var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
    for word in words {
        ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.utf8.count)))
        bytes += word.utf8
    }
    return RequestCopy(bytes: bytes, ranges: ranges)
}

@Suite struct FunctionCommandTests {
    private static let code = "#!lua name=mine\nredis.register_function('one', function() return 1 end)"

    private let shared = SharedScripting()
    private let loader = FunctionLoader(memoryLimit: .max, logger: Logger(label: "test"))

    /// The reply to a change, and whether it has been recorded for the journal.
    private func change(_ words: String...) throws -> (reply: String, isRecorded: Bool) {
        let copy = request(["FUNCTION"] + words)
        var shard = makeShard()
        var effects = EffectLog.batch(isOn: true)
        let reply = shared.apply(
            try loader.change(for: copy.arguments, isRepeated: false), of: copy, in: DatabaseIndex(number: 0),
            now: start, shard: &shard, effects: &effects)
        return (String(decoding: reply, as: UTF8.self), effects.count > 0)
    }

    private func ask(_ command: SubcommandID, _ words: String...) throws -> String {
        let copy = request(["", ""] + words)
        var reply = ReplyWriter()
        try shared.perform(command, copy.arguments, now: start, reply: &reply)
        return String(decoding: reply.buffer.bytes.copied(), as: UTF8.self)
    }

    @Test func onlyChangesThatSucceedAreRecorded() throws {
        #expect(try change("LOAD", Self.code) == ("$4\r\nmine\r\n", true))
        #expect(try change("LOAD", Self.code) == ("-ERR Library 'mine' already exists\r\n", false))
        #expect(shared.infoLines["number_of_functions"] == "1")
        #expect(try change("DELETE", "mine") == ("+OK\r\n", true))
        #expect(shared.infoLines["number_of_libraries"] == "0")
    }

    @Test func theListFollowsItsPattern() throws {
        _ = try change("LOAD", Self.code)
        #expect(try ask(.functionList, "LIBRARYNAME", "MI*").hasPrefix("*1\r\n"))
        #expect(try ask(.functionList, "LIBRARYNAME", "other") == "*0\r\n")
    }

    @Test func badOptionsAreRefused() {
        #expect(throws: ScriptError.self) { try change("FLUSH", "later") }
        #expect(throws: ScriptError.self) { try change("RESTORE", "no payload") }
        #expect(throws: ScriptError.self) { try ask(.scriptFlush, "later") }
    }
}
