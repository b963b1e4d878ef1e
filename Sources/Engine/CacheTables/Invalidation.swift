import Wire

/// Keys that one client has to drop from its cache.
package struct Invalidation: Equatable, Sendable {
    /// Beyond this, keys that wait to be sent are replaced by "drop everything".
    package static var bytesMax: Int { 4 << 20 }

    /// `KeyRecord`s in one buffer, so that cores share no reference count for a key.
    private var records: [UInt8] = []
    package private(set) var count = 0
    package private(set) var isEverything = false
    /// All keys go into one message, as in broadcast mode; otherwise each has its own.
    package var isBatched = false

    package init(keys: [[UInt8]] = []) { for key in keys { add(KeyRecord(key.span.raw)) } }

    package static var everything: Invalidation {
        var all = Invalidation()
        all.isEverything = true
        return all
    }

    package var isEmpty: Bool { count == 0 && !isEverything }
    /// Each key counts with 32 bytes for its message.
    package var byteCount: Int { records.count + 24 * count }

    package var keys: [[UInt8]] {
        var (rest, keys) = (self, [[UInt8]]())
        rest.removeKeys {
            keys.append($0)
            return false
        }
        return keys
    }

    package mutating func add(_ other: Invalidation) {
        if other.isEverything { self = .everything }
        isBatched = other.isBatched
        add(other.records[...], count: other.count)
    }

    mutating func add(_ record: KeyRecord) {
        guard !isEverything else { return }
        if count == 0 { records = record.bytes } else { records += record.bytes }
        count += 1
        if byteCount > Self.bytesMax { self = .everything }
    }

    private mutating func add(_ more: ArraySlice<UInt8>, count added: Int) {
        guard !isEverything else { return }
        records += more
        count += added
        if byteCount > Self.bytesMax { self = .everything }
    }

    package mutating func removeKeys(where isRemoved: ([UInt8]) -> Bool) {
        _ = takeKeys { records, key, _ in isRemoved(records.extracting(key).copied()) }
    }

    /// Removes and returns some keys. The test gets the buffer, the key's place in it, and its hash. Allocates nothing if it takes none.
    @inline(__always)
    mutating func takeKeys(where isTaken: (RawSpan, Range<Int>, UInt32) -> Bool) -> Invalidation {
        let all = records
        var (taken, offset, keptFrom) = (Invalidation(), 0, 0)
        taken.isBatched = isBatched
        while offset < all.count {
            let (key, hash) = KeyRecord.read(at: offset, of: all.span.raw)
            if isTaken(all.span.raw, key, hash) {
                if count == 1, keptFrom == 0 { return exchange(&self, with: taken) }
                if keptFrom == 0 { records = [] }
                records += all[keptFrom..<offset]
                taken.add(all[offset..<key.upperBound], count: 1)
                (keptFrom, count) = (key.upperBound, count - 1)
            }
            offset = key.upperBound
        }
        if keptFrom > 0 { records += all[keptFrom...] }
        return taken
    }

    /// Writes pushes in RESP3, and messages of the channel `__redis__:invalidate` in RESP2. Returns how many.
    package func write(to writer: inout ReplyWriter) -> Int {
        if isEverything {
            Self.beginMessage(in: &writer)
            writer.null()
            return 1
        }
        var (distinct, offset) = (self, 0)
        if count > 1 { distinct.removeRepeats() }
        let records = distinct.records
        while offset < records.count {
            if offset == 0 || !isBatched {
                Self.beginMessage(in: &writer)
                writer.array(isBatched ? distinct.count : 1)
            }
            let key = KeyRecord.read(at: offset, of: records.span.raw).key
            writer.bulk(records.span.raw.extracting(key))
            offset = key.upperBound
        }
        return isBatched ? min(1, distinct.count) : distinct.count
    }

    /// A key that finds no slot in a few tries counts as new. Naming a key twice does no harm, so chosen names cannot slow this down.
    private mutating func removeRepeats() {
        let homes = 4 * count
        var offsets = [Int32](repeating: -1, count: homes + 16)
        _ = takeKeys { records, key, hash in
            let home = (Int(hash) * homes) >> 32
            for slot in home..<home + 16 {
                guard offsets[slot] >= 0 else {
                    offsets[slot] = Int32(key.lowerBound - 8)
                    return false
                }
                let other = KeyRecord.read(at: Int(offsets[slot]), of: records)
                if other.hash == hash, records.extracting(other.key).isEqual(to: records.extracting(key)) {
                    return true
                }
            }
            return false
        }
    }

    private static func beginMessage(in writer: inout ReplyWriter) {
        if writer.version == .v2 {
            writer.buffer.append("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n" as StaticString)
        } else {
            writer.buffer.append(">2\r\n$10\r\ninvalidate\r\n" as StaticString)
        }
    }
}
