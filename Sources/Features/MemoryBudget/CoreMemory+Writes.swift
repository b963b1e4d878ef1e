import Hooks
import Keyspace
import Reactor

// What a write asks of the limits: on its connection, where it may wait, and on the owner of its keys, where it may not.
extension CoreMemory {
    /// See `Evictor.makeRoom`.
    package mutating func makeRoom(
        _ bytes: Int, in scope: KeyScope = .all, marks: inout WaitingWrites.Marks, mayEvict: Bool = true,
        on shard: inout Shard,
        locks: some KeyLocks, at moment: Moment
    ) -> Room {
        var mark = marks[scope]
        let room = withEvictor(of: scope) {
            $0.makeRoom(bytes, mark: &mark, mayEvict: mayEvict, on: &shard, locks: locks, at: moment)
        }
        if room == .later { marks[scope] = mark }
        return room ?? .made
    }

    /// Nil if the connection's request has not waited.
    package mutating func takeMarks(of connection: Int, on shard: borrowing Shard) -> WaitingWrites.Marks? {
        guard let (marks, growth) = waiting.take(of: connection, shardBytes: shard.usedBytes) else {
            return nil
        }
        return growth > 0 && growth > min(unpublishedBytesMax, leastGrowthStepOfGroups)
            ? WaitingWrites.Marks() : marks
    }

    /// See `Evictor.keepSize`.
    /// - Parameter isResult: it comes from another core. The results that queue behind it lock keys that could go, and `resultWindow`
    ///   bounds them, so it is refused much later.
    package mutating func keepSize(
        in scope: KeyScope, isResult: Bool, on shard: inout Shard, locks: some KeyLocks, at now: UnixMillis
    ) -> Bool {
        withEvictor(of: scope) { $0.keepSize(within: isResult ? 4 : 16, on: &shard, locks: locks, at: now) }
            ?? true
    }

    /// Whether `keepSize` has failed for a script.
    package func hasOutgrown(_ group: Int, on shard: borrowing Shard) -> Bool {
        guard let evictor = groups.evictors[group] else { return false }
        return evictor.hasOutgrown(16, on: shard)
    }

    /// For INFO health: an owner has had nothing to evict for a write.
    package mutating func noteRefusal(in scope: KeyScope, at instant: Instant) {
        withEvictor(of: scope) { $0.refuse(at: instant) }
    }

    /// How many results of this size a connection may have on their way to these groups.
    package func resultWindow(ofBytes bytes: Int, in written: [Int], on shard: borrowing Shard) -> Int {
        func room(under pressure: MemoryPressure) -> Int {
            max(pressure.limit / 64, (pressure.limit - pressure.used) / 8)
        }
        var least = room(under: whole.pressure(of: shard))
        for group in written {
            if let evictor = groups.evictors[group] {
                least = min(least, room(under: evictor.pressure(of: shard)))
            }
        }
        return max(1, least / max(1, bytes))
    }

    /// Whether so many bytes can count twice for a moment, for the node and these groups: they start no eviction, or fit into the
    /// hundredth of a limit that eviction keeps free.
    package func mayCountTwice(_ bytes: Int, in written: [Int], on shard: borrowing Shard) -> Bool {
        func fits(under pressure: MemoryPressure) -> Bool {
            bytes <= max(pressure.limit / 128, MemoryPressure.floor(of: pressure.limit) - pressure.used)
        }
        for group in written {
            if let evictor = groups.evictors[group], !fits(under: evictor.pressure(of: shard)) {
                return false
            }
        }
        return fits(under: whole.pressure(of: shard))
    }

    /// Whether a limit is exceeded by more than the eighth of it that writes which cannot wait may take.
    package func isFarOver(_ scope: KeyScope, on shard: borrowing Shard) -> Bool {
        var pressure = whole.pressure(of: shard)
        if case .group(let group) = scope {
            guard let evictor = groups.evictors[group] else { return false }
            pressure = evictor.pressure(of: shard)
        }
        return pressure.excess > pressure.limit / 8
    }

    /// Whether any core has a key that may go for a limit.
    package func hasKeysToEvict(in scope: KeyScope, with shard: borrowing Shard) -> Bool {
        guard settings.policy != .noEviction else { return false }
        guard case .group(let group) = scope else { return whole.hasKeysToEvict(with: shard) }
        return groups.evictors[group]?.hasKeysToEvict(with: shard) == true
    }
}
