import ClusterProtocol
import Keyspace
import Reactor
import Wire

/// Work on the keys of certain slots. There is no index from slots to keys, so it scans the shard, a slice per turn. Lives on one
/// core.
struct SlotKeyJobs {
    /// GETKEYSINSLOT; at most one per client.
    private struct Listing {
        let slot: Int
        let limit: Int
        let pending: PendingClusterReply
        /// Nil until its scan has begun.
        var cursor: UInt64?
        /// The scan caches all keys of the slots from `slot` to this one.
        var lastSlot = 0
    }

    /// Deletes the keys of slots that the node has lost.
    struct Purge {
        let slots: SlotSet
        let roleChange: Int
        var cursor: UInt64 = 0
    }

    private static let bucketsPerSlice = 64
    /// A scan also remembers keys of the following slots, up to `cacheBytesMax`, since resharding asks for those next.
    /// It keeps fewer slots rather than a part of each, which would cost a scan per slot.
    private static let slotsAhead = 2048
    private static let cacheBytesMax = 4 << 20
    private static let keyOverheadBytes = 48
    private static let cacheMillis: UInt64 = 5000
    private static var database: DatabaseIndex { DatabaseIndex(rawValue: 0) }

    var purge: Purge?
    private var isPurgePaused = false
    private var listings: [Listing] = []
    /// Keys by slot, some of which may have been deleted since.
    private var cache: [Int: [[UInt8]]] = [:]
    private var cacheBytes = 0
    private var cacheEnd: Instant?

    var isActive: Bool { cacheEnd != nil || purge != nil }

    func deadline(at now: Instant) -> Instant? {
        if !listings.isEmpty { return .past }
        if purge != nil { return isPurgePaused ? now.advanced(byMillis: 1) : .past }
        return cacheEnd
    }

    static func entry(named key: [UInt8], in shard: borrowing Shard) -> EntryID? {
        shard.locate(key.span.raw, shard.hash(key.span.raw), in: database)
    }

    private static func scanSlice(
        of shard: borrowing Shard, _ cursor: inout UInt64, where isWanted: (Int) -> Bool
    )
        -> [(slot: Int, key: [UInt8])]
    {
        var entries: [EntryID] = []
        for _ in 0..<bucketsPerSlice {
            cursor = shard.scan(in: database, from: cursor, into: &entries)
            if cursor == 0 { break }
        }
        var found: [(slot: Int, key: [UInt8])] = []
        for entry in entries {
            let slot = Int(Slot.of(key: shard.key(of: entry)).rawValue)
            if isWanted(slot) { found.append((slot, shard.key(of: entry).copied())) }
        }
        return found
    }

    // MARK: Listing

    mutating func list(_ slot: Int, atMost limit: Int, for pending: PendingClusterReply, at now: Instant) {
        listings.append(Listing(slot: slot, limit: limit, pending: pending))
        cacheEnd = now.advanced(byMillis: Self.cacheMillis)
    }

    mutating func continueListing(on shard: borrowing Shard, at now: Instant, _ actions: inout ClusterActions)
    {
        guard let listing = listings.first else {
            if let end = cacheEnd, now >= end { (cache, cacheEnd) = ([:], nil) }
            return
        }
        let wanted = min(listing.limit, shard.keyCount(inGroup: listing.slot))
        if var cursor = listing.cursor {
            var last = listing.lastSlot
            let slots = listing.slot...last
            for found in Self.scanSlice(of: shard, &cursor, where: { slots.contains($0) }) {
                while cacheBytes >= Self.cacheBytesMax, last > listing.slot {
                    for key in cache.removeValue(forKey: last) ?? [] { cacheBytes -= Self.bytes(of: key) }
                    last -= 1
                }
                guard found.slot <= last else { continue }
                guard cacheBytes < Self.cacheBytesMax || cache[found.slot]?.count ?? 0 < wanted else {
                    // This slot alone fills the cache, so the rest of the scan would add nothing.
                    cursor = 0
                    break
                }
                cache[found.slot, default: []].append(found.key)
                cacheBytes += Self.bytes(of: found.key)
            }
            listings[0].lastSlot = last
            guard cursor == 0 else { return listings[0].cursor = cursor }
        }
        let keys = cachedKeys(in: listing.slot, atMost: wanted, on: shard)
        // An empty reply tells a resharding tool that the slot is done, so it is given only for an empty slot.
        guard keys.count == wanted || listing.cursor != nil && !keys.isEmpty else {
            (cache, cacheBytes) = ([:], 0)
            listings[0].lastSlot = Self.lastSlot(toCacheFrom: listing.slot, on: shard)
            return listings[0].cursor = 0
        }
        listings.removeFirst()
        cacheEnd = now.advanced(byMillis: Self.cacheMillis)
        actions.answer(listing.pending) { reply in
            reply.array(keys.count)
            for key in keys { reply.bulk(key.span.raw) }
        }
    }

    private static func bytes(of key: [UInt8]) -> Int { key.count + keyOverheadBytes }

    /// The last slot whose keys could fit into the cache if their names were short.
    private static func lastSlot(toCacheFrom first: Int, on shard: borrowing Shard) -> Int {
        var (last, keys) = (first, shard.keyCount(inGroup: first))
        while last < min(first + slotsAhead, Slot.count - 1) {
            keys += shard.keyCount(inGroup: last + 1)
            guard keys * keyOverheadBytes <= cacheBytesMax else { break }
            last += 1
        }
        return last
    }

    /// Cached keys that still exist. The deleted ones that it passes are forgotten.
    private mutating func cachedKeys(in slot: Int, atMost limit: Int, on shard: borrowing Shard) -> [[UInt8]]
    {
        var keys: [[UInt8]] = []
        while keys.count < limit, let key = cache[slot]?.popLast() {
            if Self.entry(named: key, in: shard) != nil { keys.append(key) }
        }
        cache[slot]?.append(contentsOf: keys.reversed())
        return keys
    }

    // MARK: Purging

    /// Returns the next keys to delete. Passes are repeated until the slots are empty.
    mutating func continuePurge(on shard: borrowing Shard, isPaused: Bool, _ actions: inout ClusterActions)
        -> [[UInt8]]
    {
        guard var job = purge else { return [] }
        isPurgePaused = isPaused
        guard !isPaused else { return [] }
        let slots = job.slots
        if job.cursor == 0, slots.ranges.joined().allSatisfy({ shard.keyCount(inGroup: $0) == 0 }) {
            purge = nil
            actions.append(.send(.bus(.purged(roleChange: job.roleChange)), to: .first))
            return []
        }
        let found = Self.scanSlice(of: shard, &job.cursor, where: slots.contains)
        purge = job
        return found.map(\.key)
    }
}
