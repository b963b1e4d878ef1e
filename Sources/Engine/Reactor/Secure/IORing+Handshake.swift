import CShims
import Glibc

// The ring keeps a connection to itself until its handshake is over: only then does `.accepted` or `.connected` appear.
// Each step runs on a worker, which has the channel for that time; the ring does the I/O between the steps.
extension IORing {
    /// Encrypts the connections that the listener with this index accepts.
    /// - Parameter handshakesMax: Connections beyond this many unfinished handshakes are closed at once.
    /// - Returns: 0, or an errno value.
    package mutating func secure(listener index: Int, with source: any ChannelSource, handshakesMax: Int)
        -> Int32
    {
        guard let secure = secureSockets() else { return errno }
        secure.listeners[index] = .init(source: source, handshakesMax: handshakesMax)
        return 0
    }

    /// Nil unless the peer has shown a certificate that was verified.
    package func peerNames(of socket: SocketID) -> CertificateNames? { secure?[socket]?.channel.peerNames }

    /// Makes the state on first use. Nil, with errno set, if there are no descriptors for it.
    mutating func secureSockets() -> SecureSockets? {
        if let secure { return secure }
        var pair: [Int32] = [-1, -1]
        let type = Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
        guard unsafe socketpair(AF_UNIX, type, 0, &pair) == 0 else { return nil }
        let reader = adopt(pair[0])
        startReceivingRaw(reader)
        secure = SecureSockets(inbox: HandshakeInbox(descriptor: pair[1]), inboxSocket: reader)
        return secure
    }

    mutating func register(_ socket: SecureSocket, in secure: SecureSockets) {
        while secure.sockets.count <= Int(socket.id.slot) { secure.sockets.append(nil) }
        secure.sockets[Int(socket.id.slot)] = socket
        sockets[socket.id.slot].flags.insert(.secure)
    }

    /// Returns false if the listener is a plain one.
    mutating func acceptSecurely(_ event: Event, _ secure: SecureSockets) -> Bool {
        guard let listener = secure.listeners[Int(event.count)] else { return false }
        let socket = SecureSocket(
            event.socket, source: listener.source, listener: Int(event.count), host: nil,
            peer: peerAddress(of: event.socket))
        register(socket, in: secure)
        secure.beginHandshake(of: socket, at: now())
        if listener.handshakeCount < listener.handshakesMax {
            startReceivingRaw(socket.id)
        } else {
            failHandshake(socket, "too many handshakes in progress", secure)
        }
        return true
    }

    private func peerAddress(of socket: SocketID) -> String {
        var text = [CChar](repeating: 0, count: 128)
        let count = unsafe coronet_peer_address(descriptor(of: socket), &text, text.count)
        return String(decoding: text.prefix(Int(count)).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// An event of a socket that is connecting or in its handshake. Returns what the owner is told.
    mutating func handshakeEvent(_ event: Event, _ socket: SecureSocket, _ secure: SecureSockets) -> Event? {
        switch event.kind {
        case .connectFailed: return event
        case .connected:
            secure.beginHandshake(of: socket, at: now())
            submitStep(socket, secure)
        case .received:
            unsafe socket.backlog.append(contentsOf: buffers.room(of: event.buffer).prefix(Int(event.count)))
            recycle(event.buffer)
            if socket.backlog.count > Self.backlogBytesMax { pauseReceiving(socket.id) }
            continueHandshake(socket, secure)
        case .sent:
            socket.isSending = false
            if !socket.isOnWorker { sendNext(socket, secure) }
        case .sendFailed:
            // The receive fails too, after it has delivered the peer's alert.
            socket.isSending = false
        case .peerClosed, .receiveFailed:
            socket.end = event
            continueHandshake(socket, secure)
        default: break
        }
        return nil
    }

    /// Receiving pauses while more than this waits for a worker.
    private static var backlogBytesMax: Int { 64 << 10 }

    private mutating func continueHandshake(_ socket: SecureSocket, _ secure: SecureSockets) {
        guard socket.stage == .handshaking else { return }
        if socket.isOnWorker {
            // Its place among the unfinished handshakes is free at once.
            if socket.end != nil, socket.needsLivePeer {
                failHandshake(socket, SecureSocket.peerLeft, secure)
            }
            return
        }
        if !socket.backlog.isEmpty { return submitStep(socket, secure) }
        guard socket.end != nil else { return }
        // A health check connects and leaves without a word.
        guard socket.hasBegun else { return closeSecurely(socket.id) }
        let hint = socket.listener == nil ? "; is this a TLS port?" : ""
        failHandshake(socket, SecureSocket.peerLeft + hint, secure)
    }

    private mutating func submitStep(_ socket: SecureSocket, _ secure: SecureSockets) {
        feedBacklog(socket)
        if socket.end == nil { startReceivingRaw(socket.id) }
        let isUrgent = socket.hasBegun || socket.listener == nil
        socket.needsLivePeer = socket.listener != nil && socket.channel.owesHandshake
        (socket.hasBegun, socket.isOnWorker) = (true, true)
        do {
            try socket.source.workers.submit(
                socket, descriptor: descriptor(of: socket.id), isUrgent: isUrgent, to: secure.inbox)
        } catch {
            socket.isOnWorker = false
            failHandshake(socket, error.description, secure)
        }
    }

    private func feedBacklog(_ socket: SecureSocket) {
        let backlog = socket.backlog
        socket.backlog = []
        socket.channel.feed(unsafe backlog.span.bytes)
    }

    /// Each costs a send, and may open a connection. The rest waits for the next turn, behind the requests of open connections.
    private static var stepsPerTurn: Int { 32 }

    /// Takes up what the workers have finished, and ends handshakes that have run out of time.
    mutating func advanceHandshakes(_ secure: SecureSockets) {
        let steps = secure.finishedSteps + secure.inbox.take()
        secure.finishedSteps = Array(steps.dropFirst(Self.stepsPerTurn))
        for (socket, step) in steps.prefix(Self.stepsPerTurn) where socket.stage == .handshaking {
            socket.isOnWorker = false
            switch step {
            case .needsInput:
                sendNext(socket, secure)
                continueHandshake(socket, secure)
            case .done: establish(socket, secure)
            case .failed(let cause): failHandshake(socket, cause, secure)
            }
        }
        let now = now()
        guard now >= secure.nextSweep else { return }
        secure.nextSweep = now.advanced(byMillis: 250)
        for id in secure.handshaking {
            guard let socket = secure[id], now >= socket.deadline else { continue }
            failHandshake(socket, "the handshake timed out", secure)
        }
    }

    private mutating func establish(_ socket: SecureSocket, _ secure: SecureSockets) {
        secure.move(socket, to: .open)
        if let index = socket.listener, !listeners.entries[index].wanted { return closeSecurely(socket.id) }
        feedBacklog(socket)
        socket.hasInput = true
        socket.notice =
            socket.listener.map { Event(.accepted, socket.id, count: Int32($0)) }
            ?? Event(.connected, socket.id)
        secure.markReady(socket)
        sendNext(socket, secure)
    }

    private mutating func failHandshake(_ socket: SecureSocket, _ cause: String, _ secure: SecureSockets) {
        socket.source.report(cause, peer: socket.peer)
        guard socket.isAnnounced else { return closeSecurely(socket.id) }
        secure.move(socket, to: .failed)
        pauseReceiving(socket.id)
        socket.notice = Event(.connectFailed, socket.id, count: ChannelErrors.code(for: cause))
        secure.markReady(socket)
    }
}
