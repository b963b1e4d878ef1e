import CacheTables
import Keyspace
import Wire

extension DumpPayload {
    /// Members are sorted and merged into their trees so many bytes at a time. Fewer would be inserted one by one.
    private static var batchBytes: Int { 2 << 20 }

    /// What the compressed strings of a payload unpack to, as far as it is intact. Unpacks none of them.
    package static func unpackedBytes(in payload: RawSpan) -> Int {
        guard payload.byteCount > footerLength else { return 0 }
        var cursor = RDBCursor(payload, at: 1)
        // RESTORE reports the damage.
        try? cursor.skipValue(type: payload.byte(at: 0), version: version(of: payload))
        return min(cursor.unpackedBytes, payload.byteCount * Int(LZF.ratioMax))
    }

    /// Decompresses a long string straight into a shard's arena. The payload and the result are as for `build`.
    package static func buildString(
        _ value: inout PartialValue, from payload: RawSpan, key: RawSpan, expires: Bool,
        in shard: inout Shard,
        at now: UnixMillis
    ) -> LoadOutcome? {
        var cursor = RDBCursor(payload)
        guard (try? cursor.byte()) == RDB.typeString,
            case .packed(let range, let length)? = try? cursor.string(),
            length > RDBSplitter.wholeStringBytesMax
        else { return nil }
        guard LZF.isPossible(length: length, from: range.count), let tags = tags(of: payload) else {
            return .duplicate
        }
        guard
            shard.beginString(
                &value, key: key, length: length, tag: tag(of: payload), tags: tags, expires: expires, at: now
            )
        else { return .noRoom }
        let packed = payload.extracting(range)
        if shard.fill(&value, { LZF.decompress(packed, into: &$0) }) { return .stored }
        shard.discard(&value)
        return .duplicate
    }

    /// Decodes a large collection into a shard's arena in batches, so that there is no copy of it beside the payload.
    /// - Parameter payload: one that `isWhole`.
    /// - Returns: nil if the payload holds something else or something small, and `duplicate` if it is damaged. Unless it
    ///   returns `stored`, `value` is empty.
    package static func build(_ value: inout PartialValue, from payload: RawSpan, in shard: inout Shard)
        -> LoadOutcome?
    {
        let (type, end) = (payload.byte(at: 0), payload.byteCount - footerLength)
        guard end > RDBSplitter.pieceBytes, RDBLayout.hasParts(type), let kind = RDB.kind(ofType: type) else {
            return nil
        }
        // An element takes at most one byte more here than in a pack, and only if it has 64.
        let isLongList = type == RDBType.list && shard.isTooLargeToPack(listBytes: end - end / 64 - 16)
        guard isLongList || kind == .stream || end > 8 * RDBSplitter.pieceBytes else { return nil }
        var cursor = RDBCursor(payload.extracting(0..<end), at: 1)
        var decoder = CollectionDecoder(type: type, version: version(of: payload))
        var image = CollectionImage(kind: kind)
        var outcome = LoadOutcome.stored
        do throws(RDBError) {
            // Just the number of elements.
            if isLongList { try decoder.decode(&cursor, until: 2, into: &image) }
            while outcome == .stored, !decoder.isComplete || cursor.offset < end {
                if isLongList, !decoder.moveShortElements(&cursor, to: &value, in: &shard) {
                    outcome = .noRoom
                    break
                }
                let stop = cursor.offset + RDBSplitter.pieceBytes
                if decoder.isComplete {
                    try cursor.readDeadlines(until: min(stop, end), into: &image)
                } else {
                    try decoder.decode(&cursor, until: stop, into: &image)
                    if kind != .list, kind != .stream, !decoder.isComplete, image.byteCount < batchBytes {
                        continue
                    }
                }
                outcome = shard.add(&image, to: &value)
            }
        } catch {
            outcome = .duplicate
        }
        guard outcome != .stored else { return value.isEmpty ? nil : .stored }
        shard.discard(&value)
        return outcome
    }
}
