import CLua
import Wire

/// A SHA-1 digest, computed by OpenSSL. It names a script or compares data sets, and protects nothing.
package struct SHA1: Hashable, Sendable {
    private var words: (UInt64, UInt64, UInt64) = (0, 0, 0)

    package init(of message: RawSpan) {
        var words = words
        unsafe message.withUnsafeBytes { unsafe coronet_sha1($0.baseAddress, $0.count, &words) }
        self.words = words
    }

    /// Nil unless the text is 40 hexadecimal digits, in either case.
    package init?(hexadecimal text: RawSpan) {
        guard text.byteCount == 40, let first = Self.word(text, 0..<16),
            let second = Self.word(text, 16..<32),
            let third = Self.word(text, 32..<40)
        else { return nil }
        words = (first, second, third)
    }

    private static func word(_ text: RawSpan, _ digits: Range<Int>) -> UInt64? {
        var word: UInt64 = 0
        for index in digits {
            let byte = text.byte(at: index)
            guard byte &- 0x30 < 10 || (byte | 0x20) &- 0x61 < 6 else { return nil }
            word = word &<< 4 | UInt64(byte & 15 &+ 9 &* (byte &>> 6))
        }
        return (word &<< UInt64(64 - 4 * digits.count)).bigEndian
    }

    /// The 20 bytes of a message's digest.
    package static func digest(_ message: [UInt8]) -> [UInt8] { SHA1(of: message.span.raw).bytes }

    private var bytes: [UInt8] { unsafe withUnsafeBytes(of: words) { unsafe Array($0.prefix(20)) } }

    package var hexadecimal: String { bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined() }

    package static func == (left: SHA1, right: SHA1) -> Bool { left.words == right.words }

    package func hash(into hasher: inout Hasher) { hasher.combine(words.0) }
}
