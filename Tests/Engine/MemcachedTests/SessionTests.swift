import Testing
import Wire

@testable import Memcached

extension MemcachedSession {
    /// The commands for the input, each as its arguments joined by `|`.
    mutating func commands(_ pieces: [[UInt8]]) -> [String] {
        var buffer = ByteBuffer()
        for piece in pieces {
            translateRequests(piece.span.raw, valueBytesMax: 10, login: .done, into: &buffer)
        }
        let bytes = buffer.bytes.copied()
        var parser = RequestParser()
        var (start, ranges, found) = (0, [ArgumentRange](), [String]())
        while case .request(let length) = parser.next(
            bytes.span.raw.from(start), limits: .default, appendingTo: &ranges)
        {
            let words = ranges.map { bytes.dropFirst(start + Int($0.offset)).prefix(Int($0.length)) }
            found.append(words.map { String(decoding: $0, as: UTF8.self) }.joined(separator: "|"))
            (start, ranges) = (start + length, [])
        }
        #expect(start == bytes.count)
        return found
    }

    fileprivate mutating func text(_ replies: [String]) -> String {
        var buffer = ByteBuffer()
        for reply in replies {
            let bytes = Array(reply.utf8)
            translateReplies(bytes.span.raw, into: &buffer)
        }
        return buffer.bytes.text
    }
}

@Suite struct SessionTests {
    /// `*` stands for a value of 9 bytes that is sent from elsewhere.
    @Test(arguments: [
        (
            "get a b\r\n", "$24\r\nVALUE a 0 9\r\n*\r\n\r\n$24\r\nVALUE b 0 9\r\n*\r\n\r\n",
            "VALUE a 0 9\r\n*\r\nVALUE b 0 9\r\n*\r\nEND\r\n"
        ),
        ("get a b\r\n", "-ERR no\r\n$24\r\nVALUE b 0 9\r\n*\r\n\r\n", "SERVER_ERROR ERR no\r\n"),
        (
            "mg a\r\nmg b v\r\nmn\r\n", "$4\r\nHD\r\n\r\n$17\r\nVA 9\r\n*\r\n\r\n+PONG\r\n",
            "HD\r\nVA 9\r\n*\r\nMN\r\n"
        ),
    ])
    func omittedValuesKeepTheirPlaces(input: String, replies: String, expected: String) {
        var session = MemcachedSession()
        var (frames, values) = ([UInt8](), [OmittedValue]())
        _ = session.commands([Array(input.utf8)])
        for byte in replies.utf8 {
            if byte == UInt8(ascii: "*") {
                values.append(OmittedValue(offset: frames.count, byteCount: 9))
            } else {
                frames.append(byte)
            }
        }
        var buffer = ByteBuffer()
        session.translateReplies(frames.span.raw, omitting: &values, into: &buffer)
        var text = buffer.bytes.copied()
        for offset in values.compactMap(\.offset).reversed() { text.insert(UInt8(ascii: "*"), at: offset) }
        #expect(String(decoding: text, as: UTF8.self) == expected)
    }

    static let requests: [(input: String, commands: [String])] = [
        ("get a  b\r\n", ["MCREAD|a|get|q", "MCREAD|b|get|q"]),
        ("gats 9 a\n", ["MCALTER|a|gats|9"]),
        ("set a 1 2 3\r\n\r\nx\r\n", ["MCSTORE|a|set|1 2 3|\r\nx"]),
        ("mg YSBi b v\r\n", ["MCREAD|a b|mg|b v"]),
        ("mg a T1\r\nmg a N1\r\n", ["MCALTER|a|mg|T1", "MCSTORE|a|mg|N1"]),
        ("set a x 0 9\r\nflush_all\r\n", ["PING"]),
        ("set a 0 0 11\r\nflush_all\r\n\r\n", ["MCALTER|a|delete", "PING"]),
        ("set a 0 0 1\r\nxy\n", ["PING"]),
        ("get a \(String(repeating: "k", count: 251))\r\n", ["PING"]),
        ("flush_all\r\nflush_all 5\r\n", ["FLUSHDB", "MCFLUSH|0", "MCFLUSH|5"]),
        ("POST / HTTP/1.1\r\n\r\nflush_all\r\n", ["QUIT"]),
    ]

    @Test func theCommandsDoNotDependOnHowInputIsCut() {
        let bytes = Self.requests.flatMap { Array($0.input.utf8) }
        let cuts: [[[UInt8]]] = bytes.indices.map { [Array(bytes[..<$0]), Array(bytes[$0...])] }
        for pieces in cuts + [bytes.map { [$0] }] {
            var session = MemcachedSession()
            let commands = session.commands(pieces)
            #expect(commands == Self.requests.flatMap(\.commands))
        }
    }

    @Test func anErrorEndsARetrievalAndNoreplyHidesOne() {
        let replies = ["$1\r\nA\r\n", "-MOVED 1 h:1\r\n", "$1\r\nC\r\n", "-READONLY no\r\n", "$0\r\n\r\n"]
        for pieces in [replies, [replies.joined()]] {
            var session = MemcachedSession()
            _ = session.commands([Array("get a b c\r\ndelete a noreply\r\nget d\r\n".utf8)])
            let text = session.text(pieces)
            #expect(text == "ASERVER_ERROR MOVED 1 h:1\r\nEND\r\n")
        }
    }

    @Test func thirtyDaysIsTheLastRelativeTime() {
        let now: Int64 = 1_800_000_000_000
        let times: [Int64] = [0, -1, 2_592_000, 2_592_001, 1_800_000_001]
        let deadlines: [Int64?] = [nil, now, 1_802_592_000_000, now, 1_800_000_001_000]
        #expect(times.map { MemcachedProtocol.deadline(of: $0, now: now) } == deadlines)
    }
}
