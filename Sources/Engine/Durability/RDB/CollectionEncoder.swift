import Keyspace
import Wire

/// Writes one collection, a slice at a time, as a count and its elements: the encodings that every version of Redis reads.
struct CollectionEncoder {
    private var rank = 0
    private var producerRank = 0
    private var stream = StreamEncoder()
    private var compression = SnapshotCompression()
    private let compresses: Bool
    /// Set only for a hash with field TTLs, which `appendValue` then writes among the fields.
    var dialect: RDBDialect?

    /// A slice ends early after so many bytes.
    static let sliceBytes = 64 << 10

    init(compresses: Bool) { self.compresses = compresses }

    static func type(of kind: ValueKind) -> UInt8 {
        switch kind {
        case .string: RDB.typeString
        case .list: 1
        case .set: 2
        case .hash: 4
        case .sortedSet: 5
        case .stream: StreamEncoder.type
        }
    }

    /// Appends the next elements, and returns whether they were the last.
    mutating func appendValue(of view: CollectionView, to buffer: inout ByteBuffer, atMost count: Int = .max)
        -> Bool
    {
        if view.kind == .stream { return stream.append(view, to: &buffer, atMost: count) }
        var earliest: Int64 = 0
        if dialect == .redis {
            earliest = view.firstDeadline?.rawValue ?? 0
            if rank == 0 { buffer.append(word: UInt64(earliest), length: 8) }
        }
        if rank == 0 { buffer.appendRDB(length: UInt64(view.count)) }
        let end = count == .max ? .max : buffer.count + Self.sliceBytes
        let (kind, dialect) = (view.kind, dialect)
        view.forEach(in: rank..<rank + min(count, view.count - rank)) { element in
            let deadline = dialect == nil ? nil : view.deadline(of: element)?.rawValue
            if dialect == .redis { buffer.appendRDB(length: UInt64(deadline.map { $0 - earliest + 1 } ?? 0)) }
            append(element.key, to: &buffer)
            if case .hash = kind { append(element.value, to: &buffer) }
            if dialect == .valkey { buffer.append(word: UInt64(bitPattern: deadline ?? -1), length: 8) }
            if case .sortedSet = kind { buffer.append(word: element.score.bitPattern, length: 8) }
            rank += 1
            return buffer.count < end
        }
        return rank == view.count
    }

    @inline(__always) private mutating func append(_ string: RawSpan, to buffer: inout ByteBuffer) {
        if string.byteCount < LZF.lengthMin { return buffer.appendRDB(short: string) }
        if compresses { return compression.append(value: string, to: &buffer) }
        buffer.appendRDB(string: string, compressing: false)
    }

    /// Appends the next slice of a huge string, uncompressed, and returns whether it was the last.
    mutating func append(sliceOf entry: borrowing SnapshotEntry, to buffer: inout ByteBuffer) -> Bool {
        let length = entry.value.byteCount
        if rank == 0 { buffer.appendRDB(length: UInt64(length)) }
        let end = min(rank + Self.sliceBytes, length)
        entry.forEachPart(ofValue: rank..<end) { buffer.append($0) }
        rank = end
        return end == length
    }

    /// Appends the next AUX fields with a stream's producer records, and returns whether they were the last.
    mutating func appendProducers(
        of view: CollectionView, to buffer: inout ByteBuffer, atMost count: Int = .max
    ) -> Bool {
        guard view.kind == .stream else { return true }
        let total = view.producerNoteCount
        for _ in 0..<min(count, total - producerRank) {
            let note = view.producerNote(at: producerRank).bytes
            buffer.append(RDB.Opcode.fact.rawValue)
            buffer.appendRDB(length: UInt64(ProducerNote.name.utf8CodeUnitCount))
            buffer.append(ProducerNote.name)
            buffer.appendRDB(length: UInt64(note.count))
            buffer.append(note)
            producerRank += 1
        }
        return producerRank == total
    }
}

// A stream's payload has its producer records between value and version, where Redis does not look.
extension DumpPayload {
    /// - Parameter dialect: for the TTLs of hash fields. With nil they are left out, and the caller sets them by commands.
    package static func append(
        _ view: CollectionView, in dialect: RDBDialect?, compressing: Bool, to buffer: inout ByteBuffer
    ) {
        let start = buffer.count
        var encoder = CollectionEncoder(compresses: compressing)
        if view.deadlineCount > 0 { encoder.dialect = dialect }
        buffer.append(encoder.dialect?.typeOfHashWithTTLs ?? CollectionEncoder.type(of: view.kind))
        while !encoder.appendValue(of: view, to: &buffer) {}
        _ = encoder.appendProducers(of: view, to: &buffer)
        buffer.append(word: UInt64(encoder.dialect?.version ?? RDB.versionWritten), length: 2)
        buffer.append(word: CRC64.of(buffer.bytes.from(start)), length: 8)
    }

    /// Writes the six arguments of the RESTORE command that recreates a collection.
    package static func writeRestore(
        _ key: RawSpan, _ view: CollectionView, in dialect: RDBDialect?, expiry: UnixMillis?,
        to writer: inout ReplyWriter
    ) {
        writeRestore(key, expiry: expiry, to: &writer) {
            append(view, in: dialect, compressing: false, to: &$0)
        }
    }

    /// The collection of a payload that `isWhole`. Nil where it holds none, an empty one, or is damaged.
    package static func collection(in payload: RawSpan) -> CollectionImage? {
        let end = payload.byteCount - footerLength
        var cursor = RDBCursor(payload.extracting(0..<end))
        do throws(RDBError) {
            let type = try cursor.byte()
            var image = try cursor.collection(type: type, version: version(of: payload))
            try cursor.readDeadlines(until: end, into: &image)
            return image.count > 0 || image.kind == .stream ? image : nil
        } catch {
            return nil
        }
    }

    /// Bytes that a key's value takes in a snapshot file.
    package static func valueBytes(of id: EntryID, in shard: borrowing Shard) -> Int {
        if shard.kind(of: id) == .string { return valueBytes(ofString: shard.value(of: id)) }
        let view = shard.view(of: id)
        var (encoder, total, isDone) = (CollectionEncoder(compresses: true), 0, false)
        if view.deadlineCount > 0 { encoder.dialect = .redis }
        var slice = ByteBuffer()
        while !isDone {
            isDone =
                encoder.appendValue(of: view, to: &slice, atMost: 1024)
                ? encoder.appendProducers(of: view, to: &slice) : false
            total += slice.count
            slice.removeAll()
        }
        return total
    }
}
