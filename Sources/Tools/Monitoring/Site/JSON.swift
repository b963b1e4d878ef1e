/// A JSON value, for writing.
indirect enum JSON {
    case null
    case flag(Bool)
    case number(Double)
    case text(String)
    case array([JSON])
    case object([String: JSON])

    static func integer(_ value: some BinaryInteger) -> JSON { .number(Double(value)) }

    static func ranges(_ ranges: [ClosedRange<Int>]) -> JSON {
        .array(ranges.map { .array([.integer($0.lowerBound), .integer($0.upperBound)]) })
    }

    var encoded: String {
        switch self {
        case .null: "null"
        case .flag(let value): String(value)
        case .number(let value): value.isFinite ? Exposition.number(value) : "null"
        case .text(let text): Self.quoted(text)
        case .array(let items): "[\(items.map(\.encoded).joined(separator: ","))]"
        case .object(let pairs):
            "{\(pairs.map { "\(Self.quoted($0.key)):\($0.value.encoded)" }.sorted().joined(separator: ","))}"
        }
    }

    private static func quoted(_ text: String) -> String {
        var quoted = "\""
        for scalar in text.unicodeScalars {
            if scalar.value < 32 || scalar == "\"" || scalar == "\\" || scalar == "<" {
                quoted += "\\u" + String(0x10000 | scalar.value, radix: 16).dropFirst()
            } else {
                quoted.unicodeScalars.append(scalar)
            }
        }
        return quoted + "\""
    }
}
