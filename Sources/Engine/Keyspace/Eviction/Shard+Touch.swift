import Memory

// The access clock of an entry is set when the entry is inserted and when it is used. The eviction policy decides what the clock holds.

extension Shard {
    /// Marks the entry as used.
    @inline(__always) mutating func touch(
        _ entry: Entry, _ header: EntryHeader, at now: UnixMillis, isWrite: Bool = false
    ) {
        let clock =
            eviction.clock == .seconds
            ? AccessClock.seconds(now) : usedClock(header.clock, at: now, isWrite: isWrite)
        // An unchanged clock is not stored, so that a read does not dirty the cache line.
        let touched = header.touched(clock: clock)
        if touched.word != header.word { entry.header = touched }
    }

    /// The clock of an entry that is used, under a policy that does not go by the time of its last use.
    @inline(never) private mutating func usedClock(_ clock: UInt32, at now: UnixMillis, isWrite: Bool)
        -> UInt32
    {
        eviction.usedClock(clock, at: now, isWrite: isWrite)
    }

    /// The clock of an entry whose value is replaced.
    @inline(__always)
    mutating func clockOfOverwritten(_ clock: UInt32, at now: UnixMillis, touching: Bool) -> UInt32 {
        if !touching { return eviction.clock == .secondsOfWrite ? AccessClock.seconds(now) : clock }
        return eviction.clock == .seconds
            ? AccessClock.seconds(now) : usedClock(clock, at: now, isWrite: true)
    }

    /// The clock of an entry that comes in.
    @inline(__always) mutating func clockOfNew(_ hash: KeyHash, at now: UnixMillis) -> UInt32 {
        eviction.clockOfNew(hash, keys: keyCount, at: now)
    }
}

// These serve both a shard and the caches that the hit-ratio curve simulates.
extension EvictionState {
    @inline(__always) mutating func usedClock(_ used: UInt32, at now: UnixMillis, isWrite: Bool) -> UInt32 {
        if clock == .secondsOfWrite { return isWrite ? AccessClock.seconds(now) : used }
        if clock == .history { return history.touched(used) }
        return AccessClock.touched(used, at: now, rules, random: random())
    }

    @inline(__always) mutating func clockOfNew(_ hash: KeyHash, keys: Int, at now: UnixMillis) -> UInt32 {
        switch clock {
        case .seconds, .secondsOfWrite: AccessClock.seconds(now)
        case .frequency: AccessClock.frequencyAtStart(at: now)
        case .history: rememberedClock(hash, keys: keys)
        }
    }

    @inline(never) private mutating func rememberedClock(_ hash: KeyHash, keys: Int) -> UInt32 {
        let ghost = takeGhost(hash)
        if history.isOutgrown { history.resize(keys: keys) }
        return history.entered(ghostHits: ghost)
    }

    /// Notes an eviction under `allkeys-s3fifo`, from a shard that holds `keys` keys.
    @inline(__always) mutating func leaveGhost(_ hash: KeyHash, clock: UInt32, keys: Int) {
        history.evicted(from: keys)
        leaveGhost(hash, hits: history.hits(clock), keys: history.ghostKeys(ownKeys: keys))
    }

    /// More is a better victim.
    @inline(__always) func score(_ used: UInt32, at now: UnixMillis) -> UInt64 {
        switch clock {
        case .seconds, .secondsOfWrite: return UInt64(AccessClock.idleSeconds(used, at: now))
        case .frequency:
            let counter = AccessClock.counter(used, at: now, decayMinutes: rules.decayMinutes)
            // Among keys with equal counters, the one that has been idle for longer scores higher.
            let idle = (AccessClock.minutes(now) &- used >> 8) & 0xFFFF
            return UInt64(255 - counter) << 16 | UInt64(idle)
        case .history: return history.score(used)
        }
    }
}
