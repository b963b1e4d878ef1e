import CacheTables
import Memory

/// A shard's counters of tags, for INFO.
package struct TagCounts: Sendable {
    package var invalidations = 0
    package var keysReclaimed = 0
    package var loadsRefused = 0

    package init() {}
}

/// What a shard knows of tags besides each database's table.
package struct TagState {
    /// The valid tags that one database may have.
    package var countMax = Int.max
    package var counts = TagCounts()
    package var fence = TagFence()
    /// The sum of the databases' `invalidCount`. While it is 0, a read looks at no record.
    package internal(set) var invalidCount = 0
    package let progress = ReclaimProgress()
    /// Somebody waits until the invalidated keys are gone, so the slices that reclaim them are longer.
    package var isUrgent = false
    /// The length of the tag list that the entry being stored needs room for.
    var newListBytes = 0

    init() {}
}

// Reading the tags of an entry, and the references that it holds. See `TagRecord`.
extension Shard {
    package var tagCount: Int { (0..<databasesUsed).reduce(0) { $0 + databases[$1].tags.names.count } }

    package var taggedKeyCount: Int {
        (0..<databasesUsed).reduce(0) { $0 + databases[$1].tags.taggedKeyCount }
    }

    package func hasTags(_ id: EntryID) -> Bool { entry(id).header.hasTagList }

    @inline(__always) package func tags(of id: EntryID) -> TagList { tags(of: entry(id)) }

    @inline(__always) func tags(of entry: Entry) -> TagList {
        entry.header.hasTagList ? readTags(of: entry) : TagList()
    }

    @inline(never) private func readTags(of entry: Entry) -> TagList {
        var list = TagList()
        _ = entry.containsTag { record in
            list.append(name(ofTag: record))
            return false
        }
        return list
    }

    @_lifetime(borrow self)
    func name(ofTag record: Handle) -> RawSpan {
        // Unsafe: a root stays where it is as long as the shard is borrowed.
        let bytes = unsafe Entry(TagRecord(record, arena.addresses).root, arena.addresses).keyBytes
        return unsafe _overrideLifetime(RawSpan(_unsafeBytes: bytes), borrowing: self)
    }

    @inline(__always) func root(of record: Handle) -> TagRecord {
        TagRecord(TagRecord(record, arena.addresses).root, arena.addresses)
    }

    /// Whether one of the entry's tags has been invalidated.
    @inline(__always) func isInvalidated(_ entry: Entry, _ header: EntryHeader) -> Bool {
        header.hasTagList && tagging.invalidCount > 0 && hasInvalidTag(entry)
    }

    @inline(never) private func hasInvalidTag(_ entry: Entry) -> Bool {
        entry.containsTag { root(of: $0).invalidatedAt != 0 }
    }

    /// Whether that had happened when the snapshot under way began. Only of an entry with a tag list.
    func wasInvalidatedBeforeSnapshot(_ entry: Entry) -> Bool {
        entry.containsTag { record in
            let number = UInt64(root(of: record).invalidatedAt)
            return number != 0 && number <= snapshot.number
        }
    }

    /// The entry's `ItemTag`, which is stale after a soft invalidation of one of its tags.
    @inline(__always) func itemTag(of entry: Entry) -> ItemTag {
        entry.header.hasTagList && hasStaleTag(entry) ? entry.tag.union(.stale) : entry.tag
    }

    @inline(never) private func hasStaleTag(_ entry: Entry) -> Bool {
        entry.containsTag { root(of: $0).current != $0 }
    }

    /// Whether a key with these tags would keep the database within `TagState.countMax`.
    package func hasRoom(for tags: TagList, in index: DatabaseIndex) -> Bool {
        let count = databases[index].tags.names.count
        guard count + tags.count > tagging.countMax else { return true }
        var added = 0
        tags.forEachName { if findTag($0, hash($0), in: index.number) == nil { added += 1 } }
        return added == 0 || count + added <= tagging.countMax
    }

    func findTag(_ name: RawSpan, _ hash: KeyHash, in database: Int) -> EntryID? {
        databases[database].tags.names.find(name, hash, arena.addresses)
    }

    // MARK: References

    /// Runs `make`, which makes one new string entry, and gives that these tags, one at least. Nil, with nothing changed, if either finds no room.
    @inline(never)
    mutating func withTags(_ tags: TagList, in database: Int, _ make: (inout Shard) -> Handle?) -> Handle? {
        guard let records = retain(tags, in: database) else { return nil }
        // A database that loses its last key meanwhile must keep its heap.
        entriesAside += 1
        (newFlags, tagging.newListBytes) = (
            newFlags | EntryHeader.tagList, Entry.tagListBytes(count: records.count)
        )
        let block = make(&self)
        (newFlags, tagging.newListBytes) = (newFlags & ~EntryHeader.tagList, 0)
        entriesAside -= 1
        guard let block else {
            for record in records { release(tag: record, in: database) }
            return nil
        }
        Entry(block, arena.addresses).tagRecords = records
        if hasCurve { simulateTags(of: Entry(block, arena.addresses), in: database, areNew: true) }
        databases[database].tags.taggedKeyCount += 1
        return block
    }

    /// Runs `move`, which takes an entry with a tag list to another database, and exchanges its records for that database's.
    mutating func withTagsMoved(
        of entry: Entry, from origin: Int, to database: Int, _ move: (inout Shard) -> EntryID?
    ) -> EntryID? {
        let old = entry.tagRecords
        guard let records = retain(tags(of: entry), in: database, areStale: hasStaleTag(entry)) else {
            return nil
        }
        entriesAside += 1
        let moved = move(&self)
        entriesAside -= 1
        guard let moved else {
            for record in records { release(tag: record, in: database) }
            return nil
        }
        self.entry(moved).tagRecords = records
        for record in old { release(tag: record, in: origin) }
        databases[origin].tags.taggedKeyCount -= 1
        databases[database].tags.taggedKeyCount += 1
        startOverIfEmpty(origin)
        return moved
    }

    /// Before an entry with a tag list is freed or overwritten.
    @inline(never) mutating func releaseTags(of block: Handle) {
        let database = Int(databaseOfHeap[arena.heap(of: block)])
        _ = Entry(block, arena.addresses).containsTag { record in
            release(tag: record, in: database)
            return false
        }
        databases[database].tags.taggedKeyCount -= 1
    }

    /// One reference for each distinct tag.
    private mutating func retain(_ tags: TagList, in database: Int, areStale: Bool = false) -> [Handle]? {
        var records: [Handle] = []
        records.reserveCapacity(tags.count)
        let hasFailed = tags.contains { name in
            guard let record = retain(tag: name, in: database, isStale: areStale) else { return true }
            if records.contains(record) { release(tag: record, in: database) } else { records.append(record) }
            return false
        }
        guard hasFailed else { return records }
        for record in records { release(tag: record, in: database) }
        return nil
    }

    private mutating func retain(tag name: RawSpan, in database: Int, isStale: Bool) -> Handle? {
        let hash = hash(name)
        guard let handle = findTag(name, hash, in: database)?.handle else {
            guard let handle = makeRecord(name, in: database) else { return nil }
            let heap = databases[database].heap
            guard databases[database].tags.names.insert(handle, hash, hasher, &arena, heap: heap) != nil
            else {
                free(record: handle, in: database)
                return nil
            }
            databasesUsed = max(databasesUsed, database + 1)
            if !isStale { TagRecord(handle, arena.addresses).current = handle }
            return handle
        }
        let root = TagRecord(handle, arena.addresses)
        if !isStale, root.current != .none {
            TagRecord(root.current, arena.addresses).references += 1
            return root.current
        }
        guard let later = makeRecord(RawSpan(), in: database) else { return nil }
        TagRecord(later, arena.addresses).root = handle
        root.references += 1
        if !isStale { root.current = later }
        return later
    }

    /// A record with one reference, which is its own root.
    private mutating func makeRecord(_ name: RawSpan, in database: Int) -> Handle? {
        let flags = TagRecord.flags | EntryHeader.longFlag(keyLength: name.byteCount, valueLength: 0)
        guard let handle = makeEntry(name, RawSpan(), .raw, flags: flags, clock: 0, database) else {
            return nil
        }
        let record = TagRecord(handle, arena.addresses)
        (record.references, record.root, record.current, record.invalidatedAt) = (1, handle, .none, 0)
        databases[database].tags.recordCount += 1
        return handle
    }

    private mutating func release(tag handle: Handle, in database: Int) {
        let record = TagRecord(handle, arena.addresses)
        record.references -= 1
        guard record.references == 0 else { return }
        if record.root != handle {
            if root(of: handle).current == handle { root(of: handle).current = .none }
            release(tag: record.root, in: database)
        } else if record.invalidatedAt == 0 {
            removeName(of: handle, in: database)
        } else {
            databases[database].tags.invalidCount -= 1
            tagging.invalidCount -= 1
        }
        free(record: handle, in: database)
    }

    private mutating func free(record: Handle, in database: Int) {
        databases[database].tags.recordCount -= 1
        arena.free(record)
    }

    /// Takes a root out of the table of names, which shrinks with them.
    mutating func removeName(of root: Handle, in database: Int) {
        let hash = hash(name(ofTag: root))
        var names = databases[database].tags.names
        guard let id = names.locate(root, hash, arena.addresses) else {
            preconditionFailure("a valid tag is not in its table")
        }
        names.remove(id, arena.addresses)
        while names.isSparse, names.merge(atPrefix: hash.prefix(Table.depthMax), &arena) {}
        if names.count == 0 {
            var prefix = 0
            while prefix < 1 << Table.depthMax {
                let segment = names.segment(atPrefix: prefix, arena.addresses)
                prefix = Segment(segment, arena.addresses).prefix(after: prefix)
                arena.free(segment)
            }
            arena.free(names.directory)
            names = Table()
        }
        databases[database].tags.names = names
    }
}
