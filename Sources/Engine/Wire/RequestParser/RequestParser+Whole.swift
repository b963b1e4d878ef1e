// The fast path: a request that is all there and written the way clients write it. It decides nothing on its own:
// whatever it does not recognise it leaves to the general path, which starts from the first byte again.

extension RequestParser {
    /// The bytes of an empty argument, `$0\r\n\r\n`.
    @inlinable static var argumentBytesMin: Int { 6 }

    /// The length of the request at the start of `bytes`, its ranges appended; 0 if it is for the general path.
    @inline(__always)
    static func wholeRequest(_ bytes: RawSpan, _ limits: Limits, _ ranges: inout [ArgumentRange]) -> Int {
        let allowed = bytes.extracting(first: limits.wholeBytesMax)
        // Ranges are reserved only for as many arguments as would fit in the bytes there are.
        guard let (count, start) = number(behind: UInt8(ascii: "*"), at: 0, in: allowed), count > 0,
            count &* argumentBytesMin <= allowed.byteCount
        else { return 0 }
        var length = 0
        ranges.append(addingCapacity: count) { added in
            length = arguments(count, from: start, in: allowed) { added.append($1) }
            if length == 0 { added.removeAll() }
        }
        return length
    }

    /// Parses a request as `next` does between two requests, and hands on each argument with its number. Nil if the request is for
    /// `next`, although some arguments may have been handed on.
    /// - Parameter bytes: at most `Limits.wholeBytesMax`.
    @inlinable @inline(__always)
    package static func wholeRequest(_ bytes: RawSpan, countMax: Int, _ take: (Int, ArgumentRange) -> Void)
        -> (length: Int, count: Int)?
    {
        guard let (count, start) = number(behind: UInt8(ascii: "*"), at: 0, in: bytes), count > 0,
            count <= countMax
        else { return nil }
        let length = arguments(count, from: start, in: bytes, take)
        return length > 0 ? (length, count) : nil
    }

    /// Hands on each argument with its number. Returns where the last one ends, or 0.
    @inlinable @inline(__always)
    static func arguments(
        _ count: Int, from start: Int, in bytes: RawSpan, _ take: (Int, ArgumentRange) -> Void
    ) -> Int {
        var position = start
        for index in 0..<count {
            guard let (length, offset) = number(behind: UInt8(ascii: "$"), at: position, in: bytes) else {
                return 0
            }
            take(
                index,
                ArgumentRange(
                    offset: UInt32(truncatingIfNeeded: offset), length: UInt32(truncatingIfNeeded: length)))
            position = offset &+ length &+ 2
        }
        return position <= bytes.byteCount ? position : 0
    }

    /// The number of up to four digits between `mark` and CR, and where its line ends.
    @inlinable @inline(__always)
    static func number(behind mark: UInt8, at position: Int, in bytes: RawSpan) -> (value: Int, end: Int)? {
        guard position <= bytes.byteCount &- argumentBytesMin else { return nil }
        // Safe: no position is negative, and six bytes follow this one.
        let head = unsafe UInt32(
            littleEndian: bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: position, as: UInt32.self))
        let digit = excess(of: head, over: 0x0A0D_3000 | UInt32(mark))
        if digit <= 9 { return (digit, position &+ 4) }
        // More than one digit must not start with a zero, so the least line is that of 10.
        let both = excess(of: head, over: 0x0D30_3100 | UInt32(mark))
        if _fastPath(both & 0xFF <= 8), _fastPath(both >> 8 <= 9) {
            return (10 &+ (both & 0xFF) &* 10 &+ both >> 8, position &+ 5)
        }
        let three = excess(of: head, over: 0x3030_3100 | UInt32(mark))
        guard three & 0xFF <= 8, three >> 8 & 0xFF <= 9, three >> 16 <= 9 else { return nil }
        let value = 100 &+ (three & 0xFF) &* 100 &+ (three >> 8 & 0xFF) &* 10 &+ three >> 16
        // Safe: these are the last two of the six.
        let tail = unsafe UInt16(
            littleEndian: bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: position &+ 4, as: UInt16.self))
        if tail == 0x0A0D { return (value, position &+ 6) }
        let last = Int(tail &- 0x0D30)
        return last <= 9 ? (value &* 10 &+ last, position &+ 7) : nil
    }

    /// By how much each byte of a line exceeds that of the least line of its length: the digits lowest, and the mark highest. So any
    /// other byte that differs makes the number large.
    @inlinable @inline(__always)
    static func excess(of head: UInt32, over least: UInt32) -> Int {
        let difference = head &- least
        return Int(difference >> 8 | difference << 24)
    }
}

extension RequestParser.Limits {
    /// No request of up to so many bytes breaks a limit. Before authentication they are too few for an eleventh argument.
    @inlinable package var wholeBytesMax: Int {
        min(
            maxBulkLength,
            isAuthenticated ? maxRequestLength : min(maxRequestLength, 11 &* RequestParser.argumentBytesMin))
    }
}
