import BasicContainers
import CShims
import Glibc

// A send that is not awaited is silent: it either ends at once, inside the enter that submits it, or fails there with a
// completion (MSG_DONTWAIT; with MSG_WAITALL a send cut short fails too). No completion after an enter that took
// all submissions therefore means sent. It saves the turns that held nothing but the ends of the node's own sends: with 50
// clients, 0.64 turns and system calls an operation instead of 0.89 at pipeline 1, 0.036 instead of 0.052 at 16.
extension IORing {
    /// Sends all of `bytes`; short sends are continued inside.
    package mutating func send(_ socket: SocketID, _ bytes: UnsafeRawBufferPointer, isAwaited: Bool) {
        requireOpen(socket)
        if sockets[socket.slot].flags.contains(.secure) {
            return unsafe sendSecurely(socket, bytes, isAwaited: isAwaited)
        }
        unsafe sendRaw(socket, bytes, isAwaited: isAwaited)
    }

    @inline(__always)
    mutating func sendRaw(_ socket: SocketID, _ bytes: UnsafeRawBufferPointer, isAwaited: Bool) {
        precondition(!sockets[socket.slot].flags.contains(.sending), "one send in flight per socket")
        precondition(unsafe !bytes.isEmpty, "a send of nothing would look like a failure")
        unsafe sockets[socket.slot].unsent = bytes.baseAddress
        sockets[socket.slot].unsentCount = bytes.count
        sockets[socket.slot].flags.insert(.sending)
        registerIfBusy(socket.slot)
        if isAwaited || bytes.count > Self.silentBytesMax || !features.silentSends {
            queueSend(socket.slot)
        } else {
            queueSilentSend(socket.slot)
        }
    }

    /// More than this is worth a completion, and may well find the socket's buffer full.
    private static var silentBytesMax: Int { 64 << 10 }

    private mutating func queueSilentSend(_ slot: UInt32) {
        let entry = unsafe nextSubmission()
        unsafe io_uring_prep_send(
            entry, sockets[slot].descriptor, sockets[slot].unsent, sockets[slot].unsentCount,
            Int32(MSG_NOSIGNAL) | Int32(MSG_WAITALL) | Int32(MSG_DONTWAIT))
        unsafe useRegisteredFile(slot, in: entry)
        unsafe entry.pointee.flags |= UInt8(coronet_submit_skip_success)
        unsafe entry.pointee.user_data = Self.token(.send, slot: slot, generation: sockets[slot].generation)
        sockets[slot].flags.insert(.silent)
        silentSends.append(slot)
    }

    private mutating func queueSend(_ slot: UInt32) {
        let count = min(sockets[slot].unsentCount, sendPieceBytes)
        if sockets[slot].flags.contains(.gathered) { return queueGatheredSend(slot, count: count) }
        let entry = unsafe nextSubmission()
        // NOSIGNAL: a peer that has gone is an error value, not SIGPIPE. WAITALL: the kernel itself continues a
        // send that found the socket buffer full, so that a short one is rare; but not never.
        unsafe io_uring_prep_send(
            entry, sockets[slot].descriptor, sockets[slot].unsent, count,
            Int32(MSG_NOSIGNAL) | Int32(MSG_WAITALL))
        unsafe useRegisteredFile(slot, in: entry)
        unsafe entry.pointee.user_data = Self.token(.send, slot: slot, generation: sockets[slot].generation)
    }

    /// Once every silent send has been submitted and every completion read, those of which nothing was heard are sent.
    /// What cannot be settled in this turn keeps the next from waiting.
    mutating func settleSilentSends(_ isAllKnown: Bool, _ events: inout EventBatch) {
        var settled = 0
        while isAllKnown, !events.isFull, settled < silentSends.count {
            settle(silentSends[settled], &events)
            settled += 1
        }
        if settled == silentSends.count {
            silentSends.removeAll(keepingCapacity: true)
        } else {
            silentSends.removeSubrange(0..<settled)
        }
        hasUnsettledSends = !silentSends.isEmpty
    }

    @inline(__always)
    private mutating func settle(_ slot: UInt32, _ events: inout EventBatch) {
        guard sockets[slot].flags.contains(.silent) else { return }
        sockets[slot].flags.subtract([.silent, .sending])
        if sockets[slot].flags.contains(.closing) {
            closeIfIdle(slot)
        } else {
            events.append(Event(.sent, SocketID(slot: slot, generation: sockets[slot].generation)))
        }
    }

    /// A completion of a send.
    @inline(__always)
    mutating func sendEnded(_ slot: UInt32, _ generation: UInt32, _ result: Int32, _ events: inout EventBatch)
    {
        guard sockets.holds(slot: slot, generation: generation) else {
            counters.staleCompletions &+= 1
            return
        }
        if sockets[slot].flags.contains(.gathered) { return gatheredSendEnded(slot, result, &events) }
        advanceSend(slot, result, &events)
    }

    /// Ends the socket's send with this result, or queues what is left of it.
    @inline(__always)
    mutating func advanceSend(_ slot: UInt32, _ result: Int32, _ events: inout EventBatch) {
        sockets[slot].flags.remove(.silent)
        if sockets[slot].flags.contains(.closing) {
            sockets[slot].flags.remove(.sending)
            closeIfIdle(slot)
            return
        }
        let socket = SocketID(slot: slot, generation: sockets[slot].generation)
        if result > 0 && Int(result) == sockets[slot].unsentCount {
            sockets[slot].flags.remove(.sending)
            events.append(Event(.sent, socket))
        } else if result > 0 {
            counters.shortSends &+= 1
            unsafe sockets[slot].unsent = sockets[slot].unsent.map { unsafe $0 + Int(result) }
            sockets[slot].unsentCount -= Int(result)
            queueSend(slot)
            events.append(Event(.sentPart, socket, count: result))
        } else if result == -EINTR || result == -EAGAIN {
            queueSend(slot)
        } else {
            // 0 is no progress on a non-empty send: as good as a broken pipe.
            sockets[slot].flags.remove(.sending)
            events.append(Event(.sendFailed, socket, count: result == 0 ? EPIPE : -result))
        }
    }
}
