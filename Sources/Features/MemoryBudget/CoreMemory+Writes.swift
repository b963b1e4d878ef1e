import Hooks
import Keyspace
import Reactor

// What a write asks of the limits: on its connection, where it may wait, and on the owner of its keys, where it may not.
extension CoreMemory {
    /// See `Evictor.admit`.
    package mutating func admit(
        _ write: PendingWrite, in scope: KeyScope = .all, marks: inout WaitingWrites.Marks,
        on shard: inout Shard,
        locks: some KeyLocks, at moment: Moment
    ) -> WriteVerdict {
        var mark = marks[scope]
        let verdict = withEvictor(of: scope) {
            $0.admit(write, mark: &mark, on: &shard, locks: locks, at: moment)
        }
        if verdict == .wait, mark != nil { marks[scope] = mark }
        guard verdict == .refuse, scope == .all else { return verdict ?? .go }
        let last = evictOwnKeys(for: write, on: &shard, at: moment)
        if last == .refuse { whole.work.lackedRoomAt = moment.instant }
        return last
    }

    /// What a write gets above a limit without anything being freed for it.
    /// - Parameter hasEvicted: `admit` has had its owner evict for it earlier.
    package func verdict(
        for kind: WriteKind, above scope: KeyScope, hasEvicted: Bool = false, on shard: borrowing Shard
    ) -> WriteVerdict {
        var strain = Strain.above
        if hasEvicted, case .group(let group) = scope {
            strain = groups.evictors[group]?.strainOfOwner(for: kind, on: shard) ?? strain
        }
        let relief = Relief(hasVictims: hasKeysToEvict(in: scope, with: shard))
        return WriteVerdict(for: PendingWrite(kind), at: strain, under: settings.policy, with: relief)
    }

    /// Nil if the connection's request has not waited.
    package mutating func takeMarks(of connection: Int, on shard: borrowing Shard) -> WaitingWrites.Marks? {
        guard let (marks, growth) = waiting.take(of: connection, shardBytes: shard.usedBytes) else {
            return nil
        }
        return growth > 0 && growth > min(unpublishedBytesMax, leastGrowthStepOfGroups)
            ? WaitingWrites.Marks() : marks
    }

    /// How many results of this size a connection may have on their way to these groups.
    package func resultWindow(ofBytes bytes: Int, in written: [Int], on shard: borrowing Shard) -> Int {
        let room = least(in: written, on: shard) { max($0.thresholds.lag, ($0.limit - $0.used) / 8) }
        return max(1, room / max(1, bytes))
    }

    /// Whether so many bytes can count twice for a moment, for the node and these groups: they start no eviction, or fit into what
    /// eviction keeps free.
    package func mayCountTwice(_ bytes: Int, in written: [Int], on shard: borrowing Shard) -> Bool {
        bytes
            <= least(in: written, on: shard) {
                max($0.thresholds.headroom, $0.thresholds.evictionStart - $0.used)
            }
    }

    /// The least room under `maxmemory` and the limits of some groups.
    private func least(in written: [Int], on shard: borrowing Shard, room: (MemoryPressure) -> Int) -> Int {
        var least = room(whole.pressure(of: shard))
        for group in written {
            if let evictor = groups.evictors[group] { least = min(least, room(evictor.pressure(of: shard))) }
        }
        return least
    }

    /// Whether any core has a key that may go for a limit.
    package func hasKeysToEvict(in scope: KeyScope, with shard: borrowing Shard) -> Bool {
        guard case .group(let group) = scope else { return whole.hasKeysToEvict(with: shard) }
        return groups.evictors[group]?.hasKeysToEvict(with: shard) == true
    }
}
