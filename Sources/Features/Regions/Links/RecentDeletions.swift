import Keyspace

/// Deletions that may go to a full peer ahead of the writes before them, to give it room.
///
/// Readers must still see each transaction whole. So an entry is a transaction that does nothing but delete, and it lasts only
/// until one of its keys is written again. Sending it twice does no harm.
struct RecentDeletions {
    private struct Entry {
        let keys: [RegionKey]
        let time: Int64
    }

    private var entries: [Int: Entry] = [:]
    private var idOfKey: [RegionKey: Int] = [:]
    private var lastID = 0
    private var byteCount = 0

    /// Beyond the limit of stale keys it is left out, and waits for its turn.
    mutating func add(_ keys: [RegionKey], now: Int64) {
        let size = Self.byteCount(of: keys)
        guard byteCount + size <= RegionTarget.staleBytesMax else { return }
        lastID += 1
        entries[lastID] = Entry(keys: keys, time: now)
        for key in keys { idOfKey[key] = lastID }
        byteCount += size
    }

    mutating func noteWrite(to key: RegionKey) {
        if !idOfKey.isEmpty, let id = idOfKey[key] { remove(id) }
    }

    mutating func remove(_ id: Int) {
        guard let keys = entries.removeValue(forKey: id)?.keys else { return }
        for key in keys { idOfKey[key] = nil }
        byteCount -= Self.byteCount(of: keys)
    }

    mutating func removeAll(before time: Int64) {
        for id in entries.filter({ $0.value.time < time }).keys { remove(id) }
    }

    /// One DEL for each entry; to a cluster, one for each of its slots.
    func send(on channel: RegionChannel, bySlot: Bool) {
        for (id, entry) in entries.sorted(by: { $0.key < $1.key }) {
            let parts = Dictionary(grouping: entry.keys) { bySlot ? $0.slot : 0 }.sorted { $0.key < $1.key }
            for (slot, keys) in parts {
                channel.delete(keys, as: slot == parts.last?.key ? .deletion(id: id) : .cleanup)
            }
        }
    }

    private static func byteCount(of keys: [RegionKey]) -> Int {
        keys.reduce(0) { $0 + $1.name.count + RegionTarget.bytesPerStaleKey }
    }
}

extension RegionLink {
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
                target.deletions.add(Array(own[start...].prefix(LinkTransaction.countMax)), now: context.now)
            }
        }
    }
}
