import CShims
import Glibc

// A zero-copy send has two completions: its result, and a notification once the kernel has let go of the memory. The notification
// may come after the socket is closed, so `user_data` names the region of `ZeroCopyBuffers` instead of the socket.
extension IORing {
    /// Makes the send that is about to be queued a zero-copy one, if its buffer was offered.
    @inline(never)
    mutating func takeZeroCopyOffer(_ index: UInt32, _ bytes: UnsafeRawBufferPointer) {
        guard let region = unsafe zeroCopy?.takeOffer(for: bytes) else { return }
        sockets[index].flags.insert(.zeroCopy)
        sockets[index].region = UInt16(region)
    }

    /// Queues the next `count` bytes of the socket's send.
    @inline(never)
    mutating func queueZeroCopySend(_ index: UInt32, count: Int) {
        guard let zeroCopy else { preconditionFailure("a zero-copy send needs registered buffers") }
        let region = Int(sockets[index].region)
        zeroCopy.beginSend(from: region, on: SocketID(slot: index, generation: sockets[index].generation))
        let entry = unsafe nextSubmission()
        unsafe io_uring_prep_send_zc_fixed(
            entry, sockets[index].descriptor, sockets[index].unsent, count,
            Int32(MSG_NOSIGNAL) | Int32(MSG_WAITALL),
            zeroCopy.reportsCopies ? UInt32(coronet_send_report_usage) : 0,
            UInt32(ZeroCopyBuffers.firstIndex + region))
        unsafe useRegisteredFile(index, in: entry)
        unsafe entry.pointee.user_data = zeroCopyToken(index)
    }

    /// The `user_data` of the socket's zero-copy send.
    func zeroCopyToken(_ index: UInt32) -> UInt64 {
        Self.token(.zeroCopySend, slot: UInt32(sockets[index].region), generation: sockets[index].generation)
    }

    /// Handles the result or the notification of a zero-copy send.
    @inline(never)
    mutating func zeroCopySendEnded(
        _ region: Int, _ result: Int32, _ flags: UInt32, _ events: inout EventBatch
    ) {
        guard let zeroCopy else { preconditionFailure("a zero-copy send needs registered buffers") }
        guard flags & IORING_CQE_F_NOTIF == 0 else {
            // The sign bit is IORING_NOTIF_USAGE_ZC_COPIED.
            if result < 0 { counters.zeroCopySendsCopied &+= 1 }
            return zeroCopy.settle(region, count: 1)
        }
        zeroCopy.settle(region, count: flags & IORING_CQE_F_MORE != 0 ? 1 : 2)
        let socket = zeroCopy.regions[region].socket
        if result > 0 { counters.zeroCopySends &+= 1 }
        // Nothing was sent, and an ordinary send may work: the socket is not TCP, or a memory limit is reached.
        let isRefused = [EOPNOTSUPP, ENOMEM, ENOBUFS, EINVAL, EFAULT].contains(-result)
        if isRefused { sockets[socket.slot].flags.remove(.zeroCopy) }
        sendEnded(socket.slot, socket.generation, isRefused ? -EAGAIN : result, &events)
        if !sockets[socket.slot].flags.contains(.sending) { sockets[socket.slot].flags.remove(.zeroCopy) }
    }
}
