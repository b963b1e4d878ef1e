import Memory

/// Why a key leaves its table.
enum Departure { case deleted, expired, evicted }

// Keeping the groups' accounts. An entry enters a table, leaves it, gets another block or changes its trees; the few functions that do
// that call these, and no command does. Call them only while `ledger.isOn`.
extension Shard {
    func footprint(of entry: Entry) -> Footprint {
        Footprint(keys: 1, expiring: entry.header.isExpiring ? 1 : 0, bytes: bytes(of: entry))
    }

    /// Whether the recount has passed the entry.
    func isCounted(_ entry: Entry, in database: Int) -> Bool {
        let hash = hash(of: entry)
        return UInt64(hash.home << Table.depthMax | hash.prefix(Table.depthMax))
            < ledger.parts[database].cursor
    }

    @inline(__always)
    private mutating func book(_ change: Footprint, of entry: Entry, to group: Int, in database: Int) {
        if ledger.uncountedDatabases > 0, !isCounted(entry, in: database) {
            return ledger.accounts[group].recountCorrection &+= change.bytes
        }
        ledger.book(change, to: group, in: database)
    }

    @inline(__always) private mutating func countWrite(to group: Int) {
        ledger.accounts[group].events.writes &+= 1
        ledger.changesAtWrite = changes
    }

    // MARK: Reads

    @inline(never) mutating func bookHit(_ key: RawSpan, _ hash: KeyHash, _ id: EntryID, at now: UnixMillis) {
        let group = keyGroup(of: key)
        ledger.accounts[group].events.hits &+= 1
        if hash.rawValue & ledger.sampleMask == 0 { simulateHit(id, hash, group, at: now) }
    }

    /// A lookup has found nothing.
    @inline(never)
    mutating func bookAbsence(
        _ key: RawSpan, _ hash: KeyHash, in database: Int, _ mode: LookupMode, at now: UnixMillis
    ) {
        // A larger cache may still have the key that is about to be deleted or made anew.
        guard mode.counts else { return mode == .peek ? () : simulateRemoval(hash, in: database) }
        let group = keyGroup(of: key)
        ledger.accounts[group].events.misses &+= 1
        if hash.rawValue & ledger.sampleMask == 0 { simulateMiss(hash, in: database, group, at: now) }
    }

    // MARK: Keys that come and go

    /// After an entry has been put into a table. Its deadline, and the tag list of `withTags`, may still be unwritten.
    @inline(never)
    mutating func bookArrival(_ entry: Entry, _ hash: KeyHash, in database: Int, expiry: UnixMillis?) {
        let (header, group) = (entry.header, ledger.tree.group(of: entry.keyRun))
        let length =
            tagging.newListBytes > 0 ? entry.valueRange.upperBound + tagging.newListBytes : entry.byteCount
        let bytes = bytes(ofBlock: length) + entry.treeBytes
        book(
            Footprint(keys: 1, expiring: header.isExpiring ? 1 : 0, bytes: bytes), of: entry, to: group,
            in: database)
        countWrite(to: group)
        simulateWrite(hash, in: database, group, bytes: bytes, expiry: expiry)
    }

    /// Before an entry is taken out of its table.
    @inline(never) mutating func bookDeparture(_ entry: Entry, from database: Int, _ reason: Departure) {
        let group = ledger.tree.group(of: entry.keyRun)
        book(-footprint(of: entry), of: entry, to: group, in: database)
        switch reason {
        case .expired: ledger.accounts[group].events.expired += 1
        case .evicted: ledger.accounts[group].events.noteEviction(idleMillis: idleMillis(entry.header.clock))
        case .deleted: if hasCurve { simulateRemoval(hash(of: entry), in: database) }
        }
    }

    /// As exact as the policy's clock.
    private func idleMillis(_ clock: UInt32) -> Int {
        switch eviction.clock {
        case .seconds, .secondsOfWrite:
            // A key may have been used after `latest`.
            let seconds = AccessClock.idleSeconds(clock, at: latest)
            return seconds > 0xFF_FF00 ? 0 : Int(seconds) * 1000
        case .frequency:
            let minutes = (AccessClock.minutes(latest) &- clock >> 8) & 0xFFFF
            return minutes == 0xFFFF ? 0 : Int(minutes) * 60_000
        case .history:
            let ticks = eviction.history.ticks
            let tick = ticks - min(ticks, UInt64(eviction.history.age(clock)))
            return ledger.timeline.millis(sinceTick: tick, ticksNow: ticks, at: latest)
        }
    }

    // MARK: Keys that change

    /// Before an entry is overwritten by one whose block needs `length` bytes.
    @inline(never)
    mutating func bookOverwrite(
        _ old: Entry, _ key: RawSpan, _ hash: KeyHash, in database: Int, length: Int, treeBytes: Int,
        expiry: UnixMillis?, keepsSize: Bool
    ) {
        let (header, group) = (old.header, keyGroup(of: key))
        countWrite(to: group)
        if !keepsSize || header.hasTrees || treeBytes > 0 || header.isExpiring != (expiry != nil) {
            var change = -footprint(of: old)
            change += Footprint(
                keys: 1, expiring: expiry == nil ? 0 : 1, bytes: bytes(ofBlock: length) + treeBytes)
            book(change, of: old, to: group, in: database)
        }
        guard hash.rawValue & ledger.sampleMask == 0 else { return }
        simulateWrite(hash, in: database, group, bytes: bytes(ofBlock: length) + treeBytes, expiry: expiry)
    }

    /// What the trees take that a new value refers to.
    @inline(__always) static func treeBytes(of value: RawSpan, _ encoding: Encoding) -> Int {
        EntryHeader(word: UInt64(encoding.rawValue)).hasTrees
            ? ByteRun(value).start.load(Trees.self).bytes : 0
    }

    /// Before an entry gets these flags and a block for `length` bytes.
    @inline(never) mutating func bookRebuild(_ id: EntryID, flags: UInt8, length: Int) {
        let old = entry(id)
        let change = Footprint(
            expiring: Int(flags & EntryHeader.expiring) - (old.header.isExpiring ? 1 : 0),
            bytes: bytes(ofBlock: length) - bytes(ofBlock: old.byteCount))
        book(change, of: old, in: owner(of: id))
        if hasCurve, change.bytes != 0 {
            simulateResize(of: old, in: owner(of: id), to: bytes(of: old) + change.bytes)
        }
    }

    /// An entry of the same key takes another's place, which is no write.
    @inline(never) mutating func bookReplacement(of old: Footprint, by entry: Entry, in database: Int) {
        var change = -old
        change += footprint(of: entry)
        book(change, of: entry, in: database)
    }

    /// An entry's block, deadline or trees have changed by so much.
    @inline(never) mutating func book(_ change: Footprint, of entry: Entry, in database: Int) {
        guard change != Footprint() else { return }
        book(change, of: entry, to: ledger.tree.group(of: entry.keyRun), in: database)
    }

    /// After an entry has got another size without a write. `before` is what `bytes(of:)` was. May be called while groups are off.
    mutating func noteResize(of id: EntryID, from before: Int) {
        guard ledger.isOn else { return }
        book(Footprint(bytes: bytes(of: id) - before), of: entry(id), in: owner(of: id))
    }

    /// A value has been changed, and `changes` does not show it yet. Steps that `joinChanges` has joined are one write.
    @inline(never) mutating func bookWrite(to entry: Entry, in database: Int, counts: Bool = true) {
        let group = ledger.tree.group(of: entry.keyRun)
        if counts, changes != ledger.changesAtWrite { countWrite(to: group) }
        guard hasCurve else { return }
        simulateWrite(
            hash(of: entry), in: database, group, bytes: bytes(of: entry),
            expiry: entry.header.isExpiring ? entry.expiry : nil, touching: counts)
    }

    /// A read has been served from a copy of another shard's key.
    package mutating func countHitOfCopy(of key: RawSpan) {
        hits &+= 1
        if ledger.isOn { ledger.accounts[keyGroup(of: key)].events.hits &+= 1 }
    }
}
