import Wire

/// How a whole stream lies in one ordered map. Commands and the RDB codec both read it through these keys.
///
///     key                          value
///     0                            StreamHeader
///     1 id                         StreamFields
///     2 group                      StreamGroup
///     3 group id                   PendingEntry
///     4 group consumer             when the consumer was last seen
///     5 group consumer id          nothing: the consumer's index of its pending entries
///
/// A name ends with `00 00` and has `00 FF` for each zero byte, so names keep their order and none is a prefix of another.
/// Counts are differences of ranks. This layout exists only in memory.
package struct StreamKey: Sendable {
    package private(set) var bytes: [UInt8]

    package static let header = StreamKey(bytes: [0])
    package static let entries = StreamKey(bytes: [1])
    package static let groups = StreamKey(bytes: [2])

    package static func pending(of group: [UInt8]) -> StreamKey { StreamKey(bytes: [3]).adding(group) }
    package static func consumers(of group: [UInt8]) -> StreamKey { StreamKey(bytes: [4]).adding(group) }

    /// The prefix of the indexes of all the group's consumers.
    package static func indexes(of group: [UInt8]) -> StreamKey { StreamKey(bytes: [5]).adding(group) }

    package func adding(_ id: StreamID) -> StreamKey { StreamKey(bytes: bytes + id.bytes) }

    package func adding(_ name: [UInt8]) -> StreamKey {
        var bytes = bytes
        for byte in name {
            bytes.append(byte)
            if byte == 0 { bytes.append(0xFF) }
        }
        return StreamKey(bytes: bytes + [0, 0])
    }

    /// The first key after all that begin with this prefix, which ends in a tag or a name.
    var end: StreamKey {
        var bytes = bytes
        bytes[bytes.count - 1] += 1
        return StreamKey(bytes: bytes)
    }

    /// The name that follows this prefix in a key.
    func name(in key: RawSpan) -> [UInt8] {
        var name: [UInt8] = []
        var offset = bytes.count
        while offset < key.byteCount - 2 {
            name.append(key.byte(at: offset))
            offset += key.byte(at: offset) == 0 ? 2 : 1
        }
        return name
    }
}

package struct StreamHeader: Sendable {
    package var lastID = StreamID.zero
    package var maxDeletedID = StreamID.zero
    /// Over the stream's whole life.
    package var entriesAdded: Int64 = 0

    package init() {}

    init(_ bytes: RawSpan) {
        (lastID, maxDeletedID) = (StreamID(bytes, at: 0), StreamID(bytes, at: 16))
        entriesAdded = Int64(bitPattern: bytes.bigEndian(at: 32))
    }

    package var bytes: [UInt8] { lastID.bytes + maxDeletedID.bytes + entriesAdded.bigEndianBytes }
}

package struct StreamGroup: Sendable {
    /// The last entry that was delivered.
    package var lastID: StreamID
    /// How many entries had ever been added up to that one; nil where deletions make it unknown.
    package var entriesRead: Int64?

    /// A negative `entriesRead` is unknown.
    package init(lastID: StreamID, entriesRead: Int64) {
        self.lastID = lastID
        self.entriesRead = entriesRead < 0 ? nil : entriesRead
    }

    init(_ bytes: RawSpan) {
        self.init(lastID: StreamID(bytes, at: 0), entriesRead: Int64(bitPattern: bytes.bigEndian(at: 16)))
    }

    package var bytes: [UInt8] { lastID.bytes + (entriesRead ?? -1).bigEndianBytes }
}

/// An entry that was delivered to a consumer and is not acknowledged.
package struct PendingEntry: Sendable {
    package var consumer: [UInt8]
    package var deliveredMillis: Int64
    package var deliveries: Int64

    package init(consumer: [UInt8], deliveredMillis: Int64, deliveries: Int64) {
        self.consumer = consumer
        self.deliveredMillis = deliveredMillis
        self.deliveries = deliveries
    }

    init(_ bytes: RawSpan) {
        deliveredMillis = Int64(bitPattern: bytes.bigEndian(at: 0))
        deliveries = Int64(bitPattern: bytes.bigEndian(at: 8))
        consumer = bytes.from(16).copied()
    }

    package var bytes: [UInt8] { deliveredMillis.bigEndianBytes + deliveries.bigEndianBytes + consumer }
}

/// An entry's fields and values in turn, each after its length in groups of seven bits.
package enum StreamFields {
    package static func append(_ word: RawSpan, to fields: inout ByteBuffer) {
        var length = word.byteCount
        while length >= 0x80 {
            fields.append(UInt8(length & 0x7F) | 0x80)
            length >>= 7
        }
        fields.append(UInt8(length))
        fields.append(word)
    }

    /// Where the fields and values lie.
    package static func ranges(in fields: RawSpan) -> [Range<Int>] {
        var ranges: [Range<Int>] = []
        var offset = 0
        while offset < fields.byteCount {
            var (length, shift) = (0, 0)
            repeat {
                length |= Int(fields.byte(at: offset) & 0x7F) << shift
                (offset, shift) = (offset + 1, shift + 7)
            } while fields.byte(at: offset - 1) >= 0x80
            ranges.append(offset..<offset + length)
            offset += length
        }
        return ranges
    }
}

extension Int64 {
    package var bigEndianBytes: [UInt8] { UInt64(bitPattern: self).bigEndianBytes }
}
