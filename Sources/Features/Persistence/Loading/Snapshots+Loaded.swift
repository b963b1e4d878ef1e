import Commands
import Configuration
import Durability
import Hooks
import Service

// The end of a load, on the first core.
extension Snapshots {
    /// All cores have finished, and the function libraries have been replaced.
    mutating func concludeLoad(_ job: LoadJob, _ outcome: LoadJob.Outcome, at moment: Moment) {
        if outcome.failure == nil, outcome.moduleRecordsSkipped > 0 {
            logger.warning(
                "\(job.path): skipped \(outcome.moduleRecordsSkipped) module AUX record(s); modules are not supported, and new snapshots omit them"
            )
        }
        status.flushDueMillis.store(
            outcome.auxiliaryFields[FlushRecord.auxiliaryField].flatMap { Int64($0) } ?? 0, ordering: .relaxed
        )
        if job.incoming != nil { return actions.request(.fullSyncLoaded(outcome.summary)) }
        status.endLoad(nowSeconds: moment.unixSeconds)
        if let failure = outcome.failure {
            if let trial = status.trial.withLock({ $0 }) {
                return trial.snapshotFailed(failure, path: job.path)
            }
            logFailure(failure, of: job)
            if let waiter = job.waiter { refuseReload(waiter) }
            // Without its data the node would look empty, and its next snapshot would replace the file.
            return actions.request(.stopWithFailure)
        }
        logSuccess(outcome, millis: moment.instant.nanoseconds(since: job.startedAt) / 1_000_000)
        guard let waiter = job.waiter else { return actions.request(.startLoaded(outcome.summary)) }
        actions.request(.endReload)
        reply(to: waiter) { $0.ok() }
        resume(with: .startQueuedJob)
    }

    private func logSuccess(_ outcome: LoadJob.Outcome, millis: UInt64) {
        if let version = outcome.auxiliaryFields["redis-ver"] {
            logger.notice("Loading RDB produced by version \(version)")
        }
        logger.notice(
            "Done loading RDB, keys loaded: \(outcome.keysLoaded), keys expired: \(outcome.keysExpired).")
        logger.notice("DB loaded from disk: \(FixedText.decimals(Double(millis) / 1000, 3)) seconds")
    }

    private func logFailure(_ failure: RDBReader.Failure, of job: LoadJob) {
        let path = absolutePath(job.path)
        let list = failure.error.isFirstOfMany ? "; to list its contents: coronet check rdb \(path)" : ""
        logger.critical(
            "\(job.path) cannot be loaded: at offset \(failure.offset) \(failure.error.sentence)\(list)")
        for line in advice(failure.remedy, path) { logger.critical("\(line)") }
    }

    /// What to do about a file that cannot be loaded.
    private func advice(_ remedy: RDBError.Remedy, _ path: String) -> [String] {
        switch remedy {
        case .configuration: return ["Nothing has been changed."]
        case .permission:
            return ["Nothing has been changed. Let that user read \(path) (ls -l shows who may)."]
        case .none:
            // An AOF needs all of its files.
            let folder = aofFolder.path
            let obstacle = path.hasPrefix(folder + "/") ? folder : path
            return ["Nothing has been changed. Move \(obstacle) away to start without it."]
        case .repair:
            return [
                "Nothing has been changed. To inspect the file: coronet check rdb \(path)",
                "To keep its valid entries (the original is backed up): coronet check rdb \(path) --fix",
            ]
        }
    }
}
