/// A JSON value, for writing.
package indirect enum JSON: Sendable {
    case null
    case flag(Bool)
    /// A number as it is to be written.
    case numeral(String)
    case text(String)
    case array([JSON])
    /// An object, with its members in this order.
    case members([(String, JSON)])

    package static func integer(_ value: some BinaryInteger) -> JSON { .numeral("\(value)") }

    /// What is no finite number is null.
    package static func number(_ value: Double) -> JSON {
        value.isFinite ? Int64(exactly: value).map(integer) ?? .numeral("\(value)") : .null
    }

    /// With its members in the order of their names.
    package static func object(_ members: [String: JSON]) -> JSON {
        .members(members.sorted { $0.key < $1.key }.map { ($0.key, $0.value) })
    }

    package static func texts(_ texts: [String]) -> JSON { .array(texts.map(JSON.text)) }

    /// On one line.
    package var encoded: String {
        var bytes: [UInt8] = []
        append(to: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    package func append(to bytes: inout [UInt8]) {
        switch self {
        case .null: bytes += "null".utf8
        case .flag(let value): bytes += String(value).utf8
        case .numeral(let digits): bytes += digits.utf8
        case .text(let text): Self.append(quoted: text, to: &bytes)
        case .array(let items):
            bytes.append(UInt8(ascii: "["))
            for (index, item) in items.enumerated() {
                if index > 0 { bytes.append(UInt8(ascii: ",")) }
                item.append(to: &bytes)
            }
            bytes.append(UInt8(ascii: "]"))
        case .members(let members):
            bytes.append(UInt8(ascii: "{"))
            for (index, (name, value)) in members.enumerated() {
                if index > 0 { bytes.append(UInt8(ascii: ",")) }
                Self.append(quoted: name, to: &bytes)
                bytes.append(UInt8(ascii: ":"))
                value.append(to: &bytes)
            }
            bytes.append(UInt8(ascii: "}"))
        }
    }

    /// A byte as `prefix` and two hexadecimal digits.
    package static func appendEscape(_ byte: UInt8, prefix: String, to bytes: inout [UInt8]) {
        bytes += prefix.utf8
        for digit in [byte >> 4, byte & 15] { bytes += String(digit, radix: 16).utf8 }
    }

    private static func append(quoted text: String, to bytes: inout [UInt8]) {
        bytes.append(UInt8(ascii: "\""))
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): bytes += [UInt8(ascii: "\\"), byte]
            case 0..<32, 127: appendEscape(byte, prefix: "\\u00", to: &bytes)
            default: bytes.append(byte)
            }
        }
        bytes.append(UInt8(ascii: "\""))
    }
}
