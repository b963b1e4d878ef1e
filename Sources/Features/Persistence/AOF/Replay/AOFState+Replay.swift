import Hooks
import Reactor

// Every core replays its own keys, for one time slice per turn of its event loop.
extension AOFState {
    package var hasReplayWork: Bool { replay?.isStarved == false && !snapshots.points.load.holds() }

    mutating func beginReplay(_ job: ReplayJob) {
        actions.request(.setReplaying(true))
        replay = Replay(job, core: core, logger: logger)
    }

    /// The batch to execute. Without one, this core reads and splits the files if it is its turn.
    /// - Returns: nil if the slice is over: the cycle counter has reached `end`, there is nothing to do, or the replay has ended.
    package mutating func nextBatch(until end: UInt64, at now: Instant) -> (Replay, ReplayBatch)? {
        guard let replay else { return nil }
        let job = replay.job
        guard !job.hasFailed else {
            endReplay(job, failure: nil, at: now)
            return nil
        }
        if let batch = replay.batch { return (replay, batch) }
        repeat {
            switch job.queues.next(for: core) {
            case .read:
                let (part, failure) = job.splitter.withLock { [core] in $0.nextPart(of: job, on: core) }
                if let failure { job.failReading(failure.text) }
                let sleepers = job.queues.endReading(part)
                wake(sleepers)
                // End the slice, because the wake-up messages are only sent at the end of the turn.
                if !sleepers.isEmpty { return nil }
            case .store(let batch):
                replay.begin(batch)
                return (replay, batch)
            case .wait:
                replay.isStarved = true
                return nil
            case .done:
                keptKeys = job.splitter.withLock { $0.kept }.filter {
                    job.owner(of: $0.name.span.raw) == core
                }
                endReplay(job, failure: nil, at: now)
                return nil
            }
        } while Cycles.now() < end
        return nil
    }

    /// A record cannot be executed.
    package mutating func replayFailed(_ failure: ReplayFailure, at now: Instant) {
        guard let job = replay?.job else { return }
        wake(job.queues.close())
        endReplay(job, failure: failure.text, at: now)
    }

    private mutating func wake(_ cores: [CoreID]) {
        for core in cores { actions.append(.send(.continueReplay, to: core)) }
    }

    private mutating func endReplay(_ job: ReplayJob, failure: String?, at now: Instant) {
        replay = nil
        let (isLast, reason) = job.end(failure: failure)
        guard isLast else { return }
        if reason == nil, job.bytes > 0 {
            let millis = now.nanoseconds(since: job.startedAt) / 1_000_000
            logger.notice(
                "append-only file: \(job.files.count) files of \(job.bytes) bytes replayed in \(millis) ms")
            if job.recordsSkipped > 0 {
                logger.error("append-only file: records that could not be executed: \(job.recordsSkipped)")
            }
        }
        actions.append(.send(.replayEnded(failure: reason), to: .first))
    }
}
