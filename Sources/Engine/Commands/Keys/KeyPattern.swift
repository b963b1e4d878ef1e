import Wire

/// The pattern of KEYS or of a scan. `*` matches every key, the empty one included.
struct KeyPattern: ~Escapable {
    /// The plain bytes that it begins with.
    private let prefix: RawSpan
    /// Nil if a single star follows those, as in most patterns.
    private let glob: Glob?

    /// - Parameter index: of the argument; 0 if there is no pattern.
    @_lifetime(copy arguments)
    init(at index: Int, of arguments: Arguments) {
        let pattern = index == 0 ? arguments[0].extracting(0..<0) : arguments[index]
        var end = 0
        while end < pattern.byteCount, !Self.isSpecial(pattern.byte(at: end)) { end += 1 }
        prefix = pattern.extracting(0..<end)
        glob = index == 0 || pattern.from(end).spells("*") ? nil : Glob(pattern)
    }

    private static func isSpecial(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: "*") || byte == UInt8(ascii: "?") || byte == UInt8(ascii: "[")
            || byte == UInt8(ascii: "\\")
    }

    @inline(__always) func matches(_ key: RawSpan) -> Bool {
        let length = prefix.byteCount
        // Keys tend to differ at the end of the prefix.
        guard
            length == 0 || key.byteCount >= length && key.byte(at: length - 1) == prefix.byte(at: length - 1)
        else { return false }
        return glob?.matches(key) ?? (length == 0 || key.extracting(0..<length).isEqual(to: prefix))
    }
}
