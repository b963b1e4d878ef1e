import Wire

/// A running sum over the bytes of an increment of the append-only file: the CRC-64 of snapshot files, from a beginning of
/// its own. It finds every change within eight bytes in a row, so each changed byte or word.
///
/// Redis's format has no checksum, but its loader skips lines that begin with `#`. After each batch of records we write
/// one that holds the sum of everything before it in the file, and how many bytes that is: a value may hold a piece of such a
/// file, whose lines are none of this one.
///
///     *3 … SET …  *2 … INCR …  #CHECK:0123456789abcdef0000002a CR LF
package struct LogChecksum: Equatable, Sendable {
    // Not zero, from where bytes of zero would not change it.
    private var sum = CRC64(value: 0x9E37_79B9_7F4A_7C15)
    private var length = 0

    /// The sum of no bytes.
    package init() {}

    /// The sum of a file whose pieces have been summed by themselves.
    init(ofPieces total: (length: Int, sum: UInt64)) {
        sum = CRC64(value: CRC64.combine(sum.value, total.sum, secondLength: total.length))
        length = total.length
    }

    /// Goes on with more bytes; where a sequence is cut makes no difference.
    package mutating func add(_ bytes: RawSpan) {
        sum.add(bytes)
        length += bytes.byteCount
    }

    /// The sum so far.
    package var value: UInt64 { sum.value }
    /// Where a line with it stands: how many bytes it covers, as far as eight digits can say.
    package var place: UInt32 { UInt32(truncatingIfNeeded: length) }
}

/// The end of a record in the file that a core writes in a generation.
package struct LogPlace: Equatable, Sendable {
    /// Which core's file.
    package let core: Int
    /// Bytes of the file up to there.
    package let end: Int

    /// A place in a file.
    package init(core: Int, end: Int) { (self.core, self.end) = (core, end) }
}

/// The lines between the records of an increment: a mark, and numbers in hexadecimal digits.
package enum LogAnnotation {
    /// Behind each batch: the sum of everything before it in the file.
    package static let checkMark: StaticString = "#CHECK:"
    /// Once a second: how many bytes of the file have been synced. What is damaged before is no work of a power cut.
    package static let syncedMark: StaticString = "#SYNCED:"
    /// Before a record that means nothing without one in another core's file of the same generation: the removal of a key that
    /// RENAME has stored there. After a power cut that file may end before it, and then the key stays under its old name.
    package static let afterMark: StaticString = "#AFTER:"
    /// Bytes of a whole line that says so.
    package static let afterLength = 41
    /// Bytes of a whole line with a sum.
    package static let checkLength = 33
    /// Bytes of a whole line that says what is synced.
    package static let syncedLength = 26

    /// Appends the line that holds a sum.
    package static func appendCheck(_ sum: LogChecksum, to buffer: inout ByteBuffer) {
        buffer.append(checkMark)
        append(sum.value, to: &buffer)
        append(UInt64(sum.place), digits: 8, to: &buffer)
        buffer.append("\r\n")
    }

    /// Appends the line that says so.
    package static func appendSynced(_ bytes: Int, to buffer: inout ByteBuffer) {
        append(syncedMark, UInt64(bytes), to: &buffer)
    }

    /// Appends the line that says what the next record presupposes.
    package static func appendAfter(_ place: LogPlace, to buffer: inout ByteBuffer) {
        buffer.append(afterMark)
        append(UInt64(place.core), to: &buffer)
        append(UInt64(place.end), to: &buffer)
        buffer.append("\r\n")
    }

    private static func append(_ mark: StaticString, _ number: UInt64, to buffer: inout ByteBuffer) {
        buffer.append(mark)
        append(number, to: &buffer)
        buffer.append("\r\n")
    }

    private static func append(_ number: UInt64, digits: Int = 16, to buffer: inout ByteBuffer) {
        for shift in stride(from: 4 * UInt64(digits - 1), through: 0, by: -4) {
            let digit = UInt8(truncatingIfNeeded: number >> shift) & 15
            buffer.append(digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") + digit - 10)
        }
    }

    /// The sum that a line of `checkLength` bytes holds, and where it says that it stands; nil if it is another line.
    package static func check(in line: RawSpan) -> (sum: UInt64, place: UInt32)? {
        guard line.byteCount == checkLength, isCheck(line), isEnd(line),
            let sum = number(in: line.extracting(7..<23)), let place = number(in: line.extracting(23..<31))
        else { return nil }
        return (sum, UInt32(place))
    }

    /// How many bytes a line of `syncedLength` bytes says are synced; nil if it is another line.
    package static func synced(in line: RawSpan) -> Int? {
        guard line.byteCount == syncedLength, line.extracting(0..<8).spells("#synced:"), isEnd(line)
        else { return nil }
        return number(in: line.extracting(8..<24)).flatMap { Int(exactly: $0) }
    }

    /// What the next record presupposes, by a line of `afterLength` bytes; nil if it is another line.
    package static func after(in line: RawSpan) -> LogPlace? {
        guard line.byteCount == afterLength, line.extracting(0..<7).spells("#after:"),
            let core = number(in: line.extracting(7..<23)).flatMap({ Int(exactly: $0) }),
            let end = number(in: line.extracting(23..<39)).flatMap({ Int(exactly: $0) })
        else { return nil }
        return LogPlace(core: core, end: end)
    }

    /// Whether a line begins as one with a sum does.
    package static func isCheck(_ line: RawSpan) -> Bool {
        line.byteCount >= 7 && line.extracting(0..<7).spells("#check:")
    }

    private static func isEnd(_ line: RawSpan) -> Bool {
        line.byte(at: line.byteCount - 2) == 0x0D && line.byte(at: line.byteCount - 1) == 0x0A
    }

    /// A number that consists of all these digits.
    private static func number(in digits: RawSpan) -> UInt64? {
        var number: UInt64 = 0
        for index in 0..<digits.byteCount {
            guard let digit = digit(digits.byte(at: index)) else { return nil }
            number = number << 4 | digit
        }
        return number
    }

    private static func digit(_ byte: UInt8) -> UInt64? {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): UInt64(byte - UInt8(ascii: "0"))
        case UInt8(ascii: "a")...UInt8(ascii: "f"): UInt64(byte - UInt8(ascii: "a") + 10)
        default: nil
        }
    }
}
