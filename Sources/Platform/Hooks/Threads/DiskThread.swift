import Glibc
import Reactor
import Synchronization

/// One thread for steps on files that block and that no ring takes as a whole, such as those of a manifest: a core that took them itself
/// would leave its clients waiting for the disk. Shared; any core hands work over, and it is done in that order.
///
/// Until it has begun, and so in a simulation, work is done at once by whoever hands it over, unless its point is held.
package final class DiskThread: Sendable {
    private struct Work { let run: @Sendable () -> Void }

    /// All work passes it. The work itself asks whether it is to fail.
    package let point: HoldPoint
    private let queue = Mutex<[Work]>([])
    private let hasWork = Semaphore()
    private let isRunning = Atomic<Bool>(false)

    package init(_ point: HoldPoint = HoldPoint("")) { self.point = point }

    /// Starts it. Not by a core, whose processor and priority it would have. It lives as long as the process.
    package func begin(name: String = "disk") throws(PinnedThread.Failure) {
        _ = try PinnedThread(name: name) { self.run() }
        isRunning.store(true, ordering: .releasing)
    }

    /// Has something done.
    package func perform(_ work: @escaping @Sendable () -> Void) {
        point.beginOperation()
        let isRunning = isRunning.load(ordering: .acquiring)
        guard isRunning || point.holds() else { return finish(Work(run: work)) }
        queue.withLock { $0.append(Work(run: work)) }
        if isRunning { hasWork.signal() }
    }

    /// The point's setting has changed. Without a thread, the caller does the work that was held.
    package func resume() {
        guard !isRunning.load(ordering: .acquiring), point.setting != .held else { return }
        for work in queue.withLock({ exchange(&$0, with: []) }) { finish(work) }
    }

    private func run() {
        while true {
            hasWork.wait()
            while point.holds() { usleep(1000) }
            finish(queue.withLock { $0.removeFirst() })
        }
    }

    private func finish(_ work: Work) {
        work.run()
        point.endOperation()
    }
}
