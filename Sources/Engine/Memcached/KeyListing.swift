import Wire

/// How far `lru_crawler metadump` or `stats cachedump` has come on one node.
///
/// A session turns them into `MCSTATS format limit`. That is answered by any number of pages and then by `end`, so a listing of any length
/// takes the memory of a page. The proxy fetches its pages by `MCSTATS format limit cursor`, whose reply begins with a line for the next cursor.
package struct KeyListing: Sendable {
    package enum Format: String, Sendable { case metadump, cachedump }

    package static let end = "END\r\n"

    package let format: Format
    /// `Int.max` throughout if there is no limit.
    package private(set) var keysLeft: Int
    /// 0 before the first page and after the last.
    package private(set) var cursor: UInt64 = 0

    /// A limit of 0 stands for all keys.
    package init?(_ arguments: Arguments) {
        guard (3...4).contains(arguments.count), let format = Format(rawValue: arguments[1].text),
            let limit = Int(arguments[2].text), limit >= 0,
            let cursor = arguments.count == 4 ? UInt64(arguments[3].text) : 0
        else { return nil }
        (self.format, keysLeft, self.cursor) = (format, limit == 0 ? .max : limit, cursor)
    }

    package var pageRequest: [String] { ["MCSTATS", format.rawValue, "\(keysLeft)", "\(cursor)"] }

    package mutating func advance(over lines: [UInt8], to next: UInt64) {
        cursor = next
        if keysLeft != .max { keysLeft -= lines.count { $0 == UInt8(ascii: "\n") } }
    }

    /// Takes the reply to `pageRequest`, and returns its lines. Nil if it is no page.
    package mutating func take(page: [UInt8]) -> [UInt8]? {
        guard let end = page.firstIndex(of: UInt8(ascii: "\n")),
            let next = UInt64(String(decoding: page[..<end], as: UTF8.self))
        else { return nil }
        let lines = Array(page[(end + 1)...])
        advance(over: lines, to: next)
        return lines
    }

    /// Whether a reply is a page, which more replies follow.
    static func isPage(_ body: RawSpan) -> Bool { body.isEmpty || body.byteCount > "ERROR\r\n".utf8.count }
}
