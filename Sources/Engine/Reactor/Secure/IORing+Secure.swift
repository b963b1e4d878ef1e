import CShims
import Glibc

// Encrypted sockets behind the ring's ordinary interface. The kernel sees only ciphertext and the owner only plain text,
// with the same events and rules as on any socket.
//
// - A received buffer is decrypted into itself. A record that began in an earlier buffer can make the plain text longer
//   than the buffer; the rest follows in one of a few extra buffers.
// - A send is encrypted a piece at a time, so a long reply neither doubles its memory nor holds up a turn.
extension IORing {
    /// A turn of a ring that has encrypted sockets. What is left over from the last turn comes first, so that a ring whose
    /// batches are always full still reports it.
    @inline(never)
    mutating func turnSecurely(
        until deadline: Instant?, into events: inout EventBatch, _ secure: SecureSockets
    ) {
        if !secure.ready.isEmpty { reportReady(&events, secure) }
        var (deadline, hasSteps) = (deadline, !secure.finishedSteps.isEmpty)
        if !secure.handshaking.isEmpty { deadline = min(deadline ?? secure.nextSweep, secure.nextSweep) }
        if !events.isEmpty || hasSteps || !secure.ready.isEmpty { deadline = .past }
        let first = events.count
        turnRaw(until: deadline, into: &events)
        var kept = first
        for index in first..<events.count {
            let event = events[index]
            if event.socket == secure.inboxSocket, event.kind == .received {
                recycle(event.buffer)
                hasSteps = true
            } else if let translated = translate(event, secure) {
                events.replace(at: kept, with: translated)
                kept += 1
            }
        }
        events.truncate(to: kept)
        if hasSteps || !secure.handshaking.isEmpty { advanceHandshakes(secure) }
        if !secure.ready.isEmpty { reportReady(&events, secure) }
    }

    /// What the owner is told of one event, if anything.
    private mutating func translate(_ event: Event, _ secure: SecureSockets) -> Event? {
        switch event.kind {
        case .accepted: return acceptSecurely(event, secure) ? nil : event
        case .received, .peerClosed, .receiveFailed, .sent, .sentPart, .sendFailed, .closed, .connected,
            .connectFailed:
            break
        // Files and listeners are numbered apart from sockets.
        default: return event
        }
        guard let socket = secure[event.socket] else { return event }
        switch socket.stage {
        case .open: return openEvent(event, socket, secure)
        case .connecting, .handshaking: return handshakeEvent(event, socket, secure)
        case .failed, .closing:
            if event.kind == .received { recycle(event.buffer) }
            guard event.kind == .closed else { return nil }
            secure.setCoveredCount(of: socket, to: 0)
            secure.sockets[Int(event.socket.slot)] = nil
            return socket.isAnnounced ? event : nil
        }
    }

    private mutating func openEvent(_ event: Event, _ socket: SecureSocket, _ secure: SecureSockets) -> Event?
    {
        switch event.kind {
        case .received:
            let count = takeCiphertext(event, socket, secure)
            if count > 0 { return Event(.received, socket.id, buffer: event.buffer, count: Int32(count)) }
            recycle(event.buffer)
        case .peerClosed, .receiveFailed:
            socket.end = socket.end ?? event
            secure.markReady(socket)
        case .sent:
            let covered = socket.coveredCount
            let isWhole = unsafe socket.unsent.isEmpty
            socket.isSending = false
            secure.setCoveredCount(of: socket, to: 0)
            socket.channel.trim()
            sendNext(socket, secure)
            guard covered > 0 else { return nil }
            return isWhole ? Event(.sent, socket.id) : Event(.sentPart, socket.id, count: Int32(covered))
        case .sendFailed:
            let isOwners = unsafe socket.coveredCount > 0 || !socket.unsent.isEmpty
            socket.isSending = false
            secure.setCoveredCount(of: socket, to: 0)
            socket.dropUnsent()
            if isOwners { return event }
        default: break
        }
        return nil
    }

    // MARK: Receiving

    @inline(never)
    mutating func startReceivingSecurely(_ id: SocketID) {
        guard let secure, let socket = secure[id], socket.stage == .open else { return }
        socket.hasStarted = true
        if socket.end == nil { startReceivingRaw(id) }
        secure.markReady(socket)
    }

    /// Returns how many bytes of plain text have replaced the ciphertext in the event's buffer.
    private mutating func takeCiphertext(_ event: Event, _ socket: SecureSocket, _ secure: SecureSockets)
        -> Int
    {
        guard socket.end == nil else { return 0 }
        socket.channel.feed(buffers.bytes(of: event.buffer, count: Int(event.count)))
        guard socket.hasStarted else {
            pauseReceiving(socket.id)
            return 0
        }
        let count = decrypt(socket, into: event.buffer)
        if socket.hasInput || socket.end != nil { secure.markReady(socket) }
        return count
    }

    private mutating func decrypt(_ socket: SecureSocket, into buffer: BufferID) -> Int {
        let (count, rest) = unsafe socket.channel.read(into: buffers.room(of: buffer))
        socket.hasInput = false
        switch rest {
        case .drained: return count
        case .answered:
            if let secure { sendNext(socket, secure) }
            return count
        case .more:
            socket.hasInput = true
            return count
        case .ended: socket.end = Event(.peerClosed, socket.id)
        case .failed(let cause):
            socket.source.report(cause, peer: socket.peer)
            socket.end = Event(.receiveFailed, socket.id, count: ChannelErrors.code(for: cause))
        }
        pauseReceiving(socket.id)
        return count
    }

    /// Sockets that find no room in the batch, or no buffer, stay for the next turn, behind the others.
    private mutating func reportReady(_ events: inout EventBatch, _ secure: SecureSockets) {
        let count = secure.ready.count
        for index in 0..<count {
            let socket = secure.ready[index]
            socket.isReady = false
            if socket.stage != .closing, !report(socket, &events) { secure.markReady(socket) }
        }
        secure.ready.removeFirst(count)
    }

    /// Returns whether everything has been reported.
    private mutating func report(_ socket: SecureSocket, _ events: inout EventBatch) -> Bool {
        if let notice = socket.notice {
            guard !events.isFull else { return false }
            events.append(notice)
            (socket.notice, socket.isAnnounced) = (nil, true)
        }
        guard socket.hasStarted else { return true }
        if socket.hasInput {
            guard !events.isFull, let buffer = buffers.lendExtra() else { return false }
            let count = decrypt(socket, into: buffer)
            if count > 0 {
                events.append(Event(.received, socket.id, buffer: buffer, count: Int32(count)))
            } else {
                recycle(buffer)
            }
            if socket.hasInput { return false }
        }
        guard let end = socket.end, !socket.isEndReported else { return true }
        guard !events.isFull else { return false }
        events.append(end)
        socket.isEndReported = true
        return true
    }

    // MARK: Sending

    @inline(never)
    mutating func sendSecurely(_ id: SocketID, parts: [UnsafeRawBufferPointer]) {
        unsafe secure?[id]?.laterParts = parts.dropFirst().reversed()
        unsafe sendSecurely(id, parts[0], isAwaited: true)
    }

    @inline(never)
    mutating func sendSecurely(_ id: SocketID, _ bytes: UnsafeRawBufferPointer, isAwaited: Bool) {
        guard let secure, let socket = secure[id], socket.stage == .open else {
            preconditionFailure("nothing is sent before the handshake is over")
        }
        precondition(
            unsafe socket.unsent.isEmpty && socket.coveredCount == 0, "one send in flight per socket")
        precondition(unsafe !bytes.isEmpty, "a send of nothing would look like a failure")
        unsafe socket.unsent = bytes
        socket.isAwaited = isAwaited
        sendNext(socket, secure)
    }

    /// Sends what the channel has to say by itself, with the next piece of the owner's send.
    mutating func sendNext(_ socket: SecureSocket, _ secure: SecureSockets) {
        guard !socket.isSending else { return }
        let most = secure.pieceBytes
        var count = 0
        while count < most, unsafe !socket.unsent.isEmpty {
            let part = unsafe socket.takeUnsent(atMost: most - count, joiningIn: secure.record)
            if let cause = unsafe socket.channel.write(part) {
                socket.dropUnsent()
                socket.notice = Event(.sendFailed, socket.id, count: ChannelErrors.code(for: cause))
                return secure.markReady(socket)
            }
            count += part.count
        }
        let ciphertext = unsafe socket.channel.takeOutput()
        guard unsafe !ciphertext.isEmpty else { return }
        socket.isSending = true
        secure.setCoveredCount(of: socket, to: count)
        // More may wait behind any send but the last piece of the owner's.
        unsafe sendRaw(
            socket.id, ciphertext, isAwaited: socket.isAwaited || count == 0 || !socket.unsent.isEmpty)
    }

    // MARK: Closing

    @inline(never)
    mutating func closeSecurely(_ id: SocketID) {
        sendLastAlert(on: id)
        if let secure, let socket = secure[id] { secure.move(socket, to: .closing) }
        closeRaw(id)
    }

    /// Tells the peer of an encrypted socket that nothing follows, if the kernel takes that at once: it never waits for the peer.
    func sendLastAlert(on id: SocketID) {
        guard let socket = secure?[id], !socket.isOnWorker, !socket.isSending else { return }
        if socket.stage == .open { socket.channel.shutDown() }
        let alert = unsafe socket.channel.takeOutput()
        guard unsafe !alert.isEmpty else { return }
        _ = unsafe Glibc.send(
            descriptor(of: id), alert.baseAddress, alert.count, Int32(MSG_DONTWAIT) | Int32(MSG_NOSIGNAL))
    }
}
