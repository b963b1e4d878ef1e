import Memory

// Stores that can be taken back, for writes that are done on all shards or on none. What a store replaces stays where it
// lies, out of the table: nothing is copied, and taking it back needs no room.
//
//     storeForNow   the key holds the new value            the old entry lies aside
//     settle        as it is, for good                     its block is free
//     takeBack      the key holds what it held before      the new block is free
//
// Whoever stores so keeps others from the key, and from flushing or swapping its database, until he has settled it.

/// What a key held before `storeForNow`.
package struct Replaced: Sendable {
    /// The entry that lies aside; none where the key was not there.
    fileprivate let entry: Handle
    /// The size of its block.
    fileprivate let byteCount: Int
}

extension Shard {
    /// `store`, without an expiry, until it is settled or taken back.
    package mutating func storeForNow(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, value: RawSpan, encoding: Encoding,
        at now: UnixMillis, touching: Bool = true
    ) -> Replaced? {
        latest = now
        let offset = EntryHeader.valueOffset(
            flags: flagsOfNew(key, value), keyLength: key.byteCount, valueLength: value.byteCount)
        if isOversized(offset + value.byteCount, key: key) { return nil }
        let database = index.number
        let found = locateToReplace(key, hash, in: index, at: now)
        let oldBytes = found.map { entry($0).byteCount } ?? 0
        // The unused ends of its slabs get a little of the reserve. That is bounded, since other keys fill the old blocks afterwards.
        let keepsSize =
            oldBytes > 0 && arena.blockBytes(for: offset + value.byteCount) == arena.blockBytes(for: oldBytes)
            && arena.roomBytes + entryBytesAside > -space.reserveForOverwrites
        arena.exceedsLimit =
            isReplaying || keepsSize || hasRoomForNow(key.byteCount + value.byteCount, insteadOf: oldBytes)
        defer { arena.exceedsLimit = isReplaying }
        guard let old = found else {
            let new = insert(key, hash, database, value, encoding, nil, at: now)
            return new.map { _ in Replaced(entry: .none, byteCount: 0) }
        }
        preserve(old, in: database)
        let header = entry(old).header
        let flags = flagsOfNew(key, value) | header.flags & EntryHeader.versioned
        let clock = clockOfOverwritten(header.clock, at: now, touching: touching)
        guard let block = makeEntry(key, value, encoding, flags: flags, clock: clock, database) else {
            return nil
        }
        if ledger.isOn {
            bookOverwrite(
                entry(old), key, hash, in: database, length: Entry(block, arena.addresses).byteCount,
                treeBytes: 0, expiry: nil, keepsSize: false)
        }
        if header.isExpiring { unschedule(old, database) }
        noteWrite(Table.replace(old, with: block, arena.addresses))
        if observation.notesTypes, !isHidden(key) {
            observation.formerKinds = [:]
            record(header.kind == .string ? .overwritten : .replacements, key, database)
        }
        let replaced = Replaced(entry: old.handle, byteCount: arena.blockBytes(for: oldBytes))
        putAside(replaced, +1)
        changes &+= 1
        return replaced
    }

    /// Whether an entry of about so many bytes is within the limit once all that lies aside has gone, and what it replaces: a full
    /// shard takes a new value in place of an old one.
    private func hasRoomForNow(_ byteCount: Int, insteadOf oldBytes: Int) -> Bool {
        let bytesToGo = entryBytesAside + oldBytes
        return bytesToGo > 0 && byteCount <= arena.roomBytes + bytesToGo
    }

    /// The store stays.
    package mutating func settle(_ replaced: Replaced) {
        guard replaced.entry != .none else { return }
        putAside(replaced, -1)
        freeEntry(replaced.entry)
    }

    /// One more entry lies aside, or one less.
    private mutating func putAside(_ replaced: Replaced, _ count: Int) {
        entriesAside += count
        entryBytesAside += count * replaced.byteCount
    }

    /// The key holds again what it did. Of several stores the last one is taken back first.
    package mutating func takeBack(
        _ replaced: Replaced, of key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex
    ) {
        // Evicted since: then so is what was there before.
        guard let id = locate(key, hash, in: index) else { return settle(replaced) }
        let database = index.number
        changes &+= 1
        guard replaced.entry != .none else { return discard(id, database) }
        preserve(id, in: database)
        if ledger.isOn {
            bookReplacement(
                of: footprint(of: entry(id)), by: Entry(replaced.entry, arena.addresses), in: database)
        }
        let restored = Table.replace(id, with: replaced.entry, arena.addresses)
        freeEntry(id.handle)
        putAside(replaced, -1)
        let old = Entry(replaced.entry, arena.addresses)
        if old.header.isExpiring { schedule(restored, old.expiry, database) }
        if old.header.mayHaveFieldDeadlines { rescheduleFields(of: old, database) }
    }
}
