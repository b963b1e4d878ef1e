import CShims
import Glibc

// Socket operations with io_uring's results: accepts and most receives are multishot, and a send continues until all is sent.
// Every `unsafe` here passes memory that the submission or the buffer ring lends, with its length.
extension EpollExecutor {
    enum Status {
        /// The operation has ended.
        case done
        /// It continues when its descriptor is ready.
        case blocked
    }

    /// Limits per descriptor and turn, so that one busy socket does not delay the others.
    private static var receivesMax: Int { 8 }
    private static var acceptsMax: Int { 64 }

    func receive(_ submission: Submission) -> Status {
        if let memory = unsafe submission.memory {
            let count = unsafe recv(submission.descriptor, memory, submission.length, Int32(MSG_DONTWAIT))
            return finish(submission, completionResult(count))
        }
        let more = submission.isMultishot ? IORING_CQE_F_MORE : 0
        for _ in 0..<Self.receivesMax {
            guard let buffer = queues.nextBuffer else { return finish(submission, -ENOBUFS) }
            let memory = unsafe UnsafeMutableRawPointer(bitPattern: UInt(buffer.addr))
            let count = completionResult(
                unsafe recv(submission.descriptor, memory, Int(buffer.len), Int32(MSG_DONTWAIT)))
            if count == -EAGAIN { break }
            guard count > 0 else { return finish(submission, count) }
            queues.consumeBuffer()
            let chosen = UInt32(buffer.bid) << UInt32(IORING_CQE_BUFFER_SHIFT)
            queues.post(submission.token, count, flags: chosen | IORING_CQE_F_BUFFER | more)
            guard submission.isMultishot else { return .done }
            if count < buffer.len { break }
        }
        return .blocked
    }

    func startSend(_ submission: Submission) {
        var submission = submission
        guard send(&submission) == .blocked else { return }
        guard submission.callFlags & Int32(MSG_DONTWAIT) != 0 else { return watch(submission) }
        queues.post(submission.token, submission.sentBytes > 0 ? Int32(submission.sentBytes) : -EAGAIN)
    }

    /// Ends with the first progress: the ring continues a short send.
    private func sendMessage(_ submission: Submission) -> Status {
        let message = unsafe submission.memory?.assumingMemoryBound(to: msghdr.self)
        let count = completionResult(
            unsafe sendmsg(submission.descriptor, message, Int32(MSG_NOSIGNAL) | Int32(MSG_DONTWAIT)))
        return count == -EAGAIN || count == -EINTR ? .blocked : finish(submission, count)
    }

    func send(_ submission: inout Submission) -> Status {
        if submission.opcode == IORING_OP_SENDMSG.rawValue { return sendMessage(submission) }
        let count = completionResult(
            unsafe Glibc.send(
                submission.descriptor, submission.memory, submission.length - submission.sentBytes,
                Int32(MSG_NOSIGNAL) | Int32(MSG_DONTWAIT)))
        if count == -EAGAIN || count == -EINTR { return .blocked }
        guard count >= 0 else { return finish(submission, count) }
        submission.sentBytes += Int(count)
        return submission.sentBytes < submission.length
            ? .blocked : finish(submission, Int32(submission.length))
    }

    func startAccept(_ submission: Submission) {
        guard makeNonBlocking(submission.descriptor) else { return complete(submission, -errno) }
        if accept(submission, isShut: false) == .blocked { watch(submission) }
    }

    func accept(_ submission: Submission, isShut: Bool) -> Status {
        for attempt in 0..<Self.acceptsMax {
            let result = completionResult(coronet_accept(submission.descriptor, submission.callFlags))
            // A Unix listener that was shut down stays ready, yet answers EAGAIN.
            if result == -EAGAIN { return isShut ? finish(submission, -EINVAL) : .blocked }
            // EMFILE comes even if no connection waits. If one does, epoll reports it again.
            if result == -EMFILE, attempt > 0 { break }
            guard result >= 0 else { return finish(submission, result) }
            queues.post(submission.token, result, flags: IORING_CQE_F_MORE)
        }
        return .blocked
    }

    func startConnect(_ submission: Submission) {
        guard makeNonBlocking(submission.descriptor) else { return complete(submission, -errno) }
        let address = unsafe submission.memory?.assumingMemoryBound(to: sockaddr.self)
        switch completionResult(unsafe connect(submission.descriptor, address, socklen_t(submission.offset)))
        {
        case -EINPROGRESS: watch(submission)
        case -EAGAIN: delayedConnects.append(submission)
        case let result: complete(submission, result)
        }
    }

    func finishConnect(_ submission: Submission) -> Status {
        let failure = coronet_socket_option(submission.descriptor, SOL_SOCKET, SO_ERROR)
        return finish(submission, failure < 0 ? -errno : -failure)
    }

    func retryConnects() {
        guard !delayedConnects.isEmpty else { return }
        let delayed = delayedConnects
        delayedConnects = []
        for submission in delayed { startConnect(submission) }
    }

    private func finish(_ submission: Submission, _ result: Int32) -> Status {
        complete(submission, result)
        return .done
    }

    private func makeNonBlocking(_ socket: Int32) -> Bool {
        let flags = fcntl(socket, F_GETFL)
        return flags >= 0 && fcntl(socket, F_SETFL, flags | O_NONBLOCK) == 0
    }
}
