import Wire

/// Keys that one client has to drop from its cache.
package struct Invalidation: Equatable, Sendable {
    /// Beyond this, keys that wait to be sent are replaced by "drop everything".
    package static var bytesMax: Int { 4 << 20 }

    package private(set) var keys: [[UInt8]] = []
    package private(set) var isEverything = false
    /// All keys go into one message, as in broadcast mode; otherwise each has its own.
    package var isBatched = false
    package private(set) var byteCount = 0

    package init(keys: [[UInt8]] = []) { add(keys) }

    package static var everything: Invalidation {
        var all = Invalidation()
        all.isEverything = true
        return all
    }

    package var isEmpty: Bool { keys.isEmpty && !isEverything }

    package mutating func add(_ other: Invalidation) {
        if other.isEverything { self = .everything }
        isBatched = other.isBatched
        add(other.keys)
    }

    private mutating func add(_ more: [[UInt8]]) {
        guard !isEverything else { return }
        keys += more
        byteCount += more.reduce(0) { $0 + $1.count + 32 }
        if byteCount > Self.bytesMax { self = .everything }
    }

    package mutating func removeKeys(where isRemoved: ([UInt8]) -> Bool) { keys.removeAll(where: isRemoved) }

    /// Writes pushes in RESP3, and messages of the channel `__redis__:invalidate` in RESP2. Returns how many.
    package func write(to writer: inout ReplyWriter) -> Int {
        var seen: Set<[UInt8]> = []
        let distinct = keys.filter { seen.insert($0).inserted }
        let messages: [[[UInt8]]?] =
            isEverything ? [nil] : isBatched && !distinct.isEmpty ? [distinct] : distinct.map { [$0] }
        for message in messages {
            if writer.version == .v2 {
                writer.buffer.append("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n" as StaticString)
            } else {
                writer.buffer.append(">2\r\n$10\r\ninvalidate\r\n" as StaticString)
            }
            if let message { writer.array(message.count) } else { writer.null() }
            for key in message ?? [] { writer.bulk(key.span.raw) }
        }
        return messages.count
    }
}
