import Memory

// Looking at an entry. Each view borrows the shard: nothing can be changed while it is held.

extension Shard {
    /// The entry's key.
    @_lifetime(borrow self)
    package func key(of id: EntryID) -> RawSpan {
        // Unsafe: the bytes are the entry's, which stays where it is as long as the shard is borrowed.
        let bytes = unsafe entry(id).keyBytes
        return unsafe _overrideLifetime(RawSpan(_unsafeBytes: bytes), borrowing: self)
    }

    /// The entry's value. If it is compressed, it is unpacked here, and stays valid until three other values have been.
    @_lifetime(borrow self)
    package func value(of id: EntryID) -> RawSpan {
        // Unsafe: as above.
        let entry = entry(id)
        let header = entry.header
        var value = ByteRun(
            unsafe Address(entry.base) + (header.shortKeyOffset &+ header.shortKeyLength),
            header.shortValueLength)
        if !header.isShortAndPlain { value = plainValue(of: entry, id) }
        let bytes = unsafe value.buffer
        return unsafe _overrideLifetime(RawSpan(_unsafeBytes: bytes), borrowing: self)
    }

    /// The entry's value, to be changed in place without changing its length. Counts as a write: the version changes.
    @_lifetime(&self)
    package mutating func mutableValue(of id: EntryID) -> MutableRawSpan {
        preserve(id)
        return mutableValue(of: id, changing: 0..<0)
    }

    /// The same, for a caller that changes only the bytes of a range. A snapshot then need not copy a huge string.
    @_lifetime(&self)
    package mutating func mutableValue(of id: EntryID, changing range: Range<Int>) -> MutableRawSpan {
        preserveKeepingPin(id)
        if snapshot.number != 0 { savePages(of: id.handle, in: range) }
        precondition(!isPinned(id), "a pinned value is changed in place")
        precondition(!entry(id).header.isCompressed, "a compressed value is changed in place")
        noteWrite(id)
        if ledger.isOn { bookWrite(to: entry(id), in: owner(of: id)) }
        changes &+= 1
        // Unsafe: as above, and nothing else can reach the entry while the shard is borrowed mutably.
        let bytes = unsafe entry(id).valueBytes
        return unsafe _overrideLifetime(MutableRawSpan(_unsafeBytes: bytes), mutating: &self)
    }

    /// The last change and the next one are one of a command's, and count once (INFO's `rdb_changes_since_last_save`).
    package mutating func joinChanges() { changes &-= 1 }

    /// What type of value the entry holds.
    package func kind(of id: EntryID) -> ValueKind { entry(id).header.kind }

    /// How the value is kept.
    package func encoding(of id: EntryID) -> Encoding {
        let entry = entry(id)
        return entry.header.isCompressed ? CompressedValue(entry).encoding : entry.header.encoding
    }

    /// Says how the value is kept from now on.
    package mutating func setEncoding(of id: EntryID, _ encoding: Encoding) {
        var header = entry(id).header
        if header.isCompressed { return CompressedValue(entry(id)).encoding = encoding }
        // A string that is changed in place is in use, and must not be compressed again at once.
        if encoding == .raw, header.form != nil { header.setForm(.warm) } else { header.encoding = encoding }
        entry(id).header = header
    }

    /// Whether what is stored from now on may be a number that many keys share in redis-server: there each has one of its own
    /// while eviction asks how it is used. Nothing is shared here, but OBJECT REFCOUNT tells.
    package var sharesNumbers: Bool {
        get { newFlags == 0 }
        set { newFlags = newValue ? 0 : EntryHeader.own }
    }

    /// Whether the value would be the key's own there, small number or not.
    package func isOwn(_ id: EntryID) -> Bool { entry(id).header.isOwn }

    /// The value is the key's own from now on.
    package mutating func makeOwn(_ id: EntryID) {
        var header = entry(id).header
        header.flags |= EntryHeader.own
        entry(id).header = header
    }

    /// When the entry expires, if it does.
    package func expiry(of id: EntryID) -> UnixMillis? {
        let entry = entry(id)
        return entry.header.isExpiring ? entry.expiry : nil
    }

    /// Whether the entry's time is over, or one of its tags has been invalidated.
    package func isExpired(_ id: EntryID, at now: UnixMillis) -> Bool { isExpired(entry(id), at: now) }

    @inline(__always) func isExpired(_ entry: Entry, at now: UnixMillis) -> Bool {
        let header = entry.header
        return header.isExpiring && entry.expiry < now && !isReplaying || isInvalidated(entry, header)
    }

    /// Seconds since the entry was last found (OBJECT IDLETIME), modulo 194 days.
    package func idleSeconds(of id: EntryID, at now: UnixMillis) -> Int {
        Int(AccessClock.idleSeconds(entry(id).header.clock, at: now))
    }

    /// How often the entry has been used (OBJECT FREQ): the logarithmic counter under an LFU policy, hits above that of a
    /// new key under `allkeys-s3fifo`. Meaningless under others.
    package func frequency(of id: EntryID, at now: UnixMillis) -> Int {
        frequency(entry(id).header.clock, at: now)
    }

    /// The same, of an entry's clock.
    func frequency(_ clock: UInt32, at now: UnixMillis) -> Int {
        if eviction.clock == .history { return Int(eviction.history.frequency(clock)) }
        return Int(AccessClock.counter(clock, at: now, decayMinutes: eviction.rules.decayMinutes))
    }

    /// Bytes the entry takes: its blocks and its share of a bucket (MEMORY USAGE).
    package func bytes(of id: EntryID) -> Int { bytes(of: entry(id)) }

    func bytes(of entry: Entry) -> Int {
        bytes(ofBlock: entry.byteCount) + entry.treeBytes
    }

    /// Of an entry that uses so many bytes of its block, without its trees.
    @inline(__always) func bytes(ofBlock length: Int) -> Int {
        arena.blockBytes(for: length) + Segment.byteCount / (Segment.bucketCount * 8)
    }

    /// The entry, after checking that the table still holds it where it was found.
    func entry(_ id: EntryID) -> Entry {
        precondition(Table.holds(id, arena.addresses), "an entry was used after it moved or was removed")
        return Entry(id.handle, arena.addresses)
    }
}
