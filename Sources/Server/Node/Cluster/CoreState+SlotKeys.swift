import ClusterProtocol
import Hooks
import Keyspace
import Reactor
import Wire

/// Work on the keys of certain slots. There is no index from slots to keys, so it scans the shard, a slice per turn. Lives on one
/// core.
struct SlotKeyJobs {
    /// GETKEYSINSLOT; at most one per client.
    struct Listing {
        let slot: Int
        let limit: Int
        let pending: PendingClusterReply
        /// Nil until its scan has begun.
        var cursor: UInt64?
    }

    /// Deletes the keys of slots that the node has lost.
    struct Purge {
        let slots: SlotSet
        let roleChange: Int
        var cursor: UInt64 = 0
    }

    static let bucketsPerSlice = 64
    /// A scan also remembers keys of the following slots, up to `cacheBytesMax`, since resharding asks for those next.
    static let slotsAhead = 256
    static let cacheBytesMax = 4 << 20
    static let cacheMillis: UInt64 = 5000

    var listings: [Listing] = []
    var purge: Purge?
    var isPurgePaused = false
    /// Keys by slot, some of which may have been deleted since.
    var cache: [Int: [[UInt8]]] = [:]
    var cacheBytes = 0
    var cacheEnd: Instant?

    var isActive: Bool { cacheEnd != nil || purge != nil }

    func deadline(at now: Instant) -> Instant {
        if !listings.isEmpty { return .past }
        if purge != nil { return isPurgePaused ? now.advanced(byMillis: 1) : .past }
        return cacheEnd ?? Instant(nanoseconds: .max)
    }
}

extension CoreState {
    private static var database: DatabaseIndex { DatabaseIndex(rawValue: 0) }

    mutating func continueKeyJobs() {
        if cluster.keyJobs.purge != nil { continuePurge() }
        if !cluster.keyJobs.listings.isEmpty {
            continueListing()
        } else if let end = cluster.keyJobs.cacheEnd, instant >= end {
            (cluster.keyJobs.cache, cluster.keyJobs.cacheEnd) = ([:], nil)
        }
    }

    private func scanSlice(_ cursor: inout UInt64, where isWanted: (Int) -> Bool) -> [(
        slot: Int, key: [UInt8]
    )] {
        var entries: [EntryID] = []
        for _ in 0..<SlotKeyJobs.bucketsPerSlice {
            cursor = shard.scan(in: Self.database, from: cursor, into: &entries)
            if cursor == 0 { break }
        }
        var found: [(slot: Int, key: [UInt8])] = []
        for entry in entries {
            let slot = Int(Slot.of(key: shard.key(of: entry)).rawValue)
            if isWanted(slot) { found.append((slot, shard.key(of: entry).copied())) }
        }
        return found
    }

    private func entry(named key: [UInt8]) -> EntryID? {
        shard.locate(key.span.raw, shard.hash(key.span.raw), in: Self.database)
    }

    // MARK: Listing

    mutating func listKeys(in slot: Int, atMost limit: Int, for pending: PendingClusterReply) {
        cluster.keyJobs.listings.append(.init(slot: slot, limit: limit, pending: pending))
        cluster.keyJobs.cacheEnd = instant.advanced(byMillis: SlotKeyJobs.cacheMillis)
    }

    private mutating func continueListing() {
        let listing = cluster.keyJobs.listings[0]
        let wanted = min(listing.limit, shard.keyCount(inGroup: listing.slot))
        if var cursor = listing.cursor {
            for found in scanSlice(
                &cursor, where: { $0 >= listing.slot && $0 <= listing.slot + SlotKeyJobs.slotsAhead })
            {
                let isNeeded =
                    found.slot == listing.slot && cluster.keyJobs.cache[found.slot]?.count ?? 0 < wanted
                guard isNeeded || cluster.keyJobs.cacheBytes < SlotKeyJobs.cacheBytesMax else { continue }
                cluster.keyJobs.cache[found.slot, default: []].append(found.key)
                cluster.keyJobs.cacheBytes += found.key.count + 48
            }
            guard cursor == 0 else { return cluster.keyJobs.listings[0].cursor = cursor }
        }
        let keys = cachedKeys(in: listing.slot, atMost: wanted)
        // An empty reply tells a resharding tool that the slot is done, so it is given only for an empty slot.
        guard keys.count == wanted || listing.cursor != nil && !keys.isEmpty else {
            (cluster.keyJobs.cache, cluster.keyJobs.cacheBytes) = ([:], 0)
            return cluster.keyJobs.listings[0].cursor = 0
        }
        cluster.keyJobs.listings.removeFirst()
        cluster.keyJobs.cacheEnd = instant.advanced(byMillis: SlotKeyJobs.cacheMillis)
        complete(listing.pending) { reply in
            reply.array(keys.count)
            for key in keys { reply.bulk(key.span.raw) }
        }
    }

    /// Cached keys that still exist. The deleted ones that it passes are forgotten.
    private mutating func cachedKeys(in slot: Int, atMost limit: Int) -> [[UInt8]] {
        var keys: [[UInt8]] = []
        while keys.count < limit, let key = cluster.keyJobs.cache[slot]?.popLast() {
            if entry(named: key) != nil { keys.append(key) }
        }
        cluster.keyJobs.cache[slot]?.append(contentsOf: keys.reversed())
        return keys
    }

    // MARK: Purging

    /// On core 0. The cores begin once all of them have stopped admitting requests for the slots.
    mutating func beginPurgeIfDue(_ bus: ClusterBus) {
        guard !bus.toPurge.isEmpty, bus.purging.isEmpty, !bus.isPromoting else { return }
        // After a crash, nodes.conf must not claim slots whose keys are gone.
        guard bus.savedVersion >= bus.machine.durableVersion else { return }
        let purge = SlotKeyJobs.Purge(slots: bus.toPurge, roleChange: bus.roleChanges)
        (bus.purging, bus.toPurge, bus.coresPurging) = (purge.slots, .empty, coreCount)
        collectFromCores {
            $0.refreshRoutes()
        } then: { state, _ in
            guard state.cluster.bus?.roleChanges == purge.roleChange else { return }
            state.tellAllCores { $0.cluster.keyJobs.purge = purge }
        }
    }

    /// A replica's keys are its primary's business.
    mutating func cancelPurge(_ bus: ClusterBus) {
        guard !bus.purging.isEmpty else { return }
        (bus.purging, bus.hasEvents) = (.empty, true)
        tellAllCores { $0.cluster.keyJobs.purge = nil }
    }

    private mutating func continuePurge() {
        cluster.keyJobs.isPurgePaused = pause.isActive || conditions.contains(.loading)
        guard var purge = cluster.keyJobs.purge, !cluster.keyJobs.isPurgePaused else { return }
        let (slots, roleChange) = (purge.slots, purge.roleChange)
        if purge.cursor == 0, slots.ranges.joined().allSatisfy({ shard.keyCount(inGroup: $0) == 0 }) {
            cluster.keyJobs.purge = nil
            return tell(Self.director) { state in
                guard let bus = state.cluster.bus, bus.roleChanges == roleChange else { return }
                bus.coresPurging -= 1
                if bus.coresPurging == 0 { (bus.purging, bus.hasEvents) = (.empty, true) }
            }
        }
        for (_, key) in scanSlice(&purge.cursor, where: slots.contains) {
            // A key that a transaction holds is left for the next pass.
            let hash = shard.hash(key.span.raw).rawValue
            guard !ordering.locks.areLocked([.init(hash: hash)]), let entry = entry(named: key) else {
                continue
            }
            shard.drop(entry)
        }
        cluster.keyJobs.purge = purge
    }
}
