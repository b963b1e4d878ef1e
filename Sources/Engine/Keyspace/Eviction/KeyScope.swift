import Synchronization

/// The keys that a memory limit covers.
package enum KeyScope: Equatable, Sendable {
    /// `maxmemory`. It leaves the keys of groups within their reserve alone.
    case all
    /// The limits of a key group.
    case group(Int)
}

/// The result of a bounded search for a key to evict.
package enum VictimSearch {
    case found(Victim)
    /// There are keys that may go, but they are rare among the others. The next search may find one.
    case unfinished
    case exhausted
}

// What eviction needs of a shard, for any limit.
extension Shard {
    @inline(__always) package func usedBytes(of scope: KeyScope) -> Int {
        guard case .group(let group) = scope else { return usedBytes }
        return footprint(ofGroup: group).bytes
    }

    /// Bytes stored less bytes freed, since an arbitrary start: only the difference of two readings under the same key groups has a meaning.
    /// `usedBytes(of:)` cannot measure a change. During a recount it grows without writes, and misses the keys that are not counted yet.
    @inline(__always) package func netStoredBytes(of scope: KeyScope) -> Int {
        guard case .group(let group) = scope else { return usedBytes }
        return footprint(ofGroup: group).bytes + ledger.accounts[group].recountCorrection
    }

    @inline(__always) package func evictableCount(of scope: KeyScope) -> Int {
        guard case .group(let group) = scope else { return evictableCount }
        return footprint(ofGroup: group).evictable(by: eviction.rules.policy)
    }

    /// - Parameter least: only keys with at least this score count.
    package mutating func searchVictim(in scope: KeyScope, scoring least: UInt64, at now: UnixMillis)
        -> VictimSearch
    {
        if case .group(let group) = scope { return searchVictim(inGroup: group, scoring: least, at: now) }
        if let victim = chooseVictim(at: now, scoring: least) {
            ledger.search.fruitlessLooks = 0
            return .found(victim)
        }
        guard least == 0, ledger.mayProtect || holdsInternalKeys, evictableCount > 0 else {
            return .exhausted
        }
        // `evictableCount` includes internal keys, which are never evicted. So the search gives up after so many samples that it would
        // almost surely have drawn any other key.
        ledger.search.fruitlessLooks += ledger.mayProtect ? Self.unprotectedLooksMax : Self.clientLooksMax
        return ledger.search.fruitlessLooks < 32 * keyCount ? .unfinished : .exhausted
    }

    /// Replaces `keys` by a sample of about so many that may be evicted.
    /// - Parameter isNeeded: eviction is under way, so the sample is worth a search.
    package mutating func survey(
        _ count: Int, of scope: KeyScope, isNeeded: Bool, into keys: inout [SurveyedKey], at now: UnixMillis
    ) {
        guard case .group(let group) = scope else { return survey(count, into: &keys) }
        survey(group: group, searches: isNeeded, into: &keys, at: now)
    }

    /// How good a victim a key with this mark is among those of the scope: more is better.
    package func score(of mark: EvictionMark, in scope: KeyScope, at now: UnixMillis) -> UInt64 {
        guard case .group(let group) = scope, eviction.clock == .history else {
            return score(of: mark, at: now)
        }
        let share = ledger.search.groups[group].newcomerShare
        return eviction.history.score(UInt32(truncatingIfNeeded: mark.rawValue), newcomerShare: share)
    }

    /// Under `allkeys-s3fifo`, copies the node-wide state of a scope's keys into this shard.
    package mutating func follow(_ shared: NodeHistory, of scope: KeyScope, keysElsewhere: Int) {
        guard case .group(let group) = scope else {
            return exchangeHistory(with: shared, keysElsewhere: keysElsewhere)
        }
        ledger.search.groups[group].newcomerShare = shared.newcomerShare.load(ordering: .relaxed)
    }
}
