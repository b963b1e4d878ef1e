import Memory

extension Shard {
    /// Removes every key of a database at once: its heap is given up by the span, not by the key. The pages go back to
    /// the kernel in the slices that follow (`expire`).
    package mutating func flush(in index: DatabaseIndex) {
        observeFlush(of: index.number)
        changes &+= UInt64(databases[index].table.count)
        groups.flushCount += 1
        simulateFlush(of: index.number)
        clear(index.number)
    }

    /// `flush` for every database.
    package mutating func flushAll() {
        changes &+= UInt64(discardMovedKeys())
        for database in 0..<databases.count { flush(in: DatabaseIndex(number: database)) }
    }

    /// Removes every key of every database, to load them anew: that is no change of the data.
    package mutating func empty() {
        observeFlush(of: nil)
        servesLocalClient = false
        groups.flushCount += 1
        discardMovedKeys()
        for database in 0..<databases.count {
            simulateFlush(of: database)
            clear(database)
        }
    }

    mutating func clear(_ database: Int) {
        thawCollections(inHeap: databases[database].heap)
        guard vacateHeap(of: database) else { return discardEachKey(in: database) }
        if database == 0 { groups.reset() }
        if ledger.isOn { ledger.clear(database) }
        tagging.invalidCount -= databases[database].tags.invalidCount
        keyCount -= databases[database].table.count
        expiringKeyCount -= databases[database].table.expiringCount
        if preserveDatabase(database) { return }
        let heap = databases[database].heap
        forgetLooseBlocks(ofHeap: heap)
        compressed.removeAll(inHeap: heap)
        arena.reset(heap: heap)
        databases[database] = Database(heap: heap)
    }

    /// Exchanges two databases.
    package mutating func swap(_ a: DatabaseIndex, _ b: DatabaseIndex, at now: UnixMillis) {
        changes &+= 1
        if a == b { return }
        let (first, second) = (a.number, b.number)
        for database in [first, second] { observeFlush(of: database) }
        databasesUsed = max(databasesUsed, first + 1, second + 1)
        let held = databases[first]
        databases[first] = databases[second]
        databases[second] = held
        if ledger.isOn {
            (ledger.parts[first], ledger.parts[second]) = (ledger.parts[second], ledger.parts[first])
        }
        for database in [first, second] { databaseOfHeap[databases[database].heap] = UInt16(database) }
        if shrinking.database != nil { shrinking.isWanted = true }
        let exchange = takeVersion()
        databases[first].exchange = exchange
        databases[second].exchange = exchange
        if !absences.isEmpty { forgetAbsences(in: first, second, at: now) }
    }

    /// Where either database has the key, whoever watches it is told of a change.
    private mutating func forgetAbsences(in first: Int, _ second: Int, at now: UnixMillis) {
        var absences = Absences()
        Swift.swap(&absences, &self.absences)
        absences.forget(in: first, second) { hash in
            holds(hash, in: first, at: now) || holds(hash, in: second, at: now)
        }
        self.absences = absences
        for database in [first, second] {
            for hash in absences.hashes(in: database) {
                if let expired = locate(hash, in: database) { watchExpired(expired) }
            }
        }
    }

    /// Whether a database has a key of this hash whose time is not over.
    private func holds(_ hash: KeyHash, in database: Int, at now: UnixMillis) -> Bool {
        databases[database].table.holds(hash, arena.addresses) { entry in
            !isExpired(entry, at: now) && self.hash(of: entry) == hash
        }
    }

    /// Gives a slice of free memory back to the kernel, beyond what is worth keeping for reuse: 16 MiB or an eighth
    /// of what is used, or less where memory is limited.
    /// - Returns: whether there is more.
    mutating func tidy() -> Bool {
        if freeRemovedCollections() { return true }
        let keep = min(spareBytesMax, max(16 << 20, arena.usedBytes / 8)) >> 12
        return arena.giveBack(atMost: 1024, keeping: keep) > 0
    }

    /// A long slice of what `limitSpare` asks for.
    package mutating func giveBackSpare() { arena.giveBack(atMost: 8192, keeping: spareBytesMax >> 12) }

    /// Keeps at most so many bytes of free memory for reuse, and has at most `ahead` bytes ready that were never used.
    package mutating func limitSpare(to byteCount: Int, ahead: Int) {
        spareBytesMax = max(0, byteCount)
        arena.prepare(atMost: ahead)
    }

    /// Lowers the bytes that are ready and were never used, until the next call of `limitSpare`.
    package mutating func limitPagesAhead(to byteCount: Int) {
        arena.prepare(atMost: min(byteCount, arena.preparedBytesMax))
    }

    /// Gives back memory that was made ready for a growth that has ended. For once a second.
    package mutating func giveBackUnused() {
        arena.returnEmptySlabs()
        arena.giveBackUnused()
    }

    /// Gives free memory back to the kernel at once, all of it (MEMORY PURGE).
    package mutating func purge() {
        freeLooseBlocks(atMost: .max)
        arena.returnEmptySlabs()
        while arena.giveBack(atMost: 1 << 18) > 0 {}
    }
}
