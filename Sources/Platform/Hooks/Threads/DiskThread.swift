import Reactor
import Synchronization

/// One thread for steps on files that block and that no ring takes as a whole, such as those of a manifest: a core that took them itself
/// would leave its clients waiting for the disk. Shared; any core hands work over, and it is done in that order.
///
/// Until it has begun, and so in a simulation, work is done at once by whoever hands it over.
package final class DiskThread: Sendable {
    private let queue = Mutex<[@Sendable () -> Void]>([])
    private let hasWork = Semaphore()
    private let isRunning = Atomic<Bool>(false)

    package init() {}

    /// Starts it. Not by a core, whose processor and priority it would have. It lives as long as the process.
    package func begin(name: String = "disk") throws(PinnedThread.Failure) {
        _ = try PinnedThread(name: name) { self.run() }
        isRunning.store(true, ordering: .releasing)
    }

    /// Has something done.
    package func perform(_ work: @escaping @Sendable () -> Void) {
        guard isRunning.load(ordering: .acquiring) else { return work() }
        queue.withLock { $0.append(work) }
        hasWork.signal()
    }

    private func run() {
        while true {
            hasWork.wait()
            let work = queue.withLock { $0.removeFirst() }
            work()
        }
    }
}
