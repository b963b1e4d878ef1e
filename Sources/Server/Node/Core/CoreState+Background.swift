import Buffers
import Hooks
import Keyspace
import MemoryBudget
import Reactor

extension CoreState {
    /// A bounded slice of what nobody asked for: expired keys, and once a second the bookkeeping.
    mutating func runBackground() {
        // First: it looks for silent clients, and whoever goes on below has not been heard again yet.
        if instant >= background.nextRound { runRound() }
        if now != background.lookedAround { lookAround() }
        if now != background.looked || background.isBehind || shard.isDue(at: timeToExpire) {
            lookAfterShard()
        }
        if links.isResolving { links.finishLookups() }
        if !active.isEmpty { runFeatures() }
        publishUsedBytes()
    }

    /// Once a millisecond: what others may have said about snapshots.
    private mutating func lookAround() {
        background.lookedAround = now
        if id == .first { answerOtherThreads() }
        followCongestion()
    }

    /// A slice of expiry, and how much free memory to keep: once a millisecond, and in every turn while there is a backlog.
    private mutating func lookAfterShard() {
        background.looked = now
        limitSpareMemory()
        if shard.isNearlyFull != isCountedAsNearlyFull {
            isCountedAsNearlyFull.toggle()
            node.multiWrites.countNearlyFullShards(isCountedAsNearlyFull ? 1 : -1)
        }
        // While data is loaded a table is sparse on purpose.
        background.isBehind =
            !conditions.contains(.loading) && shard.shrinkTables(steps: BackgroundState.mergesPerSlice)
        if shard.freeRemovedCollections() { background.isBehind = true }
        if mode.isReplica {
            let count = mode.isPaused || !locks.isIdle ? 0 : BackgroundState.expiriesPerSlice
            if shard.maintain(at: now, expiringAtMost: count) { background.isBehind = true }
            return
        }
        // A region that is paused for a promotion still owes the other one the DELs of its invalidated keys.
        if shard.tagging.invalidCount > 0, mode.isPaused, !mode.isPausedForFailover,
            conditions.contains(.region)
        {
            if locks.isIdle {
                _ = shard.reclaimInvalidatedKeys(atMost: BackgroundState.expiriesPerSlice)
            }
            background.isBehind = true
        }
        guard expiresActively, !isExpirySuspended else { return }
        let began = Cycles.now()
        let reclaimed =
            effects.isOn && !locks.isIdle
            ? expireBesideLocks(at: timeToExpire, atMost: BackgroundState.expiriesPerSlice)
            : shard.expire(at: timeToExpire, atMost: BackgroundState.expiriesPerSlice)
        if reclaimed > 0 { noteExpiry(cycles: Cycles.now() &- began) }
        guard reclaimed >= BackgroundState.expiriesPerSlice else { return }
        background.isBehind = true
        statistics.expirySlicesCutShort += 1
    }

    /// While a call holds the whole shard, a DEL has no certain place in the journal: before a SWAPDB, or after it.
    private var isExpirySuspended: Bool { effects.isOn && locks.isWholeShardHeld }

    /// A slice of expiry at the moment such a call releases the shard.
    mutating func expireBetweenCalls() {
        guard expiresActively, shard.isDue(at: timeToExpire) else { return }
        _ = shard.expire(at: timeToExpire, atMost: BackgroundState.expiriesPerSlice)
    }

    /// A slice of expiry for a write that needs room. Returns whether there is more.
    mutating func reclaimExpired() -> Bool {
        guard expiresActively, locks.isIdle, shard.isDue(at: now) else { return false }
        return shard.expire(at: now, atMost: BackgroundState.expiriesPerSlice)
            >= BackgroundState.expiriesPerSlice
    }

    /// Before the journal ends. Redis, which may read it next, knows an invalidation only by the DELs of its keys.
    mutating func reclaimInvalidatedKeys() {
        guard effects.isOn, !shard.isReplaying, !shard.keepsExpired, locks.isIdle else { return }
        shard.reclaimAllInvalidatedKeys()
    }

    /// What a transaction has found must be there for all of it.
    private var timeToExpire: UnixMillis { expiryPins.timeToExpire(at: now) }

    /// What has expired is removed by itself. A log that is being replayed may still prolong what seems to be over.
    private var expiresActively: Bool {
        tuning.expiresActively && !shard.isReplaying && !shard.keepsExpired
    }

    /// Once a second.
    @inline(never)
    private mutating func runRound() {
        background.nextRound = instant.advanced(byNanoseconds: BackgroundState.roundNanos)
        statistics.rates.sample(
            at: now.rawValue, commands: statistics.counters.commands,
            input: statistics.counters.bytesReceived,
            output: statistics.counters.bytesSent,
            turns: (statistics.counters.turns, statistics.counters.turnCycles))
        panel.keys.store(shard.keyCount, ordering: .relaxed)
        panel.changes.store(shard.changes, ordering: .relaxed)
        if replication.importMode.endLeaseIfDue(at: instant) { updateReplicationConditions() }
        startDueJobs()
        panel.rounds.add(1, ordering: .relaxed)
        memory.updatePeak()
        reportWarnings()
        reportUse()
        visitConnections()
        reviewReserve()
        evictClients()
        bufferPool.trim()
        trimConnections()
        shard.giveBackUnused()
        if scripting.suspended == nil { scripting.code.freeFlushed() }
        countClientBytes()
    }

    /// Looks at each connection: idle for too long, or too much unread output.
    private mutating func visitConnections() {
        for index in connections.indices where connections[index].flags.contains(.open) {
            limitOutput(index)
            if connections[index].outputBytes < OutputSize.throttled { connections[index].patience = 0 }
            if tuning.timeoutSeconds > 0, isIdle(index) { closeForTimeout(index) }
        }
    }

    /// Whether a client has been silent for longer than `timeout`: not while it waits for us, nor while it reads a long reply at
    /// any reasonable speed.
    private func isIdle(_ index: ConnectionIndex) -> Bool {
        guard
            connections[index].flags.isDisjoint(with: [
                .monitor, .blocked, .replicationLink, .awaitsReplicas, .subscribed, .hasWaitingReads,
            ]),
            connections[index].order.isEmpty
        else { return false }
        let awaited = min(connections[index].sendingBytes, Self.sentPartBytes)
        let readingSeconds = Int64(awaited / Self.readerBytesPerSecondMin)
        let silence = now.rawValue - connections[index].lastActiveAt
        return silence > (tuning.timeoutSeconds + readingSeconds) * 1000
    }

    /// Who reads more slowly has gone.
    private static var readerBytesPerSecondMin: Int { 64 << 10 }
    /// After so much of a long reply at the latest the ring says that it has left.
    private static var sentPartBytes: Int { 1 << 20 }

    /// Whether the next turn has work without any new event. Read from the state itself wherever possible, so that no code has to
    /// remember to announce its work.
    private var hasWorkLeft: Bool {
        if background.isBehind || !outbox.isEmpty || slice.hasLeftWork { return true }
        if !resumeList.isEmpty { return true }
        if !flushList.isEmpty || !closeList.isEmpty || !receiveList.isEmpty || !links.queued.isEmpty {
            return true
        }
        if !lending.isHome || scripting.suspended != nil && mayContinueScript { return true }
        if exclusive.isLocked, !exclusive.isKept, !isStepInUse { return true }
        for socket in resumeWhenAnswered
        where isCurrent(socket) && connections[socket.index].order.isEmpty {
            return true
        }
        return false
    }

    /// Until when this core may sleep.
    mutating func deadlineOfSleep() -> Instant {
        if case .asleep(let until, _) = lending.owner { return office.mayFallAsleep() ? until : .past }
        if hasWorkLeft { return .past }
        if coreCount > 1, !office.mayFallAsleep() { return .past }
        var deadline = featuresDeadline(before: background.nextRound)
        // Whoever holds keys here wakes this core when he lets them go.
        if expiresActively, !isExpirySuspended, expiryPins.isEmpty, let due = shard.nextExpiryDue {
            let millis = UInt64(max(0, due.rawValue - now.rawValue))
            deadline = min(deadline, instant.advanced(byMillis: millis))
        }
        if let wakesBy = sampler.wakesBy { deadline = min(deadline, wakesBy) }
        if links.isResolving { deadline = min(deadline, instant.advanced(byMillis: 1)) }
        // Other cores make room for them.
        if !postponed.isEmpty {
            deadline = min(deadline, instant.advanced(byNanoseconds: 100_000))
        }
        if isStopping { deadline = min(deadline, instant.advanced(byMillis: 10)) }
        return deadline
    }
}
