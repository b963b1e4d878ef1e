import Testing
import Wire

@testable import Proxy

@Suite struct ReplyScannerTests {
    private static let replies = [
        "+OK\r\n", "-\r\n", ":1\r\n", "$-1\r\n", "*-1\r\n", "*0\r\n", "$0\r\n\r\n", "$4\r\n\r\n\r\n\r\n",
        "_\r\n",
        "(no number\r\n", "!3\r\nERR\r\n", "%1\r\n+a\r\n~2\r\n#t\r\n,1.5\r\n", "|1\r\n+a\r\n+b\r\n:7\r\n",
        String(repeating: "*1\r\n", count: 2000) + "=4\r\ntxt:\r\n",
    ]

    /// The length of each reply; nil if the stream is malformed.
    private func lengths(of text: String, piece: Int) -> [Int]? {
        let stream = Array(text.utf8)
        var (scanner, lengths, start, used) = (ReplyScanner(), [Int](), 0, 0)
        while used < stream.count {
            let end = min(stream.count, used + piece)
            switch scanner.scan(stream.span.raw.extracting(used..<end)) {
            case .malformed: return nil
            case .incomplete: used = end
            case .end(let count):
                used += count
                lengths.append(used - start)
                start = used
            }
        }
        return lengths
    }

    @Test(arguments: [1, 2, 3, 7, 100_000]) func repliesEndWhereTheyShouldHoweverTheyAreCut(piece: Int) {
        #expect(lengths(of: Self.replies.joined(), piece: piece) == Self.replies.map(\.utf8.count))
    }

    @Test(arguments: [
        "?\r\n", "$\r\n", "$-2\r\n", "%-1\r\n", "$1\r\nab\r\n", "+a\rb", "*1x\r\n",
        "*99999999999999999999\r\n",
    ])
    func brokenFramingIsMalformed(text: String) { #expect(lengths(of: text, piece: 1) == nil) }
}
