import Memory

// A replica keeps expired keys until its primary deletes them. The primary knows nothing of what clients write to the replica
// itself, so each database lists those deadlines, as (time, key), and the replica expires them. A deadline leaves the list when it is
// changed or its key goes.
extension Shard {
    enum LocalDeadline {
        case key(UnixMillis)
        /// The time at which a hash's fields are looked at.
        case fields(UInt64)

        /// The time, with the kind in the lowest bit.
        var prefix: UInt64 {
            switch self {
            case .key(let time): UInt64(max(0, time.rawValue)) << 1
            case .fields(let time): time << 1 | 1
            }
        }
    }

    @inline(never) mutating func noteLocal(_ deadline: LocalDeadline, of entry: Entry, _ database: Int) {
        guard !isReplaying else { return }
        let exceedsLimit = exchange(&arena.exceedsLimit, with: true)
        defer { arena.exceedsLimit = exceedsLimit }
        hasLocalDeadlines = true
        // Where even the shard's reserve is used up, the key goes when a client next writes it.
        _ = editLocalDeadlines(of: database) {
            $0.insert(Record(prefix: deadline.prefix, key: entry.keyRun), in: &$1)
        }
    }

    @inline(never) mutating func forgetLocal(_ deadline: LocalDeadline, of entry: Entry, _ database: Int) {
        guard databases[database].localDeadlines.count > 0 else { return }
        editLocalDeadlines(of: database) {
            _ = $0.remove(Record(prefix: deadline.prefix, key: entry.keyRun), in: &$1)
        }
    }

    /// Removes keys and fields whose local deadline has passed, about `atMost` of them. Returns whether more are due.
    mutating func expireLocalKeys(at now: UnixMillis, atMost countMax: Int) -> Bool {
        guard hasLocalDeadlines else { return false }
        let view = (isReplaying, servesLocalClient)
        (isReplaying, servesLocalClient) = (false, true)
        defer { (isReplaying, servesLocalClient) = view }
        var (budget, hasAny) = (countMax, false)
        for database in 0..<databasesUsed {
            while let due = databases[database].localDeadlines.first(arena.addresses),
                Int64(due.prefix >> 1) < now.rawValue
            {
                guard budget > 0 else { return true }
                let (name, isOfFields) = (due.key.copied(), due.prefix & 1 != 0)
                editLocalDeadlines(of: database) { $0.remove(ranks: 0..<1, in: &$1) }
                // Unsafe: bytes of UInt8 have no padding.
                budget -=
                    1 + expireLocal(unsafe name.span.bytes, isOfFields, database, at: now, atMost: budget)
            }
            if databases[database].localDeadlines.count > 0 { hasAny = true }
        }
        hasLocalDeadlines = hasAny
        return false
    }

    /// Returns how many fields it has removed.
    private mutating func expireLocal(
        _ key: RawSpan, _ isOfFields: Bool, _ database: Int, at now: UnixMillis, atMost countMax: Int
    ) -> Int {
        let (index, keyHash) = (DatabaseIndex(number: database), hash(key))
        guard isOfFields else {
            _ = removeIfExpired(key, keyHash, in: index, at: now)
            return 0
        }
        guard var hash = collection(.hash, key, keyHash, in: index, at: now, .peek), let id = hash.id,
            entry(id).header.mayHaveFieldDeadlines
        else { return 0 }
        let count = expireFields(of: &hash, atMost: countMax)
        if let id = currentID(of: hash) { rescheduleFields(of: entry(id), database) }
        return count
    }

    mutating func editLocalDeadlines<T>(of database: Int, _ body: (inout Shard, inout Tree) -> T) -> T {
        var tree = databases[database].localDeadlines
        defer { databases[database].localDeadlines = tree }
        return body(&self, &tree)
    }
}
