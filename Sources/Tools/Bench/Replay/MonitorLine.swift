import Wire

/// One line of MONITOR's output. It keeps its memory from line to line.
///
///     1339518083.107412 [0 127.0.0.1:60866] "set" "key" "a\x00\"b\""
struct MonitorLine: ~Copyable {
    enum Sender { case tcp, unixSocket, script }

    private(set) var micros: UInt64 = 0
    private(set) var database = 0
    private(set) var sender = Sender.tcp
    /// A hash of the client's address. All clients of a Unix socket have the same.
    private(set) var client: UInt64 = 0
    /// The command's words, end to end.
    private(set) var bytes = ByteBuffer()
    private(set) var ranges: [ArgumentRange] = []

    /// False if it is no such line. It has no line end.
    mutating func read(_ line: RawSpan) -> Bool {
        var at = line.byteCount > 0 && line.byte(at: 0) == UInt8(ascii: "+") ? 1 : 0
        guard let seconds = Self.number(line, &at, digits: 1...11, before: "."),
            let fraction = Self.number(line, &at, digits: 6...6, before: " "), Self.pass("[", line, &at),
            let number = Self.number(line, &at, digits: 1...9, before: " ")
        else { return false }
        (micros, database, client) = (seconds * 1_000_000 + fraction, Int(number), 0xCBF2_9CE4_8422_2325)
        // An IPv6 address or a path may have a bracket of its own.
        let start = at
        while at + 2 < line.byteCount,
            line.byte(at: at) != UInt8(ascii: "]") || line.byte(at: at + 1) != 0x20
                || line.byte(at: at + 2) != 0x22
        {
            (client, at) = ((client ^ UInt64(line.byte(at: at))) &* 0x100_0000_01B3, at + 1)
        }
        guard at + 2 < line.byteCount else { return false }
        let address = line.extracting(start..<at)
        sender =
            address.spells("lua")
            ? .script : address.extracting(first: 5).spells("unix:") ? .unixSocket : .tcp
        at += 1
        bytes.removeAll(keepingCapacity: bytes.capacity <= 1 << 20)
        ranges.removeAll(keepingCapacity: true)
        while at < line.byteCount {
            let offset = bytes.count
            guard Self.pass(" ", line, &at), Self.pass("\"", line, &at), readWord(line, &at) else {
                return false
            }
            ranges.append(ArgumentRange(offset: UInt32(offset), length: UInt32(bytes.count - offset)))
        }
        return true
    }

    /// Reads up to and past the closing quote.
    private mutating func readWord(_ line: RawSpan, _ at: inout Int) -> Bool {
        while true {
            let end = Self.endOfPlainText(line, from: at)
            guard end < line.byteCount else { return false }
            bytes.append(line.extracting(at..<end))
            at = end + 1
            if line.byte(at: end) == 0x22 { return true }
            guard at < line.byteCount else { return false }
            at += 1
            switch Unicode.Scalar(line.byte(at: at - 1)) {
            case "\\", "\"": bytes.append(line.byte(at: at - 1))
            case "n": bytes.append(0x0A as UInt8)
            case "r": bytes.append(0x0D as UInt8)
            case "t": bytes.append(0x09 as UInt8)
            case "a": bytes.append(0x07 as UInt8)
            case "b": bytes.append(0x08 as UInt8)
            case "x":
                guard at + 2 <= line.byteCount, let high = Self.hexDigit(line.byte(at: at)),
                    let low = Self.hexDigit(line.byte(at: at + 1))
                else { return false }
                bytes.append(high << 4 | low)
                at += 2
            default: return false
            }
        }
    }

    /// Where the next quote or backslash is; `byteCount` if there is none.
    private static func endOfPlainText(_ line: RawSpan, from start: Int) -> Int {
        let ones: UInt64 = 0x0101_0101_0101_0101
        // The lowest bit that is set is in the first zero byte.
        func zeros(in word: UInt64) -> UInt64 { (word &- ones) & ~word & (ones << 7) }
        var at = start
        while at + 8 <= line.byteCount {
            let word = line.word(at: at)
            let found = zeros(in: word ^ (ones &* 0x22)) | zeros(in: word ^ (ones &* 0x5C))
            if found != 0 { return at + found.trailingZeroBitCount / 8 }
            at += 8
        }
        while at < line.byteCount, line.byte(at: at) != 0x22, line.byte(at: at) != 0x5C { at += 1 }
        return at
    }

    private static func hexDigit(_ byte: UInt8) -> UInt8? {
        if byte &- 0x30 <= 9 { return byte - 0x30 }
        return (0x61...0x66).contains(byte | 0x20) ? (byte | 0x20) - 0x57 : nil
    }

    private static func pass(_ mark: Unicode.Scalar, _ line: RawSpan, _ at: inout Int) -> Bool {
        defer { at += 1 }
        return at < line.byteCount && line.byte(at: at) == UInt8(ascii: mark)
    }

    private static func number(
        _ line: RawSpan, _ at: inout Int, digits: ClosedRange<Int>, before mark: Unicode.Scalar
    )
        -> UInt64?
    {
        let start = at
        var value: UInt64 = 0
        while at < line.byteCount, case let digit = line.byte(at: at) &- 0x30, digit <= 9 {
            (value, at) = (value &* 10 &+ UInt64(digit), at + 1)
        }
        return digits.contains(at - start) && pass(mark, line, &at) ? value : nil
    }
}
