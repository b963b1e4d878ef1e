/// One token of Lua 5.1. Of source text that does not compile, the tokens mean nothing.
enum LuaToken: Equatable {
    /// An identifier or a keyword.
    case name(String)
    /// Its contents; nil if it has escapes or long brackets.
    case string(String?)
    case number
    case symbol(String)

    /// Longer sources are not analysed.
    static var sourceBytesMax: Int { 256 << 10 }

    static func isNameByte(_ byte: UInt8) -> Bool {
        (byte | 0x20) &- 0x61 < 26 || byte &- 0x30 < 10 || byte == UInt8(ascii: "_")
    }

    /// Nil if the source is too long.
    static func all(in source: Source) -> [LuaToken]? {
        guard source.text.count <= sourceBytesMax else { return nil }
        var reader = Reader(text: source.text, place: source.start)
        var tokens: [LuaToken] = []
        while reader.place < source.text.count {
            if let token = reader.next() { tokens.append(token) }
        }
        return tokens
    }

    private struct Reader {
        let text: [UInt8]
        var place: Int

        private func peek(_ ahead: Int = 0) -> UInt8 { place + ahead < text.count ? text[place + ahead] : 0 }
        private func sees(_ word: String) -> Bool { text[min(place, text.count)...].starts(with: word.utf8) }

        private mutating func take(while belongs: (UInt8) -> Bool) -> String {
            let start = place
            while place < text.count, belongs(text[place]) { place += 1 }
            return String(decoding: text[start..<place], as: UTF8.self)
        }

        /// Nil for a space or a comment.
        mutating func next() -> LuaToken? {
            let byte = peek()
            if byte <= 32 {
                place += 1
                return nil
            }
            if byte &- 0x30 < 10 {
                _ = take { isNameByte($0) || $0 == UInt8(ascii: ".") }
                return .number
            }
            if isNameByte(byte) { return .name(take(while: isNameByte)) }
            if sees("--") {
                place += 2
                if !skipLongBrackets() { _ = take { $0 != 10 && $0 != 13 } }
                return nil
            }
            if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "'") { return quoted(by: byte) }
            if skipLongBrackets() { return .string(nil) }
            let symbol = ["...", "..", "==", "~=", "<=", ">="].first(where: sees)
            place += symbol?.utf8.count ?? 1
            return .symbol(symbol ?? String(UnicodeScalar(byte)))
        }

        private mutating func quoted(by quote: UInt8) -> LuaToken {
            place += 1
            var isEscaped = false
            let contents = take { byte in
                defer { isEscaped = !isEscaped && byte == UInt8(ascii: "\\") }
                return isEscaped || byte != quote
            }
            place += 1
            return .string(contents.utf8.contains(UInt8(ascii: "\\")) ? nil : contents)
        }

        private mutating func skipLongBrackets() -> Bool {
            guard peek() == UInt8(ascii: "[") else { return false }
            var level = 0
            while peek(1 + level) == UInt8(ascii: "=") { level += 1 }
            guard peek(1 + level) == UInt8(ascii: "[") else { return false }
            let end = "]" + String(repeating: "=", count: level) + "]"
            place += level + 2
            while place < text.count, !sees(end) { place += 1 }
            place += level + 2
            return true
        }
    }
}
