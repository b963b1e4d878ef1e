import CacheTables
import Keyspace
import Wire

/// What DUMP returns and RESTORE takes: a value as in a snapshot, then the version and a checksum.
///
///     | type | value ... | version, 2 bytes | CRC64, 8 bytes |      both lowest byte first
///
/// An `ItemTag` stands between value and version, as 0xFA and 8 bytes, and behind it a `TagList`, as 0xF9 and its bytes. Redis
/// ignores what follows the value.
package enum DumpPayload {
    static let footerLength = 10
    private static var tagListMark: UInt8 { 0xF9 }

    /// Appends the payload of a string.
    package static func append(
        string: RawSpan, tag: ItemTag, tags: TagList = TagList(), compressing: Bool,
        to buffer: inout ByteBuffer
    ) {
        let start = buffer.count
        buffer.append(RDB.typeString)
        buffer.appendRDB(string: string, compressing: compressing)
        appendVersion(after: tag, tags, to: &buffer)
        buffer.append(word: CRC64.of(buffer.bytes.from(start)), length: 8)
    }

    /// What stands between the value and the checksum.
    static func appendVersion(after tag: ItemTag, _ tags: TagList = TagList(), to buffer: inout ByteBuffer) {
        if !tag.isEmpty {
            buffer.append(RDB.Opcode.fact.rawValue)
            buffer.append(word: tag.rawValue, length: 8)
        }
        if !tags.isEmpty {
            buffer.append(tagListMark)
            buffer.append(tags.bytes)
        }
        buffer.append(word: UInt64(RDB.versionWritten), length: 2)
    }

    /// Writes a payload as a bulk string. `append` encodes it straight into the reply, so that there is no second copy.
    package static func writeBulk(to writer: inout ReplyWriter, _ append: (inout ByteBuffer) -> Void) {
        guard !writer.isOverLimit else { return }
        let start = writer.buffer.count
        append(&writer.buffer)
        guard writer.buffer.count <= writer.limit else {
            writer.buffer.truncate(to: start)
            return writer.exceedLimit()
        }
        var header = ByteBuffer()
        header.append(bulkLength: writer.buffer.count - start)
        writer.buffer.insert(header.bytes, at: start)
        writer.buffer.append("\r\n" as StaticString)
    }

    /// Where the string lies in a payload that holds it uncompressed.
    package static func plainString(in payload: RawSpan) -> Range<Int>? {
        var cursor = RDBCursor(payload)
        guard (try? cursor.byte()) == RDB.typeString, case .plain(let range)? = try? cursor.string() else {
            return nil
        }
        return range
    }

    /// The tag in a payload that unpacks.
    package static func tag(of payload: RawSpan) -> ItemTag {
        var cursor = RDBCursor(payload, at: 1, limit: payload.byteCount)
        guard (try? cursor.string()) != nil, payload.byteCount - cursor.offset >= 9 + footerLength,
            payload.byte(at: cursor.offset) == RDB.Opcode.fact.rawValue
        else { return [] }
        return ItemTag(rawValue: payload.word(at: cursor.offset + 1))
    }

    /// The invalidation tags in a payload that unpacks; nil if they are damaged.
    package static func tags(of payload: RawSpan) -> TagList? {
        var cursor = RDBCursor(payload, at: 1, limit: payload.byteCount)
        guard (try? cursor.string()) != nil else { return TagList() }
        var (start, end) = (cursor.offset, payload.byteCount - footerLength)
        if start + 9 <= end, payload.byte(at: start) == RDB.Opcode.fact.rawValue { start += 9 }
        guard start < end, payload.byte(at: start) == tagListMark else { return TagList() }
        return TagList(encoded: payload.extracting(start + 1..<end))
    }

    /// Writes the six arguments of the RESTORE command that recreates a tagged key. SET has no place for a tag that Redis accepts.
    package static func writeRestore(
        _ key: RawSpan, _ value: RawSpan, tag: ItemTag, tags: TagList = TagList(), expiry: UnixMillis?,
        to writer: inout ReplyWriter
    ) {
        writeRestore(key, expiry: expiry, to: &writer) {
            append(string: value, tag: tag, tags: tags, compressing: false, to: &$0)
        }
    }

    static func writeRestore(
        _ key: RawSpan, expiry: UnixMillis?, to writer: inout ReplyWriter, payload: (inout ByteBuffer) -> Void
    ) {
        writer.bulk("RESTORE" as StaticString)
        writer.bulk(key)
        writer.bulk(integer: expiry.map { max(1, $0.rawValue) } ?? 0)
        writeBulk(to: &writer, payload)
        writer.bulk("REPLACE" as StaticString)
        writer.bulk("ABSTTL" as StaticString)
    }

    /// Bytes that the string takes in a snapshot file, compressed where that is worth it.
    package static func valueBytes(ofString string: RawSpan) -> Int {
        var value = ByteBuffer()
        value.appendRDB(string: string, compressing: true)
        return value.count
    }

    /// Whether the footer is one: a version that can be read, and the checksum of what stands before it.
    package static func isWhole(_ payload: RawSpan) -> Bool {
        payload.byteCount >= footerLength && isRead(version(of: payload)) && hasItsSum(payload)
    }

    /// The same for a payload that a server has propagated. Redis leaves the checksum zero when it migrates slots.
    package static func isWhole(propagated payload: RawSpan) -> Bool {
        isWhole(payload) || lacksSum(payload) && isRead(version(of: payload))
    }

    /// Whether a propagated payload can be passed on as it is: a client may send it, and every release reads its version.
    package static func mayPassOn(_ payload: RawSpan) -> Bool {
        payload.byteCount < footerLength
            || !lacksSum(payload) && (version(of: payload) <= 14 || version(of: payload) == RDB.valkeyVersion)
    }

    /// A propagated payload as a client may send it.
    package static func withSum(_ payload: RawSpan) -> [UInt8] {
        guard lacksSum(payload) else { return payload.copied() }
        var signed = ByteBuffer(payload.extracting(droppingLast: 8))
        signed.append(word: CRC64.of(signed.bytes), length: 8)
        return signed.bytes.copied()
    }

    private static func lacksSum(_ payload: RawSpan) -> Bool {
        payload.byteCount >= footerLength && payload.word(at: payload.byteCount - 8) == 0
    }

    private static func isRead(_ version: Int) -> Bool {
        version <= RDB.versionsRead.upperBound || RDB.valkeyVersionsRead.contains(version)
    }

    static func version(of payload: RawSpan) -> Int {
        let end = payload.byteCount - footerLength
        return Int(payload.byte(at: end)) | Int(payload.byte(at: end + 1)) << 8
    }

    private static func hasItsSum(_ payload: RawSpan) -> Bool {
        let end = payload.byteCount - 8
        return payload.word(at: end) == CRC64.of(payload.extracting(0..<end))
    }

    /// Why this program cannot hold the value of a payload, though it is as some server has written it; nil where it can, and where
    /// the payload is damaged.
    package static func obstacle(in payload: RawSpan) -> RDBError? {
        guard payload.byteCount > footerLength else { return nil }
        let (type, version) = (payload.byte(at: 0), version(of: payload))
        let isRead = isRead(version)
        var obstacle: RDBError? =
            RDB.kind(ofType: type) != nil
            ? nil : RDB.typeName(type) == nil ? .unknownType(type) : .typeNotHeld(type)
        do throws(RDBError) { try RDBType.check(type, version: version) } catch { obstacle = error }
        // Whoever unpacks it looks at the sum.
        if isRead, obstacle == nil { return nil }
        guard lacksSum(payload) || hasItsSum(payload) else { return nil }
        return isRead ? obstacle : .version(version)
    }

    /// Appends the string of a payload that `isWhole`. False where the payload holds none: it is damaged, or a value of
    /// a type that is not held.
    package static func unpack(_ payload: RawSpan, into value: inout ByteBuffer) -> Bool {
        do throws(RDBError) {
            var cursor = RDBCursor(payload)
            guard try cursor.byte() == RDB.typeString else { return false }
            let string = try cursor.string()
            return cursor.append(string, to: &value)
        } catch {
            return false
        }
    }
}
