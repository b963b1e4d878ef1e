import Keyspace
import Wire

extension RDB {
    /// The AUX field that gives one field of the next key's hash a deadline: eight bytes of milliseconds, then the field. Only
    /// the files and payloads of releases up to 0.8.0 have it.
    static var deadlineName: StaticString { "field-ttl" }

    /// The AUX field that stands before many of those and holds their hash's key.
    static var deadlineKeyName: StaticString { "field-ttl-key" }

    package static func holds(type: UInt8) -> Bool { kind(ofType: type) != nil }

    /// What a type's number holds; nil for one that is not supported.
    static func kind(ofType type: UInt8) -> ValueKind? {
        switch type {
        case RDBType.string: .string
        case RDBType.list, RDBType.listZiplist, RDBType.listOfZiplists, RDBType.listOfListpacks: .list
        case RDBType.set, RDBType.setIntset, RDBType.setListpack: .set
        case RDBType.sortedSetOfTexts, RDBType.sortedSet, RDBType.sortedSetZiplist, RDBType.sortedSetListpack:
            .sortedSet
        case RDBType.hash, RDBType.hashZipmap, RDBType.hashZiplist, RDBType.hashListpack,
            RDBType.hashWithDeadlines...RDBType.hashListpackWithEarliestDeadline, RDBType.templatedHashes:
            .hash
        case RDBType.stream1, RDBType.stream2, RDBType.stream3, RDBType.stream4, RDBType.stream5: .stream
        default: nil
        }
    }
}

// Reading collections, in every encoding that Redis and Valkey have written. Whoever stores the image finds repeated members.
extension RDBCursor {
    mutating func collection(type: UInt8, version: Int, _ templates: HashTemplates = HashTemplates())
        throws(RDBError) -> CollectionImage
    {
        guard let kind = RDB.kind(ofType: type), kind != .string else { throw .typeNotHeld(type) }
        try RDBType.check(type, version: version)
        var image = CollectionImage(kind: kind)
        switch type {
        case RDBType.templatedHashes: try readTemplatedHash(type: type, templates, into: &image)
        case RDBType.stream1, RDBType.stream2, RDBType.stream3, RDBType.stream4, RDBType.stream5:
            var decoder = CollectionDecoder(type: type, version: version)
            try decoder.decode(&self, until: .max, into: &image)
        case RDBType.hashZipmap: try readPacked(.zipmap, into: &image)
        case RDBType.listZiplist, RDBType.sortedSetZiplist, RDBType.hashZiplist:
            try readPacked(.ziplist, into: &image)
        case RDBType.setIntset: try readPacked(.intset, into: &image)
        case RDBType.hashListpack, RDBType.sortedSetListpack, RDBType.setListpack:
            try readPacked(.listpack, into: &image)
        case RDBType.hashListpackWithDeadlines, RDBType.hashListpackWithEarliestDeadline:
            if type == RDBType.hashListpackWithEarliestDeadline { try skip(8) }
            try readPacked(.listpack, hasDeadlines: true, into: &image)
        default:
            var elements = ElementReader(type: type, version: version)
            if type == RDBType.hashWithEarliestDeadline { try elements.readDeadlineBase(&self) }
            var left = try count()
            let hasShortForm = type <= RDBType.sortedSet && type != RDBType.sortedSetOfTexts
            if hasShortForm { reserve(left, in: &image) }
            while left > 0 {
                if hasShortForm { left -= readShortElements(atMost: left, into: &image) }
                guard left > 0 else { break }
                try elements.read(&self, into: &image)
                left -= 1
            }
        }
        return image
    }

    /// Replaces the contents of a buffer by the next string.
    mutating func readText(into buffer: inout ByteBuffer) throws(RDBError) {
        buffer.removeAll()
        let string = try string()
        guard append(string, to: &buffer) else { throw .compression }
    }

    fileprivate mutating func score(isBinary: Bool) throws(RDBError) -> Double {
        if isBinary { return try Self.checked(score: Double(bitPattern: littleEndian(8))) }
        let length = Int(try byte())
        if length >= 253 { return try Self.checked(score: [.nan, .infinity, -.infinity][length - 253]) }
        try skip(length)
        return try Self.checked(score: FloatText.parse(bytes.extracting(offset - length..<offset)))
    }

    private static func checked(score: Double?) throws(RDBError) -> Double {
        guard let score, !score.isNaN else { throw .value("a score is not a number") }
        return score
    }

    fileprivate mutating func readQuicklistNode(into image: inout CollectionImage) throws(RDBError) {
        switch try length() {
        case 1:
            var element = ByteBuffer()
            try readText(into: &element)
            image.append(element.bytes)
        case 2: try readPacked(.listpack, into: &image)
        case let container: throw .value("a list has a node of the unknown kind \(container)")
        }
    }

    fileprivate mutating func readPacked(
        _ format: PackedItems.Format, hasDeadlines: Bool = false, into image: inout CollectionImage
    ) throws(RDBError) {
        var packed = ByteBuffer()
        try readText(into: &packed)
        let items = try PackedItems(format, packed.bytes)
        // The items have their own copy, and one of them may be huge.
        packed = ByteBuffer()
        let step = hasDeadlines ? 3 : image.kind == .hash || image.kind == .sortedSet ? 2 : 1
        guard items.count % step == 0 else {
            throw .value("a \(format.rawValue) ends in the middle of an element")
        }
        for index in stride(from: 0, to: items.count, by: step) {
            switch image.kind {
            case .hash: image.append(items[index], value: items[index + 1])
            case .sortedSet:
                image.append(items[index], score: try Self.checked(score: FloatText.parse(items[index + 1])))
            default: image.append(items[index])
            }
            guard hasDeadlines else { continue }
            let deadline = Decimal.parseUnsigned(items[index + 2]) ?? .max
            if deadline != 0 { try image.setDeadline(of: items[index], checking: deadline) }
        }
    }

    /// Whether an AUX field's name is `RDB.deadlineName`, or that of a `ProducerNote`. Both belong to the next key.
    func isDeadline(_ name: RDBString) -> Bool {
        guard case .plain(let range) = name else { return false }
        return bytes.extracting(range).spells(RDB.deadlineName)
            || bytes.extracting(range).spells(ProducerNote.name)
    }

    /// Reads AUX fields with deadlines up to an offset.
    mutating func readDeadlines(until end: Int, into image: inout CollectionImage) throws(RDBError) {
        while offset < end {
            let (opcode, name) = (try byte(), try string())
            guard opcode == RDB.Opcode.fact.rawValue, isDeadline(name), case .plain(let range) = try string(),
                range.count >= 8
            else { throw .value("a field's deadline is malformed") }
            if case .plain(let word) = name, bytes.extracting(word).spells(ProducerNote.name) {
                try image.append(producerNote: bytes.extracting(range))
                continue
            }
            try image.setDeadline(
                of: bytes.extracting(range.dropFirst(8)), checking: bytes.word(at: range.lowerBound))
        }
    }
}

/// Decodes the elements of a collection that has a count before them, one at a time.
struct ElementReader: ~Copyable {
    private let type: UInt8
    private let isValkey: Bool
    private var deadlineBase: UInt64 = 0
    private var key = ByteBuffer()
    private var value = ByteBuffer()

    init(type: UInt8, version: Int) {
        self.type = type
        isValkey = version >= RDB.valkeyVersion
    }

    /// Deadlines count from the earliest one, and from 1: 0 stands for none.
    mutating func readDeadlineBase(_ cursor: inout RDBCursor) throws(RDBError) {
        deadlineBase = try cursor.littleEndian(8) &- 1
    }

    /// A member, a field with its value, or a node of a list.
    mutating func read(_ cursor: inout RDBCursor, into image: inout CollectionImage) throws(RDBError) {
        if type == RDBType.listOfZiplists { return try cursor.readPacked(.ziplist, into: &image) }
        if type == RDBType.listOfListpacks { return try cursor.readQuicklistNode(into: &image) }
        // A huge element must not be held here too while the shard copies it from the image.
        defer { if key.count + value.count > 1 << 20 { key = ByteBuffer(); value = ByteBuffer() } }
        var deadline =
            type == RDBType.hashWithEarliestDeadline || type == RDBType.hashWithDeadlines && !isValkey
            ? try cursor.length() : 0
        if deadline != 0 { deadline &+= deadlineBase }
        if type <= RDBType.sortedSet, try readPlain(&cursor, into: &image) { return }
        try cursor.readText(into: &key)
        switch image.kind {
        case .sortedSet: image.append(key.bytes, score: try cursor.score(isBinary: type == RDBType.sortedSet))
        case .hash:
            try cursor.readText(into: &value)
            if type == RDBType.hashWithDeadlines, isValkey { deadline = try cursor.littleEndian(8) }
            image.append(key.bytes, value: value.bytes)
            if deadline != 0, deadline != .max { try image.setDeadline(of: key.bytes, checking: deadline) }
        default: image.append(key.bytes)
        }
    }

    /// Takes an element without a deadline from where it lies. Returns false, and reads nothing, if its key has to be unpacked.
    @inline(__always)
    private mutating func readPlain(_ cursor: inout RDBCursor, into image: inout CollectionImage)
        throws(RDBError) -> Bool
    {
        var ahead = cursor
        guard case .plain(let range) = try ahead.string() else { return false }
        let key = cursor.bytes.extracting(range)
        switch image.kind {
        case .sortedSet: image.append(key, score: try ahead.score(isBinary: type == RDBType.sortedSet))
        case .hash:
            try ahead.readText(into: &value)
            image.append(key, value: value.bytes)
        default: image.append(key)
        }
        (cursor.offset, cursor.unpackedBytes) = (ahead.offset, ahead.unpackedBytes)
        return true
    }
}

extension CollectionImage {
    fileprivate mutating func setDeadline(of field: RawSpan, checking millis: UInt64) throws(RDBError) {
        guard kind == .hash, millis < 1 << 48 else { throw .value("a field's deadline is out of range") }
        setDeadline(of: field, to: UnixMillis(rawValue: Int64(millis)))
    }

    /// The collection of an entry that lies in these bytes.
    init(_ entry: RDBEntry, in bytes: RawSpan, version: Int, _ templates: HashTemplates) throws(RDBError) {
        var cursor = RDBCursor(bytes.extracting(0..<entry.value.upperBound), at: entry.value.lowerBound)
        self = try cursor.collection(type: entry.type, version: version, templates)
        guard let deadlines = entry.deadlines else { return }
        cursor.offset = deadlines.lowerBound
        try cursor.readDeadlines(until: deadlines.upperBound, into: &self)
    }

    /// For a check that stores nothing: whether a shard would refuse the image.
    var isInconsistent: Bool {
        guard kind != .list else { return false }
        var keys: Set<[UInt8]> = []
        forEach { keys.insert($0.key.copied()) }
        return keys.count != count || deadlines.contains { keys.remove($0.field) == nil }
    }
}
