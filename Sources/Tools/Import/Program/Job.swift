import Reactor

/// Work on a thread of its own.
final class Job {
    private var thread: PinnedThread?

    init(name: String, _ work: @escaping @Sendable () -> Void) throws {
        do { thread = try PinnedThread(name: name, body: work) } catch {
            throw ImportError("cannot start a thread: \(error.description)")
        }
    }

    /// Waits until it has ended.
    func join() { thread.take()?.join() }
}
