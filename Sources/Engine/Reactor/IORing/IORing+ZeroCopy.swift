import CShims
import Glibc

// A zero-copy submission has two completions: its result, and a notification once the peer has acknowledged the bytes and the kernel
// has let go of them. The send ends only after its last notification, so its owner sees an ordinary send.
extension IORing {
    /// The end of a send is copied, in packets of its own. Two full ones make the peer acknowledge all that came before at once,
    /// also with jumbo frames; otherwise the last notification could wait for a delayed acknowledgement.
    static var copiedEndBytes: Int { 20 << 10 }

    /// Queues at most `count` bytes of the socket's send, of which more than the copied end is left.
    mutating func queueZeroCopySend(_ send: GatheredSend, on index: UInt32, count: Int) {
        let (unsent, entry) = (sockets[index].unsentCount, unsafe nextSubmission())
        // EOR: no later bytes join its last packet, so its notification does not wait for theirs.
        unsafe io_uring_prep_sendmsg_zc(
            entry, sockets[index].descriptor,
            send.message(unsentCount: unsent, atMost: min(count, unsent - Self.copiedEndBytes)),
            UInt32(MSG_NOSIGNAL) | UInt32(MSG_WAITALL) | UInt32(MSG_EOR))
        if features.reportsCopies { unsafe entry.pointee.ioprio = UInt16(coronet_send_report_usage) }
        unsafe useRegisteredFile(index, in: entry)
        unsafe entry.pointee.user_data = Self.token(
            .zeroCopySend, slot: index, generation: sockets[index].generation)
        sockets[index].flags.insert(.zeroCopy)
    }

    /// Handles the result or the notification of a zero-copy submission.
    @inline(never)
    mutating func zeroCopySendEnded(
        _ index: UInt32, _ result: Int32, _ flags: UInt32, _ events: inout EventBatch
    ) {
        let send = gatheredSend(on: index)
        guard flags & IORING_CQE_F_NOTIF == 0 else {
            // The sign bit is IORING_NOTIF_USAGE_ZC_COPIED.
            if result < 0 { counters.zeroCopySendsCopied &+= 1 }
            send.notificationsOwed -= 1
            if send.notificationsOwed == 0, let last = send.lastResult.take() {
                gatheredSendEnded(index, last, &events)
            } else if !sockets[index].flags.contains(.closing) {
                // It shows that the peer reads.
                events.append(
                    Event(.sentPart, SocketID(slot: index, generation: sockets[index].generation), count: 0))
            }
            return
        }
        sockets[index].flags.remove(.zeroCopy)
        if flags & IORING_CQE_F_MORE != 0 { send.notificationsOwed += 1 }
        if result > 0 { counters.zeroCopySends &+= 1 }
        // Nothing was sent, and a copy may work: the socket is not TCP, or a limit on memory is reached.
        let isRefused = [EOPNOTSUPP, ENOMEM, ENOBUFS].contains(-result)
        if isRefused { send.isZeroCopy = false }
        gatheredSendEnded(index, isRefused ? -EAGAIN : result, &events)
    }

    /// Resets the connection if the kernel still holds memory of its send, which a close alone would keep for as long as the
    /// peer likes. That drops the unacknowledged bytes, and their notifications follow.
    func dropUnacknowledgedBytes(of send: GatheredSend, on index: UInt32) {
        guard send.notificationsOwed > 0 else { return }
        var nowhere = sockaddr()
        nowhere.sa_family = sa_family_t(AF_UNSPEC)
        // Cannot fail on a TCP socket, and no other has sent without a copy.
        _ = unsafe Glibc.connect(sockets[index].descriptor, &nowhere, socklen_t(MemoryLayout<sockaddr>.size))
    }
}
