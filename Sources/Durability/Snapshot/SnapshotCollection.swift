import Keyspace
import Wire

/// One collection on its way into a snapshot, encoded a slice at a time.
///
/// An RDB entry must be one piece of the file, while other keys and other cores' chunks come in between: so it is collected here
/// first. Commands (`aof-use-rdb-preamble no`) need no such care.
struct SnapshotCollection: ~Copyable {
    /// What has been encoded.
    var bytes = ByteBuffer()
    private var encoder = CollectionEncoder(compresses: false)
    private var hasHead = false
    private var rank = 0

    /// Elements in one command.
    private static let batchMax = 64

    /// Begins with another entry.
    mutating func reset(compresses: Bool) {
        bytes.removeAll(keepingCapacity: bytes.capacity <= 1 << 20)
        (encoder, hasHead, rank) = (CollectionEncoder(compresses: compresses), false, 0)
    }

    /// Encodes about so many more elements, and returns whether they were the last.
    mutating func encode(_ entry: borrowing SnapshotEntry, _ options: SnapshotOptions, atMost count: Int)
        -> Bool
    {
        if options.writesRecords { return encodeCommands(entry, atMost: count) }
        if !hasHead {
            guard encoder.appendDeadlines(of: entry.collection, to: &bytes, atMost: count) else {
                return false
            }
            bytes.append(headOf: entry, options)
            bytes.appendRDB(string: entry.key, compressing: false)
            hasHead = true
        }
        return encoder.appendValue(of: entry.collection, to: &bytes, atMost: count)
    }

    private mutating func encodeCommands(_ entry: borrowing SnapshotEntry, atMost count: Int) -> Bool {
        var writer = ReplyWriter()
        defer { bytes.append(writer.buffer.bytes) }
        // Only RESTORE says all of these in a way that Redis 7.0 accepts.
        guard entry.kind != .stream, entry.collection.deadlineCount == 0 else {
            writer.array(6)
            DumpPayload.writeRestore(entry.key, entry.collection, expiry: entry.expiry, to: &writer)
            return true
        }
        let end = rank + min(count, entry.collection.count - rank)
        while rank < end { writeCommand(entry, to: &writer) }
        guard rank == entry.collection.count else { return false }
        if let expiry = entry.expiry {
            writer.array(3)
            writer.bulk("PEXPIREAT" as StaticString)
            writer.bulk(entry.key)
            writer.bulk(integer: expiry.rawValue)
        }
        return true
    }

    private mutating func writeCommand(_ entry: borrowing SnapshotEntry, to writer: inout ReplyWriter) {
        let (kind, first) = (entry.kind, rank)
        var words = ReplyWriter()
        entry.collection.forEach(in: rank..<min(rank + Self.batchMax, entry.collection.count)) { element in
            if kind == .sortedSet { words.double(element.score) }
            words.bulk(element.key)
            if kind == .hash { words.bulk(element.value) }
            rank += 1
            return words.buffer.count < CollectionEncoder.sliceBytes
        }
        let name: StaticString =
            kind == .list ? "RPUSH" : kind == .set ? "SADD" : kind == .hash ? "HSET" : "ZADD"
        writer.array(2 + (rank - first) * (kind == .hash || kind == .sortedSet ? 2 : 1))
        writer.bulk(name)
        writer.bulk(entry.key)
        writer.raw(words.buffer.bytes)
    }
}
