import TestSupport
import Testing
import Wire

@testable import Memcached

private func request(
    _ opcode: UInt8, _ key: String = "", extras: [UInt8] = [], value: String = "", cas: UInt8 = 0
) -> [UInt8] {
    let body = extras + key.utf8 + value.utf8
    let lengths: [UInt8] = [
        0, UInt8(key.utf8.count), UInt8(extras.count), 0, 0, 0, 0, 0, 0, UInt8(body.count),
    ]
    return [0x80, opcode] + lengths + [1, 2, 3, 4, 0, 0, 0, 0, 0, 0, 0, cas] + body
}

@Suite struct BinaryTests {
    private static let ones = [UInt8](repeating: 255, count: 20)
    private static let largest = "18446744073709551615"
    private static let requests: [(input: [UInt8], commands: [String])] = [
        (request(0x00, "a b"), ["MCREAD|a b|gets"]),
        (request(0x0C, "kept"), ["MCREAD|kept|gets"]),
        (request(0x23, "a", extras: [0, 0, 1, 0]), ["MCALTER|a|gats|256"]),
        (request(0x1C, "a", extras: [0, 0, 0, 9]), ["MCALTER|a|mg|B f c T9"]),
        (
            request(0x11, "a", extras: [0, 0, 0, 1, 0, 0, 0, 2], value: "x", cas: 3),
            ["MCSTORE|a|ms|1 B c C3 F1 T2|x"]
        ),
        (request(0x0E, "a", value: "x"), ["MCSTORE|a|ms|1 B c MA|x"]),
        (request(0x04, "a", cas: 3), ["MCALTER|a|md|C3"]),
        (request(0x05, "a", extras: ones), ["MCSTORE|a|ma|v c D\(largest)"]),
        (
            request(0x06, "a", extras: ones.dropLast() + [0]),
            ["MCSTORE|a|ma|v c MD D\(largest) J\(largest) N4294967040"]
        ),
        (request(0x01, "a", extras: Array(ones[..<8]), value: "eleven long"), ["MCALTER|a|delete", "PING"]),
        (request(0x77, "a", value: "flush_all"), ["PING"]),
        (request(0x08), ["FLUSHDB", "MCFLUSH|0"]),
        (request(0x10, "items"), ["MCSTATS|items"]),
        (request(0x21, "PLAIN", value: "\0u\0p\0"), ["AUTH|u|p\0"]),
        (request(0x21, "PLAIN", value: "v\0u\0p"), ["PING"]),
        (request(0x00) + request(0x08), ["QUIT"]),
    ]

    @Test func theCommandsDoNotDependOnHowInputIsCut() {
        let bytes = Self.requests.flatMap(\.input)
        let cuts: [[[UInt8]]] = bytes.indices.map { [Array(bytes[..<$0]), Array(bytes[$0...])] }
        for pieces in cuts + [bytes.map { [$0] }] {
            var session = MemcachedSession()
            let commands = session.commands(pieces)
            #expect(commands == Self.requests.flatMap(\.commands))
        }
    }

    /// Damaged requests, cut at random, and any replies: the commands are the same, and the output is whole responses.
    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func damagedRequestsGiveWholeResponses(seed: UInt64) {
        var dice = Dice(seed: seed)
        let bodies = [
            "", "HD c5\r\n", "VA 1 c2\r\n7\r\n", "VALUE a 1 1 9\r\nx\r\n", "VALUE a 1 9", "NS\r\n",
            "STAT a b\r\nEND\r\n",
        ]
        let replies =
            ["+OK\r\n", "-NOAUTH no\r\n", "-\r\n", "$-1\r\n"]
            + bodies.map { "$\($0.utf8.count)\r\n\($0)\r\n" }
        for _ in 0..<300 {
            var bytes = (0..<6).flatMap { _ in Self.requests[dice.below(Self.requests.count - 1)].input }
            for _ in 0..<dice.below(4) {
                bytes[1 + dice.below(bytes.count - 1)] = UInt8(dice.below(dice.below(256) + 1))
            }
            let size = 1 + dice.below(40)
            var whole = MemcachedSession()
            var cut = MemcachedSession()
            let expected = whole.commands([bytes])
            let commands = cut.commands(
                stride(from: 0, to: bytes.count, by: size).map { Array(bytes[$0...].prefix(size)) })
            #expect(commands == expected)
            var output = ByteBuffer()
            for _ in commands {
                let reply = Array(replies[dice.below(replies.count)].utf8)
                cut.translateReplies(reply.span.raw, into: &output)
            }
            var start = 0
            while start < output.count, output.bytes.byte(at: start) == BinaryHeader.responseMagic {
                start += BinaryHeader(output.bytes.from(start)).end
            }
            let leftovers = [output.count - start, cut.expected.count, cut.keptKeys.count]
            #expect(leftovers == [0, 0, 0])
        }
    }

    @Test func aClusterSumsItsCounters() {
        let node = StatLines(
            "STAT pid 1\r\nSTAT version 1.6\r\nSTAT pointer_size 64\r\nSTAT cmd_get 4\r\nEND\r\n")
        #expect(
            StatLines(summing: [node, node], own: ["pid": "9"]).fields.map(\.value) == [
                "9", "1.6", "64", "8",
            ])
    }
}
