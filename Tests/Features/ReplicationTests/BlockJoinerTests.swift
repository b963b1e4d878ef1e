import Hooks
import Testing
import Wire

@testable import Replication

struct BlockJoinerTests {
    /// `[` and `]` stand for MULTI and EXEC.
    private func joined(_ stream: [String]) -> [String] {
        var joiner = BlockJoiner()
        for (place, line) in stream.enumerated() {
            var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
            for word in (["[": "MULTI", "]": "exec"][line] ?? line).split(separator: " ") {
                ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.utf8.count)))
                bytes += word.utf8
            }
            let copy = RequestCopy(bytes: bytes, ranges: ranges)
            joiner.note(copy.arguments, at: place..<place + 1)
        }
        // As if a PING had been skipped in the middle.
        let middle = stream.count / 2
        return joiner.remaining(of: [0..<middle, middle..<stream.count]).joined().map { stream[$0] }
    }

    @Test(arguments: [
        ("", ""),
        ("SET a 1;DEL a", "SET a 1;DEL a"),
        ("[;SET a 1;];[;DEL a b;]", "[;SET a 1;DEL a b;]"),
        ("[;];[;];[;]", "[;]"),
        (
            "INCR a;[;RENAME a b;];SELECT 1;PUBLISH c m;[;INCR a;];INCR b",
            "INCR a;[;RENAME a b;SELECT 1;PUBLISH c m;INCR a;];INCR b"
        ),
        ("[;INCR a;];FLUSHALL;[;INCR b;];[;INCR c;]", "[;INCR a;];FLUSHALL;[;INCR b;INCR c;]"),
        ("[;INCR a;];[;SWAPDB 0 1;];[;INCR b;]", "[;INCR a;];[;SWAPDB 0 1;];[;INCR b;]"),
        ("[;INCR a;];FUNCTION FLUSH;[;INCR b;]", "[;INCR a;];FUNCTION FLUSH;[;INCR b;]"),
        ("[;INCR a;];SORT a BY w* STORE b;[;INCR b;]", "[;INCR a;];SORT a BY w* STORE b;[;INCR b;]"),
        // The first block began in an earlier call, and the last has not ended.
        ("FLUSHALL;];[;INCR a;];[;INCR b;];[;INCR c", "FLUSHALL;];[;INCR a;INCR b;];[;INCR c"),
    ])
    func joins(stream: String, expected: String) {
        #expect(joined(stream.split(separator: ";").map(String.init)).joined(separator: ";") == expected)
    }

    @Test(arguments: [(1, BlockJoiner.commandsMax), (BlockJoiner.bytesMax / 4, 3), (BlockJoiner.bytesMax, 1)])
    func aTransactionStaysShort(valueBytes: Int, commandsMax: Int) {
        let block = ["[", "SET k " + String(repeating: "v", count: valueBytes), "]"]
        let result = joined(Array(repeatElement(block, count: 2 * commandsMax + 1).joined()))
        #expect(result.split(separator: "]").map { $0.count - 1 } == [commandsMax, commandsMax, 1])
    }
}
