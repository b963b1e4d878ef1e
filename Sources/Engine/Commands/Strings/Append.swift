import Keyspace
import Wire

extension Strings {
    /// APPEND key value
    static func append(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) throws(CommandError) {
        let addition = call.arguments[2]
        guard let id = try shard.writeString(call) else {
            try shard.store(addition, .natural(for: addition), .clear, for: call)
            return reply.integer(addition.byteCount)
        }
        let length = shard.value(of: id).byteCount
        let total = length + addition.byteCount
        guard total <= call.stringLimit else { throw .stringTooLong }
        guard total <= max(length, 1 << 20) || total <= call.storedBytesMax else { throw .exceedsMemory }
        try shard.write(addition, at: length, of: id, growingTo: total)
        reply.integer(total)
    }

    /// SETRANGE key offset value
    static func setrange(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) throws(CommandError) {
        let offset = try call.integer(at: 2)
        guard offset >= 0 else { throw .offsetOutOfRange }
        let patch = call.arguments[3]
        let old = try shard.writeString(call)
        let length = old.map { shard.value(of: $0).byteCount } ?? 0
        guard !patch.isEmpty else { return reply.integer(length) }
        let (end, overflows) = offset.addingReportingOverflow(Int64(patch.byteCount))
        guard !overflows, end <= call.stringLimit else { throw .stringTooLong }
        guard end <= max(length, call.storedBytesMax) else { throw .exceedsMemory }
        let id = if let old { old } else { try shard.storeZeros(Int(end), for: call) }
        try shard.write(patch, at: Int(offset), of: id, growingTo: max(length, Int(end)))
        reply.integer(max(length, Int(end)))
    }
}

extension Shard {
    /// A new string of zeros under the call's first key, which has none. What is written into it (`mutableValue`) counts as the
    /// change.
    mutating func storeZeros(_ length: Int, for call: borrowing Call) throws(CommandError) -> EntryID {
        let stored = store(
            call.key, call.hash, in: call.database, value: RawSpan(), encoding: .raw, expiry: .clear,
            at: call.now)
        guard let id = stored else { throw .outOfMemory }
        guard let grown = resizeValue(of: id, to: length) else {
            remove(id, in: call.database)
            throw .outOfMemory
        }
        joinChanges()
        return noteZeros(of: grown, call.hash, in: call.database)
    }

    /// Writes bytes into a string, which then has the length given: zeros fill what nobody wrote.
    mutating func write(
        _ bytes: RawSpan, at offset: Int, of id: EntryID, growingTo length: Int
    ) throws(CommandError) {
        var id = id
        if value(of: id).byteCount != length {
            guard let resized = resizeValue(of: id, to: length) else { throw .outOfMemory }
            id = resized
        } else {
            guard let own = unshare(id) else { throw .outOfMemory }
            id = own
        }
        var value = mutableValue(of: id, changing: offset..<offset + bytes.byteCount)
        value.write(bytes, at: offset)
        setEncoding(of: id, .raw)
    }
}
