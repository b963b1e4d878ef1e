import Wire

enum Score {
    /// An end of a range may also be empty, begin with blanks, or be too large or too small for a double, as for strtod.
    static func parseBound(_ text: RawSpan) -> Double? {
        if let score = parse(text) { return score }
        let bytes = text.cString(atMost: text.byteCount).copied()
        guard !bytes.isEmpty else { return 0 }
        let number = String(decoding: bytes.drop { $0 == 0x20 || 0x09...0x0D ~= $0 }, as: UTF8.self)
        return Double(number).flatMap { $0.isNaN ? nil : $0 }
    }

    /// `FloatText.parse`, without an allocation for plain decimals of up to 15 digits. Those digits and a power of ten are
    /// both exact in a double, so their quotient is rounded correctly.
    static func parse(_ text: RawSpan) -> Double? {
        let start = text.byteCount > 0 && text.byte(at: 0) == UInt8(ascii: "-") ? 1 : 0
        guard 1...16 ~= text.byteCount - start else { return FloatText.parse(text) }
        var (digits, count, scale, hasPoint) = (0, 0, 1, false)
        for index in start..<text.byteCount {
            let digit = text.byte(at: index) &- UInt8(ascii: "0")
            if digit < 10 {
                (digits, count) = (digits * 10 + Int(digit), count + 1)
                if hasPoint { scale *= 10 }
            } else if text.byte(at: index) == UInt8(ascii: "."), !hasPoint {
                hasPoint = true
            } else {
                return FloatText.parse(text)
            }
        }
        guard 1...15 ~= count else { return FloatText.parse(text) }
        return (start == 1 ? -1 : 1) * Double(digits) / Double(scale)
    }
}
