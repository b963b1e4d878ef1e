import Keyspace
import Wire

/// Decodes a collection that has an `RDBLayout`, in as many steps as its caller likes.
struct CollectionDecoder: ~Copyable {
    private var layout: RDBLayout
    private var elements: ElementReader
    private var stream: StreamDecoder

    init(type: UInt8, version: Int) {
        layout = RDBLayout(type: type, version: version)
        elements = ElementReader(type: type, version: version)
        stream = StreamDecoder(type: type)
    }

    var isComplete: Bool { layout.isComplete }

    /// Decodes whole parts until the cursor has reached `end` or the collection is complete.
    mutating func decode(_ cursor: inout RDBCursor, until end: Int, into image: inout CollectionImage)
        throws(RDBError)
    {
        while !layout.isComplete, cursor.offset < end {
            if readShortElements(&cursor, until: end, into: &image) { continue }
            let start = cursor.offset
            let part = try layout.skip(&cursor)
            let stop = cursor.offset
            cursor.offset = start
            switch part {
            case .deadlineBase: try elements.readDeadlineBase(&cursor)
            case .element: try elements.read(&cursor, into: &image)
            default: try stream.read(part, &cursor, into: &image)
            }
            cursor.offset = stop
        }
        if layout.isComplete { try stream.finishGroup() }
    }

    /// Of a list of type 1 that needs trees, before its next element: moves short elements straight into them. False where there is no room.
    mutating func moveShortElements(
        _ cursor: inout RDBCursor, to value: inout PartialValue, in shard: inout Shard
    ) -> Bool {
        guard layout.type == RDBType.list, let left = layout.shortElementsLeft else { return true }
        guard
            let taken = shard.append(prefixed: cursor.bytes.from(cursor.offset), atMost: left, toList: &value)
        else { return false }
        cursor.offset += taken.bytes
        if taken.elements > 0 { layout.pass(shortElements: taken.elements) }
        return true
    }

    /// False if the next part is no such element, or does not end before `end`.
    private mutating func readShortElements(
        _ cursor: inout RDBCursor, until end: Int, into image: inout CollectionImage
    ) -> Bool {
        guard let left = layout.shortElementsLeft else { return false }
        var piece = RDBCursor(cursor.bytes.extracting(first: end), at: cursor.offset)
        piece.reserve(min(left, 512), in: &image)
        let count = piece.readShortElements(atMost: left, into: &image)
        let offset = piece.offset
        cursor.offset = offset
        layout.pass(shortElements: count)
        return count > 0
    }
}

/// Decodes the pieces of one large entry.
struct PieceDecoder: ~Copyable {
    /// Gets a collection's elements and deadlines. The caller takes them out when it likes. Deadlines may come before the head.
    var image = CollectionImage(kind: .hash)
    /// The bytes of a string that the last piece held.
    private(set) var text = ByteBuffer()
    private var string: RDBString?
    private var collection = CollectionDecoder(type: RDBType.list, version: 0)
    private var unpacker = LZFStream(length: 0)

    mutating func decode(_ piece: RDBPiece, in window: borrowing ByteBuffer, version: Int) throws(RDBError) {
        // The splitter has checked the counts against the file's size.
        var cursor = RDBCursor(window.bytes, at: piece.range.lowerBound, limit: .max / 2)
        text.removeAll()
        switch (piece.content, string) {
        case (.deadlines, _): try cursor.readDeadlines(until: piece.range.upperBound, into: &image)
        case (.head(let entry), _):
            string = entry.string
            if let string = entry.string {
                unpacker = LZFStream(length: string.length)
                return
            }
            guard let kind = RDB.kind(ofType: entry.type) else { throw .typeNotHeld(entry.type) }
            if kind != image.kind { image = CollectionImage(kind: kind) }
            collection = CollectionDecoder(type: entry.type, version: version)
            guard let deadlines = entry.deadlines else { return }
            cursor.offset = deadlines.lowerBound
            try cursor.readDeadlines(until: deadlines.upperBound, into: &image)
        case (.body, nil): try collection.decode(&cursor, until: piece.range.upperBound, into: &image)
        case (.body, .packed):
            guard unpacker.unpack(window.bytes.extracting(piece.range), into: &text),
                !piece.isLast || unpacker.isComplete
            else { throw .compression }
        case (.body, _): text.append(window.bytes.extracting(piece.range))
        }
    }
}
