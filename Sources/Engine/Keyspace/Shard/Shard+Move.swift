import Memory

extension Shard {
    /// Gives an entry another key, or another database, or both; what was there is gone. When it expires and how it has been
    /// used stay as they are.
    ///
    /// A large value stays where it lies: its key has room in front of it (`EntryHeader.valueOffset`), and its block can belong to
    /// another database. A small one may need another block. Nil where there is no room for that, or for one more key in the
    /// table; then nothing has changed.
    package mutating func move(
        _ id: EntryID, from source: DatabaseIndex, to key: RawSpan, _ hash: KeyHash,
        in target: DatabaseIndex, at now: UnixMillis
    ) -> EntryID? {
        latest = now
        if isOversized(entry(id).byteCount(named: key), treeBytes: entry(id).treeBytes, key: key) {
            return nil
        }
        // The shard may be full: what is there stays, and needs another place at most.
        arena.exceedsLimit = true
        defer { arena.exceedsLimit = isReplaying }
        let (origin, database) = (source.number, target.number)
        let hasTrees = entry(id).header.hasTrees
        if hasTrees, origin != database, !mayLeaveTrees(of: entry(id)) {
            return moveTrees(id, from: source, to: key, hash, in: target, at: now)
        }
        guard entry(id).header.hasTagList, origin != database else {
            return moveBlock(id, from: origin, to: key, hash, in: target)
        }
        return withTagsMoved(of: entry(id), from: origin, to: database) {
            $0.moveBlock(id, from: origin, to: key, hash, in: target)
        }
    }

    private mutating func moveBlock(
        _ id: EntryID, from origin: Int, to key: RawSpan, _ hash: KeyHash, in target: DatabaseIndex
    ) -> EntryID? {
        let (database, hasTrees) = (target.number, entry(id).header.hasTrees)
        preserve(id, in: origin)
        let old = entry(id)
        let isExpiring = old.header.isExpiring
        let oldHash = hasher.hash(self.key(of: id))
        guard let block = blockToMove(id, to: key, origin, database) else { return nil }
        guard let place = clearPlace(for: key, hash, in: target) else {
            if block != id.handle { arena.free(block) }
            return nil
        }
        // Making the place may have split the segment that the entry was found in.
        guard let left = databases[origin].table.locate(id.handle, oldHash, arena.addresses) else {
            preconditionFailure("an entry that is moved is not in its table")
        }
        countRemovalInGroup(left, origin)
        countInGroup(key: key, 1, database)
        if ledger.isOn { bookDeparture(old, from: origin, .deleted) }
        if isExpiring { unschedule(left, origin) }
        databases[origin].table.remove(left, arena.addresses)
        keyCount -= 1
        let expiry = isExpiring ? old.expiry : nil
        let mayHaveDeadlines = old.header.mayHaveFieldDeadlines
        if mayHaveDeadlines { unscheduleFields(of: old, origin) }
        if old.header.isCompressed {
            compressed.move(
                CompressedValue(old), fromHeap: databases[origin].heap, toHeap: databases[database].heap)
        }
        Entry(block, arena.addresses).become(old, named: key)
        if hasTrees { noteMove(of: Entry(block, arena.addresses), from: oldHash, to: hash, in: database) }
        if mayHaveDeadlines { rescheduleFields(of: Entry(block, arena.addresses), database) }
        let moved = Table.replace(place, with: block, arena.addresses)
        if ledger.isOn { bookArrival(entry(moved), hash, in: database, expiry: expiry) }
        if let expiry { schedule(moved, expiry, database) }
        if block != id.handle {
            arena.free(id.handle)
        } else if origin != database {
            arena.give(block, toHeap: databases[database].heap)
        }
        noteWrite(moved)
        startOverIfEmpty(origin)
        changes &+= 1
        return moved
    }

    /// Where the entry will lie: in its own block, if that has the right size and may go where the entry goes.
    private mutating func blockToMove(
        _ id: EntryID, to key: RawSpan, _ origin: Int, _ database: Int
    ) -> Handle? {
        let old = entry(id)
        let length = old.byteCount(named: key)
        let size = arena.blockBytes(for: length)
        // Under another key a pinned value may need another place in its block.
        if isPinned(id), length != old.byteCount {
            return arena.allocate(length, heap: databases[database].heap)
        }
        let mayStay = origin == database || size > BlockSize.slabMax
        if mayStay && size == arena.blockBytes(for: old.byteCount) { return id.handle }
        if let block = arena.allocate(length, heap: databases[database].heap) { return block }
        return origin == database && length <= old.byteCount ? id.handle : nil
    }

    /// A slot for the key, without an entry: that of the entry which is there and goes, or a new one.
    private mutating func clearPlace(for key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex) -> EntryID? {
        let database = index.number
        guard let there = locate(key, hash, in: index) else { return enter(.none, hash, database) }
        if !absences.isEmpty { endAbsence(of: there) }
        preserveKeepingPin(there, in: database)
        countRemovalInGroup(there, database)
        if ledger.isOn { bookDeparture(entry(there), from: database, .deleted) }
        if entry(there).header.isExpiring { unschedule(there, database) }
        freeEntry(there.handle)
        return there
    }
}

extension Entry {
    /// The bytes it would use under another key.
    func byteCount(named key: RawSpan) -> Int {
        let length = valueLength
        return EntryHeader.valueOffset(
            flags: flags(named: key), keyLength: key.byteCount, valueLength: length) + length + tagListBytes
    }

    /// Makes this the other entry, which may be itself, under another key. Expiry and version are the caller's.
    fileprivate func become(_ old: Entry, named key: RawSpan) {
        let (header, value, flags) = (old.header, old.valueRange, old.flags(named: key))
        let offset = EntryHeader.valueOffset(flags: flags, keyLength: key.byteCount, valueLength: value.count)
        let oldTag = header.isTagged ? old.tagWord : 0
        let records = header.hasTagList ? old.tagRecords : nil
        unsafe take(value, of: old, to: offset)
        let renamed = header.with(flags: flags, keyLength: key.byteCount, valueLength: value.count)
        write(renamed, keyLength: key.byteCount, valueLength: value.count)
        unsafe fill(key, at: renamed.keyOffset)
        if renamed.isTagged { tagWord = oldTag }
        if let records { tagRecords = records }
    }

    private func flags(named key: RawSpan) -> UInt8 {
        header.flags & ~EntryHeader.long
            | EntryHeader.longFlag(keyLength: key.byteCount, valueLength: valueLength)
    }
}
