/// Which dialect a client asked for with HELLO.
@usableFromInline package enum RESPVersion: UInt8, Sendable {
    /// Strings, errors, integers, bulks, arrays.
    case v2 = 2
    /// All of that plus maps, sets, pushes, doubles, booleans, verbatim strings, big numbers, null.
    case v3 = 3
}

/// The protocol in which a Memcached command may write its reply.
@usableFromInline @frozen
package enum ReplyFraming: UInt8, Sendable {
    /// As a bulk string with the text protocol's response, which the client's core translates.
    case resp
    case memcachedText, memcachedBinary, memcachedBinaryWithKey
}

/// Writes replies, byte for byte as redis-server 7.0 does, in the dialect of `version`.
///
/// Belongs to a connection, or to a core that gathers replies for one. Nothing is checked about how replies
/// nest: after `array(2)` two replies must follow.
@usableFromInline package struct ReplyWriter: ~Copyable {
    /// What has been written.
    @usableFromInline package var buffer: ByteBuffer
    /// Strings, large numbers and `raw` bytes that would grow `buffer` beyond this many bytes are left out, and so are all later
    /// ones. Whoever sets a limit must check `isOverLimit` and discard the incomplete reply.
    @usableFromInline package var limit = Int.max
    /// What a command that cannot answer yet has left in place of a reply. Whoever allows that takes it out after the command.
    @usableFromInline package var deferral: AnyObject?
    /// The dialect to write in.
    @usableFromInline package var version: RESPVersion
    /// An offer to the next command. One that takes it up sets it back to `resp`.
    @usableFromInline package var framing = ReplyFraming.resp

    /// Whether something was left out since `limit` was set.
    @inlinable package var isOverLimit: Bool { limit < 0 }

    /// Marks the reply as too large for `limit`.
    package mutating func exceedLimit() { limit = -1 }

    /// A writer into an empty buffer.
    @usableFromInline package init(version: RESPVersion = .v2) {
        self.init(buffer: ByteBuffer(), version: version)
    }

    /// A writer that goes on behind the bytes of `buffer`.
    package init(buffer: consuming ByteBuffer, version: RESPVersion) {
        self.buffer = buffer
        self.version = version
    }

    // MARK: Simple replies

    /// `+OK`
    @inlinable package mutating func ok() { buffer.append(word: 0x0A0D_4B4F_2B, length: 5) }

    /// `+QUEUED`
    package mutating func queued() { buffer.append("+QUEUED\r\n") }

    /// `+PONG`
    @inlinable package mutating func pong() { buffer.append(word: 0x0A_0D47_4E4F_502B, length: 7) }

    /// No value: `$-1` in RESP2, `_` in RESP3.
    @inlinable package mutating func null() {
        if version == .v2 {
            buffer.append(word: 0x0A0D_312D_24, length: 5)
        } else {
            buffer.append(word: 0x0A0D_5F, length: 3)
        }
    }

    /// No array: `*-1` in RESP2, `_` in RESP3.
    @inlinable package mutating func nullArray() {
        if version == .v2 {
            buffer.append(word: 0x0A0D_312D_2A, length: 5)
        } else {
            buffer.append(word: 0x0A0D_5F, length: 3)
        }
    }

    /// An integer.
    @inlinable package mutating func integer(_ value: Int) { header(UInt8(ascii: ":"), value) }

    /// An integer.
    @inlinable package mutating func integer(_ value: Int64) { header(UInt8(ascii: ":"), Int(value)) }

    /// A status without line breaks, such as `OK`.
    package mutating func simple(_ text: StaticString) {
        buffer.append(UInt8(ascii: "+"))
        buffer.append(text)
        endLine()
    }

    /// A status; a line break in it becomes a space.
    package mutating func status(_ text: String) {
        line(UInt8(ascii: "+"), text.utf8.span.raw)
    }

    // MARK: Errors

    /// An error: the code word and the text, without line breaks, such as `ERR no such key`.
    package mutating func error(_ text: StaticString) {
        buffer.append(UInt8(ascii: "-"))
        buffer.append(text)
        endLine()
    }

    /// An error: the code word and the text. Line breaks at its ends are dropped, others become spaces.
    package mutating func error(_ text: String) {
        error(text.utf8.span.raw)
    }

    /// An error of any bytes. Line breaks at its ends are dropped, others become spaces.
    package mutating func error(_ text: RawSpan) {
        var start = 0
        var end = text.byteCount
        while start < end, breaksLine(text.byte(at: start)) { start += 1 }
        while end > start, breaksLine(text.byte(at: end - 1)) { end -= 1 }
        line(UInt8(ascii: "-"), text.extracting(start..<end))
    }

    /// The answer to a broken request.
    package mutating func error(_ failure: ProtocolError) {
        buffer.append("-ERR ")
        failure.appendText(to: &buffer)
        endLine()
    }

    private mutating func line(_ mark: UInt8, _ text: RawSpan) {
        buffer.reserve(text.byteCount + 3)
        buffer.append(mark)
        for index in 0..<text.byteCount {
            let byte = text.byte(at: index)
            buffer.append(breaksLine(byte) ? UInt8(ascii: " ") : byte)
        }
        endLine()
    }

    private func breaksLine(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: "\r") || byte == UInt8(ascii: "\n")
    }

    private mutating func endLine() { buffer.append(word: 0x0A0D, length: 2) }

    // MARK: Bulks

    /// A string of any bytes: one reservation, one copy.
    package mutating func bulk(_ bytes: RawSpan) {
        let length = bytes.byteCount
        guard buffer.count &+ length <= limit else { return exceedLimit() }
        guard length < 100_000 else { return longBulk(bytes) }
        let (word, size) = headerWord(UInt8(ascii: "$"), UInt64(truncatingIfNeeded: length))
        buffer.append(word: word, length: size, lineBody: bytes)
    }

    @inline(never)
    private mutating func longBulk(_ bytes: RawSpan) {
        longHeader(UInt8(ascii: "$"), bytes.byteCount)
        buffer.append(word: 0, length: 0, lineBody: bytes)
    }

    /// The header and the line end of a string whose bytes the caller puts between them.
    package mutating func bulkFrame(byteCount: Int) {
        header(UInt8(ascii: "$"), byteCount)
        endLine()
    }

    /// A string that is a literal.
    package mutating func bulk(_ text: StaticString) {
        guard buffer.count <= limit else { return exceedLimit() }
        header(UInt8(ascii: "$"), text.utf8CodeUnitCount)
        buffer.append(text)
        endLine()
    }

    /// A string that is text.
    package mutating func bulk(_ text: String) { bulk(text.utf8.span.raw) }

    /// An integer as a string.
    package mutating func bulk(integer value: Int64) {
        guard buffer.count <= limit else { return exceedLimit() }
        header(UInt8(ascii: "$"), Decimal.length(value))
        Decimal.append(value, to: &buffer)
        endLine()
    }

    /// Replies written elsewhere, as they are.
    package mutating func raw(_ bytes: RawSpan) {
        guard buffer.count &+ bytes.byteCount <= limit else { return exceedLimit() }
        buffer.append(bytes)
    }

    // MARK: Headers

    /// Writes a mark, an integer and a line end.
    @inlinable mutating func header(_ mark: UInt8, _ value: Int) {
        if value >= 0, value < 100_000 {
            let (word, size) = headerWord(mark, UInt64(truncatingIfNeeded: value))
            buffer.append(word: word, length: size)
        } else {
            longHeader(mark, value)
        }
    }

    /// A mark, up to five digits and CR LF: eight bytes at most, so that the whole line is one store.
    @inlinable @inline(__always)
    func headerWord(_ mark: UInt8, _ value: UInt64) -> (word: UInt64, size: Int) {
        if value < 10 { return (UInt64(mark) | 0x0A0D_3000 | value << 8, 4) }
        if value < 100 { return (UInt64(mark) | 0x0A_0D00_0000 | Decimal.shortText(value).word << 8, 5) }
        let (digits, count) = Decimal.shortText(value)
        let end = UInt64(truncatingIfNeeded: 8 &* (count &+ 1))
        return (UInt64(mark) | digits << 8 | 0x0A0D &<< end, count &+ 3)
    }

    @usableFromInline @inline(never)
    mutating func longHeader(_ mark: UInt8, _ value: Int) {
        guard buffer.count <= limit else { return exceedLimit() }
        buffer.append(mark)
        Decimal.append(Int64(value), to: &buffer)
        endLine()
    }
}
