import Durability
import Keyspace
import Wire

/// A pending entry that XREADGROUP has claimed, as it was before.
struct ClaimedEntry {
    let id: StreamID
    let idleMillis: Int64
    let deliveries: Int64
}

// XREADGROUP CLAIM. A group gets its index by delivery time when it is first read that way, so others do not pay for it.
extension GroupWriter {
    /// Pending entries that a read looks at in one step, without claiming them.
    static var entriesPerStep: Int { 1024 }

    /// Completes the index, and takes the deleted entries out of it that would be claimed first.
    /// - Returns: false if the call `mayBlock`, and has to come again for another step.
    mutating func prepareClaim(
        idleFor idleMillisMin: Int64, _ call: borrowing Call, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Bool {
        if !group.indexesDeliveries { (group.indexesDeliveries, group.firstUnindexed) = (true, .zero) }
        repeat {
            if let first = group.firstUnindexed { try indexSlice(from: first, on: &shard) }
            guard group.firstUnindexed == nil else { continue }
            let oldest = idleEntries(
                for: idleMillisMin, atMost: 1, passing: Self.entriesPerStep, at: call.now, on: &shard)
            if oldest != nil { return true }
        } while !call.mayBlock
        if !call.isRetry { try touchConsumer(isActive: false, call, on: &shard, journal: &journal) }
        return false
    }

    /// The entries that have been idle for longest. Nil if more deleted ones were in the way.
    private mutating func idleEntries(
        for idleMillisMin: Int64, atMost count: Int, passing deletedMax: Int, at now: UnixMillis,
        on shard: inout Shard
    ) -> [StreamID]? {
        var (ids, deleted): ([StreamID], [StreamKey]) = ([], [])
        for rank in shard.view(of: stream).ranks(under: .deliveries(of: name)) {
            let view = shard.view(of: stream)
            let (id, millis) = (view.id(at: rank), view.deliveredMillis(at: rank))
            guard ids.count < count, deleted.count < deletedMax,
                max(0, now.rawValue - millis) >= idleMillisMin
            else { break }
            if view.contains(.entries.adding(id)) {
                ids.append(id)
            } else {
                deleted.append(.delivery(of: id, at: millis, in: name))
            }
        }
        // They stay pending, as in Redis, but need not be looked at again.
        for key in deleted { shard.remove(key, from: &stream) }
        return deleted.count < deletedMax ? ids : nil
    }

    /// Gives the consumer the entries that have been idle for longest. `prepareClaim` has come first.
    mutating func claim(
        idleFor idleMillisMin: Int64, atMost count: Int, _ call: borrowing Call, on shard: inout Shard,
        journal: inout Records
    ) throws(CommandError) -> [ClaimedEntry] {
        let ids =
            idleEntries(for: idleMillisMin, atMost: count, passing: .max, at: call.now, on: &shard) ?? []
        if !ids.isEmpty { try touchConsumer(isActive: true, call, on: &shard, journal: &journal) }
        var claimed: [ClaimedEntry] = []
        for id in ids {
            guard let old = shard.view(of: stream).pendingEntry(id, of: name) else {
                preconditionFailure("The index of deliveries names only pending entries.")
            }
            try assign(
                id, replacing: old, deliveredMillis: call.now.rawValue, deliveries: old.nextDelivery, call,
                on: &shard, journal: &journal)
            claimed.append(
                ClaimedEntry(id: id, idleMillis: old.idleMillis(at: call.now), deliveries: old.deliveries))
        }
        return claimed
    }

    private mutating func indexSlice(from first: StreamID, on shard: inout Shard) throws(CommandError) {
        // The index sorts behind the pending entries, so their ranks hold.
        let ranks = shard.view(of: stream).ranks(under: .pending(of: name), from: first)
        for rank in ranks.prefix(Self.entriesPerStep) {
            let id = shard.view(of: stream).id(at: rank)
            var entry = shard.view(of: stream).pendingEntry(at: rank)
            entry.isIndexed = true
            try shard.put(.pending(id, of: name), entry.bytes, in: &stream)
            try shard.put(.delivery(of: id, at: entry.deliveredMillis, in: name), ShortBytes(), in: &stream)
        }
        group.firstUnindexed = ranks.dropFirst(Self.entriesPerStep).first.map {
            shard.view(of: stream).id(at: $0)
        }
        try shard.put(.group(name), group.bytes, in: &stream)
    }
}

extension Wait {
    /// For XREADGROUP CLAIM: in how many milliseconds a pending entry may have been idle for long enough; 0 if one has.
    package func millisUntilClaim(
        in entry: EntryID?, _ arguments: Arguments, on shard: borrowing Shard, at now: UnixMillis
    ) -> UInt64? {
        guard let claimMillis, let groupIndex, let entry, shard.kind(of: entry) == .stream else { return nil }
        let (stream, name) = (shard.view(of: entry), arguments[groupIndex].copied())
        guard let group = stream.group(name), group.indexesDeliveries, group.firstUnindexed == nil else {
            return 0
        }
        guard let oldest = stream.ranks(under: .deliveries(of: name)).first else {
            return UInt64(max(1, claimMillis))
        }
        return UInt64(clamping: claimMillis - max(0, now.rawValue - stream.deliveredMillis(at: oldest)))
    }
}
