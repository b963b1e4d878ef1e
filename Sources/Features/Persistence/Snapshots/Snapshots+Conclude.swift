import Durability
import Glibc
import Hooks
import Reactor

// The end of a job: its statistics, and the replies to those who wait. On the first core.
extension Snapshots {
    /// Closes the file of a job that is complete or has failed. A failed job's file is removed before anybody is told.
    package mutating func endJob(_ job: SnapshotJob, at moment: Moment) {
        closeFile()
        share = nil
        if job.failure == nil || job.pipe != nil || coordinator.isRenameRefused {
            return conclude(job, at: moment)
        }
        operations.append(.remove(path: isUnlistedBase(job) ? job.path : job.temporaryPath))
    }

    /// Whether the file is a renamed AOF base that no manifest lists. A renamed snapshot is never removed, and the first base of
    /// an AOF is removed with the rest of that AOF (`dropProvisional`).
    private func isUnlistedBase(_ job: SnapshotJob) -> Bool {
        guard let rewrite = job.rewrite, !rewrite.begins, coordinator.isRenamed else { return false }
        return !aofFolder.isLost.load(ordering: .relaxed) && aofFolder.manifest.base?.name != rewrite.base
    }

    /// The ring has tried to remove the file of a failed job. A file that stays only takes space.
    mutating func temporaryFileRemoved(failure: Int32, at moment: Moment) {
        guard let job = coordinator.job else { return }
        actions.request(.noteLatency(cycles: Cycles.now() &- coordinator.namingBegan, .rdbUnlinkTempFile))
        // The file may never have been created.
        if failure != 0, failure != ENOENT {
            logger.warning(
                "the temporary file of \(job.path) could not be removed: \(DiskError(errno: failure))")
        }
        conclude(job, at: moment)
    }

    /// Answers the waiters, and goes on with what was queued. An answer may start a load or another job, so each is complete before the next.
    private mutating func conclude(_ job: SnapshotJob, at moment: Moment) {
        reviewWayOfWriting(job)
        // The job stays in place until then, so that no other begins in between.
        if job.isRepeated.load(ordering: .relaxed), job.rewrite == nil {
            return resume(with: .repeatSave(job))
        }
        finish(job, at: moment)
    }

    /// Decides whether a job that has failed is repeated in the plain way. That cannot help with a full disk, or with naming a file.
    private mutating func reviewWayOfWriting(_ job: SnapshotJob) {
        guard job.pipe == nil else { return }
        guard let failure = job.failure else {
            guard let cause = coordinator.plainFolders.noteSuccess(in: job.folder) else { return }
            return logger.warning(
                "snapshots in \(job.folder) are written in order and through the page cache from now on, since the faster way failed (\(cause))"
            )
        }
        guard let error = failure.error, ![ENOSPC, EDQUOT, EFBIG].contains(error.errno), !job.isGivenUp,
            coordinator.isWriting, coordinator.plainFolders.noteFailure("\(failure)", in: job.folder)
        else { return }
        // A replica asks again by itself.
        job.isRepeated.store(job.sync == nil, ordering: .relaxed)
    }

    /// Those who waited for the failed save wait for the new one.
    mutating func repeatSave(_ job: SnapshotJob, _ totals: Totals, at moment: Moment) {
        guard !status.isLoading, !job.isGivenUp else { return finish(job, at: moment) }
        coordinator.job = nil
        startSave(isInBackground: job.isInBackground, totals, at: moment)
    }

    private mutating func finish(_ job: SnapshotJob, at moment: Moment) {
        coordinator.job = nil
        status.isUnderWay.store(false, ordering: .relaxed)
        noteEnd(of: job, at: moment)
        answerPointWaiters()
        let waiters = coordinator.waiters
        coordinator.waiters = []
        for waiter in waiters { resume(with: .answer(waiter, job)) }
        resume(with: .startQueuedJob)
        // A node that stops needs no new files.
        if !waiters.contains(where: \.wantsStop) { actions.request(.startWaitingRewrite) }
    }

    private mutating func noteEnd(of job: SnapshotJob, at moment: Moment) {
        status.keysDone.store(0, ordering: .relaxed)
        status.keysTotal.store(0, ordering: .relaxed)
        status.temporaryPath.withLock { $0 = nil }
        if job.failure == nil, job.pipe == nil {
            let sizes = (job.offset.load(ordering: .relaxed), job.dataBytes)
            status.lastSizes.withLock { $0 = sizes }
        }
        if job.sync != nil { return actions.request(.syncEnded(job.syncOutcome)) }
        if job.failure == nil { logger.notice("\(SnapshotSummary(job, until: moment.instant))") }
        if let rewrite = job.rewrite { return actions.request(.rewriteEnded(rewrite, job)) }
        status.startedSeconds.store(-1, ordering: .relaxed)
        if job.isInBackground {
            status.lastDurationSeconds.store(job.ageSeconds(at: moment.instant), ordering: .relaxed)
            status.lastBytesHeld.store(job.bytesHeld.load(ordering: .relaxed), ordering: .relaxed)
        }
        if let failure = job.failure {
            logger.warning("snapshot failed: \(failure)")
            if job.isInBackground { logger.warning("Background saving error") }
        } else {
            status.lastSaveSeconds.store(moment.unixSeconds, ordering: .relaxed)
            status.changesSaved.store(job.changes.load(ordering: .relaxed), ordering: .relaxed)
            status.saves.add(1, ordering: .relaxed)
            logger.notice("DB saved on disk")
            if job.isInBackground { logger.notice("Background saving terminated with success") }
        }
        // As in Redis: a failed SAVE concerns its caller, a failed BGSAVE all clients. A good one of either kind clears the failure.
        if job.isInBackground && !job.isGivenUp || job.failure == nil {
            status.hasFailed.store(job.failure != nil, ordering: .relaxed)
            actions.append(.broadcast(.lastSaveStatusChanged))
        }
    }

    mutating func answer(_ waiter: SnapshotWaiter, after job: SnapshotJob, at moment: Moment) {
        switch waiter.purpose {
        case .backgroundSave, .handOver, .cancel: break
        case .stop(let isForced): stopAfterSave(job, for: waiter, isForced: isForced)
        case .flush(let core): answerFlushes(of: core, after: job)
        case .save where job.failure == nil: reply(to: waiter) { $0.ok() }
        case .reload where job.failure == nil: reload(for: waiter, at: moment)
        case .save, .reload: reply(to: waiter) { $0.error("ERR" as StaticString) }
        }
    }
}
