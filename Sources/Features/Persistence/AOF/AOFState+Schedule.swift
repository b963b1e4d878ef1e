import Durability
import Hooks
import Reactor

// When the AOF begins, ends and is rewritten. On the first core unless said otherwise.
extension AOFState {
    /// A rewrite, or the beginning of the AOF, waits for another job to end.
    package var isRewriteWaiting: Bool {
        shared.isRewriteScheduled.load(ordering: .relaxed) || shared.awaitsBeginning.load(ordering: .relaxed)
    }

    /// Called once a second. Starts the AOF if `appendonly` is yes and it is not running. Starts a rewrite if the AOF has grown
    /// enough, or if one is scheduled, even with the AOF off.
    /// - Parameter dataBytes: the memory that all shards use.
    package mutating func rewriteIfDue(in node: NodeCircumstances, dataBytes: Int, flushCount: UInt64) {
        let sinceDeletion = lastDeletion.age(
            at: node.moment.now.rawValue / 1000, dataBytes: dataBytes, flushCount: flushCount)
        // A starting node keeps its clients waiting while it repeats its first base file.
        let isStarting = !node.isServing && shared.awaitsBeginning.load(ordering: .relaxed)
        if isStarting, !settings.isOn { actions.request(.beginServing) }
        guard node.job == nil, !node.isStopping, !node.isLoading || isStarting,
            settings.isOn || shared.isRewriteScheduled.load(ordering: .relaxed)
        else { return }
        let seconds = node.moment.instant.seconds - shared.statistics.lastTrySeconds.load(ordering: .relaxed)
        // A failed attempt to start the AOF leaves no files, and writes are refused meanwhile: retry every few seconds, without backoff.
        let failures = shared.statistics.failures.load(ordering: .relaxed)
        let pause = RewriteRule.pause(
            afterFailures: writer.isOn ? failures : min(failures, 1), refusesWrites: refusal != 0)
        if seconds < pause, !shared.awaitsBeginning.load(ordering: .relaxed) { return }
        guard writer.isOn else { return tryRewrite(in: node) }
        // An AOF that is closing must finish first; a later call starts the new one.
        guard !writer.isEnding else { return }
        let bytes = measureFiles()
        guard
            let reason = reasonToRewrite(
                bytes, dataBytes: dataBytes, after: seconds, secondsSinceDeletion: sinceDeletion)
        else { return }
        logger.notice("Starting automatic rewriting of AOF \(reason)")
        tryRewrite(in: node)
    }

    /// Why an AOF of so many bytes is to be rewritten, as the end of a sentence; nil if it is not.
    private func reasonToRewrite(
        _ bytes: Int, dataBytes: Int, after seconds: Int64, secondsSinceDeletion sinceDeletion: Int64
    ) -> String? {
        if shared.isRewriteScheduled.load(ordering: .relaxed) { return "that was scheduled" }
        // Only a rewrite recovers from a failed fsync. Pause between attempts, in case the fsync of the new files fails too.
        if refusal != 0, seconds >= RewriteRule.pauseSeconds, case .syncFailed = writer.stream.condition {
            return "because its disk has failed"
        }
        // Each start, and each failed rewrite, adds an incremental file.
        let generations = shared.folder.manifest.generationCount
        if generations > AOFFolder.generationsMax { return "of \(generations) generations of files" }
        let rule = RewriteRule(percentage: settings.rewritePercentage, bytesMin: settings.rewriteBytesMin)
        let baseBytes = shared.statistics.baseBytes.load(ordering: .relaxed)
        return rule.reason(
            bytes: bytes, baseBytes: baseBytes, dataBytes: dataBytes, after: seconds,
            secondsSinceDeletion: sinceDeletion)
    }

    private mutating func tryRewrite(in node: NodeCircumstances) {
        do throws(DiskError) {
            try startRewrite(in: node)
        } catch {
            // The error has been logged, and the next attempt is some seconds away. If `appendonly` is yes but there is no AOF,
            // refuse writes, since a crash would lose them after they were acknowledged.
            if !node.isServing { actions.request(.beginServing) }
            guard settings.isOn, !writer.isOn else { return }
            shared.startRefusal.store(error.errno, ordering: .relaxed)
            actions.append(.broadcast(.checkRefusal))
        }
    }

    // MARK: Switching on and off

    /// `CONFIG SET appendonly yes`, on any core. The first core starts the AOF at once, unless a snapshot job is running or the
    /// previous AOF is still closing; in that case `rewriteIfDue` starts it afterwards.
    package mutating func begin(in node: NodeCircumstances) throws(DiskError) {
        guard core == .first, settings.isOn, !writer.takesRecords, !node.isStopping, !node.isLoading else {
            return
        }
        guard !writer.isOn, node.job == nil else {
            return shared.awaitsBeginning.store(true, ordering: .relaxed)
        }
        try startRewrite(in: node)
    }

    mutating func followSettings() {
        writer.stream.policy = settings.policy
        // An AOF that has been switched off ends even if it is on again: `dir` may have changed in between.
        if writer.switchedOffBefore != shared.timesSwitchedOff.load(ordering: .relaxed) { end() }
        guard !settings.isOn else { return }
        shared.startRefusal.store(0, ordering: .relaxed)
        guard !writer.isOn else { return end() }
        // `appendonly` is no and the AOF is closed, so earlier AOF errors must no longer refuse writes.
        dismissSyncWaiters()
        shared.status.refusal.store(0, ordering: .relaxed)
        followRefusal()
        actions.append(.broadcast(.checkRefusal))
    }

    /// Switches the AOF off. Later writes do not go to it; those already in the journal are still written.
    mutating func end() {
        takeWriterBack()
        guard writer.takesRecords, writer.standing != .gaveUp else { return }
        shared.isRewriteScheduled.store(false, ordering: .relaxed)
        actions.request(.closeCursor)
        writer.isEnding = true
        // This core also sends the step that starts the next AOF, so these messages arrive first and cannot stop that one.
        actions.request(.stopFeeding)
        for other in 1..<coreCount { actions.append(.send(.stopFeeding, to: CoreID(other))) }
    }

    // MARK: Full sync

    /// A full sync is about to replace this replica's data. Closes the AOF; a rewrite starts a new one after the load, and a restart
    /// before then finds the old data. Called on every core, in a step on all shards.
    package mutating func stopForFullSync(job: SnapshotJob?) {
        guard core == .first else { return }
        if let job, job.rewrite != nil {
            job.fail("a full sync replaces the data")
            job.giveUp("by a full sync")
        }
        end()
        awaitsFullSync = true
    }

    /// The data of the full sync is loaded. Returns whether the AOF is to begin, which `rewriteIfDue` does.
    package mutating func fullSyncEnded() -> Bool {
        awaitsFullSync = false
        guard settings.isOn, !writer.takesRecords else { return false }
        shared.awaitsBeginning.store(true, ordering: .relaxed)
        return true
    }
}
