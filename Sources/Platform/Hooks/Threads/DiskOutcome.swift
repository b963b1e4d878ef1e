import Synchronization

/// What the disk thread leaves for a core.
package final class DiskOutcome<Value: Sendable>: Sendable {
    private let value = Mutex<Value?>(nil)

    package init() {}

    package func put(_ new: Value) { value.withLock { $0 = new } }

    package func get() -> Value? { value.withLock { $0 } }
}
