import Reactor

extension Core where Ring: ~Copyable {
    /// Waits in the ring, and lets other cores borrow this one meanwhile.
    @inline(__always)
    mutating func sleep() {
        let deadline = state.deadlineOfSleep()
        guard state.prepareOffer(until: deadline) else { return ring.turn(until: deadline, into: &events) }
        let lock = state.borrowing.locks[state.id.index]
        lock.offer(&state) { ring.turn(until: deadline, into: &events) }
    }
}
