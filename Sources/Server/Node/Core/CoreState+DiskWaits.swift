import Hooks

extension CoreState {
    /// Goes on with an outcome if it is there.
    typealias DiskWait = @Sendable (inout CoreState) -> Bool

    /// Has the disk thread do something, and goes on with what came of it in a later turn.
    mutating func onDiskThread<Value: Sendable>(
        using thread: DiskThread? = nil, _ work: @escaping @Sendable () -> Value,
        then goOn: @escaping @Sendable (inout CoreState, Value) -> Void
    ) {
        let outcome = DiskOutcome<Value>()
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
