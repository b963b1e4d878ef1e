import CacheTables
import Memory

extension Shard {
    /// Makes the keys with these tags absent or stale, without visiting them, and tells leases, read copies and tracking clients.
    /// Counts as a change if a tag had keys. Prefixes cost one pass over the database's tags.
    package mutating func invalidate(_ invalidation: TagInvalidation, in index: DatabaseIndex) {
        let database = index.number
        tagging.counts.invalidations += 1
        if observation.leases.hasLoaders { fenceLeases(invalidation, in: database) }
        if hasCurve { ledger.curves[0].invalidate(invalidation, heap: databases[database].heap) }
        guard databases[database].tags.names.count > 0 else { return }
        var hasMatched = false
        if invalidation.isByPrefix {
            for root in roots(coveredBy: invalidation, in: database) {
                invalidate(root: root, isSoft: invalidation.isSoft, in: database)
                hasMatched = true
            }
        } else {
            for name in invalidation.names {
                // Unsafe: bytes of UInt8 have no padding.
                let bytes = unsafe name.span.bytes
                guard let id = findTag(bytes, hash(bytes), in: database) else { continue }
                invalidate(root: id.handle, isSoft: invalidation.isSoft, in: database)
                hasMatched = true
            }
        }
        guard hasMatched else { return }
        changes &+= 1
        observation.copied.revoke(coveredBy: invalidation)
        if observation.tracking.hasClients { observation.tracking.resetBroadcastClients() }
        if !invalidation.isSoft { workDue = min(workDue ?? latest, latest) }
    }

    private mutating func invalidate(root handle: Handle, isSoft: Bool, in database: Int) {
        if observation.tracking.hasClients {
            let hash = hash(name(ofTag: handle)).rawValue
            observation.tracking.noteInvalidation(ofTag: hash)
        }
        let root = TagRecord(handle, arena.addresses)
        guard !isSoft else { return root.current = .none }
        removeName(of: handle, in: database)
        root.invalidatedAt = UInt32(clamping: snapshot.begun + 1)
        if databases[database].tags.invalidCount == 0 {
            databases[database].tags.reclaimed = tagging.progress.begun
            databases[database].tags.cursor = 0
        }
        tagging.progress.begin()
        databases[database].tags.invalidCount += 1
        tagging.invalidCount += 1
    }

    private func roots(coveredBy invalidation: TagInvalidation, in database: Int) -> [Handle] {
        var (roots, ids, cursor): ([Handle], [EntryID], UInt64) = ([], [], 0)
        repeat {
            ids.removeAll(keepingCapacity: true)
            cursor = databases[database].tags.names.scan(from: cursor, into: &ids, hasher, arena.addresses)
            for id in ids where invalidation.covers(name(ofTag: id.handle)) { roots.append(id.handle) }
        } while cursor != 0
        return roots
    }

    // MARK: Leases and tracking

    private mutating func fenceLeases(_ invalidation: TagInvalidation, in database: Int) {
        let token = observation.leases.lastToken
        for name in invalidation.names {
            if invalidation.isByPrefix {
                tagging.fence.note(
                    prefix: Array(name.prefix(TagList.nameBytesMax)), in: database, after: token)
            } else {
                // Unsafe: bytes of UInt8 have no padding.
                let hash = unsafe hash(name.span.bytes).rawValue
                tagging.fence.note(tag: LeaseName(hash: hash, database: database), after: token)
            }
        }
    }

    /// Whether one of these tags may have been invalidated since the lease with this token was granted.
    package func isFenced(_ token: Int64, storing tags: TagList, in index: DatabaseIndex) -> Bool {
        guard !tagging.fence.isEmpty else { return false }
        var hashes: [UInt64] = []
        tags.forEachName { hashes.append(hash($0).rawValue) }
        return tagging.fence.stops(token, storing: tags, hashes: hashes, in: index.number)
    }

    /// Tells the tracking table the tags that a tracked key has now, in any database.
    package mutating func trackTags(of key: RawSpan, _ hash: KeyHash) {
        var hashes: [UInt64] = []
        for database in 0..<databasesUsed where databases[database].tags.taggedKeyCount > 0 {
            guard observation.tracking.tracks(hash.rawValue) else { return }
            guard let id = locate(key, hash, in: DatabaseIndex(number: database)), hasTags(id) else {
                continue
            }
            for record in entry(id).tagRecords { hashes.append(self.hash(name(ofTag: record)).rawValue) }
        }
        if !hashes.isEmpty { observation.tracking.setTags(hashes, ofKey: hash.rawValue) }
    }

    // MARK: Reclaiming

    /// The entries and buckets that one slice looks at.
    private static var visitsPerSlice: Int { 1024 }

    /// Walks on through the databases that have invalidated keys, and removes about `limit` of them at most. Returns how many. Like
    /// expired keys they are reported by `takeRemovals`.
    package mutating func reclaimInvalidatedKeys(atMost limit: Int) -> Int {
        var (removed, ids) = (0, [EntryID]())
        let visitsMax = Self.visitsPerSlice * (tagging.isUrgent ? 32 : 1)
        defer { if tagging.invalidCount == 0 { tagging.isUrgent = false } }
        for database in 0..<databasesUsed where databases[database].tags.invalidCount > 0 {
            var visits = 0
            while visits < visitsMax, removed < limit, databases[database].tags.invalidCount > 0 {
                ids.removeAll(keepingCapacity: true)
                let cursor = databases[database].tags.cursor
                if cursor == 0 { databases[database].tags.reclaimedAfterPass = tagging.progress.begun }
                let next = databases[database].table.scan(from: cursor, into: &ids, hasher, arena.addresses)
                databases[database].tags.cursor = next
                visits += 1 + ids.count
                for id in ids { unsafe Prefetch.line(arena.addresses.address(of: id.handle)) }
                // A removal moves no other entry.
                for id in ids {
                    let entry = Entry(id.handle, arena.addresses)
                    guard isInvalidated(entry, entry.header) else { continue }
                    expire(id, database)
                    removed += 1
                }
                if next == 0 {
                    databases[database].tags.reclaimed = databases[database].tags.reclaimedAfterPass
                }
            }
        }
        return removed
    }

    /// Brings `tagging.progress` up to date. Returns whether it has moved.
    package func reportReclaimed() -> Bool {
        let reported = tagging.progress.reclaimed
        var count = tagging.progress.begun
        guard count > reported else { return false }
        for database in 0..<databasesUsed where databases[database].tags.invalidCount > 0 {
            count = min(count, databases[database].tags.reclaimed)
        }
        if count > reported { tagging.progress.noteReclaimed(count) }
        return count > reported
    }

    /// Removes all invalidated keys, in one pass over the shard.
    package mutating func reclaimAllInvalidatedKeys() {
        // An entry that lies aside keeps its tags without being found, so the walk is bounded.
        var slices =
            2 * (keyCount + usedBytes / Segment.byteCount * Segment.homeCount) / Self.visitsPerSlice + 1
        while tagging.invalidCount > 0, slices > 0 {
            _ = reclaimInvalidatedKeys(atMost: .max)
            slices -= 1
        }
    }
}
