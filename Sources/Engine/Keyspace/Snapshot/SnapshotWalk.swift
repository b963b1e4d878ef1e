import CacheTables
import Memory

// A snapshot is the shard as it was at one instant, handed out while writes go on.
//
// Each segment carries the number of the last snapshot that came to it, and each home bucket whether that has handed out
// the whole home, and if not which entries. The walk goes through the homes of all segments in the order of their prefix
// and hands out what has not been. A write hands out the entry it changes or removes, unless that has been; what it
// adds is marked, so that the walk leaves it out. So every entry goes out before its first change, and exactly once.
//
// **Why homes.** An entry's home comes from its hash alone. Where the entry lies (home, neighbour, stash) may change by
// writes to other homes, and then its mark goes with it. Only the few in the stash have no mark: a write to one of those
// hands out its whole home.
//
// **Splits.** A segment that splits is copied, marks included. Both halves lie at or behind the walk's place in the
// order of prefixes, and what was handed out carries its mark in both.
//
// **Whole databases.** SWAPDB exchanges the databases with their places in the walk. A database that is flushed is set
// aside with all its memory until the walk has been through it, and an empty one takes its name.
//
// **Large collections** are not handed out but frozen: the snapshot keeps the roots of their trees, writes copy the nodes that they
// change, and the walk gives the sink a slice at a time. Huge collections and strings come last, when no write has anything left to
// hand out.
//
// **What costs what.** Without a snapshot a write compares one number. With one, the first write to an entry pays for
// handing it out.

/// How far the walk is in one database.
struct SnapshotProgress {
    /// The database's number when the snapshot began.
    var origin = 0
    /// There is something to hand out still.
    var isPending = false
    /// The walk's place: 24 bits of prefix, and a home of the segment there.
    var prefix = 0
    var home = 0
}

/// The snapshot under way on a shard.
struct SnapshotState {
    /// The number of the snapshot under way; 0 when there is none.
    var number: UInt64 = 0
    /// Snapshots begun so far.
    var begun: UInt64 = 0
    var sink: (any SnapshotSink)?
    /// Databases flushed during the snapshot that it has not been through, and the bytes of their blocks.
    var aside: [Database] = []
    var bytesAside = 0
    /// Large collections that wait for the sink, and the one that it has part of.
    var frozen: [FrozenEntry] = []
    var thawing: FrozenEntry?
    /// Values that wait until the walk is over. `hasFrozenEntries` does not count them.
    var huge: [FrozenEntry] = []
    var hasFrozenEntries: Bool { thawing != nil || !frozen.isEmpty }
    /// Heaps that no database uses.
    var spareHeaps: [Int] = []
    /// Entries handed out by this snapshot.
    var entries = 0
    /// Homes that the walk has been through: it costs something to find them empty.
    var homes = 0
    /// Bytes of the entries handed out.
    var bytes = 0
    /// What a slice is measured by: the work of an entry of a KiB or so.
    var effort: Int { entries &+ homes >> 3 &+ bytes >> 11 }
}

extension Shard {
    /// Bytes that were flushed and only the snapshot under way still needs. `usedBytes` and its like are without them.
    package var bytesAside: Int { snapshot.bytesAside }

    /// Whether a snapshot is under way.
    package var isInSnapshot: Bool { snapshot.number != 0 }

    /// Entries that the snapshot under way has handed out.
    package var snapshotEntries: Int { snapshot.entries }

    /// Begins a snapshot of this instant. There must be none under way.
    package mutating func beginSnapshot(into sink: any SnapshotSink) {
        precondition(!isInSnapshot, "a shard takes one snapshot at a time")
        snapshot.begun += 1
        snapshot.number = snapshot.begun
        snapshot.sink = sink
        snapshot.entries = 0
        snapshot.homes = 0
        snapshot.bytes = 0
        for index in 0..<databaseCount {
            databases[index].snapshot = SnapshotProgress(
                origin: index, isPending: databases[index].table.count > 0)
        }
    }

    /// Walks on for the work of about so many entries. False when the snapshot is complete, and then over.
    package mutating func continueSnapshot(atMost entries: Int) -> Bool {
        guard isInSnapshot else { return false }
        if snapshot.hasFrozenEntries {
            continueFrozenEntry(atMost: min(entries, 1 << 32) * Self.elementsPerEntry)
            return true
        }
        let end = snapshot.effort + entries
        for index in 0..<databaseCount where databases[index].snapshot.isPending {
            walkDatabase(index, until: end)
            if snapshot.effort >= end { return true }
        }
        for index in snapshot.aside.indices.reversed() {
            var progress = snapshot.aside[index].snapshot
            if progress.isPending { walk(snapshot.aside[index].table, &progress, until: end) }
            snapshot.aside[index].snapshot = progress
            if progress.isPending || snapshot.hasFrozenEntries { return true }
            if !hasFrozenEntries(inHeap: snapshot.aside[index].heap) { dropAside(at: index) }
        }
        if !snapshot.hasFrozenEntries { snapshot.thawing = snapshot.huge.popLast() }
        if snapshot.hasFrozenEntries { return true }
        endSnapshot()
        return false
    }

    /// Gives the snapshot under way up, if there is one.
    package mutating func endSnapshot() {
        dropFrozenEntries()
        while !snapshot.aside.isEmpty { dropAside(at: 0) }
        snapshot.sink = nil
        snapshot.number = 0
    }

    private mutating func dropAside(at index: Int) {
        let heap = snapshot.aside.remove(at: index).heap
        snapshot.bytesAside -= arena.usedBytes(ofHeap: heap)
        compressed.removeAll(inHeap: heap)
        arena.reset(heap: heap)
        snapshot.spareHeaps.append(heap)
    }

    private mutating func walkDatabase(_ index: Int, until end: Int) {
        var progress = databases[index].snapshot
        walk(databases[index].table, &progress, until: end)
        databases[index].snapshot = progress
    }

    /// Hands out homes of one table until `snapshot.effort` reaches `end` or all have been.
    private mutating func walk(_ table: Table, _ progress: inout SnapshotProgress, until end: Int) {
        let addresses = arena.addresses
        while snapshot.effort < end {
            let handle = table.segment(atPrefix: progress.prefix, addresses)
            let segment = Segment(handle, addresses)
            segment.prepareMarks(for: snapshot.number)
            if progress.home == 0 { segment.prefetchEntries(ofHome: 0, addresses) }
            while progress.home < Segment.homeCount && snapshot.effort < end {
                if progress.home + 1 < Segment.homeCount {
                    segment.prefetchEntries(ofHome: progress.home + 1, addresses)
                }
                handOut(progress.home, of: segment, origin: progress.origin, isHurried: false)
                progress.home += 1
                snapshot.homes += 1
            }
            if progress.home < Segment.homeCount { return }
            progress.prefix = segment.prefix(after: progress.prefix)
            progress.home = 0
            if progress.prefix >= 1 << Table.depthMax {
                progress.isPending = false
                return
            }
        }
    }

    /// Hands out what has not been of a home's entries.
    private mutating func handOut(_ home: Int, of segment: Segment, origin: Int, isHurried: Bool) {
        let bucket = segment.bucket(home)
        if bucket.isHandedOut { return }
        bucket.markHome()
        let own = bucket.busy & ~bucket.foreign
        handOut(own & ~bucket.slotsHandedOut, of: bucket, origin, isHurried: isHurried)
        if bucket.spilled > 0 {
            let after = segment.bucket(Segment.next(home))
            let spilled = after.foreign & ~after.slotsHandedOut
            handOut(spilled, of: after, origin, isHurried: isHurried)
        }
        if bucket.stashed == 0 { return }
        for index in Segment.homeCount..<Segment.bucketCount {
            let stash = segment.bucket(index)
            handOut(stash.slots(ofStashedFrom: home), of: stash, origin, isHurried: isHurried)
        }
    }

    private mutating func handOut(_ slots: UInt32, of bucket: Bucket, _ origin: Int, isHurried: Bool) {
        guard slots != 0, let sink = snapshot.sink else { return }
        var slots = slots
        while slots != 0 {
            let block = bucket.handle(slots.trailingZeroBitCount)
            let entry = Entry(block, arena.addresses)
            slots &= slots &- 1
            if entry.header.hasTrees, freeze(entry, database: origin) { continue }
            if entry.header.hasTagList, wasInvalidatedBeforeSnapshot(entry) { continue }
            if entry.header.isLong, pin(block, database: origin) { continue }
            var found = SnapshotEntry(
                entry, database: origin, isHurried: isHurried, at: latest,
                frequency: frequency(entry.header.clock, at: latest), arena.addresses, memberHasher,
                pinned: entry.header.isCompressed ? compressed.unpackForSnapshot(CompressedValue(entry)) : nil
            )
            if entry.header.hasTagList { found.setTags(tags(of: entry), itemTag(of: entry)) }
            sink.take(found)
            snapshot.entries += 1
            snapshot.bytes &+= found.key.byteCount &+ found.value.byteCount
            snapshot.homes &+= found.collection.count
        }
    }
}

// MARK: Before a write

extension Shard {
    /// Called before an entry changes or goes.
    @inline(__always) mutating func preserve(_ id: EntryID, in database: Int) {
        preserveKeepingPin(id, in: database)
        unpin(id.handle)
    }

    /// The same, for a caller that sees to a pinned string itself: see `PinnedStrings.swift`.
    @inline(__always) mutating func preserveKeepingPin(_ id: EntryID, in database: Int) {
        guard snapshot.number | observation.copied.count != 0 else { return }
        if observation.copied.count != 0 { revokeCopy(of: id) }
        if snapshot.number != 0 { handOut(id, in: database, isNew: false) }
    }

    /// Called before an entry changes, where its database is not known.
    @inline(__always) mutating func preserve(_ id: EntryID) {
        preserveKeepingPin(id)
        unpin(id.handle)
    }

    @inline(__always) mutating func preserveKeepingPin(_ id: EntryID) {
        guard snapshot.number | observation.copied.count != 0 else { return }
        if observation.copied.count != 0 { revokeCopy(of: id) }
        if snapshot.number != 0 { handOut(id, in: owner(of: id), isNew: false) }
    }

    /// Called when an entry has been added: the snapshot under way does not show it.
    @inline(__always) mutating func leaveOut(_ id: EntryID, in database: Int) {
        if snapshot.number != 0 { handOut(id, in: database, isNew: true) }
    }

    /// From now on the snapshot need not look at the entry; unless it is new, it is handed out.
    @inline(never) private mutating func handOut(_ id: EntryID, in database: Int, isNew: Bool) {
        let progress = databases[database].snapshot
        guard progress.isPending else { return }
        let segment = Segment(id.segment, arena.addresses)
        segment.prepareMarks(for: snapshot.number)
        let (index, slot) = (Int(id.bucket), Int(id.slot))
        let home = segment.home(bucket: index, slot: slot)
        let bucket = segment.bucket(index)
        if segment.bucket(home).isHandedOut { return }
        if index >= Segment.homeCount {
            // There is no mark in the stash. A new entry is not there while the rest of its home is handed out.
            if isNew { bucket.clear(slot) }
            handOut(home, of: segment, origin: progress.origin, isHurried: true)
            if isNew { bucket.busy |= 1 << UInt32(slot) }
            return
        }
        if bucket.slotsHandedOut >> UInt32(slot) & 1 != 0 { return }
        bucket.mark(slot)
        if !isNew { handOut(1 << UInt32(slot), of: bucket, progress.origin, isHurried: true) }
    }

    /// Called before a database is emptied at once. Answers whether it has been set aside for the walk: then an empty
    /// one with another heap stands in its place. Without a spare heap the rest of it is handed out here and now.
    mutating func preserveDatabase(_ database: Int) -> Bool {
        guard isInSnapshot else { return false }
        if databases[database].table.count == 0 { databases[database].snapshot.isPending = false }
        let isPending = databases[database].snapshot.isPending
        guard isPending || hasFrozenEntries(inHeap: databases[database].heap) else { return false }
        guard let heap = snapshot.spareHeaps.popLast() else {
            if isPending { walkDatabase(database, until: .max) }
            finishFrozenEntries()
            return false
        }
        forgetLooseBlocks(ofHeap: databases[database].heap)
        snapshot.bytesAside += arena.usedBytes(ofHeap: databases[database].heap)
        snapshot.aside.append(databases[database])
        databases[database] = Database(heap: heap)
        databaseOfHeap[heap] = UInt16(database)
        return true
    }
}

extension Segment {
    /// Asks for the first lines of the entries in a home's own bucket.
    func prefetchEntries(ofHome home: Int, _ addresses: AddressMap) {
        var busy = bucket(home).busy
        while busy != 0 {
            let entry = unsafe addresses.address(of: bucket(home).handle(busy.trailingZeroBitCount))
            unsafe Prefetch.line(entry)
            unsafe Prefetch.line(entry + 64)
            busy &= busy &- 1
        }
    }
}
