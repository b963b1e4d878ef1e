import Memory

// Hash fields that expire. A database keeps (time, key) for each hash that has such fields in `fieldExpiries`, where the background
// work finds those that are due.
extension Entry {
    /// When `Database.fieldExpiries` has this hash looked at; 0 for never. That is no later than its first deadline, or by
    /// `Shard.receivedHashMillis` later. Only if it `mayHaveFieldDeadlines`.
    var fieldsDue: UInt64 {
        get { header.hasTrees ? trees.due : tagWord }
        nonmutating set { if header.hasTrees { trees.due = newValue } else { tagWord = newValue } }
    }
}

extension Shard {
    /// So many expired fields go when a command opens their hash, beside those that it names.
    package static var fieldsExpiredByUse: Int { 32 }

    /// A hash that is being received is looked at again after so long.
    static var receivedHashMillis: UInt64 { 1000 }

    /// Gives a field that is there a deadline.
    package mutating func setDeadline(
        of field: RawSpan, to deadline: UnixMillis, in hash: inout CollectionRef
    ) -> PutOutcome {
        precondition(hash.kind == .hash && hash.exists, "only the fields of a hash expire")
        let record = Record(prefix: RecordFormat.prefix(ofDeadline: deadline), key: ByteRun(field))
        let database = hash.database.number
        return change(&hash) { shard, id in
            var outcome = shard.entry(id).header.hasTrees ? nil : shard.putPackedDeadline(record, in: &id)
            if outcome == nil {
                guard shard.entry(id).header.hasTrees || shard.unpack(&id) else { return .noRoom }
                let entry = shard.entry(id)
                outcome = shard.putScore(record, in: &entry.trees)
            }
            guard outcome != .noRoom else { return .noRoom }
            if shard.entry(id).fieldsDue == 0 {
                shard.rescheduleFields(of: shard.entry(id), database)
            } else {
                shard.scheduleFields(of: shard.entry(id), by: record.prefix, database)
            }
            return .replaced
        }
    }

    /// Returns whether the field had a deadline.
    @inline(__always)
    package mutating func clearDeadline(of field: RawSpan, in hash: inout CollectionRef) -> Bool {
        guard let id = hash.id, Entry(id.handle, arena.addresses).header.mayHaveFieldDeadlines else {
            return false
        }
        return removeDeadline(of: field, in: &hash)
    }

    @inline(never)
    private mutating func removeDeadline(of field: RawSpan, in hash: inout CollectionRef) -> Bool {
        guard view(of: hash).deadline(of: field) != nil else { return false }
        let record = Record(key: ByteRun(field))
        let outcome = change(&hash) { shard, id in
            if !shard.entry(id).header.hasTrees {
                if let outcome = shard.putPackedDeadline(record, in: &id) { return outcome }
                guard shard.unpack(&id) else { return .noRoom }
            }
            let entry = shard.entry(id)
            return shard.removeScore(of: record.key, from: &entry.trees) ? .replaced : .unchanged
        }
        return outcome == .replaced
    }

    package func isTimedPack(_ id: EntryID) -> Bool { entry(id).header.isTimedPack }

    /// How many hashes of a database have a field with a deadline.
    package func countOfHashesWithDeadlines(in index: DatabaseIndex) -> Int {
        databases[index].fieldExpiries.count
    }

    func hasExpiredFields(_ entry: Entry, at now: UnixMillis) -> Bool {
        expiredField(of: entry, at: now) != nil
    }

    private func expiredField(of entry: Entry, at now: UnixMillis) -> ByteRun? {
        guard !isReplaying, case let horizon = UInt64(clamping: now.rawValue), horizon > 0 else { return nil }
        var found: Record?
        if entry.header.hasTrees {
            found = entry.trees.byScore.first(arena.addresses)
        } else if entry.fieldsDue <= horizon + Self.receivedHashMillis {
            found = entry.pack(arena.addresses).firstExpired(before: horizon)
        }
        guard let found, found.prefix < horizon, !isBeingReceived(entry) else { return nil }
        return found.key
    }

    /// Removes fields whose time is over, and returns how many.
    @discardableResult
    package mutating func expireFields(of hash: inout CollectionRef, atMost countMax: Int) -> Int {
        var left = countMax
        let now = hash.now
        return expireFields(of: &hash) { shard, entry in
            guard left > 0 else { return nil }
            left -= 1
            return shard.expiredField(of: entry, at: now)?.copied()
        }
    }

    /// A read has stepped over so many expired fields. It removes a share of them, so that later reads have ever fewer in their way.
    package mutating func expireFields(of hash: inout CollectionRef, afterPassing count: Int) {
        if count >= 32, !keepsExpired { expireFields(of: &hash, atMost: count / 32) }
    }

    /// Removes those of these fields that have expired. Whoever repeats a write sees expired fields, so it must not meet one.
    package mutating func expire(fields: [[UInt8]], of hash: inout CollectionRef) {
        var left = fields[...]
        let horizon = UInt64(clamping: hash.now.rawValue)
        _ = expireFields(of: &hash) { shard, entry in
            let view = CollectionView(
                entry, .hash, shard.arena.addresses, shard.memberHasher, horizon: horizon)
            while let field = left.popFirst() {
                // Unsafe: bytes of UInt8 have no padding.
                if view.isOver(unsafe view.deadline(of: field.span.bytes)) { return field }
            }
            return nil
        }
    }

    /// Removes the fields that `next` names. Like the expiry of a key, that is nobody's change.
    private mutating func expireFields(
        of hash: inout CollectionRef, _ next: (borrowing Shard, Entry) -> [UInt8]?
    ) -> Int {
        guard let id = currentID(of: hash), entry(id).header.mayHaveFieldDeadlines else { return 0 }
        let (key, database) = (entry(id).keyRun.copied(), hash.database.number)
        var (count, fields) = (0, [[UInt8]]())
        let wasWriteCounted = exchange(&hash.isWriteCounted, with: true)
        defer { hash.isWriteCounted = wasWriteCounted }
        _ = change(&hash) { shard, id in
            while let field = next(shard, shard.entry(id)) {
                if shard.removals.isKept { shard.removals.note(field: field, of: key, in: database) }
                if shard.notifiesFields { fields.append(field) }
                // Unsafe: the field is used within the closure.
                _ = unsafe field.withUnsafeBytes { unsafe shard.remove(ByteRun($0), from: &id) }
                count += 1
            }
            return count > 0 ? .replaced : .unchanged
        }
        guard count > 0 else { return 0 }
        joinChanges()
        expiredFields &+= UInt64(count)
        // Unsafe: bytes of UInt8 have no padding.
        notify("hexpired", fields: fields, key: unsafe key.span.bytes, in: database)
        if !hash.exists { notify("del", .generic, key: unsafe key.span.bytes, in: database) }
        return count
    }

    /// A slice of background work on the hashes of a database that are due. Returns how many fields it removed.
    mutating func expireFields(in database: Int, at now: UnixMillis, _ budget: inout Int) -> Int {
        var removed = 0
        while budget > 0, let due = databases[database].fieldExpiries.first(arena.addresses),
            Int64(due.prefix) < now.rawValue
        {
            let name = due.key.copied()
            // Unsafe: bytes of UInt8 have no padding.
            let key = unsafe name.span.bytes
            let index = DatabaseIndex(number: database)
            editFieldExpiries(of: database) { $0.remove(ranks: 0..<1, in: &$1) }
            budget -= 1
            guard var hash = collection(.hash, key, hash(key), in: index, at: now, .peek), let id = hash.id,
                entry(id).header.mayHaveFieldDeadlines
            else { continue }
            let count = expireFields(of: &hash, atMost: budget + 1)
            (removed, budget) = (removed + count, budget - count)
            if let id = currentID(of: hash) { rescheduleFields(of: entry(id), database) }
        }
        return removed
    }

    /// When `expireFields` has work next.
    func nextFieldExpiry(in database: Int) -> UnixMillis? {
        databases[database].fieldExpiries.first(arena.addresses).map {
            UnixMillis(rawValue: Int64(clamping: $0.prefix + 1))
        }
    }

    /// Has a hash looked at no later than a time. Should not even the shard's reserve have room for that, its fields expire when it is used.
    private mutating func scheduleFields(of entry: Entry, by time: UInt64, _ database: Int) {
        guard entry.fieldsDue == 0 || time < entry.fieldsDue else { return }
        let exceedsLimit = exchange(&arena.exceedsLimit, with: true)
        defer { arena.exceedsLimit = exceedsLimit }
        unscheduleFields(of: entry, database)
        guard editFieldExpiries(of: database, { $0.insert(Record(prefix: time, key: entry.keyRun), in: &$1) })
        else { return }
        entry.fieldsDue = time
        if servesLocalClient { noteLocal(.fields(time), of: entry, database) }
        let due = UnixMillis(rawValue: Int64(clamping: time + 1))
        workDue = min(workDue ?? due, due)
    }

    /// Has a hash looked at when its first field is due.
    mutating func rescheduleFields(of entry: Entry, _ database: Int) {
        unscheduleFields(of: entry, database)
        guard let first = CollectionView(entry, .hash, arena.addresses, memberHasher).firstDeadline else {
            return
        }
        let earliest =
            isBeingReceived(entry) ? UInt64(clamping: latest.rawValue) + Self.receivedHashMillis : 0
        scheduleFields(of: entry, by: max(UInt64(first.rawValue), earliest), database)
    }

    mutating func unscheduleFields(of entry: Entry, _ database: Int) {
        let due = entry.fieldsDue
        guard due != 0 else { return }
        entry.fieldsDue = 0
        editFieldExpiries(of: database) { _ = $0.remove(Record(prefix: due, key: entry.keyRun), in: &$1) }
        if hasLocalDeadlines { forgetLocal(.fields(due), of: entry, database) }
    }

    mutating func editFieldExpiries<T>(of database: Int, _ body: (inout Shard, inout Tree) -> T) -> T {
        var tree = databases[database].fieldExpiries
        defer { databases[database].fieldExpiries = tree }
        return body(&self, &tree)
    }
}
