import NIOCore
import Testing

@testable import CoronetClient

@Suite struct ReplyParserTests {
    private static func text(_ text: String) -> Reply { .bytes(ByteBuffer(string: text)) }

    private static let samples: [(String, ReplyParser.Frame)] = [
        ("+OK\r\n", .reply(.status("OK"))),
        ("-ERR no\r\n", .reply(.error("ERR no"))),
        ("!6\r\nERR\r\nx\r\n", .reply(.error("ERR\r\nx"))),
        (":-9223372036854775808\r\n", .reply(.integer(.min))),
        ("$4\r\na\r\nb\r\n", .reply(text("a\r\nb"))),
        ("$0\r\n\r\n", .reply(text(""))),
        ("=6\r\ntxt:hi\r\n", .reply(text("hi"))),
        ("_\r\n", .reply(.null)), ("$-1\r\n", .reply(.null)), ("*-1\r\n", .reply(.null)),
        (",-inf\r\n", .reply(.double(-.infinity))),
        ("#t\r\n", .reply(.boolean(true))),
        ("*0\r\n", .reply(.array([]))),
        ("*2\r\n~1\r\n*0\r\n:1\r\n", .reply(.array([.array([.array([])]), .integer(1)]))),
        ("%1\r\n+a\r\n_\r\n", .reply(.map([.status("a"): .null]))),
        ("*1\r\n|1\r\n+ttl\r\n:3\r\n:7\r\n", .reply(.array([.integer(7)]))),
        (">2\r\n$10\r\ninvalidate\r\n_\r\n", .push([text("invalidate"), .null])),
    ]

    private func frames(_ pieces: [ArraySlice<UInt8>], limit: Int = 1 << 20) throws(ClientError)
        -> [ReplyParser.Frame]
    {
        var parser = ReplyParser(replyBytesMax: limit)
        var frames: [ReplyParser.Frame] = []
        for piece in pieces {
            parser.append(ByteBuffer(bytes: piece))
            while let frame = try parser.next() { frames.append(frame) }
        }
        return frames
    }

    @Test func repliesAreTheSameHoweverTheyAreCut() throws {
        let bytes = Array(Self.samples.map(\.0).joined().utf8)
        let expected = Self.samples.map(\.1)
        #expect(try frames(bytes.indices.map { bytes[$0...$0] }) == expected)
        for cut in 0...bytes.count { #expect(try frames([bytes[..<cut], bytes[cut...]]) == expected) }
    }

    @Test(arguments: [
        "\r\n", "?\r\n", "HTTP/1.1 400 Bad Request\r\n", ":\r\n", ":1x\r\n", ":9223372036854775808\r\n",
        "$-2\r\n",
        "$1\r\nab\r\n", "$9223372036854775807\r\n", "%9223372036854775807\r\n", "*-2\r\n", "=2\r\nab\r\n",
        "#x\r\n",
        ",one\r\n", "+a\rb", "*1\r\n>0\r\n", String(repeating: "*1\r\n", count: 65),
    ])
    func malformedBytesAreATypedError(_ text: String) {
        #expect(
            #expect(throws: ClientError.self) { try frames([Array(text.utf8)[...]]) }?.code == .malformedReply
        )
    }

    @Test func sizesAreLimited() throws {
        let line = [UInt8](repeating: UInt8(ascii: "+"), count: 70_000)
        #expect(throws: ClientError.self) { try frames([line[...]]) }
        let small = Array(String(repeating: "$9\r\n123456789\r\n", count: 10).utf8)[...]
        #expect(try frames([small], limit: 100).count == 10)
        #expect(throws: ClientError.self) { try frames([Array("*10\r\n".utf8)[...], small], limit: 100) }
    }

    @Test func damagedBytesNeverTrap() {
        let bytes = Array(Self.samples.map(\.0).joined().utf8)
        var errors = 0
        for index in bytes.indices {
            for replacement in "\r\n-9*$%|>".utf8 {
                var damaged = bytes
                damaged[index] = replacement
                do { _ = try frames([damaged[...]]) } catch {
                    errors += error.code == .malformedReply ? 1 : 0
                }
            }
        }
        #expect(errors > bytes.count)
    }
}
