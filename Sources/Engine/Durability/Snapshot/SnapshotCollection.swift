import CacheTables
import Keyspace
import Wire

/// One collection or huge string on its way into a snapshot, encoded a slice at a time.
struct SnapshotCollection: ~Copyable {
    /// What has been encoded.
    var bytes = ByteBuffer()
    private var encoder = CollectionEncoder(compresses: false)
    private var hasHead = false
    /// The next element, or the next byte of a string.
    private var rank = 0
    private var restore = RestoreRecord()

    /// Elements in one command.
    private static let batchMax = 64

    /// Begins with another entry.
    mutating func reset(compresses: Bool) {
        bytes.removeAll(keepingCapacity: bytes.capacity <= 1 << 20)
        (encoder, hasHead, rank) = (CollectionEncoder(compresses: compresses), false, 0)
        restore = RestoreRecord()
    }

    /// Whether every slice is whole commands, so that other entries may come between two. An RDB entry, a SET and a RESTORE must
    /// be one piece of the file.
    static func isDivisible(_ entry: borrowing SnapshotEntry, _ options: SnapshotOptions) -> Bool {
        options.writesRecords && entry.kind != .string && !needsRestore(entry)
    }

    /// Only RESTORE says all of these in a way that Redis 7.0 accepts.
    private static func needsRestore(_ entry: borrowing SnapshotEntry) -> Bool {
        entry.kind == .stream || entry.kind == .string && !(entry.tag.isEmpty && entry.tags.isEmpty)
    }

    /// Encodes about so many more elements, and returns whether they were the last.
    mutating func encode(_ entry: borrowing SnapshotEntry, _ options: SnapshotOptions, atMost count: Int)
        -> Bool
    {
        if options.writesRecords {
            if Self.needsRestore(entry) { return restore.append(entry, to: &bytes, atMost: count) }
            return entry.kind == .string ? encodeSet(entry) : encodeCommands(entry, atMost: count)
        }
        if !hasHead {
            if entry.collection.deadlineCount > 0 { encoder.dialect = options.dialect }
            guard
                entry.kind != .stream
                    || encoder.appendProducers(of: entry.collection, to: &bytes, atMost: count)
            else { return false }
            bytes.append(headOf: entry, options, type: encoder.dialect?.typeOfHashWithTTLs)
            bytes.appendRDB(string: entry.key, compressing: false)
            hasHead = true
        }
        if entry.kind == .string { return encoder.append(sliceOf: entry, to: &bytes) }
        return encoder.appendValue(of: entry.collection, to: &bytes, atMost: count)
    }

    private mutating func encodeSet(_ entry: borrowing SnapshotEntry) -> Bool {
        if rank == 0 { bytes.append(startOfSet: entry) }
        let end = min(rank + CollectionEncoder.sliceBytes, entry.value.byteCount)
        let range = rank..<end
        entry.forEachPart(ofValue: range) { bytes.append($0) }
        rank = end
        guard end == entry.value.byteCount else { return false }
        bytes.append(endOfSet: entry)
        return true
    }

    private mutating func encodeCommands(_ entry: borrowing SnapshotEntry, atMost count: Int) -> Bool {
        var writer = ReplyWriter()
        defer { bytes.append(writer.buffer.bytes) }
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
        guard entry.collection.deadlineCount > 0 else { return }
        // Not by RESTORE: Redis 7.0 would skip that, and start without the hash. An unknown command stops it.
        entry.collection.forEach(in: first..<rank) { element in
            guard let deadline = entry.collection.deadline(of: element) else { return true }
            writer.array(6)
            writer.writeFieldDeadline(deadline, of: element.key, in: entry.key)
            return true
        }
    }
}

extension ReplyWriter {
    /// Writes the six arguments of the HPEXPIREAT command that gives a hash field its deadline.
    package mutating func writeFieldDeadline(_ deadline: UnixMillis, of field: RawSpan, in key: RawSpan) {
        bulk("HPEXPIREAT" as StaticString)
        bulk(key)
        bulk(integer: deadline.rawValue)
        bulk("FIELDS" as StaticString)
        bulk(integer: 1)
        bulk(field)
    }
}
