import Keyspace
import Wire

/// Reads the form that `StreamEncoder` describes, one `RDBLayout.Part` at a time. Type 15 lacks the counters; 21 adds a time to each
/// consumer; 26 and 27 add what Redis 8 remembers of producers and of entries given back. Whoever stores the image finds repeated
/// names and IDs.
struct StreamDecoder: ~Copyable {
    private let type: UInt8
    private var summary = StreamSummary(header: StreamHeader(), length: 0, firstID: .zero)
    private var nodes = StreamNodeReader()
    private var group: [UInt8] = []
    private var consumer: [UInt8] = []
    /// The group's pending entries whose consumer has not come yet.
    private var unowned: [StreamID: (deliveredMillis: Int64, deliveries: Int64)] = [:]
    private var hasUnnamedConsumer = false

    init(type: UInt8) { self.type = type }

    mutating func read(_ part: RDBLayout.Part, _ cursor: inout RDBCursor, into image: inout CollectionImage)
        throws(RDBError)
    {
        switch part {
        case .streamNode: try readNode(&cursor, into: &image)
        case .streamSummary: try readSummary(&cursor, into: &image)
        case .group:
            try finishGroup()
            let (name, lastID) = (try cursor.unpacked(), try cursor.streamID())
            let read =
                type > RDBType.stream1
                ? Int64(bitPattern: try cursor.length()) : summary.entriesAdded(through: lastID) ?? -1
            image.append(.group(name), StreamGroup(lastID: lastID, entriesRead: read).bytes)
            (group, hasUnnamedConsumer) = (name, false)
        case .pendingEntry:
            let id = try cursor.rawStreamID()
            let entry = (Int64(bitPattern: try cursor.littleEndian(8)), Int64(clamping: try cursor.length()))
            guard unowned.updateValue(entry, forKey: id) == nil else {
                throw .value("a stream entry is pending twice")
            }
        case .consumer:
            consumer = try cursor.unpacked()
            let seen = Int64(bitPattern: try cursor.littleEndian(8))
            let active = type >= RDBType.stream3 ? Int64(bitPattern: try cursor.littleEndian(8)) : seen
            image.append(
                .consumer(consumer, of: group),
                ConsumerTimes(seenMillis: seen, activeMillis: active).bytes)
            if consumer.isEmpty { hasUnnamedConsumer = true }
        case .heldID: try readIndexEntry(&cursor, into: &image)
        case .returnedID:
            // Entries that no consumer holds go to one with an empty name, from which any can claim them.
            if !hasUnnamedConsumer {
                image.append(.consumers(of: group).adding([]), ConsumerTimes.placeholder.bytes)
            }
            (consumer, hasUnnamedConsumer) = ([], true)
            try readIndexEntry(&cursor, into: &image)
        case .producers: try cursor.readProducers(into: &image)
        case .count, .deadlineBase, .element: break
        }
    }

    /// Before the next group, and at the end of the stream.
    func finishGroup() throws(RDBError) {
        guard unowned.isEmpty else { throw .value("a pending stream entry has no consumer") }
    }

    private mutating func readNode(_ cursor: inout RDBCursor, into image: inout CollectionImage)
        throws(RDBError)
    {
        var text = ByteBuffer()
        let first: StreamID
        let key = try cursor.string()
        if case .plain(let range) = key, range.count == 16 {
            first = StreamID(cursor.bytes, at: range.lowerBound)
        } else {
            guard cursor.append(key, to: &text) else { throw .compression }
            guard text.count == 16 else { throw .value("a stream node's key is no entry ID") }
            first = StreamID(text.bytes, at: 0)
        }
        let string = try cursor.string()
        if case .plain(let range) = string {
            return try nodes.read(cursor.bytes.extracting(range), from: first, into: &image)
        }
        text.removeAll()
        guard cursor.append(string, to: &text) else { throw .compression }
        try nodes.read(text.bytes, from: first, into: &image)
    }

    private mutating func readSummary(_ cursor: inout RDBCursor, into image: inout CollectionImage)
        throws(RDBError)
    {
        (summary.length, summary.firstID) = (nodes.length, nodes.firstID)
        guard try cursor.length() == summary.length else {
            throw .value("a stream's length is not the number of its entries")
        }
        var header = StreamHeader()
        (header.lastID, header.entriesAdded) = (try cursor.streamID(), Int64(summary.length))
        guard header.lastID >= nodes.lastID else { throw .value("a stream has an entry after its last ID") }
        if type > RDBType.stream1 {
            _ = try cursor.streamID()
            header.maxDeletedID = try cursor.streamID()
            header.entriesAdded = Int64(clamping: try cursor.length())
        }
        summary.header = header
        image.append(.header, header.bytes)
        let names = nodes.sharedNames
        if !names.isEmpty { image.append(.sharedNames, value: names.span.raw) }
    }

    private mutating func readIndexEntry(_ cursor: inout RDBCursor, into image: inout CollectionImage)
        throws(RDBError)
    {
        let id = try cursor.rawStreamID()
        guard let found = unowned.removeValue(forKey: id) else {
            throw .value("a stream's consumer holds an entry that is not pending")
        }
        let entry = PendingEntry(
            consumer: consumer, deliveredMillis: found.deliveredMillis, deliveries: found.deliveries)
        image.append(.pending(id, of: group), entry.bytes)
        image.append(.indexes(of: group).adding(consumer).adding(id), ShortBytes())
    }
}

extension RDBCursor {
    mutating func streamID() throws(RDBError) -> StreamID { StreamID(try length(), try length()) }
    fileprivate mutating func rawStreamID() throws(RDBError) -> StreamID {
        StreamID(try bigEndian(8), try bigEndian(8))
    }

    mutating func unpacked() throws(RDBError) -> [UInt8] {
        var text = ByteBuffer()
        let string = try string()
        guard append(string, to: &text) else { throw .compression }
        return text.bytes.copied()
    }
}

extension CollectionImage {
    mutating func append(_ key: StreamKey, value: RawSpan) {
        key.bytes.withBytes { append($0, value: value) }
    }

    mutating func append(_ key: StreamKey, _ value: ShortBytes) {
        value.withBytes { append(key, value: $0) }
    }
}
