import CShims
import Glibc

/// The listening sockets of one ring, found by the index that their owner chose.
package struct Listeners {
    struct Entry {
        var descriptor: Int32 = -1
        /// 24 bits, counted up when the index is reused.
        var generation: UInt32 = 0
        var armed = false
        var wanted = false
        /// When to accept again after running out of descriptors or while it is shut; 0 if not waiting.
        var resumeAt: UInt64 = 0
    }

    /// Indices are below.
    package static var limit: Int { 176 }
    /// An array: the ring that holds it is lent to functions by copying it.
    var entries = [Entry](repeating: Entry(), count: Listeners.limit)
    /// The earliest of the `resumeAt`; 0 if there is none.
    var nextResume: UInt64 = 0
    /// Held so that there is one to spend when there are no more; see `refuseWaiting`.
    var spareDescriptor: Int32 = -1
    var refusesWaiting = true
}

// A listener is one multishot accept. It ends when the process or the machine is out of descriptors, and trying
// again at once would spin: the connection that could not be accepted is still there. So it rests, and meanwhile
// a spare descriptor is spent to take the connections that wait and close them: their clients hear "closed"
// now rather than nothing at all.
extension IORing {
    /// How long a listener rests after the last descriptor was gone, and how often one that is shut is looked at.
    static var acceptBackOffNanoseconds: UInt64 { 100_000_000 }
    /// How many waiting connections are turned away at each such rest.
    static var refusalsPerBackOff: Int { 64 }

    /// Accepts connections until `stopListening`.
    package mutating func listen(on descriptor: Int32, index: Int) {
        precondition(index >= 0 && index < Listeners.limit, "a listener's index is beyond the limit")
        precondition(!listeners.entries[index].armed, "this index listens already")
        holdSpare()
        listeners.entries[index].descriptor = descriptor
        listeners.entries[index].generation = nextGeneration(listeners.entries[index].generation)
        listeners.entries[index].wanted = true
        armAccept(index)
    }

    /// While there are no descriptors, connections wait in the listeners' queues and are not closed. For an owner that keeps
    /// some descriptors free, and so can soon tell each client why it is refused.
    package mutating func keepWaitingConnections() { listeners.refusesWaiting = false }

    /// Accepts no more from this listener.
    package mutating func stopListening(index: Int) {
        precondition(index >= 0 && index < Listeners.limit, "a listener's index is beyond the limit")
        listeners.entries[index].wanted = false
        listeners.entries[index].resumeAt = 0
        guard listeners.entries[index].armed else { return }
        let generation = listeners.entries[index].generation
        let entry = unsafe nextSubmission()
        unsafe io_uring_prep_cancel64(
            entry, Self.token(.accept, slot: UInt32(index), generation: generation), 0)
        unsafe entry.pointee.flags |= UInt8(coronet_submit_skip_success)
        unsafe entry.pointee.user_data = Self.token(
            .cancelAccept, slot: UInt32(index), generation: generation)
    }

    /// Pauses or resumes a listener; see the protocol.
    package mutating func setAccepting(_ isAccepting: Bool, index: Int, backlog: Int32) {
        let descriptor = listeners.entries[index].descriptor
        // One that has been shut must not open again. After a failure the queue keeps its length.
        if Listener.isListening(descriptor) { _ = Glibc.listen(descriptor, backlog) }
        guard isAccepting else { return stopListening(index: index) }
        listeners.entries[index].wanted = true
        // If it is still armed, the completion of its cancellation arms it again.
        if !listeners.entries[index].armed, listeners.entries[index].resumeAt == 0 { armAccept(index) }
    }

    private mutating func armAccept(_ index: Int) {
        let entry = unsafe nextSubmission()
        unsafe io_uring_prep_multishot_accept(
            entry, listeners.entries[index].descriptor, nil, nil, Int32(SOCK_CLOEXEC.rawValue))
        unsafe entry.pointee.user_data = Self.token(
            .accept, slot: UInt32(index), generation: listeners.entries[index].generation)
        listeners.entries[index].armed = true
    }

    /// A completion of an accept.
    mutating func accepted(
        _ index: Int, _ generation: UInt32, _ result: Int32, _ flags: UInt32, _ events: inout EventBatch
    ) {
        guard index < Listeners.limit, listeners.entries[index].generation == generation else {
            counters.staleCompletions &+= 1
            if result >= 0 { _ = Glibc.close(result) }
            return
        }
        if result >= 0 {
            events.append(Event(.accepted, sockets.insert(result), count: Int32(index)))
        }
        guard flags & IORING_CQE_F_MORE == 0 else { return }
        listeners.entries[index].armed = false
        guard listeners.entries[index].wanted else { return }
        switch result {
        case 0..., -ECONNABORTED, -EINTR, -EAGAIN, -EPERM, -EPROTO, -ECANCELED:
            // Ended with a connection (queue overrun), or by one that went away or that a firewall forbids:
            // the next one is another matter.
            counters.rearms &+= 1
            armAccept(index)
        case -EMFILE where hasFreeDescriptor:
            // The limit has been raised since the listener was armed, which goes by the one of then.
            counters.rearms &+= 1
            armAccept(index)
        case -EMFILE, -ENFILE, -ENOBUFS, -ENOMEM:
            if listeners.refusesWaiting { refuseWaiting(index) }
            rest(index)
            events.append(acceptFailure(index, -result))
        case -EINVAL:
            // Shut by `Listener.shut`, perhaps to be opened again.
            rest(index)
        default:
            // No socket that could listen: nothing to wait for.
            listeners.entries[index].wanted = false
            events.append(acceptFailure(index, -result))
        }
    }

    private mutating func rest(_ index: Int) {
        let resume = now().advanced(byNanoseconds: Self.acceptBackOffNanoseconds).nanoseconds
        listeners.entries[index].resumeAt = resume
        if listeners.nextResume == 0 { listeners.nextResume = resume }
    }

    private func acceptFailure(_ index: Int, _ errno: Int32) -> Event {
        Event(.acceptFailed, SocketID(slot: UInt32(index), generation: 0), count: errno)
    }

    private var hasFreeDescriptor: Bool {
        let descriptor = Self.openNothing()
        return descriptor >= 0 && Glibc.close(descriptor) == 0
    }

    /// Another core may have taken the one that was given up: then there is none until some are free again.
    private mutating func holdSpare() {
        if listeners.spareDescriptor < 0 { listeners.spareDescriptor = Self.openNothing() }
    }

    private static func openNothing() -> Int32 { unsafe open("/dev/null", O_RDONLY | O_CLOEXEC) }

    /// Takes waiting connections with the spare descriptor and closes them.
    private mutating func refuseWaiting(_ index: Int) {
        holdSpare()
        guard listeners.spareDescriptor >= 0 else { return }
        _ = Glibc.close(listeners.spareDescriptor)
        listeners.spareDescriptor = -1
        var waiting = pollfd(fd: listeners.entries[index].descriptor, events: Int16(POLLIN), revents: 0)
        for _ in 0..<Self.refusalsPerBackOff {
            // Asked first, because the listener may be a blocking one.
            guard unsafe poll(&waiting, 1, 0) == 1 else { break }
            let refused = accept(listeners.entries[index].descriptor, nil, nil)
            guard refused >= 0 else { break }
            _ = Glibc.close(refused)
            counters.connectionsRefused &+= 1
        }
        holdSpare()
    }

    /// Before each turn: listeners whose rest is over accept again; the turn ends no later than the next of them.
    @inline(__always)
    mutating func resumeListeners(orWaitUntil deadline: Instant?) -> Instant? {
        guard listeners.nextResume != 0 else { return deadline }
        return resumeListenersSlowly(orWaitUntil: deadline)
    }

    @inline(never)
    private mutating func resumeListenersSlowly(orWaitUntil deadline: Instant?) -> Instant? {
        let time = now().nanoseconds
        holdSpare()
        listeners.nextResume = 0
        for index in 0..<Listeners.limit where listeners.entries[index].resumeAt != 0 {
            if listeners.entries[index].resumeAt <= time {
                listeners.entries[index].resumeAt = 0
                counters.rearms &+= 1
                armAccept(index)
            } else if listeners.nextResume == 0 || listeners.entries[index].resumeAt < listeners.nextResume {
                listeners.nextResume = listeners.entries[index].resumeAt
            }
        }
        guard listeners.nextResume != 0 else { return deadline }
        let resume = Instant(nanoseconds: listeners.nextResume)
        guard let deadline else { return resume }
        return min(deadline, resume)
    }
}
