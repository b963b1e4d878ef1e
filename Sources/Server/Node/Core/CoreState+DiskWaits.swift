import Hooks
import Synchronization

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
        active.insert(.diskWaits)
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
