/// A number with exactly `digits` behind the point.
func fixed(_ value: Double, digits: Int) -> String {
    guard value.isFinite, abs(value) < 1e15 else { return "\(value)" }
    var scale = 1.0
    for _ in 0..<digits { scale *= 10 }
    let whole = UInt64((abs(value) * scale).rounded())
    let (integer, fraction) = whole.quotientAndRemainder(dividingBy: UInt64(scale))
    let sign = value < 0 && whole > 0 ? "-" : ""
    guard digits > 0 else { return "\(sign)\(integer)" }
    let text = "\(fraction)"
    return "\(sign)\(integer)." + String(repeating: "0", count: digits - text.count) + text
}

/// A number with its thousands apart: `1,234,567`.
func grouped(_ value: some BinaryInteger) -> String {
    var text = ""
    let digits = String(value.magnitude)
    for (index, digit) in digits.enumerated() {
        if index > 0, (digits.count - index) % 3 == 0 { text += "," }
        text.append(digit)
    }
    return value < 0 ? "-" + text : text
}

/// A share from 0 to 1: `2.5 %`.
func percent(_ share: Double) -> String { "\(fixed(100 * share, digits: 1)) %" }
