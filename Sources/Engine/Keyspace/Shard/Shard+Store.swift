import Memory

extension Shard {
    /// Inserts the key or replaces its value; nil where the arena has no room, and then nothing has changed.
    ///
    /// A value whose entry keeps its block size is written over the old one. A versioned entry gets a new version. With
    /// `touching` false the access clock of an entry that is there stays as it is.
    package mutating func store(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, value: RawSpan, encoding: Encoding,
        expiry change: ExpiryChange, at now: UnixMillis, touching: Bool = true
    ) -> EntryID? {
        latest = now
        let database = index.number
        let old = locateToReplace(key, hash, in: index, at: now)
        var expiry: UnixMillis?
        switch change {
        case .at(let time): expiry = time
        case .clear: expiry = nil
        case .keep: if let id = old { expiry = self.expiry(of: id) }
        }
        guard let old else {
            return insert(key, hash, database, value, encoding, expiry, at: now)
        }
        // This list is only for speed: `overwrite` serves every feature, but compiles to less where it knows that these are off.
        let isQuiet = snapshot.number | observation.copied.count == 0 && !ledger.isOn
        if isQuiet, !Entry(old.handle, arena.addresses).header.mayHoldReferences {
            // A call with a constant compiles to less.
            if expiry == nil, keepsLayout(old, valueLength: value.byteCount, isExpiring: false) {
                return overwrite(
                    old, key, hash, database, value, encoding, nil, at: now, touching: touching,
                    keepsLayout: true)
            }
            if expiry != nil, keepsLayout(old, valueLength: value.byteCount, isExpiring: true) {
                return overwrite(
                    old, key, hash, database, value, encoding, expiry, at: now, touching: touching,
                    keepsLayout: true)
            }
        }
        return overwriteAnyLayout(
            old, key, hash, database, value, encoding, expiry, at: now, touching: touching)
    }

    /// The entry that a store replaces. One whose time is over goes now, whatever `keepsExpired` says: no key is there twice.
    @inline(__always)
    mutating func locateToReplace(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, at now: UnixMillis
    ) -> EntryID? {
        guard let old = locate(key, hash, in: index) else { return nil }
        guard isExpired(Entry(old.handle, arena.addresses), at: now) else { return old }
        expire(old, index.number)
        return nil
    }

    /// The flags that every new value has.
    @inline(__always)
    func flagsOfNew(_ key: RawSpan, _ value: RawSpan) -> UInt8 {
        EntryHeader.longFlag(keyLength: key.byteCount, valueLength: value.byteCount) | newFlags
    }

    /// Inserts a key that is not there.
    mutating func insert(
        _ key: RawSpan, _ hash: KeyHash, _ database: Int, _ value: RawSpan,
        _ encoding: Encoding, _ expiry: UnixMillis?, at now: UnixMillis
    ) -> EntryID? {
        var flags = flagsOfNew(key, value)
        if expiry != nil { flags |= EntryHeader.expiring }
        let clock = clockOfNew(hash, at: now)
        guard let block = makeEntry(key, value, encoding, flags: flags, clock: clock, database) else {
            return nil
        }
        return insert(block: block, key, hash, database, expiry)
    }

    /// Inserts a new entry whose key is not there. Its block is freed where the table has no room.
    @inline(__always)
    mutating func insert(
        block: Handle, _ key: RawSpan, _ hash: KeyHash, _ database: Int, _ expiry: UnixMillis?
    ) -> EntryID? {
        guard let id = enter(block, hash, database) else {
            // Unless `withTags` has yet to write it, its tag list holds references.
            if tagging.newListBytes == 0, Entry(block, arena.addresses).header.hasTagList {
                releaseTags(of: block)
            }
            arena.free(block)
            return nil
        }
        countInGroup(key: key, 1, database)
        if ledger.isOn { bookArrival(Entry(block, arena.addresses), hash, in: database, expiry: expiry) }
        notify("new", .new, key: key, in: database)
        if let expiry { schedule(id, expiry, database) }
        changes &+= 1
        eviction.newest = block
        return id
    }

    /// Puts an entry whose key is not there into the table; nil where that has no room.
    @inline(__always)
    mutating func enter(_ block: Handle, _ hash: KeyHash, _ database: Int) -> EntryID? {
        let heap = databases[database].heap
        guard let id = databases[database].table.insert(block, hash, hasher, &arena, heap: heap) else {
            return nil
        }
        databasesUsed = max(databasesUsed, database &+ 1)
        keyCount &+= 1
        leaveOut(id, in: database)
        if !absences.isEmpty { absences.noteCreation(hash, database, version: takeVersion()) }
        return id
    }

    /// An entry in a block of its own, which no table names yet. Expiry and version are the caller's.
    @inline(__always)
    mutating func makeEntry(
        _ key: RawSpan, _ value: RawSpan, _ encoding: Encoding, flags: UInt8, clock: UInt32, _ database: Int
    ) -> Handle? {
        let valueOffset = EntryHeader.valueOffset(
            flags: flags, keyLength: key.byteCount, valueLength: value.byteCount)
        let length = valueOffset &+ value.byteCount &+ tagging.newListBytes
        if ledger.isOn, isOversized(length, treeBytes: Self.treeBytes(of: value, encoding), key: key) {
            return nil
        }
        guard let block = arena.allocate(length, heap: databases[database].heap) else { return nil }
        let entry = Entry(block, arena.addresses)
        let header = EntryHeader(
            kind: .string, encoding: encoding, flags: flags, clock: clock,
            keyLength: key.byteCount, valueLength: value.byteCount)
        entry.write(header, keyLength: key.byteCount, valueLength: value.byteCount)
        unsafe Address(entry.base + header.keyOffset).copy(short: ByteRun(key))
        unsafe entry.fill(value, at: valueOffset)
        return block
    }

    /// Whether the old and the new entry are short, take the same block, and have the same words: a deadline or none. False
    /// while any value is pinned.
    @inline(__always)
    private func keepsLayout(_ id: EntryID, valueLength: Int, isExpiring: Bool) -> Bool {
        let (old, words) = (Entry(id.handle, arena.addresses).header, isExpiring ? EntryHeader.expiring : 0)
        guard (old.flags | newFlags) & (EntryHeader.wordFlags | EntryHeader.tagList) == words,
            tagging.newListBytes | arena.pinnedBytes == 0
        else { return false }
        let offset = EntryHeader.keyOffset(flags: words) &+ old.shortKeyLength
        return valueLength == old.shortValueLength
            || valueLength <= EntryHeader.shortValueMax
                && arena.blockBytes(for: offset &+ valueLength)
                    == arena.blockBytes(for: offset &+ old.shortValueLength)
    }

    @inline(never)
    private mutating func overwriteAnyLayout(
        _ id: EntryID, _ key: RawSpan, _ hash: KeyHash, _ database: Int, _ value: RawSpan,
        _ encoding: Encoding, _ expiry: UnixMillis?, at now: UnixMillis, touching: Bool
    ) -> EntryID? {
        overwrite(
            id, key, hash, database, value, encoding, expiry, at: now, touching: touching, keepsLayout: false)
    }

    /// The one place where a value replaces another, so a feature that follows writes here follows all of them.
    /// - Parameter keepsLayout: a constant that lets the compiler drop the arithmetic of moving an entry. No feature may depend on it.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private mutating func overwrite(
        _ id: EntryID, _ key: RawSpan, _ hash: KeyHash, _ database: Int, _ value: RawSpan,
        _ encoding: Encoding, _ expiry: UnixMillis?, at now: UnixMillis, touching: Bool, keepsLayout: Bool
    ) -> EntryID? {
        preserveKeepingPin(id, in: database)
        let old = Entry(id.handle, arena.addresses)
        let (oldHeader, deadlineFlag) = (old.header, expiry == nil ? 0 : EntryHeader.expiring)
        let (wasLong, wasExpiring) =
            keepsLayout ? (false, expiry != nil) : (oldHeader.isLong, oldHeader.isExpiring)
        let flags =
            keepsLayout
            ? newFlags & ~EntryHeader.wordFlags | deadlineFlag
            : flagsOfNew(key, value) | deadlineFlag | oldHeader.flags & EntryHeader.versioned
        let valueOffset =
            keepsLayout
            ? EntryHeader.keyOffset(flags: deadlineFlag) &+ key.byteCount
            : EntryHeader.valueOffset(flags: flags, keyLength: key.byteCount, valueLength: value.byteCount)
        let length = valueOffset &+ value.byteCount &+ (keepsLayout ? 0 : tagging.newListBytes)
        let fits = keepsLayout || arena.blockBytes(for: length) == arena.blockBytes(for: old.byteCount)
        if ledger.isOn, isOversized(length, treeBytes: Self.treeBytes(of: value, encoding), key: key) {
            return nil
        }
        var block = id.handle
        if !keepsLayout, isPinned(id) {
            guard let moved = allocate(length, insteadOfPinned: block) else { return nil }
            block = moved
        } else if !fits {
            if let moved = arena.allocate(length, heap: databases[database].heap) {
                block = moved
            } else if length > old.byteCount {
                return nil
            }
        }
        if ledger.isOn {
            bookOverwrite(
                old, key, hash, in: database, length: length, treeBytes: Self.treeBytes(of: value, encoding),
                expiry: expiry, keepsSize: fits)
        }
        if wasLong, block == id.handle { unpin(block) }
        if wasExpiring {
            if let expiry { reschedule(id, expiry, database) } else { unschedule(id, database) }
        }
        if oldHeader.mayHoldReferences { releaseReferences(of: id.handle) }
        let entry = Entry(block, arena.addresses)
        let header = EntryHeader(
            kind: .string, encoding: encoding, flags: flags,
            clock: clockOfOverwritten(oldHeader.clock, at: now, touching: touching),
            keyLength: key.byteCount,
            valueLength: value.byteCount)
        entry.write(header, keyLength: key.byteCount, valueLength: value.byteCount)
        // In place with the same flags the key already lies where it belongs.
        if !keepsLayout, block != id.handle || flags != oldHeader.flags {
            unsafe entry.fill(key, at: header.keyOffset)
        }
        if flags & EntryHeader.versioned != 0 {
            entry.version = takeVersion()
            if !absences.isEmpty { absences.noteCreation(hash, database, version: takeVersion()) }
        }
        if let expiry {
            entry.expiry = expiry
            if !wasExpiring { index(expiry, of: id, database) }
        }
        changes &+= 1
        eviction.newest = block
        unsafe entry.fill(value, at: valueOffset)
        if block == id.handle { return id }
        freeUnlessPinned(id.handle)
        return Table.replace(id, with: block, arena.addresses)
    }

    /// Makes the value so many bytes long: shrinks it, or grows it with zeros. The entry may move. Nil where the
    /// arena has no room, and then nothing has changed. It is for `mutableValue`, or `noteGrowth`, to count that as a change and give
    /// the entry another version.
    package mutating func resizeValue(of id: EntryID, to length: Int) -> EntryID? {
        precondition(length >= 0 && length <= Int(UInt32.max), "a value is 0 to 2^32 - 1 bytes long")
        guard let id = decompress(id) else { return nil }
        let old = entry(id)
        preserveKeepingPin(id)
        let oldLength = old.valueLength
        guard let moved = rebuild(id, flags: old.flags(withValueOf: length), valueLength: length) else {
            return nil
        }
        if length > oldLength {
            // Unsafe: the bytes beyond the old value are the entry's own now.
            let value = unsafe Entry(moved.handle, arena.addresses).valueBytes
            unsafe UnsafeMutableRawBufferPointer(rebasing: value[oldLength...])
                .initializeMemory(as: UInt8.self, repeating: 0)
        }
        return moved
    }

    /// Gives the entry other flags and another value length, keeping everything both have. Words that are new are
    /// the caller's to fill. The value's new bytes are undefined.
    mutating func rebuild(_ id: EntryID, flags: UInt8, valueLength: Int) -> EntryID? {
        let old = entry(id)
        let oldHeader = old.header
        let keyLength = old.keyLength(oldHeader)
        let oldValue = old.valueRange
        let valueOffset = EntryHeader.valueOffset(
            flags: flags, keyLength: keyLength, valueLength: valueLength)
        let length = valueOffset + valueLength + old.tagListBytes
        if valueLength > oldValue.count, isOversized(length, key: self.key(of: id)) { return nil }
        var block = id.handle
        let fits = arena.blockBytes(for: length) == arena.blockBytes(for: old.byteCount)
        let keepsValue = valueOffset == oldValue.lowerBound && valueLength == oldValue.count
        if !keepsValue, isPinned(id) {
            guard let moved = allocate(length, insteadOfPinned: block) else { return nil }
            block = moved
        } else if !fits {
            if let moved = arena.allocate(length, heap: arena.heap(of: id.handle)) {
                block = moved
            } else if length > old.byteCount {
                return nil
            }
            // What shrinks can stay in its block, however full the arena is.
        }
        if ledger.isOn { bookRebuild(id, flags: flags, length: length) }
        if oldHeader.isLong, block == id.handle,
            valueOffset != oldValue.lowerBound || valueLength < oldValue.count
        {
            unpin(block)
        }
        let entry = Entry(block, arena.addresses)
        let (version, expiry) = (
            oldHeader.isVersioned ? old.version : 0, oldHeader.isExpiring ? old.expiry : latest
        )
        let tag = oldHeader.isTagged ? old.tagWord : 0
        let records = oldHeader.hasTagList ? old.tagRecords : nil
        let kept = oldValue.lowerBound..<oldValue.lowerBound + min(oldValue.count, valueLength)
        let key = oldHeader.keyOffset..<oldHeader.keyOffset + keyLength
        // In its block both go the same way, so the one in front goes first.
        if valueOffset < oldValue.lowerBound {
            unsafe entry.take(key, of: old, to: EntryHeader.keyOffset(flags: flags))
        }
        unsafe entry.take(kept, of: old, to: valueOffset)
        if valueOffset >= oldValue.lowerBound {
            unsafe entry.take(key, of: old, to: EntryHeader.keyOffset(flags: flags))
        }
        let header = oldHeader.with(flags: flags, keyLength: keyLength, valueLength: valueLength)
        entry.write(header, keyLength: keyLength, valueLength: valueLength)
        if header.isExpiring && oldHeader.isExpiring { entry.expiry = expiry }
        if header.isVersioned && oldHeader.isVersioned { entry.version = version }
        if header.isTagged { entry.tagWord = tag }
        if let records { entry.tagRecords = records }
        if block == id.handle { return id }
        freeUnlessPinned(id.handle)
        return Table.replace(id, with: block, arena.addresses)
    }

    /// Removes the entry.
    package mutating func remove(_ id: EntryID, in index: DatabaseIndex) {
        precondition(Table.holds(id, arena.addresses), "an entry was removed after it moved or was removed")
        discard(id, index.number)
        changes &+= 1
    }

    /// Takes the entry out of the table and frees its block.
    mutating func discard(_ id: EntryID, _ database: Int, as reason: Departure = .deleted) {
        preserveKeepingPin(id, in: database)
        let entry = Entry(id.handle, arena.addresses)
        if entry.header.isExpiring { unschedule(id, database) }
        countRemovalInGroup(id, database)
        if ledger.isOn { bookDeparture(entry, from: database, reason) }
        databases[database].table.remove(id, arena.addresses)
        keyCount &-= 1
        freeEntry(id.handle)
        startOverIfEmpty(database)
    }

    /// A database that has become empty starts over; one that has become sparse is left to `shrinkTables`.
    @inline(__always) mutating func startOverIfEmpty(_ database: Int) {
        let left = databases[database].table
        guard left.isSparse else { return }
        shrinking.isWanted = true
        if left.count == 0 && left.segmentCount > 16 && entriesAside == 0 && movedKeys.isEmpty {
            clear(database)
        }
    }
}

extension Entry {
    /// Copies a range of an entry, which may be this one, to an offset of this one.
    @unsafe func take(_ range: Range<Int>, of other: Entry, to offset: Int) {
        let (from, to) = unsafe (other.base + range.lowerBound, base + offset)
        if unsafe from != to { unsafe to.copyMemory(from: from, byteCount: range.count) }
    }

    /// Copies bytes to an offset of the entry.
    @unsafe func fill(_ bytes: RawSpan, at offset: Int) {
        unsafe bytes.withUnsafeBytes { source in
            guard let from = source.baseAddress else { return }
            if source.count > Self.copyStepBytes { return unsafe fill(source.count, from: from, at: offset) }
            unsafe (base + offset).copyMemory(from: from, byteCount: source.count)
        }
    }

    /// The C library copies more than this with `rep movsb`.
    private static var copyStepBytes: Int { 2048 }

    /// On AMD processors `rep movsb` is ten times slower if the target lies a few bytes further into its page than the source. That is
    /// usual when a value is copied to a key with a longer name.
    @inline(never)
    @unsafe private func fill(_ count: Int, from: UnsafeRawPointer, at offset: Int) {
        let to = unsafe base + offset
        let distance = unsafe UnsafeRawPointer(to) - from
        let step = (1..<32).contains(distance & 4095) && abs(distance) >= count ? Self.copyStepBytes : count
        for start in stride(from: 0, to: count, by: step) {
            unsafe (to + start).copyMemory(from: from + start, byteCount: min(step, count - start))
        }
    }
}
