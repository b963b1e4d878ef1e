import Keyspace
import Wire

/// The commands that a call wants journaled in its place: SPOP as SREM, BLPOP as LPOP.
struct Records: ~Copyable {
    /// Whether the journal has a consumer.
    var isOn = false
    /// See `EffectLog.recordsPerKey`.
    var isPerKey = false
    fileprivate var writer = ReplyWriter(version: .v2)
    /// Where each command ends in `writer`.
    fileprivate var ends: [Int] = []

    /// Adds a command of `count` words, which `words` writes as bulk strings.
    @inline(__always)
    mutating func record(_ count: Int, _ words: (inout ReplyWriter) -> Void) {
        guard isOn else { return }
        writer.array(count)
        words(&writer)
        ends.append(writer.buffer.count)
    }
}

extension EffectLog {
    /// Lends out the buffer for a call's records; `endRecords` takes it back.
    mutating func beginRecords() -> Records {
        var records = Records()
        swap(&records, &spareRecords)
        records.isOn = true
        records.isPerKey = recordsPerKey
        return records
    }

    /// Journals what a call has recorded, as one transaction. False if that is nothing.
    @discardableResult
    mutating func endRecords(_ records: inout Records, of call: borrowing Call, on shard: inout Shard) -> Bool
    {
        defer { swap(&records, &spareRecords) }
        guard !records.ends.isEmpty else { return false }
        noteRemovals(of: &shard, at: call.now)
        let isWhole = records.ends.count > 1 && !isInTransaction && !isPartOfBlock
        if isWhole { beginTransaction() }
        var start = 0
        for end in records.ends {
            repeatBytes(records.writer.buffer.bytes.extracting(start..<end), in: call.database, at: call.now)
            start = end
        }
        if isWhole { endTransaction() }
        records.writer.buffer.removeAll(keepingCapacity: start <= 1 << 16)
        records.ends.removeAll(keepingCapacity: start <= 1 << 16)
        return true
    }
}
