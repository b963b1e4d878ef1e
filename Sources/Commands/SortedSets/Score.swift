import Wire

enum Score {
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
