import Synchronization

/// What the disk thread leaves for a core.
final class DiskOutcome<Value: Sendable>: Sendable {
    private let value = Mutex<Value?>(nil)

    init() {}

    func put(_ new: Value) { value.withLock { $0 = new } }

    func get() -> Value? { value.withLock { $0 } }
}
