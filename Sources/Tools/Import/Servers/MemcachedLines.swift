/// Takes the keys out of the reply to `lru_crawler metadump`, which may arrive in any pieces.
struct ListingParser {
    /// The start of a line whose end has not arrived.
    private var rest: [UInt8] = []

    mutating func keys(in bytes: [UInt8]) -> [[UInt8]] {
        var lines = (rest + bytes).split(separator: 10, omittingEmptySubsequences: false)
        rest = Array(lines.removeLast())
        return lines.filter { $0.starts(with: "key=".utf8) }.map {
            Self.percentDecoded($0.dropFirst(4).prefix { $0 != UInt8(ascii: " ") })
        }
    }

    private static func percentDecoded(_ text: some Collection<UInt8>) -> [UInt8] {
        var (rest, bytes) = (text[...], [UInt8]())
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%"),
                let escaped = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16)
            else {
                bytes.append(byte)
                continue
            }
            bytes.append(escaped)
            rest = rest.dropFirst(2)
        }
        return bytes
    }
}

/// The line before the value in the reply to `mg key v f t c`.
struct ItemHeader {
    let length: Int
    let flags: String
    /// -1 for none.
    let ttlSeconds: Int
    /// The item's version, if this read has won the token to refresh it.
    let wonVersion: Substring?
    /// The item is stale or expires now, or it only stands for a value that somebody is loading.
    let isInvalid: Bool

    init?(_ line: String) {
        let words = line.split(separator: " ")
        func value(of flag: Character) -> Substring? { words.first { $0.first == flag }?.dropFirst() }
        guard words.count >= 4, words[0] == "VA", let length = UInt32(words[1]), let flags = value(of: "f"),
            let ttl = value(of: "t").flatMap({ Int($0) }), ttl <= .max / 2
        else { return nil }
        (self.length, self.flags, ttlSeconds) = (Int(length), String(flags), ttl)
        wonVersion = words.contains("W") ? value(of: "c") : nil
        isInvalid = words.contains("X") || length == 0 && words.contains("Z") || ttl == 0
    }
}
