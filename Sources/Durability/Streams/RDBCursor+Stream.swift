import Keyspace
import Wire

// Reading the form that `StreamEncoder` describes. Type 15 lacks the counters; 21 adds a time to each consumer; 26 and 27 add
// what Redis 8 remembers of producers and of entries given back. Whoever stores the image finds repeated names and IDs.
extension RDBCursor {
    mutating func stream(type: UInt8) throws(RDBError) -> CollectionImage {
        var image = CollectionImage(kind: .stream)
        var top: StreamID?
        for _ in 0..<(try count()) {
            let (first, pack) = (try unpacked(), try unpacked())
            guard first.count == 16 else { throw .value("a stream node's key is no entry ID") }
            var node = StreamNode(items: try PackedItems(.listpack, pack.span.raw))
            try node.read(from: StreamID(first.span.raw, at: 0), after: &top, into: &image)
        }
        guard try length() == image.count else {
            throw .value("a stream's length is not the number of its entries")
        }

        var header = StreamHeader()
        (header.lastID, header.entriesAdded) = (try streamID(), Int64(image.count))
        guard header.lastID >= top ?? .zero else { throw .value("a stream has an entry after its last ID") }
        var summary = StreamSummary(header: header, length: image.count, firstID: .zero)
        if type > 15 {
            _ = try streamID()
            header.maxDeletedID = try streamID()
            header.entriesAdded = Int64(clamping: try length())
        } else if top != nil {
            image.forEach { if summary.firstID == .zero { summary.firstID = StreamID($0.key, at: 1) } }
        }
        image.append(.header, header.bytes)
        for _ in 0..<(try count()) { try readGroup(type: type, summary, into: &image) }
        if type >= 26 { try skipProducers() }
        return image
    }

    private mutating func readGroup(type: UInt8, _ summary: StreamSummary, into image: inout CollectionImage)
        throws(RDBError)
    {
        let (name, lastID) = (try unpacked(), try streamID())
        let read = type > 15 ? Int64(bitPattern: try length()) : summary.entriesAdded(through: lastID) ?? -1
        image.append(.groups.adding(name), StreamGroup(lastID: lastID, entriesRead: read).bytes)

        var unowned: [StreamID: PendingEntry] = [:]
        for _ in 0..<(try count()) {
            let id = try rawStreamID()
            let entry = PendingEntry(
                consumer: [], deliveredMillis: Int64(bitPattern: try littleEndian(8)),
                deliveries: Int64(clamping: try length()))
            guard unowned.updateValue(entry, forKey: id) == nil else {
                throw .value("a stream entry is pending twice")
            }
        }
        for _ in 0..<(try count()) {
            let consumer = try unpacked()
            image.append(.consumers(of: name).adding(consumer), try littleEndian(8).bigEndianBytes)
            if type >= 21 { try skip(8) }
            try readIndex(of: consumer, in: name, from: &unowned, into: &image)
        }
        if type >= 27, case let returned = offset, try count() > 0 {
            // Entries that no consumer holds go to one with an empty name, from which any can claim them.
            offset = returned
            image.append(.consumers(of: name).adding([]), UInt64(0).bigEndianBytes)
            try readIndex(of: [], in: name, from: &unowned, into: &image)
        }
        guard unowned.isEmpty else { throw .value("a pending stream entry has no consumer") }
    }

    private mutating func readIndex(
        of consumer: [UInt8], in group: [UInt8], from unowned: inout [StreamID: PendingEntry],
        into image: inout CollectionImage
    ) throws(RDBError) {
        for _ in 0..<(try count()) {
            let id = try rawStreamID()
            guard var entry = unowned.removeValue(forKey: id) else {
                throw .value("a stream's consumer holds an entry that is not pending")
            }
            entry.consumer = consumer
            image.append(.pending(of: group).adding(id), entry.bytes)
            image.append(.indexes(of: group).adding(consumer).adding(id), [])
        }
    }

    private mutating func streamID() throws(RDBError) -> StreamID { StreamID(try length(), try length()) }
    private mutating func rawStreamID() throws(RDBError) -> StreamID {
        StreamID(try bigEndian(8), try bigEndian(8))
    }

    private mutating func unpacked() throws(RDBError) -> [UInt8] {
        var text = ByteBuffer()
        let string = try string()
        guard append(string, to: &text) else { throw .compression }
        return text.bytes.copied()
    }
}

/// One listpack of entries.
private struct StreamNode: ~Copyable {
    let items: PackedItems
    private var next = 0

    init(items: consuming PackedItems) { self.items = items }

    private static var malformed: RDBError { .value("a stream node is malformed") }

    mutating func read(from first: StreamID, after top: inout StreamID?, into image: inout CollectionImage)
        throws(RDBError)
    {
        let (live, deleted) = (try number(), try number())
        let names = try take(try number())
        guard try number() == 0 else { throw Self.malformed }
        var found: (live: Int64, deleted: Int64) = (0, 0)
        var fields = ByteBuffer()
        while next < items.count {
            let start = next
            let flags = try number()
            let id = StreamID(
                first.millis &+ UInt64(bitPattern: try number()),
                first.sequence &+ UInt64(bitPattern: try number()))
            let isSame = flags & StreamEncoder.hasSameFields != 0
            let words = try take(isSame ? Int64(names.count) : 2 * Int64(Int32(clamping: try number())))
            guard !words.isEmpty, try number() == next - 1 - start else { throw Self.malformed }
            guard flags & StreamEncoder.isDeleted == 0 else {
                found.deleted += 1
                continue
            }
            if let top, id <= top { throw .value("a stream's entries are out of order") }
            fields.removeAll()
            for (position, index) in words.enumerated() {
                if isSame { StreamFields.append(items[names.lowerBound + position], to: &fields) }
                StreamFields.append(items[index], to: &fields)
            }
            let key = StreamKey.entries.adding(id).bytes
            image.append(key.span.raw, value: fields.bytes)
            (top, found.live) = (id, found.live + 1)
        }
        guard found == (live, deleted) else { throw Self.malformed }
    }

    private mutating func take(_ count: Int64) throws(RDBError) -> Range<Int> {
        guard count >= 0, count <= items.count - next else { throw Self.malformed }
        next += Int(count)
        return next - Int(count)..<next
    }

    private mutating func number() throws(RDBError) -> Int64 {
        let index = try take(1).lowerBound
        guard let number = Decimal.parse(items[index]) else { throw Self.malformed }
        return number
    }
}

extension CollectionImage {
    fileprivate mutating func append(_ key: StreamKey, _ value: [UInt8]) {
        let bytes = key.bytes
        append(bytes.span.raw, value: value.span.raw)
    }
}
