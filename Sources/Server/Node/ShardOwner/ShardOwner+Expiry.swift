import Keyspace
import Reactor

// Removing expired keys, in bounded slices.
extension ShardOwner {
    /// A slice of expiry, and how much free memory to keep: once a millisecond, and in every turn while there is a backlog.
    mutating func lookAfterShard(_ mode: NodeMode, _ base: inout CoreBase) {
        (base.background.looked, base.background.usedBytesAtLook) = (base.now, shard.usedBytes)
        limitSpareMemory(mode, &base)
        if shard.isNearlyFull != isCountedAsNearlyFull {
            isCountedAsNearlyFull.toggle()
            base.node.multiWrites.countNearlyFullShards(isCountedAsNearlyFull ? 1 : -1)
        }
        // While data is loaded a table is sparse on purpose.
        base.background.isBehind =
            !base.conditions.contains(.loading) && shard.shrinkTables(steps: BackgroundState.mergesPerSlice)
        if shard.freeRemovedCollections() { base.background.isBehind = true }
        if mode.isReplica {
            let count = mode.isPaused || !locks.isIdle ? 0 : BackgroundState.expiriesPerSlice
            if shard.maintain(at: base.now, expiringAtMost: count) { base.background.isBehind = true }
            return
        }
        // A region that is paused for a promotion still owes the other one the DELs of its invalidated keys.
        if shard.tagging.invalidCount > 0, mode.isPaused, !mode.isPausedForFailover,
            base.conditions.contains(.region)
        {
            if locks.isIdle {
                _ = shard.reclaimInvalidatedKeys(atMost: BackgroundState.expiriesPerSlice)
            }
            base.background.isBehind = true
        }
        guard expiresActively(base), !isExpirySuspended else { return }
        let began = Cycles.now()
        let reclaimed =
            effects.isOn && !locks.isIdle
            ? expireBesideLocks(at: timeToExpire(base), atMost: BackgroundState.expiriesPerSlice, base)
            : shard.expire(at: timeToExpire(base), atMost: BackgroundState.expiriesPerSlice)
        if reclaimed > 0 { base.noteExpiry(cycles: Cycles.now() &- began) }
        guard reclaimed >= BackgroundState.expiriesPerSlice else { return }
        base.background.isBehind = true
        base.statistics.expirySlicesCutShort += 1
    }

    /// While a step holds the whole shard, a DEL has no certain place in the journal: before a SWAPDB, or after it.
    var isExpirySuspended: Bool { effects.isOn && locks.isWholeShardHeld }

    /// A slice of expiry at the moment such a step releases the shard.
    mutating func expireBetweenSteps(_ base: borrowing CoreBase) {
        guard expiresActively(base), shard.isDue(at: timeToExpire(base)) else { return }
        _ = shard.expire(at: timeToExpire(base), atMost: BackgroundState.expiriesPerSlice)
        recordRemovals(base)
    }

    /// A slice of expiry for a write that needs room. Returns whether there is more.
    mutating func reclaimExpired(_ base: borrowing CoreBase) -> Bool {
        guard expiresActively(base), !locks.hasSteps, shard.isDue(at: base.now) else { return false }
        defer { recordRemovals(base) }
        return shard.expire(at: base.now, atMost: BackgroundState.expiriesPerSlice)
            >= BackgroundState.expiriesPerSlice
    }

    /// Before the journal ends. Redis, which may read it next, knows an invalidation only by the DELs of its keys.
    package mutating func reclaimInvalidatedKeys() {
        guard effects.isOn, !shard.isReplaying, !shard.keepsExpired, locks.isIdle else { return }
        shard.reclaimAllInvalidatedKeys()
    }

    /// What a transaction has found must be there for all of it.
    func timeToExpire(_ base: borrowing CoreBase) -> UnixMillis { base.expiryPins.timeToExpire(at: base.now) }

    /// What has expired is removed by itself. A log that is being replayed may still prolong what seems to be over.
    func expiresActively(_ base: borrowing CoreBase) -> Bool {
        base.tuning.expiresActively && !shard.isReplaying && !shard.keepsExpired
    }
}
