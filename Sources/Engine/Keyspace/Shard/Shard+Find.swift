import Memory

extension Shard {
    /// The key's hash under this shard's seed. Computed once for each request and carried along.
    package func hash(_ key: RawSpan) -> KeyHash { hasher.hash(key) }

    /// The entry with this key. One whose time is over, or whose tag was invalidated, is not found, and removed unless the mode
    /// is `peek`.
    package mutating func find(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, at now: UnixMillis, _ mode: LookupMode
    ) -> EntryID? {
        lookUp(key, hash, in: index, at: now, mode)
    }

    /// `find`, which returns the value of a string that is kept as it is and is too short to be pinned. Any other entry goes to `other`.
    @_lifetime(&self)
    package mutating func findShortString(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, at now: UnixMillis, _ mode: LookupMode,
        other: inout EntryID?
    ) -> RawSpan? {
        guard let id = lookUp(key, hash, in: index, at: now, mode) else { return nil }
        let entry = Entry(id.handle, arena.addresses)
        let header = entry.header
        guard header.isPlainStringToCopy else {
            other = id
            return nil
        }
        // Unsafe: the bytes are the entry's, which stays where it is as long as nobody else can use the shard.
        let start = unsafe entry.base + (header.shortKeyOffset &+ key.byteCount)
        return unsafe _overrideLifetime(
            RawSpan(_unsafeStart: start, byteCount: header.shortValueLength), mutating: &self)
    }

    @inline(__always)
    mutating func lookUp(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, at now: UnixMillis, _ mode: LookupMode
    ) -> EntryID? {
        let found = locate(key, hash, in: index)
        guard let id = found else {
            noteMiss(key, hash, in: index, mode, at: now)
            return nil
        }
        let entry = Entry(id.handle, arena.addresses)
        let header = entry.header
        if header.isExpiring && entry.expiry < now && !isReplaying || isInvalidated(entry, header) {
            // An invalidation does not depend on a clock, so a replay finds such a key missing too, and its DEL must free it.
            if mode != .peek && (!keepsExpired || isReplaying) { expire(id, index.number) }
            noteMiss(key, hash, in: index, mode, at: now)
            return nil
        }
        if mode.counts {
            hits &+= 1
            if ledger.isOn { bookHit(key, hash, id, at: now) }
        }
        if mode.touches { touch(entry, header, at: now, isWrite: mode == .write) }
        return id
    }

    @inline(__always)
    private mutating func noteMiss(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, _ mode: LookupMode, at now: UnixMillis
    ) {
        if ledger.isOn { bookAbsence(key, hash, in: index.number, mode, at: now) }
        guard mode.counts else { return }
        misses &+= 1
        notify("keymiss", .miss, key: key, in: index.number)
    }

    /// Whether the key had expired. Unlike `find`, it counts as no use of the key.
    package mutating func removeIfExpired(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, at now: UnixMillis
    ) -> Bool {
        guard let id = locate(key, hash, in: index), isExpired(id, at: now) else { return false }
        expire(id, index.number)
        return true
    }

    /// An entry whose key has this hash, expired or not.
    func locate(_ hash: KeyHash, in database: Int, where isMeant: (Entry) -> Bool = { _ in true }) -> EntryID?
    {
        var found: EntryID?
        _ = databases[database].table.holds(hash, arena.addresses) { entry in
            guard isMeant(entry), self.hash(of: entry) == hash else { return false }
            // Unsafe: read at once; the entry is live.
            found = unsafe locate(
                RawSpan(_unsafeBytes: entry.keyRun.buffer), hash, in: DatabaseIndex(number: database))
            return true
        }
        return found
    }

    /// The entry with this key, also when its time is over and it only has not been removed yet.
    @inline(__always) package func locate(_ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex)
        -> EntryID?
    {
        databases[index].table.find(key, hash, arena.addresses)
    }
}
