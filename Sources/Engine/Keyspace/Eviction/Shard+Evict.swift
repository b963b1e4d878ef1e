import Memory

/// A key that eviction has chosen: valid until the next call that changes the shard.
package struct Victim: Sendable {
    /// The entry.
    package let id: EntryID
    /// Where it is.
    package let database: DatabaseIndex
}

extension Shard {
    /// Chooses by other rules from now on (CONFIG SET maxmemory-policy).
    package mutating func setEvictionRules(_ rules: EvictionRules) {
        let isNew = rules.policy != eviction.rules.policy
        eviction.adopt(rules)
        if isNew && eviction.clock == .history { eviction.history.resize(keys: keyCount) }
    }

    /// The key to evict next by the rules in force; nil if there is none that may go. Looks at `maxmemory-samples` keys
    /// of all databases together, and at the best it has seen before.
    package mutating func chooseVictim(at now: UnixMillis) -> Victim? { chooseVictim(at: now, scoring: 0) }

    /// The key to evict next among those with a score of at least `least` (see `score(of:at:)`). If such keys are rare, it gives up after
    /// the samples for `roundsMax` victims.
    @inline(__always)
    package mutating func chooseVictim(at now: UnixMillis, scoring least: UInt64) -> Victim? {
        guard !holdsInternalKeys else { return chooseClientVictim(at: now, scoring: least) }
        return takeSampledVictim(at: now, scoring: least) ?? chooseAnyVictim(at: now, scoring: least)
    }

    @inline(never)
    private mutating func chooseClientVictim(at now: UnixMillis, scoring least: UInt64) -> Victim? {
        for attempt in 0..<Self.clientLooksMax {
            // Internal keys look idle, so a policy may choose them every time. Later attempts therefore draw at random.
            let victim =
                attempt < 8
                ? takeSampledVictim(at: now, scoring: least) ?? chooseAnyVictim(at: now, scoring: least)
                : randomVictim()
            guard let victim else { return nil }
            if !isInternal(key(of: victim.id)), score(of: mark(of: entry(victim.id)), at: now) >= least {
                return victim
            }
        }
        return nil
    }

    static var roundsMax: Int { 24 }
    static var clientLooksMax: Int { 256 }

    var holdsInternalKeys: Bool { reservesKeys || !transfers.receiving.isEmpty }

    /// Partial and reserved keys are never evicted.
    func isInternal(_ key: RawSpan) -> Bool { Self.isPartial(key) || reservesKeys && Self.isReserved(key) }

    @inline(never)
    private mutating func chooseAnyVictim(at now: UnixMillis, scoring least: UInt64) -> Victim? {
        if evictableCount == 0 {
            eviction.forgetGhosts()
            return nil
        }
        switch eviction.rules.policy.measure {
        case .nothing: return nil
        case .chance: return randomVictim()
        case .timeLeft:
            guard let victim = ledger.mayProtect ? soonestUnprotectedVictim() : soonestVictim()
            else { return nil }
            return score(of: mark(of: entry(victim.id)), at: now) >= least ? victim : nil
        case .recency, .frequency, .history: return sampledVictim(at: now, scoring: least)
        }
    }

    /// Removes the victim. That counts as an eviction, and not as a write.
    package mutating func evict(_ victim: Victim) {
        precondition(Table.holds(victim.id, arena.addresses), "a victim was evicted after it moved or went")
        #if DEBUG
            showWitness(removalOf: victim.id, in: victim.database.number, deadline: nil)
        #endif
        if eviction.clock == .history { leaveGhost(of: victim) }
        if removals.isKept { noteRemoval(victim.id, victim.database.number) }
        notify("evicted", .evicted, of: victim.id, in: victim.database.number)
        discard(victim.id, victim.database.number, as: .evicted)
        evicted &+= 1
    }

    /// Whether the victim is the key that was written last.
    package func isNewest(_ victim: Victim) -> Bool { victim.id.handle == eviction.newest }

    /// The hash of the victim's key.
    package func hash(of victim: Victim) -> KeyHash { hash(of: entry(victim.id)) }

    /// Keys that the rules in force allow to evict, without those of key groups that are within their reserve.
    package var evictableCount: Int {
        let policy = eviction.rules.policy
        if policy == .noEviction { return 0 }
        return policy.isVolatile
            ? expiringKeyCount - ledger.protected.expiring : keyCount - ledger.protected.keys
    }

    private mutating func leaveGhost(of victim: Victim) {
        let entry = entry(victim.id)
        eviction.leaveGhost(hash(of: entry), clock: entry.header.clock, keys: keyCount)
    }

    @inline(__always) func hash(of entry: Entry) -> KeyHash {
        // Unsafe: read at once; the entry is live.
        unsafe hasher.hash(RawSpan(_unsafeBytes: entry.keyBytes))
    }

    @inline(__always) func victim(_ handle: Handle, _ hash: KeyHash, _ database: Int) -> Victim? {
        guard let id = databases[database].table.locate(handle, hash, arena.addresses) else { return nil }
        return Victim(id: id, database: DatabaseIndex(number: database))
    }

    // MARK: By TTL, and at random

    private mutating func soonestVictim() -> Victim? {
        var (best, earliest): (Victim?, DeadlineBound) = (nil, .never)
        // The database with the lowest bound goes first, so that few others need a closer look.
        let first = (0..<databasesUsed).min { bound(of: $0) < bound(of: $1) } ?? 0
        for turn in 0..<databasesUsed {
            let index = turn == 0 ? first : turn == first ? 0 : turn
            guard bound(of: index) < earliest, let id = databases[index].table.soonest(arena.addresses),
                case let deadline = DeadlineBound(entry(id).expiry), deadline < earliest
            else { continue }
            (best, earliest) = (Victim(id: id, database: DatabaseIndex(number: index)), deadline)
        }
        return best ?? randomVictim()
    }

    private func bound(of database: Int) -> DeadlineBound {
        databases[database].table.earliestBound(arena.addresses)
    }

    private mutating func randomVictim() -> Victim? {
        guard let database = randomDatabase() else { return nil }
        var sample = eviction.lendSample()
        defer { eviction.giveBack(sample) }
        take(1, from: database, into: &sample)
        if sample.count == 0 { return nil }
        return victim(sample[0], hash(of: Entry(sample[0], arena.addresses)), database)
    }

    /// A random database, weighted by its number of evictable keys.
    @inline(__always) mutating func randomDatabase() -> Int? {
        if evictableCount == 0 { return nil }
        return databasesUsed == 1 ? 0 : drawDatabase()
    }

    private mutating func drawDatabase() -> Int? {
        for attempt in 0..<9 {
            if eviction.lottery.isStale || attempt == 8 {
                var lottery = exchange(&eviction.lottery, with: DatabaseLottery())
                lottery.fill(databases: databasesUsed) { evictableCount(in: $0) }
                eviction.lottery = lottery
            }
            if let database = eviction.lottery.draw(eviction.random()), evictableCount(in: database) > 0 {
                return database
            }
        }
        return nil
    }

    private func evictableCount(in database: Int) -> Int {
        let protected = ledger.protected.keys > 0 ? ledger.protected(in: database) : Footprint()
        return eviction.rules.policy.isVolatile
            ? databases[database].table.expiringCount - protected.expiring
            : databases[database].table.count - protected.keys
    }

    // MARK: By how they are used

    /// A victim that the last pass has sampled for. There is none under a policy that does not sample.
    @inline(__always)
    private mutating func takeSampledVictim(at now: UnixMillis, scoring least: UInt64) -> Victim? {
        eviction.takeSampledChoice(at: now) ? bestOfPool(at: now, scoring: least) : nil
    }

    /// One pass samples for several victims, so that its cache misses overlap.
    private mutating func sampledVictim(at now: UnixMillis, scoring least: UInt64) -> Victim? {
        let (each, victims) = eviction.pass(keys: evictableCount)
        var (sampled, rounds) = (0, least == 0 ? 3 : Self.roundsMax / victims)
        // Samples again if every candidate in the pool has been deleted, or scores below `least`.
        while rounds > 0 {
            var left = each * victims
            while left > 0, let database = randomDatabase() {
                let count = eviction.lottery.hasChoice ? 1 : left
                sampled += fillPool(count, from: database, at: now)
                left -= count
            }
            rounds -= 1
            // A sample is cut short where few keys may go. It serves only as many victims as it has keys for.
            guard sampled >= min(each, evictableCount) || rounds == 0 else { continue }
            guard let victim = bestOfPool(at: now, scoring: least) else { continue }
            eviction.noteSampled(choices: min(victims, (sampled + each / 2) / each) - 1, at: now)
            return victim
        }
        // The samples have missed the few evictable keys, so any one of them will do.
        return least == 0 ? randomVictim() : nil
    }

    /// Returns how many keys it has sampled.
    private mutating func fillPool(_ count: Int, from database: Int, at now: UnixMillis) -> Int {
        let addresses = arena.addresses
        var sample = eviction.lendSample()
        defer { eviction.giveBack(sample) }
        take(count, from: database, into: &sample)
        sample.prefetch(addresses)
        eviction.rank(sample, addresses, at: now)
        let table = databases[database].table
        // From the best down, so that no key is hashed and entered only to be displaced by the next.
        while let (index, score) = eviction.ranking.takeBest(), eviction.pool.admits(score) {
            let handle = sample[index]
            let hash = hash(of: Entry(handle, addresses))
            eviction.pool.insert(
                EvictionPool.Candidate(
                    score: score, hash: hash, handle: handle, database: UInt16(truncatingIfNeeded: database)))
            table.prefetchBucket(hash, addresses)
            table.prefetchCounts(hash, addresses)
            eviction.ghosts?.prefetch(hash)
            arena.prefetchSpan(of: handle)
        }
        return sample.count
    }

    /// The best candidate that still exists, and whose score has not fallen below that of the next candidate.
    private mutating func bestOfPool(at now: UnixMillis, scoring least: UInt64) -> Victim? {
        for _ in 0..<2 * EvictionPool.capacity {
            guard var candidate = eviction.pool.takeBest() else { return nil }
            guard let victim = victim(candidate.handle, candidate.hash, Int(candidate.database)),
                case let entry = Entry(candidate.handle, arena.addresses), isEvictable(entry),
                !isProtected(entry)
            else { continue }
            let score = score(entry.header.clock, at: now)
            let isBest = score >= candidate.score || score >= eviction.pool.bestScore ?? 0
            if isBest, score >= least { return victim }
            candidate.score = score
            eviction.pool.insert(candidate)
            if isBest { return nil }
        }
        return nil
    }

    /// More is a better victim.
    func score(_ clock: UInt32, at now: UnixMillis) -> UInt64 { eviction.score(clock, at: now) }

    /// Takes a sample of the entries that may go.
    @inline(__always) mutating func take(_ wanted: Int, from database: Int, into sample: inout EntrySample) {
        guard !ledger.mayProtect else {
            return takeUnprotected(wanted, from: database, into: &sample)
        }
        takeAny(wanted, from: database, into: &sample)
    }

    /// Samples evictable entries, including those that the reserve of a key group protects. Under a volatile policy it filters a sample of
    /// the whole table if many keys have a TTL, and otherwise finds them through the deadline bounds.
    mutating func takeAny(_ wanted: Int, from database: Int, into sample: inout EntrySample) {
        let addresses = arena.addresses
        let random = eviction.takePlace()
        let (expiring, all) = (databases[database].table.expiringCount, databases[database].table.count)
        guard eviction.rules.policy.isVolatile, expiring < all else {
            databases[database].table.sample(wanted, random: random, into: &sample, addresses)
            // Prefetches the next sample, which then loads while the victims of this one are removed.
            return databases[database].table.prefetchSample(wanted, random: eviction.nextPlace, addresses)
        }
        if expiring * 8 < all {
            // A segment may have fewer than are wanted.
            for _ in 0..<wanted where sample.count < min(wanted, expiring) {
                databases[database].table.sampleExpiring(
                    wanted - sample.count, random: eviction.random(), into: &sample, addresses)
            }
            return
        }
        var some = EntrySample()
        for _ in 0..<32 where sample.count < wanted {
            some.removeAll()
            databases[database].table.sample(
                wanted * 2, random: eviction.random(), into: &some, addresses)
            some.prefetch(addresses)
            for index in 0..<some.count where sample.count < wanted {
                if Entry(some[index], addresses).header.isExpiring { sample.append(some[index]) }
            }
        }
        if sample.count == 0 {
            databases[database].table.sampleExpiring(wanted, random: random, into: &sample, addresses)
        }
    }
}
