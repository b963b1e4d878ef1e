import Durability
import Reactor
import Synchronization

/// Data files that a node loads only to find out whether it can. That node changes no file and never serves. Shared: its first core
/// stores the outcome, and the thread that started it waits for that.
package final class TrialLoad: Sendable {
    package enum Outcome: Sendable {
        /// - Parameter recordsSkipped: AOF commands that answer an error and change nothing.
        case loaded(recordsSkipped: Int)
        /// No node with these settings starts with the files.
        case refused(String)
        /// The load has not come to its end, for a reason that says nothing about the files.
        case unfinished(String)
    }

    private let base: ReplayJob.File?
    private let increments: [ReplayJob.File]
    private let result = Mutex<Outcome?>(nil)

    init(snapshot path: String, size: Int) {
        (base, increments) = (ReplayJob.File(path: path, end: size), [])
    }

    /// The files of an AOF, each up to where a start would load it.
    init(_ files: [LogReport.File]) {
        (base, increments) = (AOFStart.snapshotBase(files), AOFStart.filesToReplay(files))
    }

    /// Nil while the node loads.
    package var outcome: Outcome? { result.withLock { $0 } }

    /// Takes the place of `StartPreparation` for a new node of one core that has the AOF and save points off.
    package func prepare(_ aof: SharedAOF, _ snapshots: SnapshotStatus) {
        result.withLock { $0 = nil }
        aof.start.withLock { $0 = .replay(increments, base: base, cuts: []) }
        snapshots.trial.withLock { $0 = self }
        guard let base else { return }
        let job = LoadJob(
            path: base.path, size: base.end, coreCount: 1,
            startedSeconds: SystemClock.wallNanos / 1_000_000_000,
            waiter: nil, startedAt: SystemClock.monotonic)
        snapshots.load.withLock { $0 = job }
    }

    func snapshotFailed(_ failure: RDBReader.Failure, path: String) {
        let reason = "\(path) cannot be loaded: at offset \(failure.offset) \(failure.error.sentence)"
        result.withLock { $0 = failure.error == .noRoom ? Self.withoutMemory : .refused(reason) }
    }

    func replayEnded(_ job: ReplayJob?, failure: String?) {
        let outcome = failure.map(Outcome.refused) ?? .loaded(recordsSkipped: job?.recordsSkipped ?? 0)
        result.withLock {
            $0 = job?.lacksMemory.load(ordering: .relaxed) == true ? Self.withoutMemory : outcome
        }
    }

    private static var withoutMemory: Outcome {
        .unfinished("the data does not fit into the available memory")
    }
}
