import Wire

/// Keys that one client has to drop from its cache.
package struct Invalidation: Equatable, Sendable {
    /// Beyond this, keys that wait to be sent are replaced by "drop everything".
    package static var bytesMax: Int { 4 << 20 }

    private(set) var list = BulkKeys()
    /// Repeats have been looked for. One that slips through does no harm.
    private var isSifted = true
    package private(set) var isEverything = false
    /// All keys go into one message, as in broadcast mode; otherwise each has its own.
    package var isBatched = false

    package init() {}

    package init(keys: [[UInt8]]) { for key in keys { add(key.span.raw) } }

    /// The keys must be distinct.
    init(batch keys: consuming BulkKeys) {
        (list, isBatched) = (keys, true)
        if byteCount > Self.bytesMax { self = .everything }
    }

    package static var everything: Invalidation {
        var all = Invalidation()
        all.isEverything = true
        return all
    }

    package static func == (left: Self, right: Self) -> Bool {
        (left.list, left.isEverything, left.isBatched) == (right.list, right.isEverything, right.isBatched)
    }

    package var count: Int { list.count }
    package var isEmpty: Bool { count == 0 && !isEverything }
    package var byteCount: Int { list.byteCount }
    package var keys: [[UInt8]] { (0..<count).map { list.withKey(at: $0) { $0.copied() } } }

    package mutating func add(_ other: Invalidation) {
        if other.isEverything { self = .everything }
        (isBatched, isSifted) = (other.isBatched, false)
        addDistinct(other.list)
    }

    mutating func add(_ key: RawSpan) {
        guard !isEverything else { return }
        list.append(key, hash: key.quickHash)
        isSifted = false
        if byteCount > Self.bytesMax { self = .everything }
    }

    /// The keys are not compared with each other, or with those that are there.
    mutating func addDistinct(_ keys: BulkKeys) {
        guard !isEverything else { return }
        if count == 0 { list = keys } else { list.append(0..<keys.count, of: keys) }
        if byteCount > Self.bytesMax { self = .everything }
    }

    package mutating func removeKeys(where isRemoved: (RawSpan) -> Bool) {
        _ = list.take { $0.withKey(at: $1, isRemoved) }
    }

    @inline(__always)
    mutating func takeKeys(where isTaken: (BulkKeys, Int) -> Bool) -> Invalidation {
        var taken = Invalidation()
        (taken.list, taken.isBatched, taken.isSifted) = (list.take(where: isTaken), isBatched, isSifted)
        return taken
    }

    /// Writes pushes in RESP3, and messages of the channel `__redis__:invalidate` in RESP2. Returns how many.
    package func write(to writer: inout ReplyWriter) -> Int {
        if isEverything {
            Self.beginMessage(in: &writer)
            writer.null()
            return 1
        }
        guard !isSifted, count > 1 else { return write(list, to: &writer) }
        var (distinct, seen) = (list, KeyIndex())
        _ = distinct.take { seen.enter($1, of: $0) }
        return write(distinct, to: &writer)
    }

    private func write(_ keys: BulkKeys, to writer: inout ReplyWriter) -> Int {
        let messages = isBatched ? min(1, keys.count) : keys.count
        for index in 0..<messages {
            Self.beginMessage(in: &writer)
            keys.write(index..<(isBatched ? keys.count : index + 1), to: &writer)
        }
        return messages
    }

    private static func beginMessage(in writer: inout ReplyWriter) {
        if writer.version == .v2 {
            writer.buffer.append("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n" as StaticString)
        } else {
            writer.buffer.append(">2\r\n$10\r\ninvalidate\r\n" as StaticString)
        }
    }
}
