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
        if keys.isEmpty { keys = more } else { keys += more }
        byteCount += more.reduce(0) { $0 + $1.count + 32 }
        if byteCount > Self.bytesMax { self = .everything }
    }

    package mutating func removeKeys(where isRemoved: ([UInt8]) -> Bool) { keys.removeAll(where: isRemoved) }

    /// Writes pushes in RESP3, and messages of the channel `__redis__:invalidate` in RESP2. Returns how many.
    package func write(to writer: inout ReplyWriter) -> Int {
        if isEverything {
            Self.beginMessage(in: &writer)
            writer.null()
            return 1
        }
        let distinct = keys.count == 1 ? keys : distinctKeys
        for (position, key) in distinct.enumerated() {
            if position == 0 || !isBatched {
                Self.beginMessage(in: &writer)
                writer.array(isBatched ? distinct.count : 1)
            }
            writer.bulk(key.span.raw)
        }
        return isBatched ? min(1, distinct.count) : distinct.count
    }

    /// A key that finds no slot in a few tries counts as new. Naming a key twice does no harm, so chosen names cannot slow this down.
    private var distinctKeys: [[UInt8]] {
        var slots = [Int32](repeating: -1, count: 4 * keys.count + 16)
        var distinct: [[UInt8]]?
        for (position, key) in keys.enumerated() {
            let home = key.span.raw.quickHash(below: 4 * keys.count)
            let slot = (home..<home + 16).first { slots[$0] < 0 || keys[Int(slots[$0])] == key }
            if let slot, exchange(&slots[slot], with: Int32(position)) >= 0 {
                if distinct == nil { distinct = Array(keys[..<position]) }
            } else {
                distinct?.append(key)
            }
        }
        return distinct ?? keys
    }

    private static func beginMessage(in writer: inout ReplyWriter) {
        if writer.version == .v2 {
            writer.buffer.append("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n" as StaticString)
        } else {
            writer.buffer.append(">2\r\n$10\r\ninvalidate\r\n" as StaticString)
        }
    }
}
