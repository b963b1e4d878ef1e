import CacheTables
import Keyspace
import Wire

// The base of a log as commands (`aof-use-rdb-preamble no`): chunks of records, each of which selects its database itself,
// so that they can stand in any order. What executes commands loads it.
extension ByteBuffer {
    /// SELECT
    mutating func append(recordSelecting database: Int, summed: Bool) {
        var writer = ReplyWriter(version: .v2)
        writer.array(2)
        writer.bulk(summed ? LogSelect.summed : LogSelect.plain)
        writer.bulk(integer: Int64(database))
        append(writer.buffer.bytes)
    }

    /// SET key value, with PXAT where the key expires: what an increment says of an outcome.
    package mutating func append(recordOf entry: borrowing SnapshotEntry) {
        guard entry.tag.isEmpty, entry.tags.isEmpty else {
            var writer = ReplyWriter()
            writer.array(6)
            DumpPayload.writeRestore(
                entry.key, entry.value, tag: entry.tag, tags: entry.tags, expiry: entry.expiry, to: &writer)
            return append(writer.buffer.bytes)
        }
        append(startOfSet: entry)
        append(entry.value)
        append(endOfSet: entry)
    }

    /// What stands before the value's bytes in that SET.
    mutating func append(startOfSet entry: borrowing SnapshotEntry) {
        append(entry.expiry == nil ? "*3\r\n$3\r\nSET\r\n" : "*5\r\n$3\r\nSET\r\n")
        append(word: entry.key)
        append(bulkLength: entry.value.byteCount)
    }

    /// What stands behind them.
    mutating func append(endOfSet entry: borrowing SnapshotEntry) {
        append("\r\n")
        guard let expiry = entry.expiry else { return }
        append("$4\r\nPXAT\r\n")
        var digits = ByteBuffer()
        Decimal.append(expiry.rawValue, to: &digits)
        append(word: digits.bytes)
    }

    mutating func append(bulkLength length: Int) {
        append(UInt8(ascii: "$"))
        Decimal.append(Int64(length), to: &self)
        append("\r\n")
    }

    mutating func append(word: RawSpan) {
        append(bulkLength: word.byteCount)
        append(word)
        append("\r\n")
    }
}

extension SnapshotLayout {
    /// What a base of records begins with: a record that changes nothing, and before it the sum of nothing, so that a file that
    /// ends without a sum is known to have lost its end.
    package static func headerOfRecords(summed: Bool) -> [UInt8] {
        var buffer = ByteBuffer()
        if summed { LogAnnotation.appendCheck(LogChecksum(), to: &buffer) }
        buffer.append(recordSelecting: 0, summed: summed)
        return buffer.bytes.copied()
    }

    /// What it ends with, and where that goes.
    package static func endOfRecords(after pieces: SummedPieces, summed: Bool) -> (
        bytes: [UInt8], offset: Int
    ) {
        guard let total = pieces.total() else {
            preconditionFailure("the pieces of a base lie side by side")
        }
        var buffer = ByteBuffer()
        if summed { LogAnnotation.appendCheck(LogChecksum(ofPieces: total), to: &buffer) }
        return (buffer.bytes.copied(), total.length)
    }
}
