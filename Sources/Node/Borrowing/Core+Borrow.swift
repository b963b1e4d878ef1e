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

    /// Posts the requests for other cores in the middle of a turn, if one of those can be borrowed: its replies then leave with this
    /// turn's sends.
    mutating func askSleepingCores() {
        guard state.outbox.isAsking(where: { state.mayBorrow($0) }) else { return }
        state.prepareMail()
        postMail()
        state.drainOlderMail()
    }

    /// Posts the mail so far, and handles it in the recipients that can be borrowed.
    mutating func postMail() {
        state.publishMail()
        for index in state.outbox.posted.indices {
            let recipient = state.outbox.posted[index]
            if recipient.isAsked, state.mayBorrow(recipient.core) {
                let time = ring.now()
                let now = clock.read(at: time) { ring.wallClockNanos() }
                if state.serveMail(of: recipient.core, at: time, now: now) { continue }
            }
            state.borrowing.toWake.append(recipient.core)
        }
    }
}
