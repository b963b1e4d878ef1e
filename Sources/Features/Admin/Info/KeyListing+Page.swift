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
        of shard: borrowing Shard, from cursor: UInt64, tracksIdleTime: Bool, at now: UnixMillis,
        reveals: (RawSpan) -> Bool
    ) -> (lines: [UInt8], next: UInt64) {
        var (ids, next, steps) = ([EntryID](), cursor, 0)
        repeat {
            next = shard.scan(in: DatabaseIndex(number: 0), from: next, into: &ids)
            steps += 1
        } while next != 0 && ids.count < Self.pageKeys && steps < Self.pageKeys
        var (lines, left) = ([UInt8](), keysLeft)
        for id in ids where left > 0 && shard.isListed(id, at: now) && shard.kind(of: id) == .string {
            guard shard.key(of: id).byteCount <= Self.keyBytesMax, reveals(shard.key(of: id)) else {
                continue
            }
            let (key, expiry) = (
                shard.key(of: id).copied(), shard.expiry(of: id).map { ($0.rawValue + 999) / 1000 }
            )
            switch format {
            case .cachedump:
                // Such a key would break the line, and no text client can name it.
                guard !key.isEmpty, key.allSatisfy({ $0 > 32 }) else { continue }
                lines +=
                    Array("ITEM ".utf8) + key + " [\(shard.valueLength(of: id)) b; \(expiry ?? 0) s]\r\n".utf8
            case .metadump:
                let used =
                    now.rawValue / 1000 - Int64(tracksIdleTime ? shard.idleSeconds(of: id, at: now) : 0)
                lines += Array("key=".utf8) + key.flatMap(Self.percentEncoded)
                lines += " exp=\(expiry ?? -1) la=\(used) cas=\(shard.currentVersion(of: id) ?? 0)".utf8
                lines +=
                    " fetch=\(shard.wasFetched(id) ? "yes" : "no") cls=1 size=\(shard.bytes(of: id))\n".utf8
            }
            left -= 1
        }
        return (lines, next)
    }

    private static func percentEncoded(_ byte: UInt8) -> [UInt8] {
        let isPlain = byte &- 48 < 10 || (byte | 32) &- 97 < 26 || "-._~".utf8.contains(byte)
        return isPlain
            ? [byte] : Array("%\(byte < 16 ? "0" : "")\(String(byte, radix: 16, uppercase: true))".utf8)
    }
}
