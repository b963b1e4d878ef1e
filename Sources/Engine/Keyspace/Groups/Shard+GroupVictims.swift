import Memory

/// The search for the keys that a group with limits evicts from itself. Lives in one shard.
///
/// Nothing lists the keys of a group. One cursor goes round the shard and offers each key to the pool of its group, so the work for
/// one group's victim also finds those of the others. A group with a thousandth of the keys needs a thousand looks for each sample.
struct GroupSearch {
    struct Candidates {
        var pool = EvictionPool()
        /// Keys that have been offered, less `samples` for each victim.
        var seen = 0
        /// As `AccessHistory` has it for the shard.
        var newcomerShare = 0

        mutating func note(_ clock: UInt32, samples: Int) {
            seen = min(seen + 1, samples * EvictionPool.capacity)
            newcomerShare = AccessHistory.share(newcomerShare, after: clock)
        }
    }

    var groups: [Candidates]
    var database = 0
    var cursor: UInt64 = 0
    /// Room for what one step of a scan finds.
    var ids: [EntryID] = []

    init(groups: Int) { self.groups = Array(repeating: Candidates(), count: groups) }
}

extension Shard {
    /// The key that a group is to lose next by the rules in force. Nil if this call has found none: it looks at a few hundred keys at
    /// most, and the next call goes on.
    package mutating func chooseVictim(inGroup group: Int, at now: UnixMillis) -> Victim? {
        latest = now
        let wanted = min(eviction.samples, footprint(ofGroup: group).evictable(by: eviction.rules.policy))
        guard wanted > 0 else { return nil }
        for _ in 0..<16 {
            if ledger.search.groups[group].seen >= wanted {
                ledger.search.groups[group].seen -= wanted
                if let victim = bestCandidate(ofGroup: group, at: now) { return victim }
                ledger.search.groups[group].seen = 0
            }
            offerNextKeys(at: now)
        }
        return nil
    }

    private mutating func offerNextKeys(at now: UnixMillis) {
        var (database, cursor) = (ledger.search.database, ledger.search.cursor)
        let goesOn = scan(database, from: &cursor, buckets: 2)
        for index in ledger.search.ids.indices {
            let handle = ledger.search.ids[index].handle
            let entry = Entry(handle, arena.addresses)
            let group = ledger.tree.group(of: entry.keyRun)
            guard ledger.accounts[group].isLimited, isCandidate(handle, ofGroup: group) else { continue }
            ledger.search.groups[group].note(entry.header.clock, samples: eviction.samples)
            let score = score(of: entry, inGroup: group, at: now)
            guard ledger.search.groups[group].pool.admits(score) else { continue }
            let candidate = EvictionPool.Candidate(
                score: score, hash: hash(of: entry), handle: handle, database: UInt16(database))
            ledger.search.groups[group].pool.insert(candidate)
        }
        if !goesOn {
            database = (database + 1..<databasesUsed).first { databases[$0].table.count > 0 } ?? 0
        }
        (ledger.search.database, ledger.search.cursor) = (database, cursor)
    }

    /// Those that have gone or have been used since they were offered are dropped.
    private mutating func bestCandidate(ofGroup group: Int, at now: UnixMillis) -> Victim? {
        while let candidate = ledger.search.groups[group].pool.takeBest() {
            guard let victim = victim(candidate.handle, candidate.hash, Int(candidate.database)),
                case let entry = entry(victim.id), isCandidate(candidate.handle, ofGroup: group),
                ledger.tree.group(of: entry.keyRun) == group,
                score(of: entry, inGroup: group, at: now) >= candidate.score
            else { continue }
            return victim
        }
        return nil
    }

    private func score(of entry: Entry, inGroup group: Int, at now: UnixMillis) -> UInt64 {
        guard eviction.clock == .history else { return score(of: mark(of: entry), at: now) }
        let share = ledger.search.groups[group].newcomerShare
        return eviction.history.score(entry.header.clock, newcomerShare: share)
    }

    /// The key that was written last stays while the group has others here: its writer may read it at once.
    private func isCandidate(_ handle: Handle, ofGroup group: Int) -> Bool {
        isEvictable(Entry(handle, arena.addresses))
            && (handle != eviction.newest
                || footprint(ofGroup: group).evictable(by: eviction.rules.policy) == 1)
    }

    @inline(__always) func isEvictable(_ entry: Entry) -> Bool {
        !eviction.rules.policy.isVolatile || entry.header.isExpiring
    }

    // MARK: Reserves

    /// Whether the entry's group is within its reserve.
    @inline(__always) func isProtected(_ entry: Entry) -> Bool {
        ledger.mayProtect && ledger.accounts[ledger.tree.group(of: entry.keyRun)].isProtected
    }

    /// `take` while some keys are protected. It gives up after some thousand looks.
    @inline(never)
    mutating func takeUnprotected(_ wanted: Int, from database: Int, into sample: inout EntrySample) {
        var some = EntrySample()
        let full = min(sample.count + wanted, EntrySample.capacity)
        for _ in 0..<256 where sample.count < full {
            some.removeAll()
            takeAny(16, from: database, into: &some)
            some.prefetch(arena.addresses)
            for index in 0..<some.count where sample.count < full {
                if !isProtected(Entry(some[index], arena.addresses)) { sample.append(some[index]) }
            }
        }
    }

    /// For `volatile-ttl` while some keys are protected: the soonest to expire of a sample.
    mutating func soonestUnprotectedVictim() -> Victim? {
        guard let database = randomDatabase() else { return nil }
        var sample = eviction.lendSample()
        defer { eviction.giveBack(sample) }
        takeUnprotected(keysPerVictim, from: database, into: &sample)
        let addresses = arena.addresses
        let handles = (0..<sample.count).map { sample[$0] }
        return handles.min { Entry($0, addresses).expiry < Entry($1, addresses).expiry }
            .flatMap { victim($0, hash(of: Entry($0, addresses)), database) }
    }
}
