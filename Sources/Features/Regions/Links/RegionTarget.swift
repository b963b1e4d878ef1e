import ClusterProtocol
import Commands
import Keyspace
import Reactor
import Wire

/// A request to the node to put the current state of keys into the journal, addressed to one target.
struct RegionExport: Sendable {
    struct Scan: Sendable {
        var slots: SlotSet
        /// By core, nil where the walk is complete. Empty for the first slice.
        var positions: [RegionExporter.Position?]
    }

    var target: Int
    var keys: [RegionKey] = []
    /// Keys that the peer has: only those that this region does not know are exported, as deletions.
    var strays: [RegionKey] = []
    /// A slice of a walk over all keys.
    var scan: Scan?
    /// Large keys are only named, and then sent in pieces.
    var sendsPieces = true
}

/// What a link has yet to get to one primary of the other region.
///
/// A write is passed on as it is only while the peer has everything before it. Otherwise its key is noted as *stale*, and the
/// key's whole state follows later. That bounds memory, merges repeated writes, and makes every failure one case: the keys of
/// unacknowledged writes are stale. With too many stale keys, or when either side may have lost writes, a full sync sends every
/// key and then deletes the peer's strays.
final class RegionTarget {
    /// Unacknowledged writes.
    static let windowCount = 65_536
    static let windowBytes = 16 << 20
    /// Names of stale keys, with their bookkeeping.
    static let staleBytesMax = 32 << 20
    static let bytesPerStaleKey = 96
    private static let keysPerExport = 1024

    enum Sync: Equatable {
        case none
        case sending([RegionExporter.Position?])
        case listingDatabases
        /// Walking the peer's keys in the last of these databases.
        case listing(databases: [Int], cursor: String)
    }

    let id: Int
    let address: NodeAddress
    /// This node's slots that the peer serves.
    private(set) var slots = SlotSet.empty
    var channel: RegionChannel?
    var history: String?
    var retryAt: Int64 = 0
    var backoff = Backoff(downMillisMax: UInt64(RegionLink.retryMillis))
    /// Why it is not connected, or why its latest write was refused.
    var problem: String?
    var isRefused = false
    var isCluster = true
    var large = LargeKeyQueue()
    var invalidations = InvalidationQueue()
    var takesTransactions = false
    var databaseCount = Int.max
    /// A database with keys that the peer lacks. They are left out, since its SELECT would fail and they would go into another one.
    private(set) var missingDatabase: Int?
    var transaction = LinkTransaction()
    /// It has refused a transaction for lack of memory, and taken none since.
    var lacksRoom = false
    var deletions = RecentDeletions()
    /// The time of day before which it had acknowledged all writes.
    private(set) var sentBefore: Int64 = 0
    /// An earlier heartbeat, whose time of day becomes `sentBefore`. The lag cannot be taken off a clock that may have been set since.
    private var heartbeat: (at: Int64, clockMillis: Int64)?

    private(set) var unsynced = SlotSet.empty
    var sync = Sync.none
    var isListing = false
    /// The sync has begun anew since the listing was asked for.
    var ignoresListing = false
    var strays: [RegionKey] = []
    /// With the time since which each has waited.
    private(set) var stale: [RegionKey: Int64] = [:]
    private var queue: [RegionKey] = []
    private var queueStart = 0
    private var staleBytes = 0
    private var unsyncedSince: Int64 = 0
    /// The keys of the export under way, and whether its scan still counts.
    private var exporting: (keys: [RegionKey], scans: Bool)?
    private(set) var fullSyncs = 0

    init(id: Int, address: NodeAddress) {
        self.id = id
        self.address = address
    }

    /// The channel, if it takes writes.
    var open: RegionChannel? { channel?.isWelcome == true ? channel : nil }

    var hasRoom: Bool {
        open.map { $0.writeCount < Self.windowCount && $0.writeBytes < Self.windowBytes } ?? false
    }

    var isSyncing: Bool { !unsynced.isEmpty || large.endsSync }

    var pendingCount: Int {
        stale.count + invalidations.items.count + transaction.changes.count + (channel?.writeCount ?? 0)
    }

    /// Since when the oldest write has waited that the peer has not acknowledged. It looks at all of them.
    var oldestPending: Int64? {
        var oldest = min(stale.values.min() ?? .max, invalidations.items.first?.since ?? .max)
        for case .write(_, let since, _, _) in transaction.changes { oldest = min(oldest, since) }
        for case .write(_, _, let since, _) in channel?.unanswered ?? [] { oldest = min(oldest, since) }
        return oldest == .max ? nil : oldest
    }

    /// How long that write has waited, judging by the first few of each queue.
    func lagMillis(at now: Int64) -> Int64 {
        var oldest = unsynced.isEmpty ? now : unsyncedSince
        if !transaction.changes.isEmpty { oldest = min(oldest, transaction.began) }
        for case .write(_, _, let since, _) in channel?.unanswered.prefix(8) ?? [] {
            oldest = min(oldest, since)
        }
        for key in queue[queueStart...].prefix(8) + (exporting?.keys.prefix(8) ?? []) {
            oldest = min(oldest, stale[key] ?? now)
        }
        for key in large.waiting.prefix(8) + [large.current?.key].compactMap({ $0 }) {
            oldest = min(oldest, stale[key] ?? now)
        }
        return now - min(oldest, invalidations.items.first?.since ?? now)
    }

    func setSlots(_ new: SlotSet, now: Int64) {
        let gained = new.subtracting(slots)
        if !slots.subtracting(new).isEmpty {
            deletions.removeAll()
            for key in stale.keys where !new.contains(key.slot) { markFresh(key) }
        }
        slots = new
        unsynced = unsynced.intersection(new)
        guard !gained.isEmpty else { return }
        // A connection names its slots when it opens.
        disconnect(now: now)
        resync(gained, now: now)
    }

    func resync(_ more: SlotSet, now: Int64) {
        if unsynced.isEmpty {
            unsyncedSince = now - lagMillis(at: now)
            fullSyncs += 1
        }
        unsynced = unsynced.union(more)
        (sync, strays, sentBefore, transaction.awaited) = (.sending([]), [], 0, [])
        exporting?.scans = false
        deletions.removeAll()
        if unsynced == slots { missingDatabase = nil }
        ignoresListing = true
        cancelTransfer()
    }

    func noteHeartbeat(lagMillis: Int64, now: Int64, clockMillis: Int64) {
        if !isSyncing { deletions.removeAll(before: now - lagMillis) }
        if let heartbeat {
            guard !isSyncing, now - lagMillis > heartbeat.at else { return }
            sentBefore = heartbeat.clockMillis
        }
        heartbeat = (now, clockMillis)
    }

    func finishSync() { (sync, unsynced) = (.none, .empty) }

    func disconnect(now: Int64) {
        guard let channel = channel.take() else { return }
        channel.isClosed = true
        isListing = false
        cancelTransfer()
        large.isSupported = true
        var lost: [(RegionKey, Int64, RegionChannel.WriteKind)] = []
        for case .write(let key, _, let since, let kind) in channel.unanswered {
            lost.append((key, since, kind))
        }
        for case .write(let key, let since, let kind, _) in transaction.changes {
            lost.append((key, since, kind))
        }
        (transaction.changes, transaction.bytes) = ([], [])
        for (key, since, kind) in lost {
            markStale(key, since: since, now: now)
            awaitValue(of: key)
            if case .rename(let name) = kind {
                markStale(name, since: since, now: now)
                awaitValue(of: name)
            }
            if case .piece(let partialKey?) = kind { large.discard(partialKey, in: key.database) }
        }
    }

    /// A stale key lacks its part of a transaction, so the other parts wait for its value. Nothing waits for a full sync or for pieces.
    func awaitValue(of key: RegionKey) {
        guard takesTransactions, unsynced.isEmpty, stale[key] != nil, !large.keys.contains(key) else {
            return
        }
        transaction.awaited.insert(key)
    }

    func markStale(_ key: RegionKey, since: Int64, now: Int64) {
        // A sync that has yet to begin will send it.
        if sync == .sending([]), exporting == nil, unsynced.contains(key.slot) { return }
        guard slots.contains(key.slot) else { return }
        if let earlier = stale[key] {
            if since < earlier { stale[key] = since }
            return
        }
        stale[key] = since
        queue.append(key)
        staleBytes += key.name.count + Self.bytesPerStaleKey
        guard staleBytes > Self.staleBytesMax || queue.count > Self.staleBytesMax / 32 else { return }
        resync(slots, now: now)
        (stale, queue, queueStart, staleBytes) = ([:], [], 0, 0)
        (large.waiting, large.keys) = ([], [])
    }

    /// An export has found a key too large. It stays stale until its last piece has been sent.
    /// False if the peer lacks the key's database.
    func admits(_ key: RegionKey) -> Bool {
        if key.database >= databaseCount { missingDatabase = key.database }
        return key.database < databaseCount
    }

    func markLarge(_ key: RegionKey, now: Int64) {
        guard admits(key) else {
            _ = markFresh(key)
            return
        }
        if stale[key] == nil {
            stale[key] = unsynced.contains(key.slot) ? unsyncedSince : now
            staleBytes += key.name.count + Self.bytesPerStaleKey
        }
        transaction.awaited.remove(key)
        if unsynced.contains(key.slot) { large.endsSync = true }
        if large.keys.insert(key).inserted { large.waiting.append(key) }
    }

    /// Returns the sender of the next large key, if one starts now. A write during a full sync would make its key stale again.
    func startTransfer() -> KeySender? {
        while large.current == nil, unsynced.isEmpty || large.waiting.count > LargeKeyQueue.waitingMax,
            let key = large.waiting.popFirst()
        {
            guard stale[key] != nil, large.isSupported else {
                large.keys.remove(key)
                if stale[key] != nil { queue.append(key) }
                continue
            }
            let sender = KeySender(
                key: key.name, in: DatabaseIndex(number: key.database), window: LargeKeyQueue.window)
            large.current = (key, sender)
            return sender
        }
        return nil
    }

    /// Ends the current transfer. If its key is still stale, it is exported again.
    func cancelTransfer() {
        guard let (key, sender) = large.current.take() else { return }
        sender.cancel()
        large.keys.remove(key)
        if sender.hasBegun, sender.state != .committed { large.discard(sender.partialKey, in: key.database) }
        if stale[key] != nil { queue.append(key) }
    }

    /// Returns since when the key was stale.
    @discardableResult
    func markFresh(_ key: RegionKey) -> Int64? {
        guard !stale.isEmpty, let since = stale.removeValue(forKey: key) else { return nil }
        staleBytes -= key.name.count + Self.bytesPerStaleKey
        transaction.awaited.remove(key)
        if large.current?.key == key { cancelTransfer() }
        return since
    }

    func nextExport() -> RegionExport? {
        guard exporting == nil, hasRoom else { return nil }
        var export = RegionExport(target: id, sendsPieces: large.isSupported)
        var taken: Set<RegionKey> = []
        while queueStart < queue.count, export.keys.count < Self.keysPerExport {
            let key = queue[queueStart]
            if stale[key] != nil, !large.keys.contains(key), taken.insert(key).inserted {
                export.keys.append(key)
            }
            queueStart += 1
        }
        if queueStart > 0, 2 * queueStart >= queue.count {
            queue.removeFirst(queueStart)
            queueStart = 0
        }
        export.strays = strays.suffix(Self.keysPerExport)
        strays.removeLast(export.strays.count)
        // The walk gives the link to the stale keys before they are so many that it would have to begin again.
        let hasManyStale = staleBytes > Self.staleBytesMax / 4 && !export.keys.isEmpty
        if case .sending(let positions) = sync, large.waiting.count <= LargeKeyQueue.waitingMax, !hasManyStale
        {
            export.scan = RegionExport.Scan(slots: unsynced, positions: positions)
        }
        guard !export.keys.isEmpty || !export.strays.isEmpty || export.scan != nil else { return nil }
        exporting = (export.keys, export.scan != nil)
        return export
    }

    var isExporting: Bool { exporting != nil }

    /// The journal has been read past the export's records.
    func finishExport(positions: [RegionExporter.Position?]) {
        guard let (keys, scans) = exporting.take() else { return }
        queue += keys.filter { stale[$0] != nil && !large.keys.contains($0) }
        if scans { sync = positions.allSatisfy { $0 == nil } ? .listingDatabases : .sending(positions) }
    }
}
