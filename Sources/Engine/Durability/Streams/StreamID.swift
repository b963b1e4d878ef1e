import Wire

/// The ID of a stream entry: `milliseconds-sequence`.
package struct StreamID: Comparable, Hashable, Sendable, CustomStringConvertible {
    package var millis: UInt64
    package var sequence: UInt64

    package static let zero = StreamID(0, 0)
    package static let max = StreamID(.max, .max)

    package init(_ millis: UInt64, _ sequence: UInt64) {
        self.millis = millis
        self.sequence = sequence
    }

    /// From the 16 bytes at an offset.
    package init(_ bytes: RawSpan, at offset: Int) {
        self.init(bytes.bigEndian(at: offset), bytes.bigEndian(at: offset + 8))
    }

    /// Sixteen bytes that sort as the IDs do.
    package var bytes: [UInt8] { millis.bigEndianBytes + sequence.bigEndianBytes }

    package var description: String { "\(millis)-\(sequence)" }

    package var next: StreamID? {
        if sequence < .max { return StreamID(millis, sequence + 1) }
        return millis < .max ? StreamID(millis + 1, 0) : nil
    }

    package var previous: StreamID? {
        if sequence > 0 { return StreamID(millis, sequence - 1) }
        return millis > 0 ? StreamID(millis - 1, .max) : nil
    }

    package static func < (left: StreamID, right: StreamID) -> Bool {
        (left.millis, left.sequence) < (right.millis, right.sequence)
    }
}

extension UInt64 {
    var bigEndianBytes: [UInt8] {
        (0..<8).map { (index: Int) in UInt8(truncatingIfNeeded: self >> UInt64(56 - 8 * index)) }
    }
}

extension RawSpan {
    func bigEndian(at offset: Int) -> UInt64 { word(at: offset).byteSwapped }
}
