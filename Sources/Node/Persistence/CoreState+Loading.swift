import Durability
import PersistenceFiles
import Statistics
import Configuration
import Glibc
import Logging
import Reactor
import Wire

extension CoreState {
    /// What a turn spends on loading before it looks at its clients.
    private static var loadSliceMicros: Int64 { 2000 }

    /// From now on this core loads its keys of the file, and tells clients to wait.
    mutating func beginLoading(_ job: LoadJob) {
        conditions.insert(.loading)
        loading = LoadShare(job, core: id, coreCount: coreCount, databases: tuning.databases)
        loading?.loader.stripeWidth = cluster.stripeWidth
    }

    /// A slice of loading. Reading blocks: there is nothing else to do.
    mutating func continueLoading() {
        guard let share = loading else { return }
        let end = Cycles.now() &+ Cycles.ticks(micros: Self.loadSliceMicros)
        do throws(RDBReader.Failure) {
            repeat {
                switch try share.loader.step(128, into: &shard, at: now) {
                case .busy: continue
                case .needsBytes: try read(for: share)
                case .done(let checksum, let end):
                    return endLoading(share, checksum: checksum, end: end, failure: nil)
                }
            } while Cycles.now() < end && !share.isStarved
        } catch {
            return endLoading(share, checksum: nil, end: 0, failure: error)
        }
        noteProgress(of: share)
        if id != Self.director, share.job.hasFailed {
            endLoading(share, checksum: nil, end: 0, failure: nil)
        }
    }

    private func read(for share: LoadShare) throws(RDBReader.Failure) {
        let wanted = share.loader.wanted
        if let incoming = share.job.incoming, wanted.lowerBound >= incoming.fileBytes {
            return try read(incoming, for: share)
        }
        let (path, disk) = (share.job.path, node.disk)
        let got = share.loader.take { room in
            do throws(DiskError) {
                return try disk.read(path, from: wanted.lowerBound, into: &room)
            } catch {
                return Int(-error.errno)
            }
        }
        if got > 0 { return }
        // Nothing: the file has become shorter since it was looked at, and the loader would ask for ever.
        let failure: RDBError =
            switch Int32(-got) {
            case 0: .tooShort(needed: wanted.upperBound)
            case EACCES, EPERM: .forbidden
            case let errno: .unreadable("\(DiskError(errno: errno))")
            }
        throw RDBReader.Failure(failure, at: share.loader.bytesDone)
    }

    /// For INFO.
    private func noteProgress(of share: LoadShare) {
        let progress = share.job.progress[id.index]
        progress.bytes.store(share.loader.bytesDone, ordering: .relaxed)
        progress.keysLoaded.store(share.loader.keysLoaded, ordering: .relaxed)
        progress.keysExpired.store(share.loader.keysExpired, ordering: .relaxed)
        guard id == Self.director, let bytes = share.loader.facts["used-mem"].flatMap({ Int($0) }) else {
            return
        }
        share.job.usedMemory.store(bytes, ordering: .relaxed)
    }

    private mutating func endLoading(
        _ share: LoadShare, checksum: UInt64?, end: Int, failure: RDBReader.Failure?
    ) {
        loading = nil
        noteProgress(of: share)
        var failure = failure
        if id == Self.director, let bad = adoptLibraries(failure == nil ? share.loader.libraries : []) {
            failure = bad
        }
        let skipped = share.loader.moduleRecordsSkipped
        if id == Self.director, failure == nil, skipped > 0 {
            node.logger.warning(
                "\(share.job.path): skipped \(skipped) module AUX record(s); modules are not supported, and new snapshots omit them"
            )
        }
        let outcome = share.job.end(of: share.loader, checksum: checksum, end: end, failure: failure)
        guard let outcome else { return }
        let job = share.job
        tell(Self.director) { $0.loaded(job, outcome) }
    }

    /// All cores are done with the file.
    private mutating func loaded(_ job: LoadJob, _ outcome: LoadJob.Outcome) {
        if job.incoming != nil { return fullSyncLoaded(job, outcome) }
        let logger = node.sink.logger(core: id.index)
        node.persistence.end(job, nowSeconds: now.rawValue / 1000)
        if let failure = outcome.failure {
            let list =
                failure.error.isFirstOfMany
                ? "; to list its contents: coronet check rdb \(absolutePath(job.path))" : ""
            logger.critical(
                "\(job.path) cannot be loaded: at offset \(failure.offset) \(failure.error.sentence)\(list)")
            for line in advice(failure.remedy, absolutePath(job.path)) { logger.critical("\(line)") }
            if let waiter = job.waiter { refuseReload(waiter) }
            // Without its data it would look empty, and its next snapshot would replace the file.
            return node.stopWithFailure()
        }
        noteLoaded(job, outcome, logger)
        guard let waiter = job.waiter else { return continueStart() }
        beginServing()
        if let step = snapshots.reloading.take() { tell(step, .release) }
        reply(to: waiter) { $0.ok() }
        startWhatCameMeanwhile()
    }

    private mutating func noteLoaded(_ job: LoadJob, _ outcome: LoadJob.Outcome, _ logger: Logger) {
        let millis = instant.nanoseconds(since: job.startedAt) / 1_000_000
        if let version = outcome.facts["redis-ver"] {
            logger.notice("Loading RDB produced by version \(version)")
        }
        logger.notice(
            "Done loading RDB, keys loaded: \(outcome.keysLoaded), keys expired: \(outcome.keysExpired).")
        logger.notice("DB loaded from disk: \(FixedText.decimals(Double(millis) / 1000, 3)) seconds")
    }

    /// What to do about a file that cannot be loaded.
    private func advice(_ remedy: RDBError.Remedy, _ path: String) -> [String] {
        switch remedy {
        case .configuration: return ["Nothing has been changed."]
        case .permission:
            return ["Nothing has been changed. Let that user read \(path) (ls -l shows who may)."]
        case .none:
            // Of a log no file may be missing.
            let folder = node.logFolder.path
            let obstacle = path.hasPrefix(folder + "/") ? folder : path
            return ["Nothing has been changed. Move \(obstacle) away to start without it."]
        case .repair:
            return [
                "Nothing has been changed. To inspect the file: coronet check rdb \(path)",
                "To keep its valid entries (the original is backed up): coronet check rdb \(path) --fix",
            ]
        }
    }

    /// Once a second while a file is loaded, on the first core.
    mutating func reportLoading() {
        guard let job = node.persistence.load.withLock({ $0 }), job.size > 0 else { return }
        let figures = LoadFigures(job, nowSeconds: now.rawValue / 1000)
        node.sink.logger(core: id.index).notice(
            "Loading \(job.path): \(FixedText.decimals(figures.percent, 2)) %, \(figures.secondsLeft) s to go"
        )
    }
}

extension LoadFigures {
    init(_ job: LoadJob, nowSeconds: Int64) {
        self.init(
            startedSeconds: job.startedSeconds, bytesTotal: job.size, bytesLoaded: job.bytesLoaded,
            nowSeconds: nowSeconds)
        usedMemory = job.usedMemory.load(ordering: .relaxed)
        (keysLoaded, keysExpired) = (job.keysLoaded, job.keysExpired)
    }
}
