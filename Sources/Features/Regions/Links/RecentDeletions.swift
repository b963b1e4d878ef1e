import Keyspace

/// Deletions that may go to a full peer ahead of the writes before them, to give it room.
///
/// Readers must still see each transaction whole. So an entry is a transaction that does nothing but delete. While its keys stay
/// deleted, sending it again does no harm. Once one of them is written, it can only go ahead of that write.
struct RecentDeletions {
    private struct Entry {
        let keys: [RegionKey]
        let time: Int64
    }

    private var entries: [Int: Entry] = [:]
    private var idOfKey: [RegionKey: Int] = [:]
    /// The keys of entries that must be sent before the next write.
    private var due: [[RegionKey]] = []
    private var nextID = 0
    private var byteCount = 0

    var hasEntries: Bool { !entries.isEmpty }

    /// Beyond the limit of stale keys it is left out, and waits for its turn.
    mutating func add(_ deleted: ArraySlice<RegionKey>, now: Int64) {
        let keys = deleted.filter { idOfKey[$0] == nil }
        let size = Self.byteCount(of: keys)
        guard !keys.isEmpty, byteCount + size <= RegionTarget.staleBytesMax else { return }
        entries[nextID] = Entry(keys: keys, time: now)
        for key in keys { idOfKey[key] = nextID }
        nextID += 1
        byteCount += size
    }

    mutating func noteWrite(to key: RegionKey, isHeldUp: Bool) {
        guard let id = idOfKey[key], let keys = entries[id]?.keys else { return }
        remove(id)
        // A single DEL may be the one that the journal puts before a write that creates its key.
        guard keys.count > 1, isHeldUp else { return }
        due.append(keys)
        byteCount += Self.byteCount(of: keys)
    }

    mutating func remove(_ id: Int) {
        guard let keys = entries.removeValue(forKey: id)?.keys else { return }
        for key in keys { idOfKey[key] = nil }
        byteCount -= Self.byteCount(of: keys)
    }

    mutating func removeAll(before time: Int64) {
        for id in entries.filter({ $0.value.time < time }).keys { remove(id) }
    }

    mutating func removeAll() { (entries, idOfKey, due, byteCount) = ([:], [:], [], 0) }

    /// Sends the entries that this connection has not had.
    func send(on channel: RegionChannel, bySlot: Bool) {
        let first = exchange(&channel.nextDeletionID, with: nextID)
        for id in first.map({ Array($0..<nextID) }) ?? entries.keys.sorted() {
            if let entry = entries[id] {
                Self.send(entry.keys, as: .deletion(id: id), on: channel, bySlot: bySlot)
            }
        }
    }

    mutating func sendDue(on channel: RegionChannel, bySlot: Bool) {
        while let keys = due.popLast() {
            Self.send(keys, as: .cleanup, on: channel, bySlot: bySlot)
            byteCount -= Self.byteCount(of: keys)
        }
    }

    /// One DEL; to a cluster, one for each slot.
    private static func send(
        _ keys: [RegionKey], as request: RegionChannel.Request, on channel: RegionChannel, bySlot: Bool
    ) {
        let parts = Dictionary(grouping: keys) { bySlot ? $0.slot : 0 }.sorted { $0.key < $1.key }
        for (slot, keys) in parts { channel.delete(keys, as: slot == parts.last?.key ? request : .cleanup) }
    }

    private static func byteCount(of keys: [RegionKey]) -> Int {
        keys.reduce(0) { $0 + $1.name.count + RegionTarget.bytesPerStaleKey }
    }
}

extension RegionLink {
    /// The journal has a write other than a deletion.
    func noteWrite(to key: RegionKey) {
        guard let target = targetOfSlot[key.slot] else { return }
        let isHeldUp = target.lacksRoom || target.open == nil || !target.transaction.awaited.isEmpty
        target.deletions.noteWrite(to: key, isHeldUp: isHeldUp)
    }

    /// A transaction of the journal has ended, or a command outside one.
    func noteDeletions() {
        guard let keys = exchange(&onlyDeleted, with: []), let database = keys.first?.database,
            keys.allSatisfy({ $0.database == database })
        else { return }
        for target in targets where target.takesTransactions && database < target.databaseCount {
            let own = keys.filter {
                let name = $0.name
                return targetOfSlot[$0.slot] === target && !Shard.isPartial(name.span.raw)
            }
            for start in stride(from: 0, to: own.count, by: LinkTransaction.countMax) {
                target.deletions.add(own[start...].prefix(LinkTransaction.countMax), now: context.now)
            }
        }
    }
}
