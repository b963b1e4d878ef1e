import Hooks
import Journal
import Durability
import Persistence
import Configuration
import Glibc
import Logging
import Reactor
import Wire

/// What a node does about its log when it starts: decided by `StartPreparation`, done by the cores.
enum LogStart: Sendable {
    /// There is no log to keep.
    case off
    /// Replay these, cut what is behind their records, then begin an increment.
    case replay([LogReplayJob.File], base: LogReplayJob.File?, cuts: [Cut])
    /// Load this snapshot, then begin a log with the data as its base.
    case beginWithData(snapshot: String)

    /// The end of a file that is to go: a torn record, or the room that a node left which was killed.
    struct Cut: Sendable {
        let path: String
        let size: Int
        let end: Int
        let isTorn: Bool
    }
}

extension LogStart {
    /// Looks at what there is and decides. What can be repaired without losing anything but a torn end is repaired.
    /// - Returns: nil if the node must not start; it has been said why.
    static func prepare(_ settings: Settings, _ folder: LogFolder, _ disk: any Disk, _ logger: Logger)
        -> LogStart?
    {
        if settings.log.isOn { folder.undoBeginning(logger) }
        let inspector = LogInspector(
            folder: folder.path, names: folder.names, singlePath: folder.names.stem, disk: disk,
            logger: logger)
        let report = inspector.inspect(
            wantsLog: settings.log.isOn, loadsTruncated: settings.log.loadsTruncated,
            snapshot: snapshot(settings.snapshotFile, disk, logger))
        let decision = report.findings.decision
        for problem in report.problems { logger.error("append-only file: \(problem)") }
        folder.remove(report.unlisted.filter { folder.names.isTemporary($0) }, logger)
        switch decision.outcome {
        case .empty, .snapshot: return settings.log.isOn ? .replay([], base: nil, cuts: []) : .off
        case .snapshotThenLog: return .beginWithData(snapshot: settings.snapshotFile)
        case .adopt: return adopt(folder, disk, logger) ? prepare(settings, folder, disk, logger) : nil
        case .log, .cutThenLog:
            folder.take(report.manifest)
            return .replay(filesToReplay(report), base: snapshotBase(report), cuts: cuts(report))
        case .refuse:
            logger.critical(
                "not started (row \(decision.row) of the recovery table). \(remedy(decision.row, settings, folder))"
            )
            return nil
        }
    }

    /// Whether there is a snapshot. One that may not be looked at is not taken for none.
    private static func snapshot(
        _ path: String, _ disk: any Disk, _ logger: Logger
    ) -> RecoveryFindings.Snapshot {
        do throws(DiskError) {
            _ = try disk.size(path)
            return .there
        } catch  where error == .notFound {
            return .none
        } catch {
            logger.error("\(path) cannot be accessed: \(error)")
            return .locked
        }
    }

    private static func filesToReplay(_ report: LogReport) -> [LogReplayJob.File] {
        report.files.compactMap { file in
            guard let finding = file.finding, finding.end > file.recordsStart else { return nil }
            let writer = file.listed.core.map { (core: $0, generation: file.listed.sequence - Int64($0)) }
            return LogReplayJob.File(
                path: file.path, start: file.recordsStart, end: finding.end, writer: writer)
        }
    }

    private static func cuts(_ report: LogReport) -> [Cut] {
        report.files.compactMap { file in
            guard let finding = file.finding, finding.end < file.size else { return nil }
            return Cut(path: file.path, size: file.size, end: finding.end, isTorn: !finding.isWhole)
        }
    }

    /// The base, if it is a snapshot or begins with one.
    private static func snapshotBase(_ report: LogReport) -> LogReplayJob.File? {
        report.files.first { $0.listed.kind == .base && ($0.finding == nil || $0.recordsStart > 0) }
            .map { LogReplayJob.File(path: $0.path, end: $0.finding == nil ? $0.size : $0.recordsStart) }
    }

    /// The single file of old becomes the base in the folder, as redis-server does it.
    private static func adopt(_ folder: LogFolder, _ disk: any Disk, _ logger: Logger) -> Bool {
        do throws(DiskError) {
            try disk.makeFolder(folder.path)
            try folder.claim()
            var manifest = LogManifest()
            manifest.base = LogManifest.File(name: folder.names.stem, sequence: 1, kind: .base)
            try disk.write(folder.path(of: folder.names.temporaryManifest), manifest.bytes)
            // Between the two it would be forgotten, but for `undoBeginning`.
            try disk.rename(folder.names.stem, to: folder.path(of: folder.names.stem))
            try disk.rename(
                folder.path(of: folder.names.temporaryManifest), to: folder.path(of: folder.names.manifest))
            try disk.syncFolder(folder.path)
            logger.notice("append-only file: \(folder.names.stem) has become the base in \(folder.path)")
            return true
        } catch {
            logger.critical(
                "append-only file: \(folder.names.stem) cannot be moved to \(folder.path): \(error)")
            return false
        }
    }

    private static func remedy(_ row: Character, _ settings: Settings, _ folder: LogFolder) -> String {
        let check = "coronet check aof \(folder.path(of: folder.names.manifest))"
        switch row {
        case "F": return "Restore the manifest, or move the files away to start without them."
        case "G": return "Let the user that runs this node read and write \(folder.path)."
        case "O": return "Let the user that runs this node read \(settings.snapshotFile), or move it away."
        case "H", "I", "J": return "Inspect the files with '\(check)', and restore them from a backup."
        default: return "Repair with '\(check) --fix', which keeps a backup and truncates at the damage."
        }
    }
}

extension LogStart {
    /// The snapshot file to load first: the log's base, or the snapshot where there is no log.
    func loadJob(_ settings: Settings, _ disk: any Disk, coreCount: Int) throws(DiskError) -> LoadJob? {
        guard case .replay(_, let base, _) = self else {
            return try LoadJob.atStart(settings.snapshotFile, on: disk, coreCount: coreCount)
        }
        guard let base else { return nil }
        return try LoadJob.atStart(base.path, upTo: base.end, on: disk, coreCount: coreCount)
    }

    /// Bytes of base and increments; 0 where no log is loaded.
    var bytes: Int {
        guard case .replay(let files, let base, _) = self else { return 0 }
        return files.reduce(base?.end ?? 0) { $0 + $1.end - $1.start }
    }
}

extension CoreState {
    /// What the node starts from is loaded. Where there is a log, or is to be one, nothing expires meanwhile, and clients wait.
    mutating func beginStart() {
        let loadJob = node.persistence.load.withLock { $0 }
        if let loadJob { beginLoading(loadJob) }
        switch node.logStart.withLock({ $0 }) {
        case .off: if let loadJob, mayResume(from: loadJob) { shard.isReplaying = true }
        case .beginWithData: awaitLog()
        case .replay:
            awaitLog()
            node.logFigures.isReplaying.store(true, ordering: .relaxed)
            node.logFigures.replayStartedSeconds.store(
                SystemClock.wallNanos / 1_000_000_000, ordering: .relaxed)
        }
        if id == Self.director, loadJob == nil { continueStart() }
    }

    private mutating func awaitLog() {
        conditions.insert(.loading)
        shard.isReplaying = true
    }

    /// The snapshot that the node starts from has been loaded, or there is none. On the first core.
    mutating func continueStart() {
        switch node.logStart.withLock({ $0 }) {
        case .off:
            restoreHistory(replication.snapshotPosition) { state in
                if state.shard.isReplaying { state.tellAllCores { $0.shard.isReplaying = false } }
                state.beginServing()
            }
        case .beginWithData(let snapshot):
            restoreHistory(replication.snapshotPosition) { $0.beginLog(with: snapshot) }
        case .replay(let files, let base, _):
            let job = LogReplayJob(
                files: files, baseBytes: base?.end ?? 0, coreCount: coreCount,
                startedAt: SystemClock.monotonic
            ) { state, failure in
                state.tell(Self.director) { $0.replayEnded(failure) }
            }
            node.logReplay.withLock { $0 = job }
            tellAllCores { $0.beginReplay(job) }
        }
    }

    /// The data is there: clients need not wait any longer.
    mutating func beginServing() {
        guard !node.isStopping.load(ordering: .relaxed) else { return }
        tellAllCores { $0.conditions.remove(.loading) }
        node.isServing.store(true, ordering: .releasing)
    }

    /// The log has been replayed on all cores, or cannot be.
    private mutating func replayEnded(_ failure: String?) {
        let logger = node.sink.logger(core: id.index)
        if let failure {
            logger.critical("append-only file: not started. \(failure)")
            return node.stopWithFailure()
        }
        if let figures = LoadFigures(logOf: node, nowSeconds: now.rawValue / 1000) {
            node.persistence.loaded.withLock { $0 = figures }
        }
        node.logFigures.isReplaying.store(false, ordering: .relaxed)
        let saved = position(afterReplay: node.logReplay.withLock { $0.take() })
        restoreHistory(saved) { $0.goOnWithLog() }
    }

    /// The snapshot has been loaded, and there is no log yet. Not a write may be accepted that none holds: the snapshot becomes
    /// the base, under a second name, or clients wait until the log has a base of its own.
    private mutating func beginLog(with snapshot: String) {
        let logger = node.sink.logger(core: id.index)
        do throws(DiskError) {
            try node.logFolder.begin(with: snapshot)
            logger.notice("append-only file: none found: creating one with \(snapshot) as its base")
            // Whoever writes into that file changes both, so a base of its own follows soon.
            node.logFigures.isScheduled.store(true, ordering: .relaxed)
            return goOnWithLog()
        } catch {
            logger.notice(
                "append-only file: \(snapshot) cannot be its base (\(error)): clients wait until a new base is written"
            )
        }
        tellAllCores { $0.shard.isReplaying = false }
        do throws(DiskError) {
            try startRewrite()
        } catch {
            cannotBegin(error)
            beginServing()
        }
    }

    /// The data is as the log has it: it goes on in a new increment, and clients are served.
    private mutating func goOnWithLog() {
        let logger = node.sink.logger(core: id.index)
        do throws(DiskError) {
            // It may not have been there before.
            try node.logFolder.claim()
        } catch {
            logger.critical("append-only file: another process has taken \(node.logFolder.path) meanwhile")
            return node.stopWithFailure()
        }
        if case .replay(_, _, let cuts) = node.logStart.withLock({ $0 }) {
            guard cuts.allSatisfy({ cut($0, logger) }) else { return node.stopWithFailure() }
        }
        let removed = node.logFolder.removeHistory(logger) + node.logFolder.removeUnlisted(logger)
        if !removed.isEmpty {
            logger.notice(
                "append-only file: removed obsolete files: \(removed.joined(separator: ", "))")
        }
        // What the files had together after the last rewrite nobody knows any more; it was hardly more than the base.
        node.logFigures.baseBytes.store(node.logFolder.baseBytes, ordering: .relaxed)
        node.logFigures.bytes.store(measureLog(), ordering: .relaxed)
        beginIncrementAndServe()
    }

    /// Not before everything has been loaded: a start that is refused changes nothing.
    private func cut(_ cut: LogStart.Cut, _ logger: Logger) -> Bool {
        do throws(DiskError) {
            if cut.isTorn {
                let lost = try node.disk.recordBytes(of: cut.path, behind: cut.end, size: cut.size)
                logger.warning(
                    "append-only file: \(cut.path) ends in \(lost > 0 ? "the middle of a record" : "zeros"): truncated at offset \(cut.end) (\(lost) bytes lost); set aof-load-truncated to no to refuse instead"
                )
            }
            try node.disk.truncate(cut.path, to: cut.end)
            return true
        } catch {
            logger.critical("append-only file: \(cut.path) cannot be truncated: \(error)")
            return false
        }
    }

    private mutating func beginIncrementAndServe() {
        do throws(DiskError) {
            let increment = try node.logFolder.beginIncrement(hasChecksums: tuning.log.hasChecksums)
            switchLog(to: increment)
            beginStepOnAllShards { state in
                state.setJournals(true, for: .aof)
                state.logKept()
                // Only now: what expires has to stand in the log, or the next start would see the key as it was before.
                state.shard.isReplaying = false
            } finish: {
                $0.beginServing()
            }
        } catch {
            node.logFigures.failures.add(1, ordering: .relaxed)
            cannotBegin(error)
            beginServing()
        }
    }

    /// There is no room for the log's files: reads go on. Whatever else is wrong keeps the node from starting.
    private mutating func cannotBegin(_ error: DiskError) {
        let logger = node.sink.logger(core: id.index)
        let problem = "append-only file: cannot create files in \(node.logFolder.path): \(error)"
        guard error.errno == ENOSPC || error.errno == EDQUOT else {
            logger.critical("\(problem)")
            return node.stopWithFailure()
        }
        logger.error("\(problem); writes are refused until that succeeds")
        refuseWrites(errno: error.errno)
    }

    /// Reads go on, and every few seconds a rewrite tries to begin the log (`rewriteIfDue`).
    mutating func refuseWrites(errno: Int32) {
        node.logFigures.startRefusal.store(errno, ordering: .relaxed)
        node.logFigures.lastTrySeconds.store(instant.seconds, ordering: .relaxed)
        tellAllCores { state in
            state.shard.isReplaying = false
            state.lookAtLogs()
        }
    }
}
