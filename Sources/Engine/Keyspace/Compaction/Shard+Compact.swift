import Memory

// Moving entries together while serving. Entries are reached through handles only, each of which stands in one slot of one
// bucket, so a move is a copy and a store.

extension Shard {
    /// Bytes of waste between the blocks of its pages, in percent of the blocks.
    package var fragmentationPercent: Int {
        let used = usedBytes
        return used == 0 ? 0 : wastedBytes * 100 / used
    }

    /// Bytes between the blocks.
    package var wastedBytes: Int { heldBytes - usedBytes - arena.slackBytes }

    /// What compaction has done.
    package var compactionCounts: CompactionCounts { compaction.counts }

    /// Counts from zero again.
    package mutating func resetCompactionCounts() { compaction.counts = CompactionCounts() }

    /// Whether a pass is under way.
    package var isCompacting: Bool { compaction.isRunning }

    /// How many of the keys the pass under way has been through, in percent.
    package var compactionPercent: Int {
        guard compaction.isRunning, compaction.database < databaseCount else { return 100 }
        var done = (databases[compaction.database].table.count * compaction.prefix) >> Table.depthMax
        for index in 0..<compaction.database { done += databases[index].table.count }
        return done * 100 / max(1, keyCount)
    }

    /// Begins a pass: marks what is to be emptied. False if nothing is worth it.
    package mutating func beginCompaction() -> Bool {
        if compaction.isRunning { return true }
        var blocks = arena.markSharedLeaving()
        for index in 0..<databaseCount { blocks += arena.markLeaving(heap: databases[index].heap) }
        if blocks == 0 {
            endCompaction()
            return false
        }
        compaction = CompactionState(
            isRunning: true, counts: compaction.counts, hasHadTrees: compaction.hasHadTrees)
        return true
    }

    /// Goes on with the pass for so many units of work: a slot looked at is one, a block moved 32 and one for each 16
    /// bytes. False when the pass is over.
    package mutating func compact(units: Int) -> Bool {
        var left = units
        while left > 0 && compaction.isRunning {
            if compaction.visits.isEmpty { compactBucket(&left) } else { compactLeaf(&left) }
        }
        return compaction.isRunning
    }

    /// Ends the pass where it is.
    package mutating func endCompaction() {
        for index in 0..<databaseCount { arena.unmarkLeaving(heap: databases[index].heap) }
        arena.unmarkSharedLeaving()
        compaction.isRunning = false
    }

    private mutating func compactBucket(_ units: inout Int) {
        let database = compaction.database
        if database >= databaseCount {
            compaction.counts.passes &+= 1
            return endCompaction()
        }
        let table = databases[database].table
        if table.directory == .none || compaction.prefix >= 1 << Table.depthMax { return nextDatabase() }
        var handle = table.segment(atPrefix: compaction.prefix, arena.addresses)
        if compaction.bucket == 0 { handle = moveSegment(handle, &units) }
        let segment = Segment(handle, arena.addresses)
        // Whether an entry lies in a marked slab shows in its handle. So most need not be read, which is a cache miss each.
        let readsAll = compaction.hasHadTrees || databases[database].tags.taggedKeyCount > 0
        if compaction.bucket + 1 < Segment.bucketCount, case let next = segment.bucket(compaction.bucket + 1)
        {
            if readsAll { next.prefetchEntries(arena.addresses) } else { prefetchSpans(of: next) }
        }
        moveEntries(of: segment.bucket(compaction.bucket), readsAll: readsAll, database, &units)
        compaction.bucket += 1
        guard compaction.bucket == Segment.bucketCount else { return }
        compaction.bucket = 0
        compaction.prefix = segment.prefix(after: compaction.prefix)
    }

    private mutating func nextDatabase() {
        let database = compaction.database
        if databases[database].fieldExpiries.count > 0 {
            compaction.visits.append(TreeVisit(key: nil, database: database))
        }
        if databases[database].localDeadlines.count > 0 {
            compaction.visits.append(TreeVisit(key: nil, database: database, tree: 1))
        }
        compaction.database += 1
        compaction.prefix = 0
        compaction.bucket = 0
    }

    /// Moves a segment that lies in a marked slab. Answers where it is.
    private mutating func moveSegment(_ handle: Handle, _ units: inout Int) -> Handle {
        units -= 1
        guard arena.isLeaving(handle),
            let block = arena.allocate(Segment.byteCount, heap: arena.heap(of: handle))
        else {
            compaction.counts.segmentsLeft &+= 1
            return handle
        }
        let addresses = arena.addresses
        // Unsafe: two different blocks of a segment's size.
        unsafe addresses.address(of: block)
            .copyMemory(from: addresses.address(of: handle), byteCount: Segment.byteCount)
        databases[compaction.database].table.renameSegment(to: block, addresses)
        arena.free(handle)
        compaction.counts.segmentsMoved &+= 1
        units -= 32 + Segment.byteCount / 16
        return block
    }

    private func prefetchSpans(of bucket: Bucket) {
        var busy = bucket.busy
        while busy != 0 {
            arena.prefetchSpan(of: bucket.handle(busy.trailingZeroBitCount))
            busy &= busy &- 1
        }
    }

    private mutating func moveEntries(of bucket: Bucket, readsAll: Bool, _ database: Int, _ units: inout Int)
    {
        units -= Bucket.slotCount
        var busy = bucket.busy
        while busy != 0 {
            let slot = busy.trailingZeroBitCount
            busy &= busy &- 1
            let handle = bucket.handle(slot)
            let entry = Entry(handle, arena.addresses)
            if readsAll, entry.header.hasTrees {
                compaction.visits.append(TreeVisit(key: entry.keyRun.copied(), database: database))
            }
            if readsAll, entry.header.hasTagList { moveTagRecords(of: entry, database, &units) }
            guard arena.isLeaving(handle), let block = moveEntry(handle, database, &units) else {
                compaction.counts.keysLeft &+= 1
                continue
            }
            bucket.setHandle(slot, block)
            compaction.counts.keysMoved &+= 1
        }
    }

    /// Moves the records of the tags that no other key has. Nothing leads from a record to its keys, so the others stay.
    private mutating func moveTagRecords(of entry: Entry, _ database: Int, _ units: inout Int) {
        guard entry.containsTag(where: { arena.isLeaving($0) }) else { return }
        var records = entry.tagRecords
        for (index, old) in records.enumerated() where arena.isLeaving(old) {
            let record = TagRecord(old, arena.addresses)
            guard record.references == 1, record.root == old,
                let id = databases[database].tags.names.locate(
                    old, hash(of: Entry(old, arena.addresses)), arena.addresses),
                let block = moveEntry(old, database, &units)
            else { continue }
            let moved = TagRecord(block, arena.addresses)
            moved.root = block
            if moved.current == old { moved.current = block }
            _ = Table.replace(id, with: block, arena.addresses)
            records[index] = block
        }
        entry.tagRecords = records
    }

    /// Copies an entry to another block and frees the old one. Nil where the arena has no room: then it stays.
    private mutating func moveEntry(_ handle: Handle, _ database: Int, _ units: inout Int) -> Handle? {
        let addresses = arena.addresses
        let old = Entry(handle, addresses)
        let length = old.byteCount
        guard let block = arena.allocate(length, heap: databases[database].heap) else { return nil }
        // Unsafe: both blocks have at least as many bytes as the entry uses.
        unsafe addresses.address(of: block).copyMemory(from: old.base, byteCount: length)
        freeUnlessPinned(handle)
        units -= 32 + length / 16
        return block
    }
}

extension Table {
    /// The segment that lies at `block` now has been copied there: its cells name the new place.
    func renameSegment(to block: Handle, _ addresses: AddressMap) {
        let segment = Segment(block, addresses)
        let share = depth - segment.depth
        let first = Int(segment.prefix) << share
        for cell in first..<first + 1 << share { setSegment(at: cell, block, addresses) }
    }
}
