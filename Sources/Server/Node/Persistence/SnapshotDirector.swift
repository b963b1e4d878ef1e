import Durability
import Glibc
import Hooks
import Keyspace
import Logging
import Persistence
import Reactor
import Wire

/// Runs the snapshot jobs, one at a time. Lives on the first core.
struct SnapshotDirector {
    var job: SnapshotJob?
    /// Cores whose part in the job is not over.
    var coresAwaited = 0
    /// Those who wait for the job under way, and those who came too late for its instant.
    var waiters: [SaveWaiter] = []
    var later: [SaveWaiter] = []
    /// Those who wait for the instant of the job under way (BGSAVE).
    var beginners: [SaveWaiter] = []
    /// Those whose BGSAVE came while somebody else waited for a snapshot (SAVE): theirs begins behind it.
    var laterBeginners: [SaveWaiter] = []
    /// When all shards were asked for their instant, in cycles.
    var stepBegan: UInt64 = 0
    /// Seconds after the beginning at which the log has something to say next.
    var nextReport = Self.reportSeconds
    /// BGSAVE SCHEDULE: another job when this one is over.
    var isScheduled = false
    /// The file of the job has its name.
    var fileHasName = false
    /// The end of the file, while the kernel writes it.
    var end: SnapshotChunk?
    /// Files that a rewrite has replaced and that are not gone yet.
    var removalsAwaited = 0
    /// The main thread's wish to stop has been taken up.
    var isStopping = false

    /// Seconds between two lines of the log about a job that takes long.
    static let reportSeconds: Int64 = 5
}

extension CoreState {
    /// The core that runs the jobs.
    static var director: CoreID { CoreID(rawValue: 0) }

    /// For lines that the operator reads.
    var logger: Logger { node.sink.logger(core: id.index) }

    // MARK: Begin

    /// Starts a job for somebody who waits, or after the one under way.
    mutating func requestSave(_ waiter: SaveWaiter) {
        holdBackForStop([waiter])
        if snapshots.director.job != nil || isLoadingSnapshot {
            if waiter.wantsStop, let job = snapshots.director.job, job.isInBackground, job.rewrite == nil {
                job.giveUp()
            }
            snapshots.director.later.append(waiter)
        } else {
            snapshots.director.waiters = [waiter]
            startSnapshot(isInBackground: false)
        }
    }

    /// Before the last snapshot: what is written from now on would be lost, and who comes now would be dropped.
    private mutating func holdBackForStop(_ waiters: [SaveWaiter]) {
        guard waiters.contains(where: \.wantsStop) else { return }
        node.refuseClients()
        tellAllCores { $0.holdWritesForGood(true) }
    }

    /// What is loaded so far is not the data: there are no snapshots of that.
    private var isLoadingSnapshot: Bool { node.persistence.load.withLock { $0 != nil } }

    /// BGSAVE. Its answer comes when the instant has been taken: what was written before is in the file, what is written
    /// after the answer is not.
    mutating func requestBackgroundSave(_ waiter: SaveWaiter, schedules: Bool) {
        if isLoadingSnapshot { return reply(to: waiter) { $0.error(Refusal.loading) } }
        guard let job = snapshots.director.job else {
            snapshots.director.laterBeginners.append(waiter)
            return startBackgroundSave()
        }
        if job.rewrite == nil, !job.isInBackground || job.sync != nil {
            snapshots.director.laterBeginners.append(waiter)
        } else if job.rewrite == nil {
            reply(to: waiter) { $0.error("ERR Background save already in progress" as StaticString) }
        } else if schedules {
            snapshots.director.isScheduled = true
            reply(to: waiter) { $0.status("Background saving scheduled") }
        } else {
            reply(to: waiter) {
                $0.error(
                    "ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to "
                        + "schedule a BGSAVE whenever possible.")
            }
        }
    }

    /// Starts a job that nobody waits for. There must be none.
    mutating func startBackgroundSave() {
        snapshots.director.waiters = []
        snapshots.director.beginners += snapshots.director.laterBeginners
        snapshots.director.laterBeginners = []
        startSnapshot(isInBackground: true)
        logger.notice("Background saving started")
    }

    private mutating func answerBeginners() {
        let beginners = snapshots.director.beginners
        snapshots.director.beginners = []
        for waiter in beginners { reply(to: waiter) { $0.status("Background saving started") } }
    }

    private mutating func startSnapshot(isInBackground: Bool) {
        let job = beginJob(isInBackground: isInBackground)
        let seconds = now.rawValue / 1000
        node.persistence.lastTrySeconds.store(seconds, ordering: .relaxed)
        node.persistence.startedSeconds.store(seconds, ordering: .relaxed)
        node.persistence.isInBackground.store(isInBackground, ordering: .relaxed)
        openSnapshotFile(of: job, .replace)
    }

    /// From now on there is a job under way. Its first step is to open its file.
    mutating func beginJob(isInBackground: Bool, rewrite: AOFRewrite? = nil, sync: SyncTarget? = nil)
        -> SnapshotJob
    {
        precondition(id == Self.director && snapshots.director.job == nil, "one snapshot at a time")
        let folder = node.logFolder
        let job = SnapshotJob(
            settings: SnapshotSettings(node.settings), isInBackground: isInBackground, startedAt: instant,
            dataBytes: node.usedBytes,
            names: rewrite.map {
                SnapshotJob.Names(
                    folder: folder.path, temporary: folder.names.temporaryBase($0.sequence), final: $0.base)
            }, rewrite: rewrite, sync: sync)
        snapshots.director.job = job
        snapshots.director.fileHasName = false
        node.persistence.isUnderWay.store(true, ordering: .relaxed)
        snapshots.director.nextReport = SnapshotDirector.reportSeconds
        node.persistence.keysDone.store(0, ordering: .relaxed)
        node.persistence.keysTotal.store(0, ordering: .relaxed)
        node.persistence.temporaryPath.withLock { $0 = job.temporaryPath }
        tellAllCores { $0.prepareShare() }
        return job
    }

    /// Begins the snapshot of a full sync. No job may be under way.
    mutating func beginSyncSnapshot(_ target: SyncTarget) {
        let job = beginJob(isInBackground: true, sync: target)
        if target.isDiskless { fixSnapshotPoint(of: job) } else { openSnapshotFile(of: job, .replace) }
    }

    /// Has the ring open the file here.
    mutating func openSnapshotFile(of job: SnapshotJob, _ mode: FileMode) {
        snapshots.isOpening = true
        snapshots.steps.append(.open(path: job.temporaryPath, mode, isDirect: job.isDirect))
    }

    /// The file is open on this core, or could not be opened.
    mutating func snapshotFileOpened(_ file: FileID, failure: Int32) {
        snapshots.isOpening = false
        guard let job = snapshots.director.job ?? snapshots.share?.job else {
            preconditionFailure("a core's part in a snapshot waits for its file")
        }
        if failure != 0 {
            job.fail("opening \(job.temporaryPath)", DiskError(errno: failure))
            // Nothing has begun yet where the first core cannot open it.
            if snapshots.share == nil { endJob(job) }
            return
        }
        snapshots.file = file
        if id == Self.director, snapshots.share == nil { fixSnapshotPoint(of: job) }
    }

    /// Has all shards begin their part of the job at one point in the order of writes.
    mutating func fixSnapshotPoint(of job: SnapshotJob) {
        snapshots.director.coresAwaited = coreCount
        snapshots.director.stepBegan = Cycles.now()
        beginStepOnAllShards {
            $0.beginShare(of: job)
        } whileHeld: {
            $0.snapshotPointReached(job)
        } finish: {
            $0.placeHeader(of: job)
        }
    }

    /// All shards are held, and the snapshot contains exactly the writes that are in the journal.
    mutating func snapshotPointReached(_ job: SnapshotJob) {
        job.libraries.withLock { [node] in $0 = node.scripting.libraries }
        if let rewrite = job.rewrite { joinRewrite(rewrite, of: job) }
        let forSync = job.sync == nil ? [] : startFeeds()
        let fields =
            positionFields().filter { field in !forSync.contains { $0.name == field.name } } + forSync
        job.positionFields.withLock { $0 = fields }
    }

    /// All shards have begun: now the header is known, and behind it everybody may write.
    private mutating func placeHeader(of job: SnapshotJob) {
        // It may have failed at its very beginning, and another be under way.
        guard snapshots.director.job === job else { return }
        // What a fork is elsewhere: the time in which the shards agree on an instant.
        noteLatency(Cycles.now() &- snapshots.director.stepBegan, of: .fork)
        answerBeginners()
        let facts: [(name: String, value: String)] = [
            ("redis-ver", "\(Compatibility.version)"), ("redis-bits", "64"),
            ("ctime", "\(now.rawValue / 1000)"),
            ("used-mem", "\(node.usedBytes)"), ("aof-base", job.rewrite == nil ? "0" : "1"),
        ]
        let bytes = job.header(facts: facts + job.positionFields.withLock { $0 })
        node.persistence.keysTotal.store(job.keys, ordering: .relaxed)
        if let pipe = job.pipe {
            job.send(SnapshotChunk(bytes).content, to: pipe)
            return tellAllCores { $0.startWalking(for: job) }
        }
        guard var share = snapshots.share else { return }
        // Nobody writes before there is an offset, so the place is free.
        let chunk = share.encoder.makeChunk(bytes)
        share.writing[0] = chunk
        snapshots.share = share
        job.add(SummedPiece(offset: 0, length: chunk.content.bytes.count, sum: chunk.content.sum.value))
        snapshots.steps.append(.write(chunk, tag: 0))
        job.offset.store(chunk.content.bytes.count, ordering: .releasing)
        tellAllCores { $0.startWalking(for: job) }
    }

    // MARK: End

    /// A core's part is over. With the last, the file gets its end, or the job its failure.
    mutating func shareEnded(of job: SnapshotJob) {
        guard snapshots.director.job === job else { return }
        snapshots.director.coresAwaited -= 1
        guard snapshots.director.coresAwaited == 0 else { return }
        if job.isFailed.load(ordering: .acquiring) || job.pipe != nil { return endJob(job) }
        let end = job.end()
        let chunk = SnapshotChunk(end.bytes)
        chunk.offset = end.offset
        snapshots.director.end = chunk
        snapshots.steps.append(.write(chunk, tag: SnapshotShare.tagOfEnd))
    }

    /// The job is over, well or badly: closes the file. One that came to nothing goes before anybody hears of it.
    mutating func endJob(_ job: SnapshotJob) {
        if let file = snapshots.file { snapshots.steps.append(.close(file)) }
        snapshots.file = nil
        snapshots.share = nil
        if job.failure == nil || job.pipe != nil { return concludeJob(job) }
        snapshots.steps.append(.remove(path: isBaseOfNothing(job) ? job.path : job.temporaryPath))
    }

    /// Whether the file is a base with its name that no manifest names. A snapshot that has its name is never removed, and the first base of
    /// a log goes with what else there is of that log (`dropProvisional`).
    private func isBaseOfNothing(_ job: SnapshotJob) -> Bool {
        guard let rewrite = job.rewrite, !rewrite.begins, snapshots.director.fileHasName else { return false }
        return !node.logFolder.isLost.load(ordering: .relaxed)
            && node.logFolder.manifest.base?.name != rewrite.base
    }

    /// The file of a job that has failed is gone. Where it stays it is in nobody's way, but takes room on the disk.
    mutating func temporaryRemoved(_ event: Event) {
        guard let job = snapshots.director.job else { return }
        noteLatency(Cycles.now() &- snapshots.namingBegan, of: .rdbUnlinkTempFile)
        // It may never have been made.
        if event.failure != 0, event.failure != ENOENT {
            logger.warning(
                "the temporary file of \(job.path) could not be removed: \(DiskError(errno: event.failure))")
        }
        concludeJob(job)
    }

    /// Tells those who wait, and goes on with what came meanwhile.
    private mutating func concludeJob(_ job: SnapshotJob) {
        snapshots.director.job = nil
        node.persistence.isUnderWay.store(false, ordering: .relaxed)
        noteEnd(of: job)
        answerBeginners()
        let waiters = snapshots.director.waiters
        snapshots.director.waiters = []
        for waiter in waiters { answer(waiter, job) }
        startWhatCameMeanwhile()
        // Who stops wants no new files.
        if !waiters.contains(where: \.wantsStop) { startRewriteThatWaits() }
    }

    private mutating func noteEnd(of job: SnapshotJob) {
        let persistence = node.persistence
        persistence.keysDone.store(0, ordering: .relaxed)
        persistence.keysTotal.store(0, ordering: .relaxed)
        persistence.temporaryPath.withLock { $0 = nil }
        if job.sync != nil { return syncSnapshotEnded(job.syncOutcome) }
        if job.failure == nil { logger.notice("\(SnapshotSummary(job, until: instant))") }
        if let rewrite = job.rewrite { return noteEnd(of: rewrite, job) }
        persistence.startedSeconds.store(-1, ordering: .relaxed)
        let took = Int64(instant.nanoseconds(since: job.startedAt) / 1_000_000_000)
        if job.isInBackground {
            persistence.lastDurationSeconds.store(took, ordering: .relaxed)
            persistence.lastBytesHeld.store(job.bytesHeld.load(ordering: .relaxed), ordering: .relaxed)
        }
        if let failure = job.failure {
            logger.warning("snapshot failed: \(failure)")
            if job.isInBackground { logger.warning("Background saving error") }
        } else {
            persistence.lastSaveSeconds.store(now.rawValue / 1000, ordering: .relaxed)
            persistence.changesSaved.store(job.changes.load(ordering: .relaxed), ordering: .relaxed)
            persistence.saves.add(1, ordering: .relaxed)
            logger.notice("DB saved on disk")
            if job.isInBackground { logger.notice("Background saving terminated with success") }
        }
        // As Redis: a failed SAVE is the caller's to notice, a failed BGSAVE everybody's; a good one of either ends it.
        if job.isInBackground && !job.isGivenUp || job.failure == nil {
            persistence.hasFailed.store(job.failure != nil, ordering: .relaxed)
            tellAllCores { $0.updateConditions() }
        }
    }

    /// Begins what somebody has asked for while another job, or a reload, was under way.
    mutating func startWhatCameMeanwhile() {
        guard snapshots.director.job == nil, !isLoadingSnapshot else { return }
        let wantsStop = snapshots.director.later.contains(where: \.wantsStop)
        if !snapshots.director.laterBeginners.isEmpty, !wantsStop {
            startBackgroundSave()
        } else if !snapshots.director.later.isEmpty {
            snapshots.director.waiters = snapshots.director.later
            snapshots.director.later = []
            // A stop that came to nothing has let everybody go on.
            holdBackForStop(snapshots.director.waiters)
            startSnapshot(isInBackground: false)
        } else if snapshots.director.isScheduled {
            snapshots.director.isScheduled = false
            startBackgroundSave()
        }
    }

    private mutating func answer(_ waiter: SaveWaiter, _ job: SnapshotJob) {
        switch waiter.purpose {
        case .begin: break
        case .save:
            reply(to: waiter) { $0.outcome(isGood: job.failure == nil) }
        case .stop(let isForced): stopAfterSave(waiter, job, isForced: isForced)
        case .reload:
            if job.failure == nil { reload(waiter) } else { reply(to: waiter) { $0.outcome(isGood: false) } }
        }
    }

    /// Answers whoever waits, wherever its connection is.
    mutating func reply(to waiter: SaveWaiter, _ write: @escaping @Sendable (inout ReplyWriter) -> Void) {
        guard let asker = waiter.asker else { return }
        tell(asker.core) { state in
            var reply = ReplyWriter(version: asker.version)
            write(&reply)
            state.fulfil(asker.socket, ticket: asker.ticket, with: reply.buffer.bytes)
            state.unblock(asker.socket)
        }
    }
}

extension ReplyWriter {
    /// What SAVE says.
    mutating func outcome(isGood: Bool) {
        if isGood { ok() } else { error("ERR" as StaticString) }
    }
}
