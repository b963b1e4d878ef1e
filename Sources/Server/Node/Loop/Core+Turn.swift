import Reactor
import Service

extension Core where Ring: ~Copyable {
    /// One turn of the loop. The order has its reasons:
    ///
    /// 1. **Wait** first: one enter submits what the last turn queued (sends, wake-ups) and waits for news.
    /// 2. **Older mail** before new requests: who has an answer from us and then asks another core must find there what we
    ///    had asked of it before. (Else an MGET could show the later of two writes without the earlier one.)
    /// 3. **Receive**: parse everything that came in before executing anything, so that the memory latency of
    ///    many keys overlaps and one batch serves all connections.
    /// 4. **Execute** the batch; what other cores own goes into their outgoing batch.
    /// 5. **Mail** again, after our own requests: replies of other cores have had the longest time to arrive, and
    ///    requests of others profit from the same flush.
    /// 6. **Resume** connections that waited for what has just been answered, and those that waited for an exclusive step.
    /// 7. **Background** before the flush, so that what it produces leaves with the same enter.
    /// 8. **Flush** last: at most one send per connection per turn, with all its replies in it.
    mutating func turn() {
        if !state.lending.isHome {
            guard waitForShard() else { return }
        } else if state.control.reports.wasAsked {
            sleepBehindReport()
        } else if state.base.tuning.slowTurnNanos == 0 {
            ring.turn(until: state.deadlineOfSleep(), into: &events)
        } else {
            enterKernelTimed()
        }
        let evictedBefore = state.base.statistics.counters.evictionCycles
        if state.base.coreCount > 1 { state.base.office.wokeUp() }
        // Before the clock: a thread that is held up in between then looks at the clock again too early, and not too late.
        let cyclesAtBegin = Cycles.now()
        state.base.instant = ring.now()
        state.admin.ring = ring.counters
        state.base.readClock(at: state.base.instant, cycles: cyclesAtBegin) {
            (ring.wallClockNanos(), ring.now())
        }
        state.sampler.beginTurn(at: state.base.instant)
        if state.clients.pacing.isOver(at: state.base.instant) { pace() }
        if state.awaitsStart { state.beginStartIfPrepared() }
        if state.base.tuning.maxMemory > 0 || state.own.memory.groups.isInUse {
            state.own.memory.beginTurn(of: &state.own.shard)
        }
        if state.base.tuning.marksTime { state.own.shard.markTime(state.base.now) }

        state.takeUpPostponed()
        if state.base.coreCount > 1 {
            state.base.panel.turnBeganAt.store(state.base.instant.nanoseconds, ordering: .relaxed)
            state.drainOlderMail()
            state.drainMail()
        }
        state.base.slice.timer.enter(.receive)
        receive()
        executeBatch()
        state.base.slice.timer.enter(.commands)
        state.drainMail()
        if state.arrival != nil { adoptArrival() }
        if state.base.active.contains(.replication) { state.advancePrimaryLink() }
        if state.scripting.suspended != nil { state.continueScript() }
        if state.base.conditions.contains(.busyScript) { state.refuseWaiters() }
        if state.exclusive.stage == .locking { state.giveUpExclusiveStepIfLate() }
        resume()
        if acceptPacing.isOverloaded { paceAccepts() }
        if state.exclusive.isLocked { runExclusiveStep() }
        let tick = state.base.background.nextTick
        state.base.slice.timer.enter(.background)
        state.runBackground()
        if state.base.background.nextTick != tick {
            ring.trim()
            if !state.clients.flightLooks.isShort { ring.receiveSingly(false) }
        }
        flush()
        if state.lending.isHolding { settleBorrowedShards() }
        if state.base.coreCount > 1 { state.base.panel.turnBeganAt.store(.max, ordering: .relaxed) }
        if state.base.slice.timer.phase != nil { endTimedTurn(evictedBefore: evictedBefore) }
        state.sampler.turn = (state.base.instant, Cycles.now() &- cyclesAtBegin)
        state.base.statistics.counters.noteTurn(cycles: state.sampler.turn.cycles)
        if state.base.statistics.turnTimes.isOn {
            state.base.statistics.turnTimes.note(threadNanos: ring.processorNanos())
        }
    }

    /// The Unix socket and the bus always accept.
    @inline(never)
    private mutating func paceAccepts() {
        let waiting = state.base.slice.hasLeftWork ? state.clients.postponed.count : 0
        defer { if acceptPacing.isShedding != state.clients.isOverloaded { reportOverload() } }
        guard !state.base.isStopping,
            let action = acceptPacing.choose(at: state.base.instant, waiting: waiting)
        else { return }
        for index in state.listenerNumbers
        where ![.unix, .memcachedUnix, .bus].contains(ListenerIndex(listener: index)) {
            ring.follow(action, onListener: index, backlog: state.admin.currentSettings().parsed.tcpBacklog)
        }
    }

    private mutating func reportOverload() {
        state.clients.isOverloaded = acceptPacing.isShedding
        if acceptPacing.isShedding { state.base.statistics.counters.overloads += 1 }
        let notice = acceptPacing.notice
        state.base.logger.log(level: acceptPacing.isShedding ? .warning : .notice, "\(notice)")
    }

    /// Chooses for how many requests the next turns wait, and whether they come before all else on this CPU.
    private mutating func pace() {
        let usedNanos = ring.processorNanos()
        // Replies that wait for the disk leave as soon as it has answered.
        let waitsForDisk = state.holdsReadsForAOF
        state.clients.pacing.choose(
            at: state.base.instant, usedNanos: usedNanos,
            wakeUps: state.base.statistics.counters.wakeUps,
            commands: state.base.statistics.counters.commands,
            microsMax: waitsForDisk ? 0 : state.base.tuning.coalesceMicros)
        ring.coalescing = state.clients.pacing.chosen
        state.placement.noteLoad(usedNanos: usedNanos, at: state.base.instant)
        state.choosePriority(usedNanos: usedNanos)
    }
}

extension CoreState {
    /// Runs before all else on its CPU, or ceases to, as `core-realtime` says.
    /// - Parameter usedNanos: the processor time of this thread so far.
    mutating func choosePriority(usedNanos: UInt64) {
        if base.tuning.realtime == .no { return }
        let isSaving = snapshots.isKernelBusy(at: base.instant)
        let hasChanged = priority.choose(
            at: base.instant, isWanted: base.tuning.realtime == .yes || isSaving, busyNanos: usedNanos)
        guard hasChanged else { return }
        guard priority.runsFirst else { return Affinity.shareProcessorOfThisThread() }
        let refusal = Affinity.runThisThreadFirst()
        guard refusal != 0 else { return }
        priority.giveUp()
        if base.id == .first {
            base.node.logger.info(
                "core-realtime \(base.tuning.realtime.rawValue): \(errorName(refusal)): snapshots may delay clients; grant ulimit -r 1 or CAP_SYS_NICE to avoid that"
            )
        }
    }
}
