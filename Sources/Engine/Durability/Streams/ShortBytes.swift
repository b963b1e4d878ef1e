import Wire

/// Builds a key or a small value of a stream's map. Allocates only if that has more than 96 bytes.
package struct ShortBytes: Sendable {
    private var inline = [96 of UInt8](repeating: 0)
    /// All of the bytes, once they do not fit `inline`.
    private var spilled: [UInt8]?
    private(set) var count = 0

    package init() {}

    /// Eight bytes, the highest first.
    package init(_ number: Int64) { append(word: UInt64(bitPattern: number)) }

    @inline(__always) mutating func append(_ byte: UInt8) {
        if count < inline.count { inline[count] = byte } else { spill(byte) }
        count += 1
    }

    /// The highest byte first.
    @inline(__always) mutating func append(word: UInt64) {
        let start = count
        guard start >= 0, start <= inline.count - 8 else {
            for index in 0..<8 { append(UInt8(truncatingIfNeeded: word >> (56 - 8 * index))) }
            return
        }
        for index in 0..<8 { inline[start &+ index] = UInt8(truncatingIfNeeded: word &>> (56 &- 8 &* index)) }
        count = start &+ 8
    }

    /// A name with `00 FF` for each zero byte, and `00 00` at its end.
    @inline(__always) mutating func append(name: RawSpan) {
        let (start, length) = (count, name.byteCount)
        if start >= 0, length <= inline.count - 2 - start {
            var hasZero = false
            for index in 0..<length {
                let byte = name.byte(at: index)
                (inline[start &+ index], hasZero) = (byte, hasZero || byte == 0)
            }
            if !hasZero {
                (inline[start &+ length], inline[start &+ length &+ 1]) = (0, 0)
                return count = start &+ length &+ 2
            }
        }
        append(escaping: name)
    }

    @inline(never) private mutating func append(escaping name: RawSpan) {
        for index in 0..<name.byteCount {
            append(name.byte(at: index))
            if name.byte(at: index) == 0 { append(0xFF) }
        }
        append(0)
        append(0)
    }

    /// Sixteen bytes that sort as the IDs do.
    @inline(__always) mutating func append(_ id: StreamID) {
        append(word: id.millis)
        append(word: id.sequence)
    }

    @inline(never) private mutating func spill(_ byte: UInt8) {
        if spilled == nil { spilled = (0..<count).map { inline[$0] } }
        spilled?.append(byte)
    }

    /// Lends the bytes, and the same with the last one raised by 1.
    @inline(__always) func withBytesAndSuccessor<Result>(_ body: (RawSpan, RawSpan) -> Result) -> Result {
        if let spilled {
            var successor = spilled
            successor[count - 1] += 1
            return body(spilled.span.raw, successor.span.raw)
        }
        let bytes = inline
        var successor = inline
        successor[count - 1] += 1
        return body(bytes.span.raw.extracting(0..<count), successor.span.raw.extracting(0..<count))
    }

    @inline(__always) func withBytes<Result>(_ body: (RawSpan) -> Result) -> Result {
        if let spilled { return body(spilled.span.raw) }
        let bytes = inline
        return body(bytes.span.raw.extracting(0..<count))
    }
}
