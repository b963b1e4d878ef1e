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

    /// Sixteen bytes that sort as the IDs do.
    mutating func append(_ id: StreamID) {
        append(word: id.millis)
        append(word: id.sequence)
    }

    @inline(never) private mutating func spill(_ byte: UInt8) {
        if spilled == nil { spilled = (0..<count).map { inline[$0] } }
        spilled?.append(byte)
    }

    mutating func incrementLast() {
        if count <= inline.count { inline[count - 1] += 1 } else { spilled?[count - 1] += 1 }
    }

    @inline(__always) func withBytes<Result>(_ body: (RawSpan) -> Result) -> Result {
        if let spilled { return body(spilled.span.raw) }
        let bytes = inline
        return body(bytes.span.raw.extracting(0..<count))
    }
}
