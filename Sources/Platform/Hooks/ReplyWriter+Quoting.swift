import Wire

extension ReplyWriter {
    /// An error that repeats a word of the client's, up to its first zero byte.
    package mutating func error(_ before: StaticString, quoting word: RawSpan, _ after: StaticString) {
        var text = ByteBuffer()
        text.append(before)
        var end = 0
        while end < word.byteCount, word.byte(at: end) != 0 { end += 1 }
        text.append(word.extracting(0..<end))
        text.append(after)
        error(text.bytes)
    }

    /// The answer to options that make no sense.
    package mutating func syntaxError() { error("ERR syntax error") }
}
