/// Any bytes as a part of an INFO field: as in a URL, so that they cannot end the part or the line.
package enum PercentText {
    package static func encoded(_ bytes: [UInt8]) -> String {
        bytes.map { byte in
            byte > 32 && byte < 127 && !"%,=\\".utf8.contains(byte)
                ? String(UnicodeScalar(byte))
                : "%" + String(0x100 | Int(byte), radix: 16, uppercase: true).dropFirst()
        }.joined()
    }

    package static func decoded(_ text: String) -> [UInt8] {
        var (bytes, rest) = ([UInt8](), Array(text.utf8)[...])
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%"), rest.count >= 2,
                let value = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16)
            else {
                bytes.append(byte)
                continue
            }
            bytes.append(value)
            rest.removeFirst(2)
        }
        return bytes
    }
}
