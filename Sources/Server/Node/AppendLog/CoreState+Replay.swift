import Hooks
import Reactor

extension CoreState {
    /// Replays a log from now on, a slice a turn.
    mutating func beginReplay(_ job: LogReplayJob) {
        shard.isReplaying = true
        replay.place = LogReplay(job)
        replay.isBusy = true
    }

    /// What a turn spends on it before it looks at its clients.
    private static var replaySliceMicros: Int64 { 2000 }

    /// A slice of the replay.
    mutating func continueReplay() {
        guard let place = replay.place else { return }
        let job = place.job
        guard !job.hasFailed else { return endReplay(job, failure: nil) }
        let end = Cycles.now() &+ Cycles.ticks(micros: Self.replaySliceMicros)
        repeat {
            if let batch = place.batch {
                do throws(LogReplay.Failure) { try place.execute(batch, on: &self, until: end) } catch {
                    wakeForReplay(job.queues.close())
                    return endReplay(job, failure: error.text)
                }
                continue
            }
            switch job.queues.next(for: id) {
            case .read:
                let (part, failure) = job.splitter.withLock { $0.nextPart(of: job, on: self) }
                if let failure { job.failReading(failure.text) }
                let sleepers = job.queues.endReading(part)
                // Messages leave at the end of the turn.
                guard sleepers.isEmpty else { return wakeForReplay(sleepers) }
            case .store(let batch): place.begin(batch)
            case .wait: return replay.isBusy = false
            case .done:
                replay.kept = job.splitter.withLock { $0.kept }
                return endReplay(job, failure: nil)
            }
        } while Cycles.now() < end && !place.isAwaiting
    }

    private mutating func wakeForReplay(_ cores: [CoreID]) {
        for core in cores { tell(core) { $0.replay.isBusy = $0.replay.place != nil } }
    }

    private mutating func endReplay(_ job: LogReplayJob, failure: String?) {
        (replay.place, replay.isBusy) = (nil, false)
        let (isLast, reason) = job.end(failure: failure)
        guard isLast else { return }
        if reason == nil, job.bytes > 0 { report(job) }
        job.finish(&self, reason)
    }

    private func report(_ job: LogReplayJob) {
        let logger = node.sink.logger(core: id.index)
        let millis = instant.nanoseconds(since: job.startedAt) / 1_000_000
        logger.notice(
            "append-only file: \(job.files.count) files of \(job.bytes) bytes replayed in \(millis) ms")
        if job.recordsPassedOver > 0 {
            logger.error(
                "append-only file: records that could not be executed: \(job.recordsPassedOver)")
        }
    }
}

extension CoreState {
    /// Keys whose removal was left out stand in the log again, behind it: so the next start finds them, and so does redis-server,
    /// which leaves nothing out.
    mutating func logKept() {
        for key in replay.kept where owner(of: key.name.span.raw) == id {
            effects.restate(
                key.name.span.raw, shard.hash(key.name.span.raw), in: key.database, at: now, on: &shard)
        }
        replay.kept = []
    }
}

/// Where a core keeps its place.
struct ReplayState: ~Copyable {
    var place: LogReplay?
    /// There is something to replay now; otherwise the core that queues a batch says so.
    var isBusy = false
    /// What is there because the half of a RENAME was lost, until the log says so.
    var kept: Set<LogSplitter.KeptKey> = []
}
