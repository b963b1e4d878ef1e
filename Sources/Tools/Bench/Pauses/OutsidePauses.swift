import Histogram
import Synchronization

/// The times of the requests that were due outside the host's pauses. Lives on one generator core, and then goes with its tally.
///
/// A pause is known only when it is over, so each time waits in a queue until the probes have got past it.
struct OutsidePauses: Sendable {
    /// Requests that were due together, and took the same time.
    struct Sample: BitwiseCopyable {
        var due: UInt64 = 0
        var nanoseconds: UInt64 = 0
        var count: UInt32 = 0
        /// The time is the generator's own delay, not a latency.
        var isOwnDelay = false
    }

    /// If more wait, the oldest counts as outside.
    static var waitingMax: Int { 1 << 16 }

    private(set) var latency = CommandTally(name: "latency").latency
    private(set) var ownDelay = CommandTally(name: "own delay").latency
    private var waiting = BoundedQueue(capacity: waitingMax, filler: Sample())

    mutating func note(_ sample: Sample) {
        if waiting.room == 0, let oldest = waiting.popFirst() { keep(oldest) }
        waiting.append(sample)
    }

    /// Counts or drops the samples that the log can decide.
    mutating func settle(by log: borrowing PauseLog) {
        guard !waiting.isEmpty else { return }
        let decided = log.decidedUntil
        log.windows.withLock { windows in
            while let sample = waiting.oldest, sample.due < decided {
                _ = waiting.popFirst()
                if !windows.leavesOut(due: sample.due) { keep(sample) }
            }
        }
    }

    mutating func add(_ other: OutsidePauses) {
        precondition(waiting.isEmpty && other.waiting.isEmpty, "cores are added up when all is decided")
        latency.add(other.latency)
        ownDelay.add(other.ownDelay)
    }

    private mutating func keep(_ sample: Sample) {
        let nanoseconds = min(sample.nanoseconds, CommandTally.nanosecondsMax)
        if sample.isOwnDelay {
            ownDelay.record(nanoseconds, count: UInt64(sample.count))
        } else {
            latency.record(nanoseconds, count: UInt64(sample.count))
        }
    }
}
