import Durability
import Hooks
import Persistence
import Logging
import Reactor
import Synchronization

extension CoreState {
    /// BGREWRITEAOF
    mutating func bgrewriteaof(_ slot: Int) -> Progress {
        let waiter = awaitDirector(slot, .begin)
        tell(Self.director) { $0.requestRewrite(waiter) }
        return .stopAfter
    }

    /// Its answer comes when there are files to go on in.
    private mutating func requestRewrite(_ waiter: SaveWaiter) {
        // Loading may have begun since the request was sent, and what is loaded does not pass through the journal.
        if snapshots.job != nil || conditions.contains(.loading) {
            if snapshots.job?.rewrite != nil {
                return reply(to: waiter) {
                    $0.error("ERR Background append only file rewriting already in progress" as StaticString)
                }
            }
            node.logFigures.isScheduled.store(true, ordering: .relaxed)
            return reply(to: waiter) { $0.status("Background append only file rewriting scheduled") }
        }
        do throws(DiskError) {
            try startRewrite(for: waiter)
        } catch {
            reply(to: waiter, failure: error)
        }
    }

    private mutating func reply(to waiter: SaveWaiter?, failure: DiskError?) {
        guard let waiter else { return }
        reply(to: waiter) {
            guard let failure else { return $0.status("Background append only file rewriting started") }
            $0.error("ERR Can't execute an AOF background rewriting: \(failure)")
        }
    }

    /// Begins a rewrite; on the first core, when no job is under way. Also how a log begins that was off: only that can fail here, and
    /// blocks.
    /// - Parameter waiter: who hears whether it has begun, unless this throws.
    mutating func startRewrite(for waiter: SaveWaiter? = nil) throws(DiskError) {
        let begins = !log.isOn || log.isEnding
        let figures = node.logFigures
        figures.isScheduled.store(false, ordering: .relaxed)
        figures.lastTrySeconds.store(instant.seconds, ordering: .relaxed)
        defer { figures.awaitsBeginning.store(false, ordering: .relaxed) }
        let rewrite = begins ? try beginLogAnew() : nextRewrite(begins: false)
        // Before clients are served nothing is acknowledged that could be lost.
        figures.isBeginning.store(begins && node.isServing.load(ordering: .relaxed), ordering: .relaxed)
        figures.startedSeconds.store(now.rawValue / 1000, ordering: .relaxed)
        let job = beginBase(of: rewrite)
        if begins { return openBase(of: job, for: waiter) }
        let (folder, hasChecksums) = (node.logFolder, tuning.log.hasChecksums)
        onDiskThread { () -> DiskError? in
            do throws(DiskError) {
                try rewrite.makeIncrement(in: folder, hasChecksums: hasChecksums)
                return nil
            } catch {
                return error
            }
        } then: { state, failure in
            guard let failure else { return state.openBase(of: job, for: waiter) }
            job.fail("no new files in \(folder.path)", failure)
            state.stopIfManifestIsLost()
            state.reply(to: waiter, failure: failure)
            state.endJob(job)
        }
    }

    private func nextRewrite(begins: Bool) -> AOFRewrite {
        let isSnapshot = node.settings.log.usesSnapshotBase
        let base = node.logFolder.nextBase(isSnapshot: isSnapshot)
        return AOFRewrite(
            base: base.name, sequence: base.sequence, writesRecords: !isSnapshot, begins: begins)
    }

    /// The log is off: its folder may have changed since, and its files do not count yet.
    private mutating func beginLogAnew() throws(DiskError) -> AOFRewrite {
        do throws(DiskError) {
            try node.logFolder.takeFromDisk()
            node.settleCommitMethod(node.settings.log, logger)
            let rewrite = nextRewrite(begins: true)
            try rewrite.makeIncrement(in: node.logFolder, hasChecksums: tuning.log.hasChecksums)
            return rewrite
        } catch {
            node.logFigures.failures.add(1, ordering: .relaxed)
            logger.error("append-only file: cannot start a rewrite: \(node.logFolder.reason(for: error))")
            throw error
        }
    }

    /// There are files for what comes after the instant: now that of the base.
    private mutating func openBase(of job: SnapshotJob, for waiter: SaveWaiter?) {
        createSnapshotFile(of: job)
        reply(to: waiter, failure: nil)
        logger.notice("Background append only file rewriting started")
    }

    /// At the snapshot point: later writes go to the new increment.
    mutating func joinRewrite(_ rewrite: AOFRewrite, of job: SnapshotJob) {
        // Its files would go on behind the old base, without what has been changed since.
        guard rewrite.begins || log.isOn && !log.isEnding else {
            return job.fail("the log has been switched off")
        }
        switchLog(to: rewrite.increment)
        if rewrite.begins {
            log.awaitsBase = true
            log.switchedOffBefore = node.logFigures.timesSwitchedOff.load(ordering: .relaxed)
        }
        log.stream.isSyncSuspended = tuning.log.suspendsSyncDuringRewrite
    }

    /// The base has its name: the manifest follows, and what it does not name any more goes. On the first core.
    /// - Parameter goOn: is given the files that are to be removed, or why the manifest is still the old one.
    mutating func finishRewrite(
        _ rewrite: AOFRewrite,
        then goOn: @escaping @Sendable (inout CoreState, Result<[String], DiskError>) -> Void
    ) {
        let folder = node.logFolder
        onDiskThread {
            Result { () throws(DiskError) in
                try folder.replaceBase(rewrite.base, rewrite.sequence, before: rewrite.increment.sequence)
            }
        } then: { state, replaced in
            if case .success(let files) = replaced { state.noteNewBase(insteadOf: files) }
            goOn(&state, replaced.map { $0.map { folder.path(of: $0.name) } })
        }
    }

    private mutating func noteNewBase(insteadOf replaced: [LogManifest.File]) {
        let bytes = measureLog()
        node.logFigures.baseBytes.store(bytes, ordering: .relaxed)
        node.logFigures.bytes.store(bytes, ordering: .relaxed)
        // A core that cannot write holds on to its old file, and so to the room it takes, until it has written the rest.
        if logRefusal != 0 { empty(replaced.filter { $0.kind == .increment }) }
    }

    /// Gives the room of increments free. Not that of a base, which may be the snapshot file under a second name.
    private func empty(_ increments: [LogManifest.File]) {
        for file in increments {
            let path = node.logFolder.path(of: file.name)
            do throws(DiskError) {
                try node.disk.truncate(path, to: 0)
            } catch {
                node.sink.logger(core: id.index).warning(
                    "append-only file: \(path) could not be emptied: \(error)")
            }
        }
    }

    /// The rewrite is over, well or badly.
    mutating func noteEnd(of rewrite: AOFRewrite, _ job: SnapshotJob) {
        let figures = node.logFigures
        figures.lastDurationSeconds.store(
            Int64(instant.nanoseconds(since: job.startedAt) / 1_000_000_000), ordering: .relaxed)
        figures.startedSeconds.store(-1, ordering: .relaxed)
        figures.lastBytesHeld.store(job.bytesHeld.load(ordering: .relaxed), ordering: .relaxed)
        let logger = node.sink.logger(core: id.index)
        let hasFailed = job.failure != nil
        if let failure = job.failure, job.isGivenUp {
            logger.notice("Background AOF rewrite cancelled: \(failure)")
        } else if let failure = job.failure {
            figures.failures.add(1, ordering: .relaxed)
            logger.warning("Background AOF rewrite failed: \(failure)")
        } else {
            figures.failures.store(0, ordering: .relaxed)
            figures.startRefusal.store(0, ordering: .relaxed)
            figures.rewrites.add(1, ordering: .relaxed)
            logger.notice("Background AOF rewrite finished successfully")
        }
        figures.isBeginning.store(false, ordering: .relaxed)
        if hasFailed, rewrite.begins { node.logFolder.dropProvisional(logger) }
        // Also where BGREWRITEAOF was said while there is to be no log: it makes a base, and no more.
        let endsLog = hasFailed && rewrite.begins || !tuning.log.isOn
        let cannotBegin = rewrite.begins && hasFailed && !job.isGivenUp
        tell(Self.director) { state in
            state.log.stream.isSyncSuspended = false
            if cannotBegin { state.endLogWaiters() }
            if endsLog { state.endLog() } else if !hasFailed { state.logIsRewritten() }
            state.answerLogWaits()
            // While a log begins no refusal ends.
            state.tellAllCores { $0.lookAtLogs() }
        }
        // Also of a log that was to begin when this job was over.
        if log.takesRecords { figures.awaitsBeginning.store(false, ordering: .relaxed) }
        guard rewrite.begins else { return }
        // What is to be in a log and would be in none must not be acknowledged.
        if cannotBegin, let errno = job.failure?.errno, tuning.log.isOn { refuseWrites(errno: errno) }
        // Clients may have waited for it.
        if !node.isServing.load(ordering: .relaxed) { beginServing() }
    }

    /// What could not be synced in the files before is in the new base. What this one has got since is not.
    private mutating func logIsRewritten() {
        log.awaitsBase = false
        if case .syncFailed = log.stream.condition, log.isSettled, log.unsyncedPath != log.path {
            log.stream.beginAnew(from: log.start, now: instant.nanoseconds)
        }
    }

    /// Once a second on the first core: begins the log if it is to be on and is not, and a rewrite if it has grown enough
    /// or somebody has asked for one, log or no log.
    mutating func rewriteIfDue() {
        let figures = node.logFigures
        guard id == Self.director, snapshots.job == nil, !isStopping,
            tuning.log.isOn || figures.isScheduled.load(ordering: .relaxed), !conditions.contains(.loading)
        else { return }
        let seconds = instant.seconds - figures.lastTrySeconds.load(ordering: .relaxed)
        // A log that could not begin has left no files: it is tried every few seconds, since writes wait for it.
        let failures = figures.failures.load(ordering: .relaxed)
        let pause = RewriteRule.pause(
            afterFailures: log.isOn ? failures : min(failures, 1), refusesWrites: logRefusal != 0)
        if seconds < pause, !figures.awaitsBeginning.load(ordering: .relaxed) { return }
        guard log.isOn else { return tryRewrite() }
        // It begins anew when it has ended.
        guard !log.isEnding else { return }
        let bytes = measureLog()
        figures.bytes.store(bytes, ordering: .relaxed)
        guard let reason = reasonToRewrite(bytes, after: seconds) else { return }
        logger.notice("Starting automatic rewriting of AOF \(reason)")
        tryRewrite()
    }

    /// Another job is over: the rewrite, or the beginning of a log, that had to wait for it need not wait for the second to end.
    mutating func startRewriteThatWaits() {
        let figures = node.logFigures
        guard figures.isScheduled.load(ordering: .relaxed) || figures.awaitsBeginning.load(ordering: .relaxed)
        else { return }
        rewriteIfDue()
    }

    /// Why a log of so many bytes is to be rewritten now, as the end of a sentence; nil if it is not.
    private func reasonToRewrite(_ bytes: Int, after seconds: Int64) -> String? {
        let figures = node.logFigures
        if figures.isScheduled.load(ordering: .relaxed) { return "that was scheduled" }
        // A sync has failed: only new files help. If it was one of these, the disk gets a pause.
        if logRefusal != 0, seconds >= RewriteRule.pauseSeconds,
            case .syncFailed = log.stream.condition
        {
            return "because its disk has failed"
        }
        // Each start, and each rewrite that fails, adds an increment.
        let generations = node.logFolder.manifest.generationCount
        if generations > LogFolder.generationsMax { return "of \(generations) generations of files" }
        let rule = RewriteRule(
            percentage: tuning.log.rewritePercentage, bytesMin: tuning.log.rewriteBytesMin)
        return rule.reason(
            bytes: bytes, baseBytes: figures.baseBytes.load(ordering: .relaxed), dataBytes: node.usedBytes,
            after: seconds)
    }

    private mutating func tryRewrite() {
        do throws(DiskError) {
            try startRewrite()
        } catch {
            // It has been said why, and the next attempt is some seconds away. Without a log nothing may be acknowledged that is
            // to be in it.
            guard tuning.log.isOn, !log.isOn else { return }
            node.logFigures.startRefusal.store(error.errno, ordering: .relaxed)
            tellAllCores { $0.lookAtLogs() }
        }
    }

    // MARK: Switching the log on and off

    /// The log is to begin, because somebody has just said so: does it on the first core, at once if no other job is under way and
    /// no log is ending, else when that is over (`rewriteIfDue`). Throws why it cannot.
    mutating func beginLog() throws(DiskError) {
        guard id == Self.director, tuning.log.isOn, !log.takesRecords, !isStopping,
            !conditions.contains(.loading)
        else { return }
        guard !log.isOn, snapshots.job == nil else {
            return node.logFigures.awaitsBeginning.store(true, ordering: .relaxed)
        }
        try startRewrite()
    }

    /// The settings have changed.
    mutating func tuneLog() {
        guard id == Self.director else { return lookAtLogs() }
        log.stream.policy = tuning.log.policy
        endLogSwitchedOff()
        guard !tuning.log.isOn else { return }
        node.logFigures.startRefusal.store(0, ordering: .relaxed)
        log.isOn ? endLog() : acceptWrites()
    }

    /// Ends a log that has been switched off since it began, even if it is on again: `dir` may have changed in between.
    private mutating func endLogSwitchedOff() {
        if log.switchedOffBefore != node.logFigures.timesSwitchedOff.load(ordering: .relaxed) { endLog() }
    }

    /// There is to be no log, and so none that cannot be written.
    private mutating func acceptWrites() {
        endLogWaiters()
        node.aofStatus.refusal.store(0, ordering: .relaxed)
        lookAtLogs()
        tellAllCores { $0.lookAtLogs() }
    }

    /// No more is logged; what is in the journal is still written. On the first core.
    mutating func endLog() {
        guard log.takesRecords, log.standing != .gaveUp else { return }
        node.logFigures.isScheduled.store(false, ordering: .relaxed)
        closeAOFCursor()
        log.isEnding = true
        // The step that begins another AOF comes from this core too, so these messages arrive before it.
        stopFeedingAOF()
        for core in 1..<coreCount { tell(CoreID(core)) { $0.stopFeedingAOF() } }
    }
}
