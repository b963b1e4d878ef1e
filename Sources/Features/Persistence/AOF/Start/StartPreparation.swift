import Configuration
import Glibc
import Hooks
import Logging
import Reactor
import Synchronization

/// Decides what a node starts from, on a thread of its own: checking a long AOF takes seconds, and meanwhile the cores run and tell
/// clients that the node is loading. Shared: that thread writes the decision; the main thread and the cores read it.
///
///     main thread   begin ── isRefused(withinMillis:) ──▶ cores start ──▶ serves
///     preparation   AOFStart.prepare ─────── decided ───────▶ `isPreparing` ends; wakes the cores
///     cores                                    (loading) ──▶ beginStart
package final class StartPreparation: Sendable {
    private let settings: Settings
    private let aof: SharedAOF
    private let snapshots: SnapshotStatus
    private let coreCount: Int
    private let logger: Logger
    private let hasRefused = Atomic<Bool>(false)
    private let decided = Semaphore()

    package init(
        _ settings: Settings, aof: SharedAOF, snapshots: SnapshotStatus, coreCount: Int, logger: Logger
    ) {
        self.settings = settings
        self.aof = aof
        self.snapshots = snapshots
        self.coreCount = coreCount
        self.logger = logger
    }

    /// Starts the thread, which calls the closures. The thread exits after the decision, or a minute later if an unfinished
    /// snapshot's temporary file must be removed. It is never joined, so it does not delay the process's exit.
    /// - Parameter stopNode: called if the node must not start; the reason has been logged.
    package func begin(
        waking gate: StartGate, isStopping: @escaping @Sendable () -> Bool,
        stopNode: @escaping @Sendable () -> Void
    ) throws(PinnedThread.Failure) {
        aof.isPreparing.store(true, ordering: .releasing)
        _ = try PinnedThread(name: "start") { self.run(gate, isStopping, stopNode) }
    }

    /// Waits up to `millis` for the decision, and returns whether the start was refused. A later refusal stops the node by `stopNode`.
    package func isRefused(withinMillis millis: Int) -> Bool {
        decided.wait(millisMax: millis)
        return hasRefused.load(ordering: .acquiring)
    }

    private func run(_ gate: StartGate, _ isStopping: () -> Bool, _ stopNode: () -> Void) {
        let isReady = (!settings.log.isOn || claimFolder(isStopping)) && decide()
        let (folder, disk, snapshot) = (workingFolder(), aof.folder.disk, settings.snapshotFile)
        var secondsLeft =
            isReady
            ? SnapshotRemains.remove(from: folder, mayOwn: true, besides: snapshot, disk, logger) : nil
        if isReady {
            aof.isPreparing.store(false, ordering: .releasing)
        } else {
            hasRefused.store(true, ordering: .releasing)
            stopNode()
        }
        decided.signal()
        gate.wakeAll()
        // The temporary file of a process that was just killed may be as large as the data. It is removed after a minute without
        // writes, since another system may share this folder. Nothing waits for this thread, so it sleeps.
        while let seconds = secondsLeft {
            sleep(UInt32(seconds))
            secondsLeft = SnapshotRemains.remove(from: folder, mayOwn: false, besides: snapshot, disk, logger)
        }
    }

    private func decide() -> Bool {
        guard aof.prepareStart(settings, logger) else { return false }
        if settings.log.isOn { aof.settleCommitMethod(configured: settings.log.commitMethod, logger) }
        do throws(DiskError) {
            let job = try aof.start.withLock { $0 }.loadJob(settings, aof.folder.disk, coreCount: coreCount)
            snapshots.load.withLock { $0 = job }
            return true
        } catch {
            logger.critical("\(settings.snapshotFile) cannot be accessed: \(error)")
            return false
        }
    }

    /// Locks the AOF's directory before anything in it is read. Retries for 5 s, because a killed process may take a moment to
    /// release it.
    private func claimFolder(_ isStopping: () -> Bool) -> Bool {
        let folder = aof.folder
        for attempt in 0..<50 where !isStopping() {
            do throws(DiskError) {
                try folder.claim()
                return true
            } catch {
                if attempt == 0 {
                    logger.notice(
                        "append-only file: another process has \(folder.path): waiting for it to end")
                }
                usleep(100_000)
            }
        }
        logger.critical("append-only file: \(folder.reason(for: DiskError(errno: EBUSY)))")
        return false
    }
}

extension SharedAOF {
    /// Checks the AOF's files and decides what the cores do with them. False if the node must not start; the reason has been logged.
    package func prepareStart(_ settings: Settings, _ logger: Logger) -> Bool {
        guard let decided = AOFStart.prepare(settings, folder, folder.disk, logger) else { return false }
        start.withLock { $0 = decided }
        return true
    }
}
