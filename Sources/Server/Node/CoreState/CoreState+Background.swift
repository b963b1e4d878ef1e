import Buffers
import Reactor
import Service

extension CoreState {
    /// A bounded slice of what nobody asked for: expired keys, and once a second the bookkeeping.
    mutating func runBackground() {
        // First: it looks for silent clients, and whoever goes on below has not been heard again yet.
        if base.instant >= base.background.nextTick { runTick() }
        if base.now != base.background.lookedAround { lookAround() }
        if base.now != base.background.looked || base.background.isBehind
            || own.shard.isDue(at: own.timeToExpire(base))
        {
            own.lookAfterShard(mode, &base)
        }
        if links.isResolving { links.finishLookups() }
        if !base.active.isEmpty { runFeatures() }
        own.publishUsedBytes()
    }

    /// Once a millisecond: what others may have said about snapshots.
    private mutating func lookAround() {
        base.background.lookedAround = base.now
        if base.id == .first { controlPlane.answerOtherThreads(on: &self) }
        followCongestion()
    }

    /// Once a second.
    @inline(never)
    private mutating func runTick() {
        base.background.nextTick = base.instant.advanced(byNanoseconds: BackgroundState.tickNanos)
        base.statistics.rates.sample(
            at: base.now.rawValue, commands: base.statistics.counters.commands,
            input: base.statistics.counters.bytesReceived,
            output: base.statistics.counters.bytesSent,
            turns: (base.statistics.counters.turns, base.statistics.counters.turnCycles))
        base.panel.keys.store(own.shard.keyCount, ordering: .relaxed)
        base.panel.changes.store(own.shard.changes, ordering: .relaxed)
        if replication.importMode.endLeaseIfDue(at: base.instant) { updateReplicationConditions() }
        controlPlane.startDueJobs(on: &self)
        base.panel.ticks.add(1, ordering: .relaxed)
        own.memory.updatePeak()
        reportWarnings()
        reportUse()
        visitConnections()
        reviewReserve()
        evictClients()
        clients.bufferPool.trim()
        clients.requestBuffers.trim()
        clients.trimConnections()
        own.shard.giveBackUnused()
        if case let trims = HeapTrimmer.trims.load(ordering: .relaxed),
            exchange(&base.background.heapTrims, with: trims) != trims
        {
            HeapTrimmer.trimEndOfOwnHeap()
        }
        if scripting.suspended == nil { scripting.code.freeFlushed() }
        countClientBytes()
    }

    /// What this core has, every five seconds under `loglevel debug`.
    private func reportUse() {
        guard base.panel.ticks.load(ordering: .relaxed) % 5 == 0 else { return }
        base.logger(at: .debug)?.debug(
            "\(clients.connectionCount) clients, \(own.shard.keyCount) keys, \(own.shard.usedBytes) bytes in use"
        )
    }

    /// Looks at each connection: idle for too long, or too much unread output.
    private mutating func visitConnections() {
        for index in clients.connections.indices where clients.connections[index].flags.contains(.open) {
            limitOutput(index)
            clients.countFlight(index)
            if clients.connections[index].outputBytes < OutputSize.throttled {
                clients.connections[index].patience = 0
            }
            if base.tuning.timeoutSeconds > 0, clients.isIdle(index, base) { closeForTimeout(index) }
        }
    }

    /// Whether the next turn has work without any new event. Read from the state itself wherever possible, so that no code has to
    /// remember to announce its work.
    private var hasWorkLeft: Bool {
        if base.background.isBehind || !base.outbox.isEmpty || base.slice.hasLeftWork { return true }
        if !clients.resumeList.isEmpty || !own.blocks.served.isEmpty { return true }
        if !clients.flushList.isEmpty || !clients.closeList.isEmpty || !clients.receiveList.isEmpty
            || !links.queued.isEmpty
        {
            return true
        }
        if !lending.isHome || scripting.suspended != nil && mayContinueScript { return true }
        if exclusive.isLocked, !exclusive.isKept, !isStepInUse { return true }
        for socket in clients.resumeWhenAnswered
        where clients.isCurrent(socket) && clients.connections[socket.index].order.isEmpty {
            return true
        }
        return false
    }

    /// Until when this core may sleep.
    mutating func deadlineOfSleep() -> Instant {
        if case .asleep(let until, _) = lending.owner { return base.office.mayFallAsleep() ? until : .past }
        if hasWorkLeft { return .past }
        if base.coreCount > 1, !base.office.mayFallAsleep() { return .past }
        var deadline = featuresDeadline(before: base.background.nextTick)
        // Whoever holds keys here wakes this core when he lets them go.
        if own.expiresActively(base), !own.isExpirySuspended, base.expiryPins.isEmpty,
            let due = own.shard.nextExpiryDue
        {
            let millis = UInt64(max(0, due.rawValue - base.now.rawValue))
            deadline = min(deadline, base.instant.advanced(byMillis: millis))
        }
        // Other cores may use the freed memory at once, so its pages must not stay resident until the next tick.
        if base.background.usedBytesAtLook &- own.shard.usedBytes >= BackgroundState.freedBytesWorthWaking {
            deadline = min(deadline, base.instant.advanced(byMillis: 1))
        }
        if exclusive.stage == .locking, let end = exclusive.givesUpAt { deadline = min(deadline, end) }
        if let wakesBy = sampler.wakesBy { deadline = min(deadline, wakesBy) }
        if links.isResolving { deadline = min(deadline, base.instant.advanced(byMillis: 1)) }
        // Other cores make room for them.
        if !clients.postponed.isEmpty {
            deadline = min(deadline, base.instant.advanced(byNanoseconds: 100_000))
        }
        if base.isStopping { deadline = min(deadline, base.instant.advanced(byMillis: 10)) }
        return deadline
    }
}
