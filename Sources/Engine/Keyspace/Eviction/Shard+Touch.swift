import Memory

// The access clocks of entries: set when they come in and when they are used, in the reading of the policy in force.

extension Shard {
    /// Marks the entry as used.
    @inline(__always) mutating func touch(
        _ entry: Entry, _ header: EntryHeader, at now: UnixMillis, isWrite: Bool = false
    ) {
        let clock =
            eviction.clock == .seconds
            ? AccessClock.seconds(now) : usedClock(header.clock, at: now, isWrite: isWrite)
        // The same second, a counter that did not move: the read leaves the line clean.
        let touched = header.touched(clock: clock)
        if touched.word != header.word { entry.header = touched }
    }

    /// The clock of an entry that is used, under a policy that does not go by the time of its last use.
    @inline(never) private mutating func usedClock(_ clock: UInt32, at now: UnixMillis, isWrite: Bool)
        -> UInt32
    {
        if eviction.clock == .secondsOfWrite { return isWrite ? AccessClock.seconds(now) : clock }
        if eviction.clock == .history { return eviction.history.touched(clock) }
        return AccessClock.touched(clock, at: now, eviction.rules, random: eviction.random())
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
        switch eviction.clock {
        case .seconds, .secondsOfWrite: AccessClock.seconds(now)
        case .frequency: AccessClock.frequencyAtStart(at: now)
        case .history: rememberedClock(hash)
        }
    }

    @inline(never) private mutating func rememberedClock(_ hash: KeyHash) -> UInt32 {
        let ghost = eviction.takeGhost(hash)
        if eviction.history.isOutgrown { eviction.history.resize(keys: keyCount) }
        return eviction.history.entered(ghostHits: ghost)
    }
}
