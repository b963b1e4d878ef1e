import CShims
import Glibc

// close(2) cancels nothing that the ring holds: the ring keeps the file alive. So a close has three steps, and
// the slot keeps its user until the last:
//
//     close() -> cancel the receive and the send (or the connect), if armed -> their last completions -> CLOSE -> .closed
//
// A peer that has hung up with nothing in flight needs the last step only.
extension IORing {
    /// Takes over a connected socket.
    package mutating func adopt(_ descriptor: Int32) -> SocketID {
        precondition(descriptor >= 0, "a socket has a descriptor")
        return sockets.insert(descriptor)
    }

    /// Gives up a socket without closing it; see the protocol.
    package mutating func release(_ socket: SocketID) -> Int32? {
        guard disarm(socket), !sockets[socket.slot].flags.contains(.sending) else { return nil }
        if sockets[socket.slot].flags.contains(.registered) {
            guard setFile(socket.slot, to: -1) else { return nil }
            counters.registeredSockets -= 1
        }
        defer { sockets.remove(slot: socket.slot) }
        return sockets[socket.slot].descriptor
    }

    /// Closes the sending side; see the protocol.
    package mutating func endSending(_ socket: SocketID) {
        requireOpen(socket)
        sendLastAlert(on: socket)
        // It fails only on a broken connection, which the receive reports.
        _ = Glibc.shutdown(sockets[socket.slot].descriptor, Int32(SHUT_WR))
    }

    /// Cancels what is in flight and closes.
    package mutating func close(_ socket: SocketID) {
        requireOpen(socket)
        if sockets[socket.slot].flags.contains(.secure) { return closeSecurely(socket) }
        closeRaw(socket)
    }

    mutating func closeRaw(_ socket: SocketID) {
        let slot = socket.slot
        if sockets[slot].flags.contains(.starved) { sockets.removeStarved(slot: slot) }
        sockets[slot].flags.remove(.receiveWanted)
        sockets[slot].flags.insert(.closing)
        cancelReceive(slot)
        // A silent send ends by itself within the next enter.
        if sockets[slot].flags.intersection([.sending, .silent]) == .sending { cancelSend(slot) }
        if sockets[slot].flags.contains(.connecting) { queueCancel(.cancelConnect, of: .connect, slot) }
        closeIfIdle(slot)
    }

    /// Closes a closing socket when the kernel holds nothing of it any more.
    mutating func closeIfIdle(_ slot: UInt32) {
        guard sockets[slot].flags.isDisjoint(with: [.receiveArmed, .sending, .connecting, .closeQueued])
        else {
            return
        }
        sockets[slot].flags.insert(.closeQueued)
        if sockets[slot].flags.contains(.registered) { unregisterFile(slot) }
        let entry = unsafe nextSubmission()
        unsafe io_uring_prep_close(entry, sockets[slot].descriptor)
        unsafe entry.pointee.user_data = Self.token(.close, slot: slot, generation: sockets[slot].generation)
    }

    mutating func closeEnded(
        _ slot: UInt32, _ generation: UInt32, _ result: Int32, _ events: inout EventBatch
    ) {
        guard sockets.holds(slot: slot, generation: generation) else {
            counters.staleCompletions &+= 1
            return
        }
        // Linux releases the descriptor whatever close reports, except when the operation never ran.
        if result == -ECANCELED { _ = Glibc.close(sockets[slot].descriptor) }
        sockets.remove(slot: slot)
        events.append(Event(.closed, SocketID(slot: slot, generation: generation)))
    }

    private mutating func cancelSend(_ slot: UInt32) {
        if let send = gatheredSends[slot], send.lastResult != nil {
            return dropUnacknowledgedBytes(of: send, on: slot)
        }
        queueCancel(.cancelSend, of: sockets[slot].flags.contains(.zeroCopy) ? .zeroCopySend : .send, slot)
    }

    /// Queues the cancellation of a socket's receive or send.
    ///
    /// By the operation's own name: by descriptor the kernel would walk all that the ring has in flight.
    mutating func queueCancel(_ cancellation: Operation, of operation: Operation, _ slot: UInt32) {
        let generation = sockets[slot].generation
        let target = Self.token(operation, slot: slot, generation: generation)
        let entry = unsafe nextSubmission()
        unsafe io_uring_prep_cancel64(entry, target, 0)
        unsafe entry.pointee.flags |= UInt8(coronet_submit_skip_success)
        unsafe entry.pointee.user_data = Self.token(cancellation, slot: slot, generation: generation)
    }

    /// A cancellation found nothing, or found its operation running.
    ///
    /// Mostly the operation has just ended and its completion says so. But a multishot that the kernel is running at
    /// this very moment cannot be found either, and goes on: then it must be asked again, or close waits for ever.
    mutating func cancelFailed(_ slot: UInt32, _ generation: UInt32) {
        guard sockets.holds(slot: slot, generation: generation) else { return }
        let flags = sockets[slot].flags
        if flags.isSuperset(of: [.receiveArmed, .receiveCancelling]) {
            sockets[slot].flags.remove(.receiveCancelling)
            if flags.contains(.closing) || !flags.contains(.receiveWanted) { cancelReceive(slot) }
        }
        if flags.isSuperset(of: [.sending, .closing]) { cancelSend(slot) }
        if flags.isSuperset(of: [.connecting, .closing]) { queueCancel(.cancelConnect, of: .connect, slot) }
    }

    @inline(__always)
    func requireOpen(_ socket: SocketID) {
        precondition(sockets.holds(slot: socket.slot, generation: socket.generation), "the socket is closed")
        precondition(!sockets[socket.slot].flags.contains(.closing), "the socket is being closed")
    }
}

extension SocketTable {
    /// Closes the descriptors that are left when a ring goes.
    borrowing func closeAll() {
        for slot in 0..<count where self[slot].flags.contains(.open) {
            _ = Glibc.close(self[slot].descriptor)
            // The address of a connect that nobody will see end.
            if self[slot].flags.contains(.connecting) { unsafe self[slot].unsent?.deallocate() }
        }
    }
}
