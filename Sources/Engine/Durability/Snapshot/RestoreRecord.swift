import Keyspace
import Wire

/// Writes the RESTORE command of one snapshot entry, a slice at a time. The payload's length stands before it, so the value is
/// encoded twice: first only to count its bytes.
struct RestoreRecord {
    private enum Stage { case type, value, producers }

    private var stage = Stage.type
    private var encoder = CollectionEncoder(compresses: false)
    private var sum = CRC64()
    private var length = 0
    private var isMeasured = false

    /// Handles about `count` elements, and returns whether the command is complete.
    mutating func append(_ entry: borrowing SnapshotEntry, to bytes: inout ByteBuffer, atMost count: Int)
        -> Bool
    {
        let start = bytes.count
        let isWhole = appendPayload(entry, to: &bytes, atMost: count)
        guard isMeasured else {
            length += bytes.count - start
            bytes.truncate(to: start)
            guard isWhole else { return false }
            bytes.append("*6\r\n$7\r\nRESTORE\r\n" as StaticString)
            bytes.append(word: entry.key)
            let expiry = entry.expiry.map { max(1, $0.rawValue) } ?? 0
            bytes.append(bulkLength: Decimal.length(expiry))
            Decimal.append(expiry, to: &bytes)
            bytes.append("\r\n" as StaticString)
            bytes.append(bulkLength: length + 8)
            (stage, encoder, isMeasured) = (.type, CollectionEncoder(compresses: false), true)
            return false
        }
        sum.add(bytes.bytes.from(start))
        guard isWhole else { return false }
        bytes.append(word: sum.value, length: 8)
        bytes.append("\r\n$7\r\nREPLACE\r\n$6\r\nABSTTL\r\n" as StaticString)
        return true
    }

    /// A slice of the `DumpPayload` without its checksum. Returns whether it was the last.
    private mutating func appendPayload(
        _ entry: borrowing SnapshotEntry, to bytes: inout ByteBuffer, atMost count: Int
    ) -> Bool {
        if stage == .type {
            bytes.append(CollectionEncoder.type(of: entry.kind))
            stage = .value
        }
        if stage == .value {
            if entry.kind == .string {
                guard encoder.append(sliceOf: entry, to: &bytes) else { return false }
            } else {
                guard encoder.appendValue(of: entry.collection, to: &bytes, atMost: count) else {
                    return false
                }
            }
            stage = .producers
        }
        guard encoder.appendProducers(of: entry.collection, to: &bytes, atMost: count) else { return false }
        DumpPayload.appendVersion(after: entry.kind == .string ? entry.tag : [], entry.tags, to: &bytes)
        return true
    }
}
