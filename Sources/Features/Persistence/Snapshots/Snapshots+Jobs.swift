import Commands
import Configuration
import Durability
import Glibc
import Hooks
import Reactor

// The beginning of a job, up to its header. On the first core.
extension Snapshots {
    mutating func admit(_ waiter: SnapshotWaiter, _ totals: Totals, at moment: Moment) {
        switch waiter.purpose {
        case .save, .stop, .flush, .reload(saves: true): save(for: waiter, totals, at: moment)
        case .handOver:
            coordinator.handOverWaiters.append(waiter)
            actions.request(.handOver)
        case .cancel: cancelBackgroundSave(for: waiter)
        case .reload(saves: false): reload(for: waiter, at: moment)
        case .backgroundSave(let schedules):
            saveInBackground(for: waiter, schedules: schedules, totals, at: moment)
        }
    }

    /// BGSAVE CANCEL. It leaves the snapshots of full syncs and AOF rewrites alone.
    private mutating func cancelBackgroundSave(for waiter: SnapshotWaiter) {
        if let job = coordinator.job, job.isInBackground, job.rewrite == nil, job.sync == nil {
            job.giveUp("by BGSAVE CANCEL")
            reply(to: waiter) { $0.status("Background saving cancelled") }
        } else if exchange(&coordinator.isScheduled, with: false) {
            reply(to: waiter) { $0.status("Scheduled background saving cancelled") }
        } else {
            reply(to: waiter) { $0.error("ERR Background saving is currently not in progress or scheduled") }
        }
    }

    /// Starts a job for the waiter, or queues it. Partly loaded data is never saved.
    mutating func save(for waiter: SnapshotWaiter, _ totals: Totals, at moment: Moment) {
        holdBackForStop([waiter])
        if coordinator.job != nil || status.isLoading {
            if waiter.supersedesBackgroundSave, let job = coordinator.job, job.isInBackground,
                job.rewrite == nil
            {
                job.giveUp(waiter.wantsStop ? "in favour of the shutdown snapshot" : "by a flush")
            }
            coordinator.queuedWaiters.append(waiter)
        } else {
            coordinator.waiters = [waiter]
            startSave(isInBackground: false, totals, at: moment)
        }
    }

    /// BGSAVE replies once the snapshot point is fixed: earlier writes are in the file, writes after the reply are not.
    private mutating func saveInBackground(
        for waiter: SnapshotWaiter, schedules: Bool, _ totals: Totals, at moment: Moment
    ) {
        if status.isLoading { return reply(to: waiter) { $0.error(Refusal.loading) } }
        guard let job = coordinator.job else {
            coordinator.queuedPointWaiters.append(waiter)
            return startBackgroundSave(totals, at: moment)
        }
        if job.rewrite == nil, !job.isInBackground || job.sync != nil {
            coordinator.queuedPointWaiters.append(waiter)
        } else if job.rewrite == nil {
            reply(to: waiter) { $0.error(Self.inProgressError) }
        } else if schedules {
            coordinator.isScheduled = true
            reply(to: waiter) { $0.status("Background saving scheduled") }
        } else {
            reply(to: waiter) {
                $0.error(
                    "ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to "
                        + "schedule a BGSAVE whenever possible.")
            }
        }
    }

    /// Starts what was requested while another job, or a load, was under way.
    mutating func startQueuedJob(_ totals: Totals, at moment: Moment) {
        guard coordinator.job == nil, !status.isLoading else { return }
        let wantsStop = coordinator.queuedWaiters.contains(where: \.wantsStop)
        if !coordinator.queuedPointWaiters.isEmpty, !wantsStop {
            startBackgroundSave(totals, at: moment)
        } else if !coordinator.queuedWaiters.isEmpty {
            coordinator.waiters = coordinator.queuedWaiters
            coordinator.queuedWaiters = []
            // An earlier stop that failed has let clients and writes in again.
            holdBackForStop(coordinator.waiters)
            startSave(isInBackground: false, totals, at: moment)
        } else if coordinator.isScheduled {
            coordinator.isScheduled = false
            startBackgroundSave(totals, at: moment)
        }
    }

    mutating func startBackgroundSave(_ totals: Totals, at moment: Moment) {
        coordinator.waiters = []
        coordinator.pointWaiters += coordinator.queuedPointWaiters
        coordinator.queuedPointWaiters = []
        startSave(isInBackground: true, totals, at: moment)
        logger.notice("Background saving started")
    }

    mutating func startSave(isInBackground: Bool, _ totals: Totals, at moment: Moment) {
        let job = beginJob(isInBackground: isInBackground, totals, at: moment)
        status.lastTrySeconds.store(moment.unixSeconds, ordering: .relaxed)
        status.startedSeconds.store(moment.unixSeconds, ordering: .relaxed)
        status.isInBackground.store(isInBackground, ordering: .relaxed)
        createFile(of: job)
    }

    /// Begins the snapshot of a full sync. No job may be under way.
    package mutating func beginSync(_ target: SyncTarget, _ totals: Totals, at moment: Moment) {
        let job = beginJob(isInBackground: true, sync: target, totals, at: moment)
        if target.isDiskless { fixSnapshotPoint(of: job) } else { createFile(of: job) }
    }

    /// Fails the job under way if it is for replicas.
    package func cancelSyncSnapshot(because reason: String) {
        if let job = coordinator.job, job.sync != nil { job.fail(reason) }
    }

    /// Begins the job that writes a rewrite's base. No job may be under way. It waits for `createFile`, or for `endJob` if it has failed.
    package mutating func beginBase(of rewrite: AOFRewrite, _ totals: Totals, at moment: Moment)
        -> SnapshotJob
    {
        beginJob(isInBackground: true, rewrite: rewrite, totals, at: moment)
    }

    private mutating func beginJob(
        isInBackground: Bool, rewrite: AOFRewrite? = nil, sync: SyncTarget? = nil, _ totals: Totals,
        at moment: Moment
    ) -> SnapshotJob {
        precondition(core == .first && coordinator.job == nil, "one snapshot at a time")
        let names = rewrite.map {
            SnapshotJob.Names(
                folder: aofFolder.path, temporary: aofFolder.names.temporaryBase($0.sequence), final: $0.base)
        }
        let job = SnapshotJob(
            settings: settings, isInBackground: isInBackground, startedAt: moment.instant,
            dataBytes: totals.usedBytes, names: names, rewrite: rewrite, sync: sync,
            plainFolders: coordinator.plainFolders)
        coordinator.job = job
        (coordinator.isRenamed, coordinator.isRenameRefused, coordinator.isWriting) = (false, false, false)
        coordinator.nextProgressSeconds = SnapshotCoordinator.progressIntervalSeconds
        status.isUnderWay.store(true, ordering: .relaxed)
        status.keysDone.store(0, ordering: .relaxed)
        status.keysTotal.store(0, ordering: .relaxed)
        status.temporaryPath.withLock { $0 = job.temporaryPath }
        actions.append(.broadcast(.prepareShare))
        return job
    }

    /// Creates the job's temporary file. The snapshot point follows when it is open.
    package mutating func createFile(of job: SnapshotJob) {
        (file, coordinator.isWriting) = (.requested, true)
        operations.append(.create(job))
    }

    /// Has all shards begin their share of the job at one point in the order of writes.
    mutating func fixSnapshotPoint(of job: SnapshotJob) {
        coordinator.coresAwaited = coreCount
        coordinator.stepBegan = Cycles.now()
        actions.request(.fixSnapshotPoint(job))
    }

    /// All shards have begun, so the header is known. The cores write their chunks behind it.
    mutating func placeHeader(of job: SnapshotJob, _ totals: Totals, at moment: Moment) {
        // The job may have failed at its very beginning, and another be under way.
        guard coordinator.job === job else { return }
        // The time in which the shards agree on the snapshot point is what a fork is in Redis.
        actions.request(.noteLatency(cycles: Cycles.now() &- coordinator.stepBegan, .fork))
        answerPointWaiters()
        let bytes = job.header(auxiliaryFields: [
            ("redis-ver", "\(Compatibility.version)"), ("redis-bits", "64"),
            ("ctime", "\(moment.unixSeconds)"),
            ("used-mem", "\(totals.usedBytes)"), ("aof-base", job.rewrite == nil ? "0" : "1"),
        ])
        status.keysTotal.store(job.keys, ordering: .relaxed)
        if let pipe = job.pipe {
            job.send(SnapshotChunk(bytes).content, to: pipe)
            return actions.append(.broadcast(.startWalking(job)))
        }
        guard let share else { return }
        // No core writes before there is an offset, so the first tag is free.
        let chunk = share.encoder.makeChunk(bytes)
        share.writing[0] = chunk
        job.add(SummedPiece(offset: 0, length: chunk.content.bytes.count, sum: chunk.content.sum.value))
        operations.append(.write(chunk, tag: 0))
        job.offset.store(chunk.content.bytes.count, ordering: .releasing)
        actions.append(.broadcast(.startWalking(job)))
    }

    mutating func answerPointWaiters() {
        let waiters = coordinator.pointWaiters
        coordinator.pointWaiters = []
        for waiter in waiters { reply(to: waiter) { $0.status("Background saving started") } }
    }
}
