import ClusterProtocol
import Commands
import Keyspace
import Wire

/// One core's share of a round of a slot migration.
package struct SlotChunk: Sendable {
    /// What is the same for all cores.
    package struct Order: Sendable {
        let job: String
        let slots: SlotSet
        let scanBytes: Int
        /// Requests for the slots are waiting.
        var isUrgent = false
        /// The large keys that are known already. Nil if the target needs every key whole.
        let tracked: [[UInt8]: LargeKeyTracker.Stage]?
    }

    static let bytesMax = 256 << 10
    private static let bucketsMax = 128
    private static var database: DatabaseIndex { DatabaseIndex(rawValue: 0) }

    let core: Int
    var scanCursor: UInt64?
    /// Changed keys to send; afterwards, those that did not fit.
    var unsent: [[UInt8]] = []
    var commands: [UInt8] = []
    var commandCount = 0
    var scannedBytes = 0
    /// The shard has invalidated keys whose DELs are not in the journal yet.
    var isReclaiming = false
    /// Keys that were left out for their size.
    var largeKeys: [(key: [UInt8], isScanned: Bool)] = []

    /// A key that a transaction holds is read as it is: the transaction's journal entry has it sent again.
    mutating func fill(_ order: Order, on shard: inout Shard, at now: UnixMillis) {
        let database = Self.database
        var batch = EffectLog.batch(isOn: true)
        batch.repeatsFieldTTLs = false
        var entries: [EntryID] = []
        var name = ByteBuffer()
        for _ in 0..<Self.bucketsMax {
            guard let cursor = scanCursor, batch.count < order.scanBytes else { break }
            entries.removeAll(keepingCapacity: true)
            let next = shard.scan(in: database, from: cursor, into: &entries)
            scanCursor = next == 0 ? nil : next
            for entry in entries where order.slots.contains(Int(Slot.of(key: shard.key(of: entry)).rawValue))
            {
                name.removeAll()
                name.append(shard.key(of: entry))
                if leavesOut(name.bytes, isScanned: true, order, on: &shard, at: now) { continue }
                batch.restate(name.bytes, shard.hash(name.bytes), in: database, at: now, on: &shard)
            }
        }
        scannedBytes = batch.count
        while batch.count - scannedBytes < Self.bytesMax, let key = unsent.popLast() {
            if leavesOut(key.span.raw, isScanned: false, order, on: &shard, at: now) { continue }
            let before = batch.count
            batch.restate(key.span.raw, shard.hash(key.span.raw), in: database, at: now, on: &shard)
            if batch.count == before { batch.remove(key.span.raw, in: database, at: now) }
        }
        commands = batch.writer.buffer.bytes.copied()
        commandCount = batch.commandCount
        isReclaiming = shard.tagging.invalidCount > 0
        if isReclaiming, order.isUrgent { shard.tagging.isUrgent = true }
    }

    private mutating func leavesOut(
        _ key: RawSpan, isScanned: Bool, _ order: Order, on shard: inout Shard, at now: UnixMillis
    ) -> Bool {
        guard let tracked = order.tracked else { return false }
        if !tracked.isEmpty, tracked[key.copied()] != nil { return true }
        guard let id = shard.find(key, shard.hash(key), in: Self.database, at: now, .peek),
            KeyReader.isLarge(id, in: shard)
        else { return false }
        largeKeys.append((key.copied(), isScanned))
        return true
    }
}
