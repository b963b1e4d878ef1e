import Reactor
import Synchronization

/// One thread for steps on files that block and that no ring takes as a whole, such as those of a manifest: a core that took them itself
/// would leave its clients waiting for the disk. Shared; any core hands work over, and it is done in that order.
///
/// Until it has begun, and so in a simulation, work is done at once by whoever hands it over.
final class DiskThread: Sendable {
    private let queue = Mutex<[@Sendable () -> Void]>([])
    private let hasWork = Semaphore()
    private let isRunning = Atomic<Bool>(false)

    /// Starts it. Not by a core, whose processor and priority it would have. It lives as long as the process.
    func begin(name: String = "disk") throws(PinnedThread.Failure) {
        _ = try PinnedThread(name: name) { self.run() }
        isRunning.store(true, ordering: .releasing)
    }

    /// Has something done.
    func perform(_ work: @escaping @Sendable () -> Void) {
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

/// What the disk thread leaves for a core.
private final class Outcome<Value: Sendable>: Sendable {
    private let value = Mutex<Value?>(nil)

    func put(_ new: Value) { value.withLock { $0 = new } }

    func get() -> Value? { value.withLock { $0 } }
}

extension CoreState {
    /// Goes on with an outcome if it is there.
    typealias DiskWait = @Sendable (inout CoreState) -> Bool

    /// Has the disk thread do something, and goes on with what came of it in a later turn.
    mutating func onDiskThread<Value: Sendable>(
        using thread: DiskThread? = nil, _ work: @escaping @Sendable () -> Value,
        then goOn: @escaping @Sendable (inout CoreState, Value) -> Void
    ) {
        let outcome = Outcome<Value>()
        (thread ?? node.diskThread).perform { outcome.put(work()) }
        diskWaits.append { state in
            guard let value = outcome.get() else { return false }
            goOn(&state, value)
            return true
        }
    }

    /// In each turn while there are any; the core looks once a millisecond.
    mutating func endDiskWaits() {
        let waits = diskWaits
        diskWaits = []
        for wait in waits where !wait(&self) { diskWaits.append(wait) }
    }
}
