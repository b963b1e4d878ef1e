import Hooks
import Logging
import Service
import Reactor

// The log lines about the progress and the result of a job or a load.

/// A successful job in one line: `dump.rdb: 1000000 keys, 1093.2 MB in 4.210 s (259.7 MB/s), 5.1 MB of extra memory`.
struct SnapshotSummary: CustomStringConvertible {
    let path: String
    let keys: Int
    let bytes: Int
    let bytesHeld: Int
    let nanoseconds: UInt64

    init(_ job: SnapshotJob, until now: Instant) {
        path = job.path
        keys = job.keys
        bytes = job.offset.load(ordering: .relaxed)
        bytesHeld = job.bytesHeld.load(ordering: .relaxed)
        nanoseconds = now.nanoseconds(since: job.startedAt)
    }

    var description: String {
        let seconds = Double(max(1, nanoseconds)) / 1e9
        let megabytes = Double(bytes) / 1e6
        return
            "\(path): \(keys) keys, \(FixedText.decimals(megabytes, 1)) MB in \(FixedText.decimals(seconds, 3)) s "
            + "(\(FixedText.decimals(megabytes / seconds, 1)) MB/s), "
            + "\(FixedText.decimals(Double(bytesHeld) / 1e6, 1)) MB of extra memory"
    }
}

extension Snapshots {
    /// Logs the progress of a job that takes long. Call it once a second on the first core.
    package mutating func logSaveProgress(at instant: Instant) {
        guard let job = coordinator.job else { return }
        let seconds = job.ageSeconds(at: instant)
        guard seconds >= coordinator.nextProgressSeconds else { return }
        coordinator.nextProgressSeconds = seconds + SnapshotCoordinator.progressIntervalSeconds
        let done = status.keysDone.load(ordering: .relaxed)
        let total = status.keysTotal.load(ordering: .relaxed)
        guard total > 0 else { return }
        let left = done == 0 ? 0 : seconds * Int64(max(0, total - done)) / Int64(done)
        let percent = FixedText.decimals(Double(min(done, total)) / Double(total) * 100, 1)
        let megabytes = FixedText.decimals(Double(job.offset.load(ordering: .relaxed)) / 1e6, 1)
        logger.notice("Saving \(job.path): \(percent) % of \(total) keys, \(megabytes) MB, \(left) s to go")
    }

    /// Logs the progress of the load under way. Call it once a second on the first core.
    package func logLoadProgress(at moment: Moment) {
        guard let job = status.load.withLock({ $0 }), job.size > 0 else { return }
        let progress = LoadFigures(job, nowSeconds: moment.unixSeconds)
        logger.notice(
            "Loading \(job.path): \(FixedText.decimals(progress.percent, 2)) %, \(progress.secondsLeft) s to go"
        )
    }
}
