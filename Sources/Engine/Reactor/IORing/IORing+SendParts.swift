import CShims
import Glibc

/// A send of several pieces of memory, and the message that the kernel reads until its completion. Lives in one ring.
@safe final class GatheredSend {
    /// Pieces in one system call. What is left follows as after a short send.
    private static var vectorsMax: Int { 512 }

    private let parts: [UnsafeRawBufferPointer]
    let byteCount: Int
    private let message = UnsafeMutablePointer<msghdr>.allocate(capacity: 1)
    private let vectors: UnsafeMutablePointer<iovec>
    /// The first part that is not sent whole, and the bytes of those before it.
    private var first = 0
    private var firstOffset = 0
    var isZeroCopy: Bool
    /// Zero-copy submissions whose bytes the kernel still holds.
    var notificationsOwed = 0
    /// The result that ends the send, while it waits for those.
    var lastResult: Int32?

    init(_ parts: [UnsafeRawBufferPointer], zeroCopyBytesMin: Int) {
        unsafe self.parts = parts
        unsafe vectors = .allocate(capacity: min(parts.count, Self.vectorsMax))
        byteCount = unsafe parts.reduce(0) { $0 + $1.count }
        isZeroCopy = byteCount >= zeroCopyBytesMin
    }

    deinit {
        unsafe message.deallocate()
        unsafe vectors.deallocate()
    }

    /// A message with the next bytes, at most `count`, when the last `unsentCount` are still to be sent.
    func message(unsentCount: Int, atMost count: Int) -> UnsafeMutablePointer<msghdr> {
        let sent = byteCount - unsentCount
        while unsafe firstOffset + parts[first].count <= sent {
            firstOffset += unsafe parts[first].count
            first += 1
        }
        var (skipped, left, used) = (sent - firstOffset, count, 0)
        while left > 0, used < Self.vectorsMax {
            let part = unsafe parts[first + used]
            let length = min(part.count - skipped, left)
            let start = unsafe UnsafeMutableRawPointer(mutating: part.baseAddress)?.advanced(by: skipped)
            unsafe (vectors + used).initialize(to: iovec(iov_base: start, iov_len: length))
            (skipped, left, used) = (0, left - length, used + 1)
        }
        unsafe message.initialize(to: msghdr())
        unsafe message.pointee.msg_iov = vectors
        unsafe message.pointee.msg_iovlen = used
        return unsafe message
    }
}

extension IORing {
    /// Sends all of `parts`; short sends are continued inside.
    package mutating func send(_ socket: SocketID, parts: [UnsafeRawBufferPointer]) {
        requireOpen(socket)
        if sockets[socket.slot].flags.contains(.secure) { return unsafe sendSecurely(socket, parts: parts) }
        let send = unsafe GatheredSend(parts, zeroCopyBytesMin: zeroCopyBytesMin)
        precondition(!sockets[socket.slot].flags.contains(.sending), "one send in flight per socket")
        precondition(send.byteCount > 0, "a send of nothing would look like a failure")
        gatheredSends[socket.slot] = send
        unsafe sockets[socket.slot].unsent = nil
        sockets[socket.slot].unsentCount = send.byteCount
        sockets[socket.slot].flags.formUnion([.sending, .gathered])
        registerIfBusy(socket.slot)
        queueGatheredSend(socket.slot, count: min(send.byteCount, sendPieceBytes))
    }

    /// Queues the next `count` bytes of the socket's send.
    @inline(never)
    mutating func queueGatheredSend(_ index: UInt32, count: Int) {
        let send = gatheredSend(on: index)
        if send.isZeroCopy, sockets[index].unsentCount > Self.copiedEndBytes {
            return queueZeroCopySend(send, on: index, count: count)
        }
        let entry = unsafe nextSubmission()
        unsafe io_uring_prep_sendmsg(
            entry, sockets[index].descriptor,
            send.message(unsentCount: sockets[index].unsentCount, atMost: count),
            UInt32(MSG_NOSIGNAL) | UInt32(MSG_WAITALL))
        unsafe useRegisteredFile(index, in: entry)
        unsafe entry.pointee.user_data = Self.token(.send, slot: index, generation: sockets[index].generation)
    }

    func gatheredSend(on index: UInt32) -> GatheredSend {
        guard let send = gatheredSends[index] else {
            preconditionFailure("a gathered send has lost its parts")
        }
        return send
    }

    /// A result of a gathered send.
    @inline(never)
    mutating func gatheredSendEnded(_ index: UInt32, _ result: Int32, _ events: inout EventBatch) {
        let send = gatheredSend(on: index)
        if send.notificationsOwed > 0 {
            let isBroken =
                sockets[index].flags.contains(.closing)
                || result <= 0 && result != -EINTR && result != -EAGAIN
            if isBroken { dropUnacknowledgedBytes(of: send, on: index) }
            if isBroken || Int(result) == sockets[index].unsentCount { return send.lastResult = result }
        }
        advanceSend(index, result, &events)
        guard !sockets[index].flags.contains(.sending) else { return }
        sockets[index].flags.remove(.gathered)
        gatheredSends[index] = nil
    }
}
