import Wire

/// Tells the beginning of a record, which a crash leaves, from other bytes for which the request parser would wait too.
enum TornRecord {
    /// Why `bytes` are no beginning of a record or of an annotation; nil if they are one.
    static func flaw(in bytes: RawSpan) -> String? {
        guard bytes.byteCount > 0, bytes.byte(at: 0) != LogRoom.filler else { return nil }
        var offset = 0
        while offset < bytes.byteCount {
            let isString = offset > 0
            guard bytes.byte(at: offset) == UInt8(ascii: isString ? "$" : "*") else {
                return "a malformed length"
            }
            let digitsEnd = endOfDigits(in: bytes, from: offset + 1)
            guard beginsLineEnd(bytes, at: digitsEnd) else { return "a malformed length" }
            let length = Decimal.parseUnsigned(bytes.extracting(offset + 1..<digitsEnd)) ?? 0
            offset = digitsEnd + 2
            guard isString else { continue }
            offset += Int(min(length, UInt64(bytes.byteCount)))
            guard beginsLineEnd(bytes, at: offset) else {
                return "a string that does not end where its length says"
            }
            offset += 2
        }
        return nil
    }

    /// Whether a record begins here whose first line ends with LF alone.
    static func hasUnixLineEnd(_ bytes: RawSpan) -> Bool {
        guard bytes.byteCount > 0, bytes.byte(at: 0) == UInt8(ascii: "*") else { return false }
        let end = endOfDigits(in: bytes, from: 1)
        return end + 1 < bytes.byteCount && bytes.byte(at: end) == 0x0A
            && bytes.byte(at: end + 1) == UInt8(ascii: "$")
    }

    /// Whether an incomplete record ends with a whole one. Then a wrong length has made it swallow those behind it.
    static func endsWithRecord(_ bytes: RawSpan) -> Bool {
        var start = bytes.byteCount - 1
        while start > 0, bytes.byte(at: start) != UInt8(ascii: "*") || bytes.byte(at: start - 1) != 0x0A {
            start -= 1
        }
        guard start > 0 else { return false }
        var scanner = LogScanner(verifying: false)
        var ranges: [ArgumentRange] = []
        return scanner.next(bytes.from(start), appendingTo: &ranges)
            == .request(length: bytes.byteCount - start)
    }

    private static func endOfDigits(in bytes: RawSpan, from start: Int) -> Int {
        var end = start
        while end < bytes.byteCount, bytes.byte(at: end) &- UInt8(ascii: "0") < 10 { end += 1 }
        return end
    }

    /// CR LF, or as much of it as there are bytes.
    private static func beginsLineEnd(_ bytes: RawSpan, at offset: Int) -> Bool {
        (offset >= bytes.byteCount || bytes.byte(at: offset) == 0x0D)
            && (offset + 1 >= bytes.byteCount || bytes.byte(at: offset + 1) == 0x0A)
    }
}
