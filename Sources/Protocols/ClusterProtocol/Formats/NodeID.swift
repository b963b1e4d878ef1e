import Wire

/// A cluster member's name: 40 lower-case letters and digits. Stored inline, so that reading gossip allocates nothing per member.
package struct NodeID: Hashable, Comparable, Sendable, CustomStringConvertible {
    static let length = 40

    /// The text, with the first character of each eight in the highest bits.
    private let words: (UInt64, UInt64, UInt64, UInt64, UInt64)

    package init?(_ text: String) {
        let bytes = Array(text.utf8)
        guard bytes.count == Self.length else { return nil }
        self.init(in: bytes.span.raw, at: 0)
    }

    /// From the 40 bytes at `offset`.
    init?(in bytes: RawSpan, at offset: Int) {
        self.init(unchecked: bytes, at: offset)
        guard Self.isValid(words.0), Self.isValid(words.1), Self.isValid(words.2), Self.isValid(words.3),
            Self.isValid(words.4)
        else { return nil }
    }

    package init(using random: inout some RandomNumberGenerator) {
        self.init(unchecked: (0..<Self.length).map { _ in String(random.next() & 15, radix: 16) }.joined())
    }

    /// The name under which a core of `member` appears in the core-port view.
    init(core: Int, of member: NodeID) {
        let name = member.description
        let head = Int(name.prefix(4), radix: 16) ?? 0
        let digits = String(0x10000 | (head + core + 1), radix: 16)
        self.init(unchecked: String(digits.suffix(4)) + String(name.dropFirst(4)))
    }

    private init(unchecked text: String) {
        let bytes = Array(text.utf8)
        self.init(unchecked: bytes.span.raw, at: 0)
    }

    private init(unchecked bytes: RawSpan, at offset: Int) {
        words = (
            bytes.word(at: offset).byteSwapped, bytes.word(at: offset + 8).byteSwapped,
            bytes.word(at: offset + 16).byteSwapped, bytes.word(at: offset + 24).byteSwapped,
            bytes.word(at: offset + 32).byteSwapped
        )
    }

    /// Checks eight characters at once: adding 0x80 - c to an ASCII byte sets its high bit if the byte is at least c.
    private static func isValid(_ word: UInt64) -> Bool {
        let (ones, highBits): (UInt64, UInt64) = (0x0101_0101_0101_0101, 0x8080_8080_8080_8080)
        func atLeast(_ byte: UInt64) -> UInt64 { word &+ (0x80 - byte) &* ones }
        let (digits, letters) = (atLeast(0x30) & ~atLeast(0x3A), atLeast(0x61) & ~atLeast(0x7B))
        return (digits | letters) & ~word & highBits == highBits
    }

    func write(into bytes: inout ByteBuffer) {
        bytes.append(word: words.0.byteSwapped, length: 8)
        bytes.append(word: words.1.byteSwapped, length: 8)
        bytes.append(word: words.2.byteSwapped, length: 8)
        bytes.append(word: words.3.byteSwapped, length: 8)
        bytes.append(word: words.4.byteSwapped, length: 8)
    }

    package var description: String {
        var bytes = ByteBuffer(capacity: Self.length)
        write(into: &bytes)
        return bytes.bytes.text
    }

    package func hash(into hasher: inout Hasher) {
        hasher.combine((((words.0 &* 31 &+ words.1) &* 31 &+ words.2) &* 31 &+ words.3) &* 31 &+ words.4)
    }

    package static func == (left: NodeID, right: NodeID) -> Bool {
        left.words.0 == right.words.0 && left.words.1 == right.words.1 && left.words.2 == right.words.2
            && left.words.3 == right.words.3 && left.words.4 == right.words.4
    }

    package static func < (left: NodeID, right: NodeID) -> Bool { left.words < right.words }
}
