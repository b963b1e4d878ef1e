import Glibc
import Hooks
import Reactor
import ReplicationProtocol
import Service

/// What a replayed AOF says about the replication position.
package struct ReplayedPosition: Sendable {
    /// The position that the AOF's annotations record; nil if it has none.
    package let marked: SavedPosition?
    /// Some records could not be executed, so the data may differ from what the position stands for.
    package let hasSkippedRecords: Bool
}

// Carries out `AOFStart`, on the first core unless said otherwise:
//
//     load the base file ─▶ replay the incremental files ─▶ restore the replication history ─▶ create an incremental file ─▶ serve
extension AOFState {
    /// On every core. With `appendonly yes`, suspends key expiry and keeps the node in the loading state until the AOF takes writes.
    /// - Returns: whether the node starts with an AOF.
    package mutating func beginStart() -> Bool {
        switch shared.start.withLock({ $0 }) {
        case .off: return false
        case .beginWithData: break
        case .replay:
            shared.loadStartedSeconds.store(SystemClock.wallNanos / 1_000_000_000, ordering: .relaxed)
        }
        actions.append(.setCondition(.loading, isOn: true))
        actions.request(.setReplaying(true))
        return true
    }

    /// The snapshot that the node starts from has been loaded, or there is none.
    package mutating func snapshotLoaded(stripeWidth: Int?, databaseCount: Int) {
        guard case .replay(let files, let base, _) = shared.start.withLock({ $0 }) else {
            return actions.request(.restoreHistory(afterReplay: nil))
        }
        let job = ReplayJob(
            files: files, baseBytes: base?.end ?? 0, disk: shared.folder.disk, coreCount: coreCount,
            stripeWidth: stripeWidth, databaseCount: databaseCount, startedAt: SystemClock.monotonic)
        shared.replay.withLock { $0 = job }
        actions.append(.broadcast(.beginReplay(job)))
    }

    /// The AOF has been replayed on all cores, or cannot be.
    mutating func replayEnded(_ failure: String?, at moment: Moment) {
        if let trial = snapshots.trial.withLock({ $0 }) {
            return trial.replayEnded(shared.replay.withLock { $0 }, failure: failure)
        }
        if let failure { return refuseStart("not started. \(failure)") }
        if let load = shared.loadFigures(snapshots, nowSeconds: moment.now.rawValue / 1000) {
            snapshots.loaded.withLock { $0 = load }
        }
        shared.loadStartedSeconds.store(-1, ordering: .relaxed)
        let job = shared.replay.withLock { $0.take() }
        if snapshots.isFlushOverdue(atMillis: moment.now.rawValue), let last = job?.files.last {
            do throws(DiskError) {
                let idleMillis = try shared.folder.disk.idleSeconds(last.path) * 1000
                snapshots.dropFlush(ifWrittenAt: moment.now.rawValue - idleMillis, logger)
            } catch {
                return refuseStart("not started. \(last.path): \(error)")
            }
        }
        let position = ReplayedPosition(
            marked: job?.splitter.withLock { $0.positions.saved }, hasSkippedRecords: job?.recordsSkipped != 0
        )
        actions.request(.restoreHistory(afterReplay: position))
    }

    /// The answer to `Request.restoreHistory`.
    /// - Parameter isExpiryHeld: `Shard.isReplaying`.
    package mutating func historyRestored(in node: NodeCircumstances, isExpiryHeld: Bool) {
        switch shared.start.withLock({ $0 }) {
        case .off:
            if isExpiryHeld { actions.append(.broadcast(.allowExpiry)) }
            actions.request(.beginServing)
        case .beginWithData(let snapshot): begin(with: snapshot, in: node)
        case .replay(_, _, let cuts): takeOverFiles(cutting: cuts, at: node.moment.instant)
        }
    }

    /// Once a second: logs how far the AOF is loaded. False if none is being loaded.
    package func logLoadProgress(nowSeconds: Int64) -> Bool {
        guard let load = shared.loadFigures(snapshots, nowSeconds: nowSeconds) else { return false }
        if load.bytesTotal > 0 {
            logger.notice(
                "Loading the append-only file: \(FixedText.decimals(load.percent, 2)) % of \(load.bytesTotal) bytes, \(load.secondsLeft) s to go"
            )
        }
        return true
    }

    /// The RDB file has been loaded, and there is no AOF yet. No write may be accepted before there is one. A hard link to the RDB
    /// file becomes the base file; if that fails, clients wait until a rewrite has written one.
    private mutating func begin(with snapshot: String, in node: NodeCircumstances) {
        do throws(DiskError) {
            try shared.folder.begin(with: snapshot)
            logger.notice("append-only file: none found: creating one with \(snapshot) as its base")
            // Overwriting the RDB file in place would also change the hard-linked base file, so schedule a rewrite to separate them.
            shared.isRewriteScheduled.store(true, ordering: .relaxed)
            return takeOverFiles(cutting: [], at: node.moment.instant)
        } catch {
            logger.notice(
                "append-only file: \(snapshot) cannot be its base (\(error)): clients wait until a new base is written"
            )
        }
        actions.append(.broadcast(.allowExpiry))
        do throws(DiskError) {
            try startRewrite(in: node)
        } catch {
            cannotBegin(error, at: node.moment.instant)
        }
    }

    /// Called once the data is loaded. Cleans up the AOF's files, continues in a new incremental file, and starts serving clients.
    private mutating func takeOverFiles(cutting cuts: [AOFStart.Cut], at now: Instant) {
        let folder = shared.folder
        do throws(DiskError) {
            // The directory may not have existed when `StartPreparation` tried to lock it.
            try folder.claim()
        } catch {
            return refuseStart("another process has taken \(folder.path) meanwhile")
        }
        // Truncate only now that everything has loaded, so that a load that fails leaves the files as they were.
        for cut in cuts {
            do throws(DiskError) {
                try truncate(cut)
            } catch {
                return refuseStart("the end of \(cut.path) cannot be saved and truncated: \(error)")
            }
        }
        do throws(DiskError) {
            try folder.setAsideUnlisted(besides: folder.manifest, logger)
        } catch {
            return refuseStart(
                "files in \(folder.path) that the manifest does not list cannot be renamed: \(error)")
        }
        let removed = folder.removeHistory(logger) + folder.removeUnlisted(logger)
        if !removed.isEmpty {
            logger.notice("append-only file: removed obsolete files: \(removed.joined(separator: ", "))")
        }
        // The size of all files after the last rewrite is not recorded; it was hardly more than the base.
        shared.statistics.baseBytes.store(folder.baseBytes, ordering: .relaxed)
        measureFiles()
        do throws(DiskError) {
            switchFile(to: try folder.beginIncrement(hasChecksums: settings.hasChecksums), at: now)
            actions.append(.step(AllShardsAction(onEachCore: .startFeeding, finish: .feedingStarted)))
        } catch {
            shared.statistics.failures.add(1, ordering: .relaxed)
            cannotBegin(error, at: now)
        }
    }

    private func truncate(_ cut: AOFStart.Cut) throws(DiskError) {
        let disk = shared.folder.disk
        if cut.isTorn {
            let lost = try disk.recordBytes(of: cut.path, behind: cut.end, size: cut.size)
            var saved = ""
            if lost > 0 { saved = try ", which are saved in " + saveEnd(of: cut, bytes: lost) }
            logger.warning(
                "append-only file: \(cut.path) ends in \(lost > 0 ? "the middle of a record" : "zeros"): truncated at offset \(cut.end) (\(lost) bytes lost)\(saved); set aof-load-truncated to no to refuse instead"
            )
        }
        try disk.truncate(cut.path, to: cut.end)
    }

    /// Saves the torn tail to a `.torn` file before it is truncated. Returns the path of the copy.
    private func saveEnd(of cut: AOFStart.Cut, bytes: Int) throws(DiskError) -> String {
        let part = cut.end..<cut.end + bytes
        do throws(DiskError) {
            return try shared.folder.saveCopy(of: part, in: cut.path)
        } catch  where error.errno == ENOSPC || error.errno == EDQUOT {
            // The disk is full: free the preallocation after the torn tail, and try again.
            try shared.folder.disk.truncate(cut.path, to: part.upperBound)
            return try shared.folder.saveCopy(of: part, in: cut.path)
        }
    }

    /// On every core, in a step on all shards.
    mutating func startFeeding() {
        actions.request(.startFeeding)
        // Write the keys whose removal the replay skipped to the AOF again, after that removal. The next start then finds them, and
        // so does redis-server, which skips no removal.
        if !keptKeys.isEmpty { actions.request(.restate(keptKeys)) }
        keptKeys = []
        // Allow expiry last: every expiry must be recorded in the AOF, or the next start would see the key as it was before.
        actions.request(.setReplaying(false))
    }

    /// Without disk space for the AOF's files, reads are served. Any other failure keeps the node from starting.
    private mutating func cannotBegin(_ error: DiskError, at now: Instant) {
        let problem = "cannot create files in \(shared.folder.path): \(error)"
        guard error.errno == ENOSPC || error.errno == EDQUOT else { return refuseStart(problem) }
        logger.error("append-only file: \(problem); writes are refused until that succeeds")
        refuseWrites(errno: error.errno, at: now)
        actions.request(.beginServing)
    }

    /// Refuses writes because the AOF could not be started. Reads continue, and `rewriteIfDue` retries every few seconds.
    mutating func refuseWrites(errno: Int32, at now: Instant) {
        shared.startRefusal.store(errno, ordering: .relaxed)
        shared.statistics.lastTrySeconds.store(now.seconds, ordering: .relaxed)
        actions.append(.broadcast(.startRefused))
    }

    private mutating func refuseStart(_ reason: String) {
        logger.critical("append-only file: \(reason)")
        actions.request(.stopWithFailure)
    }
}
