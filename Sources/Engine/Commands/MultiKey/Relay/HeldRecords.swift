import Bounds
import Keyspace
import Wire

/// The journal records of a `RelayBatch`'s members that have changed one shard, and change the other in their next and last visit. That
/// visit journals both halves as one transaction. Nobody else uses the keys in between, so each key's records stay in order.
struct HeldRecords: ~Copyable {
    private struct Half {
        let bytes: Range<Int>
        let count: Int
        let databases: (first: Int, last: Int)
    }

    private var bytes = ByteBuffer()
    private var halves: [Half] = []

    /// Empties `records`, which a member has just written. They are held, or go to `effects` with those that were.
    mutating func take(
        _ records: inout EffectLog, of member: inout RelayMember, isOver: Bool, into effects: inout EffectLog,
        at now: UnixMillis
    ) {
        defer { records.removeAll() }
        guard isOver || !member.isHalfWritten else {
            member.held = Int32(halves.count)
            halves.append(
                Half(
                    bytes: bytes.count..<bytes.count + records.count, count: records.commandCount,
                    databases: records.databases))
            return bytes.append(records.writer.buffer.bytes)
        }
        effects.beginTransaction()
        if member.held >= 0 {
            let half = halves[Int(member.held)]
            effects.append(
                bytes.bytes.extracting(half.bytes), count: half.count, databases: half.databases, at: now)
            member.held = -1
        }
        effects.append(
            records.writer.buffer.bytes, count: records.commandCount, databases: records.databases, at: now)
        effects.endTransaction()
    }

    mutating func reset() {
        guard !halves.isEmpty else { return }
        bytes.removeAll(keepingCapacity: bytes.capacity <= Bound.varied(64 << 10, atLeast: 1))
        halves.removeAll(keepingCapacity: true)
    }
}
