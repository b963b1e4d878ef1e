import Memory

extension Shard {
    /// Sets when the entry expires, or with nil that it does not. The entry may move; nil where the arena has no
    /// room, and then nothing has changed.
    package mutating func setExpiry(of id: EntryID, to expiry: UnixMillis?) -> EntryID? {
        let old = entry(id)
        let database = owner(of: id)
        preserveKeepingPin(id, in: database)
        if ledger.isOn { simulateExpiry(of: old, in: database, expiry) }
        guard let expiry else {
            if !old.header.isExpiring { return id }
            unschedule(id, database)
            guard
                let moved = rebuild(
                    id, flags: old.header.flags & ~EntryHeader.expiring, valueLength: old.valueLength)
            else {
                schedule(id, old.expiry, database)
                return nil
            }
            noteWrite(moved)
            changes &+= 1
            return moved
        }
        if old.header.isExpiring {
            reschedule(id, expiry, database)
            noteWrite(id)
            changes &+= 1
            return id
        }
        let flags = old.header.flags | EntryHeader.expiring
        guard let moved = rebuild(id, flags: flags, valueLength: old.valueLength) else { return nil }
        schedule(moved, expiry, database)
        noteWrite(moved)
        changes &+= 1
        return moved
    }

    /// Removes entries whose time is over, `atMost` of them; answers how many. A look at a bucket that has none counts as one.
    /// Databases take turns in going first. Then gives a slice of free memory back.
    package mutating func expire(at now: UnixMillis, atMost entries: Int) -> Int {
        latest = now
        var budget = entries
        var removed = 0
        // With thousands of databases a look at each is too much for every millisecond.
        let isDue = isDue(at: now)
        for turn in 0..<(isDue ? databasesUsed : 0) where budget > 0 {
            let database = (expiryTurn + turn) % databasesUsed
            if databases[database].table.expiringCount > 0 {
                removed += expire(database, at: now, &budget)
            }
            if databases[database].fieldExpiries.count > 0, !isReplaying {
                removed += expireFields(in: database, at: now, &budget)
            }
        }
        expiryTurn = (expiryTurn + 1) % databasesUsed
        if tagging.invalidCount > 0, !isReplaying {
            removed += reclaimInvalidatedKeys(atMost: entries - removed)
        }
        if isDue || databasesUsed == 1 { workDue = nextWork }
        let soon = UnixMillis(rawValue: now.rawValue + 1)
        if tidy() || tagging.invalidCount > 0 { workDue = min(workDue ?? soon, soon) }
        return removed
    }

    /// Active expiry goes in ticks of 64 ms, so that a core wakes at most once in each.
    private static var tickMask: Int64 { 63 }

    /// The end of the tick that a bound falls into.
    private static func dueTime(_ bound: DeadlineBound) -> UnixMillis {
        UnixMillis(rawValue: (Int64(bound.rawValue) | tickMask) &+ 1)
    }

    private mutating func expire(_ database: Int, at now: UnixMillis, _ budget: inout Int) -> Int {
        let addresses = arena.addresses
        let over = DeadlineBound(UnixMillis(rawValue: now.rawValue & ~Self.tickMask))
        var removed = 0
        while budget > 0, databases[database].table.earliestBound(addresses) < over {
            let handle = databases[database].table.earliestSegment(addresses)
            let segment = Segment(handle, addresses)
            var (homes, lowest) = segment.homes(before: over)
            if homes == 0 { budget -= 1 }
            // Each home's entries load while those of the home before it are removed. That changes no other home's slots.
            @inline(__always) func prefetchFirst(of homes: UInt64) -> HomeEntries? {
                guard homes != 0 else { return nil }
                let entries = HomeEntries(handle, home: homes.trailingZeroBitCount, addresses)
                entries.prefetch(addresses)
                return entries
            }
            var next = prefetchFirst(of: homes)
            while homes != 0 {
                let home = homes.trailingZeroBitCount
                homes &= homes &- 1
                if budget > 0, let entries = next {
                    next = prefetchFirst(of: homes)
                    let count = expire(entries, before: over, atMost: budget, database)
                    removed += count
                    budget -= max(1, count)
                    // An empty database may have freed its table.
                    if databases[database].table.expiringCount == 0 { return removed }
                }
                lowest = min(lowest, segment.bucket(home).deadlineBound)
            }
            databases[database].table.renewBound(of: segment, to: lowest, addresses)
        }
        return removed
    }

    private mutating func expire(
        _ entries: HomeEntries, before over: DeadlineBound, atMost limit: Int, _ database: Int
    ) -> Int {
        let addresses = arena.addresses
        var (due, count) = (entries, 0)
        due.bits = 0
        entries.renewBound(addresses) { _, deadline, bit in
            guard DeadlineBound(deadline) < over, count < limit else { return true }
            due.bits |= bit
            count += 1
            return false
        }
        // A removal moves no other entry.
        while let id = due.next(addresses) { expire(id, database) }
        return count
    }

    /// When `expire` next has something to do; nil when nothing expires. It may be early: a key that was removed or given more
    /// time still counts until `expire` has looked.
    package var nextExpiryDue: UnixMillis? { workDue }

    /// Whether `expire` has something to do now.
    package func isDue(at now: UnixMillis) -> Bool {
        guard let workDue else { return false }
        return workDue <= now
    }

    private var nextWork: UnixMillis? {
        var next = DeadlineBound.never
        for index in 0..<databasesUsed {
            next = min(next, databases[index].table.earliestBound(arena.addresses))
        }
        var due = next == .never ? nil : Self.dueTime(next)
        for index in 0..<databasesUsed {
            if let time = nextFieldExpiry(in: index) { due = min(due ?? time, time) }
        }
        return due
    }

    /// How many of the database's keys expire.
    package func expiringCount(in index: DatabaseIndex) -> Int { databases[index].table.expiringCount }

    /// The mean time left of the database's expiring keys in milliseconds; 0 when there are none.
    package func averageTTL(in index: DatabaseIndex, at now: UnixMillis) -> Int64 {
        let database = index.number
        let count = Int128(databases[database].table.expiringCount)
        if count == 0 { return 0 }
        return Int64(clamping: max(0, databases[database].expirySum / count - Int128(now.rawValue)))
    }

    /// Removes an entry whose time is over, or whose tag was invalidated.
    mutating func expire(_ id: EntryID, _ database: Int) {
        if removals.isKept { noteRemoval(id, database) }
        notify("expired", .expired, of: id, in: database)
        let entry = Entry(id.handle, arena.addresses)
        let isReclaimed = isInvalidated(entry, entry.header)
        if isReclaimed {
            tagging.counts.keysReclaimed += 1
        } else {
            expired &+= 1
            #if DEBUG
                if entry.header.isExpiring {
                    showWitness(removalOf: id, in: database, deadline: entry.expiry)
                }
            #endif
        }
        discard(id, database, as: isReclaimed ? .deleted : .expired)
    }

    /// Sets the deadline of an entry that had none.
    @inline(__always) mutating func schedule(_ id: EntryID, _ expiry: UnixMillis, _ database: Int) {
        Entry(id.handle, arena.addresses).expiry = expiry
        index(expiry, of: id, database)
    }

    /// Enters a new deadline into the expiry index. Uses only the place and the key of `id`.
    @inline(__always) mutating func index(_ expiry: UnixMillis, of id: EntryID, _ database: Int) {
        wake(for: expiry)
        databases[database].table.addDeadline(expiry, of: id, arena.addresses)
        databases[database].expirySum &+= Int128(expiry.rawValue)
        expiringKeyCount &+= 1
        if servesLocalClient { noteLocal(.key(expiry), of: Entry(id.handle, arena.addresses), database) }
    }

    /// Changes an entry's deadline.
    @inline(__always) mutating func reschedule(_ id: EntryID, _ expiry: UnixMillis, _ database: Int) {
        let entry = Entry(id.handle, arena.addresses)
        let old = entry.expiry
        entry.expiry = expiry
        databases[database].expirySum += Int128(expiry.rawValue) - Int128(old.rawValue)
        if hasLocalDeadlines { forgetLocal(.key(old), of: entry, database) }
        if servesLocalClient { noteLocal(.key(expiry), of: entry, database) }
        guard expiry < old else { return }
        wake(for: expiry)
        databases[database].table.lowerBounds(to: expiry, of: id, arena.addresses)
    }

    @inline(__always) mutating func unschedule(_ id: EntryID, _ database: Int) {
        let entry = Entry(id.handle, arena.addresses)
        databases[database].expirySum &-= Int128(entry.expiry.rawValue)
        databases[database].table.removeDeadline(of: id, arena.addresses)
        expiringKeyCount &-= 1
        if hasLocalDeadlines { forgetLocal(.key(entry.expiry), of: entry, database) }
    }

    @inline(__always) private mutating func wake(for expiry: UnixMillis) {
        let due = Self.dueTime(DeadlineBound(expiry))
        if workDue.map({ due < $0 }) ?? true { workDue = due }
    }

    /// The database whose heap the entry's block is from.
    func owner(of id: EntryID) -> Int { Int(databaseOfHeap[arena.heap(of: id.handle)]) }
}
