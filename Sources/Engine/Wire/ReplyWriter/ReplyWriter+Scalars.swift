// The kinds of value that RESP3 has and RESP2 spells as bulks or integers.

extension ReplyWriter {
    /// A floating-point number in its shortest form; in RESP2 a bulk.
    package mutating func double(_ value: Double) {
        guard buffer.count <= limit else { return exceedLimit() }
        number { FloatText.appendShortest(value, to: &$0) }
    }

    /// A floating-point number whose text of up to 99 bytes `append` writes; in RESP2 a bulk.
    @inline(__always)
    package mutating func number(_ append: (inout ByteBuffer) -> Void) {
        if version == .v2 { return shortBulk(append) }
        guard buffer.count <= limit else { return exceedLimit() }
        buffer.append(UInt8(ascii: ","))
        append(&buffer)
        buffer.append(word: 0x0A0D, length: 2)
    }

    /// A bulk of up to 99 bytes, which `append` writes straight into the reply.
    @inline(__always)
    package mutating func shortBulk(_ append: (inout ByteBuffer) -> Void) {
        let start = buffer.count
        // "$0", CR, LF
        buffer.append(word: 0x0A0D_3024, length: 4)
        append(&buffer)
        endShortBulk(from: start)
    }

    private mutating func endShortBulk(from start: Int) {
        let length = buffer.count - start - 4
        precondition(length < 100, "a short bulk has at most 99 bytes")
        guard start + length <= limit else {
            buffer.truncate(to: start)
            return exceedLimit()
        }
        var bytes = buffer.mutableBytes
        bytes.storeBytes(of: UInt8(0x30 + length % 10), toByteOffset: start + 1, as: UInt8.self)
        if length >= 10 {
            let tens: [1 of UInt8] = [UInt8(0x30 + length / 10)]
            buffer.insert(tens.span.raw, at: start + 1)
        }
        buffer.append(word: 0x0A0D, length: 2)
    }

    /// True or false; in RESP2 1 or 0.
    package mutating func boolean(_ value: Bool) {
        if version == .v2 {
            integer(value ? 1 : 0)
        } else {
            buffer.append(value ? "#t\r\n" : "#f\r\n")
        }
    }

    /// Text to be shown as it is; `format` is three letters, `txt` or `mkd`. In RESP2 a bulk without the format.
    package mutating func verbatim(_ text: String, format: StaticString = "txt") {
        verbatim(text.utf8.span.raw, format: format)
    }

    /// Text to be shown as it is; `format` is three letters, `txt` or `mkd`. In RESP2 a bulk without the format.
    package mutating func verbatim(_ text: RawSpan, format: StaticString = "txt") {
        precondition(format.utf8CodeUnitCount == 3, "a verbatim format has three letters")
        if version == .v2 { return bulk(text) }
        guard buffer.count &+ text.byteCount <= limit else { return exceedLimit() }
        header(UInt8(ascii: "="), text.byteCount + 4)
        buffer.append(format)
        buffer.append(UInt8(ascii: ":"))
        buffer.append(text)
        buffer.append("\r\n")
    }

    /// An integer of any size, as decimal text; in RESP2 a bulk.
    package mutating func bigNumber(_ digits: RawSpan) {
        if version == .v2 { return bulk(digits) }
        guard buffer.count &+ digits.byteCount <= limit else { return exceedLimit() }
        buffer.append(UInt8(ascii: "("))
        buffer.append(digits)
        buffer.append("\r\n")
    }

    /// An integer of any size, as decimal text; in RESP2 a bulk.
    package mutating func bigNumber(_ digits: String) { bigNumber(digits.utf8.span.raw) }
}
