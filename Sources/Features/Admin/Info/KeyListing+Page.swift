import Keyspace
import Memcached
import Wire

extension KeyListing {
    /// About so many keys are looked at for a page.
    private static let pageKeys = 256
    private static let keyBytesMax = 250

    /// The lines for the next strings of database 0 on one shard, and that shard's next cursor.
    /// - Parameter reveals: whether the client may know of a key.
    package func page(
        of shard: borrowing Shard, from cursor: UInt64, at now: UnixMillis,
        reveals: (RawSpan) -> Bool
    ) -> (lines: [UInt8], next: UInt64) {
        var (ids, next, steps) = ([EntryID](), cursor, 0)
        repeat {
            next = shard.scan(in: DatabaseIndex(number: 0), from: next, into: &ids)
            steps += 1
        } while next != 0 && ids.count < Self.pageKeys && steps < Self.pageKeys
        var lines = ByteBuffer(capacity: 64 << 10)
        var left = keysLeft
        for id in ids where left > 0 && shard.isListed(id, at: now) && shard.kind(of: id) == .string {
            let key = shard.key(of: id)
            guard key.byteCount <= Self.keyBytesMax, reveals(key) else { continue }
            let expiry = shard.expiry(of: id).map { ($0.rawValue + 999) / 1000 }
            switch format {
            case .cachedump:
                guard Self.fitsInLine(key) else { continue }
                lines.append("ITEM " as StaticString)
                lines.append(key)
                Self.append(" [", Int64(shard.valueLength(of: id)), to: &lines)
                Self.append(" b; ", expiry ?? 0, to: &lines)
                lines.append(" s]\r\n" as StaticString)
            case .metadump:
                let idle = shard.secondsSinceAccess(of: id, at: now) ?? 0
                lines.append("key=" as StaticString)
                Self.append(percentEncoding: key, to: &lines)
                Self.append(" exp=", expiry ?? -1, to: &lines)
                Self.append(" la=", now.rawValue / 1000 - Int64(idle), to: &lines)
                Self.append(" cas=", Int64(clamping: shard.currentVersion(of: id) ?? 0), to: &lines)
                let fetch: StaticString = shard.wasFetched(id) ? " fetch=yes" : " fetch=no"
                lines.append(fetch)
                Self.append(" cls=1 size=", Int64(shard.bytes(of: id)), to: &lines)
                lines.append(UInt8(ascii: "\n"))
            }
            left -= 1
        }
        return (lines.bytes.copied(), next)
    }

    /// Any other key would break the line, and no text client can name it.
    private static func fitsInLine(_ key: RawSpan) -> Bool {
        for index in 0..<key.byteCount where key.byte(at: index) <= 32 { return false }
        return !key.isEmpty
    }

    private static func append(_ label: StaticString, _ number: Int64, to lines: inout ByteBuffer) {
        lines.append(label)
        Decimal.append(number, to: &lines)
    }

    private static func append(percentEncoding key: RawSpan, to lines: inout ByteBuffer) {
        var start = 0
        for index in 0..<key.byteCount {
            let byte = key.byte(at: index)
            if isUnreserved(byte) { continue }
            lines.append(key.extracting(start..<index))
            lines.append(UInt8(ascii: "%"))
            lines.append(hexadecimalDigit(byte >> 4))
            lines.append(hexadecimalDigit(byte & 15))
            start = index + 1
        }
        lines.append(key.from(start))
    }

    /// Letters, digits and `-._~`.
    @inline(__always)
    private static func isUnreserved(_ byte: UInt8) -> Bool {
        byte &- 48 < 10 || (byte | 32) &- 97 < 26 || byte &- 45 < 2 || byte == 95 || byte == 126
    }

    private static func hexadecimalDigit(_ value: UInt8) -> UInt8 { value + (value < 10 ? 48 : 55) }
}
