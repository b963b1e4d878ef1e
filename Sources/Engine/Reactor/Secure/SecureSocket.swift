import Synchronization

/// A socket of a ring whose bytes pass through a channel. Lives on the ring's thread; a worker uses only `channel` and
/// `needsLivePeer`, while `isOnWorker`, and `isAbandoned`.
@safe final class SecureSocket: @unchecked Sendable {
    enum Stage {
        case connecting
        case handshaking
        case open
        /// The handshake has failed, and the owner has yet to close the socket.
        case failed
        case closing
    }

    static let peerLeft = "the peer closed the connection during the handshake"

    let id: SocketID
    let channel: any SecureChannel
    let source: any ChannelSource
    /// The index of the listener that accepted it; nil for an outgoing connection.
    let listener: Int?
    /// Kept for the log, because the kernel forgets the address at a reset.
    let peer: String
    var stage: Stage
    /// The ring's owner has been given `id`.
    var isAnnounced: Bool

    var deadline = Instant.past
    var isOnWorker = false
    var hasBegun = false
    /// The client cannot finish without the answer to this step, so it has sent no request yet, and the step is in vain if it has left.
    var needsLivePeer = false
    let isAbandoned = Atomic(false)
    /// Ciphertext that arrived while a worker had the channel.
    var backlog: [UInt8] = []

    /// It is in `SecureSockets.ready`.
    var isReady = false
    /// An event for the owner that no completion carries.
    var notice: Event?
    /// The owner has called `startReceiving`.
    var hasStarted = false
    /// The channel may hold input that the owner has not seen.
    var hasInput = false
    /// How receiving ended. The owner is told after the last input.
    var end: Event?
    var isEndReported = false

    /// What is not encrypted yet of the owner's send. Unsafe because it is borrowed until that send ends.
    var unsent = unsafe UnsafeRawBufferPointer(start: nil, count: 0)
    /// The parts that follow it, the next one last.
    var laterParts: [UnsafeRawBufferPointer] = unsafe []
    var isAwaited = false
    /// Bytes of the owner's send that the ciphertext in flight stands for.
    fileprivate(set) var coveredCount = 0
    /// Ciphertext is in flight.
    var isSending = false

    init(_ id: SocketID, source: any ChannelSource, listener: Int?, host: String?, peer: String) {
        (self.id, self.source, self.listener, self.peer) = (id, source, listener, peer)
        channel = source.makeChannel(host: host)
        stage = listener == nil ? .connecting : .handshaking
        isAnnounced = listener == nil
    }

    /// Takes the next bytes of the owner's send, at most `count`.
    private func takeUnsent(atMost count: Int) -> UnsafeRawBufferPointer {
        let part = unsafe UnsafeRawBufferPointer(rebasing: unsent.prefix(count))
        unsafe unsent = UnsafeRawBufferPointer(rebasing: unsent.dropFirst(count))
        while unsafe unsent.isEmpty, let next = unsafe laterParts.popLast() { unsafe unsent = next }
        return unsafe part
    }

    /// The same, but short parts are put together in `record`: each would cost as much to encrypt as a long one.
    func takeUnsent(atMost count: Int, joiningIn record: UnsafeMutableRawBufferPointer)
        -> UnsafeRawBufferPointer
    {
        guard unsafe !laterParts.isEmpty, unsafe unsent.count < record.count else {
            return unsafe takeUnsent(atMost: count)
        }
        var filled = 0
        while filled < record.count, unsafe !unsent.isEmpty {
            let part = unsafe takeUnsent(atMost: record.count - filled)
            unsafe UnsafeMutableRawBufferPointer(rebasing: record[filled...]).copyMemory(from: part)
            filled += part.count
        }
        return unsafe UnsafeRawBufferPointer(rebasing: record[..<filled])
    }

    func dropUnsent() { unsafe (unsent, laterParts) = (UnsafeRawBufferPointer(start: nil, count: 0), []) }
}

/// The encrypted sockets of one ring. A ring that never had any has none of this.
@safe final class SecureSockets {
    struct Listener {
        let source: any ChannelSource
        /// Connections in handshake beyond this number are closed at once.
        let handshakesMax: Int
        var handshakeCount = 0
    }

    private static let handshakeMillis: UInt64 = 10_000

    /// By socket index, until `.closed`.
    var sockets: [SecureSocket?] = []
    var listeners: [Int: Listener] = [:]
    /// Sockets that have something to report.
    var ready: [SecureSocket] = []
    var handshaking: Set<SocketID> = []
    /// When `handshaking` is next checked for time-outs.
    var nextSweep = Instant.past
    /// Steps that workers have finished, and that earlier turns had no time for.
    var finishedSteps: [(socket: SecureSocket, step: HandshakeStep)] = []

    /// Room for the plain text of one TLS record. Unsafe because it is lent to the channel.
    let record = UnsafeMutableRawBufferPointer.allocate(byteCount: 16 << 10, alignment: 64)
    /// The sum of `coveredCount`.
    private var coveredBytes = 0

    let inbox: HandshakeInbox
    /// The reading end of the inbox's socket pair.
    let inboxSocket: SocketID

    init(inbox: HandshakeInbox, inboxSocket: SocketID) {
        (self.inbox, self.inboxSocket) = (inbox, inboxSocket)
    }

    deinit { unsafe record.deallocate() }

    subscript(id: SocketID) -> SecureSocket? {
        guard Int(id.slot) < sockets.count, let socket = sockets[Int(id.slot)], socket.id == id else {
            return nil
        }
        return socket
    }

    /// Plain text that a socket encrypts at once. A large piece is about 100 µs of work. It stays until the peer reads it, so only a few
    /// sockets have one at a time.
    var pieceBytes: Int { coveredBytes < 2 << 20 ? 256 << 10 : 32 << 10 }

    func setCoveredCount(of socket: SecureSocket, to count: Int) {
        coveredBytes += count - exchange(&socket.coveredCount, with: count)
    }

    func markReady(_ socket: SecureSocket) {
        guard !socket.isReady else { return }
        socket.isReady = true
        ready.append(socket)
    }

    func beginHandshake(of socket: SecureSocket, at now: Instant) {
        socket.stage = .handshaking
        socket.deadline = now.advanced(byMillis: Self.handshakeMillis)
        handshaking.insert(socket.id)
        if let index = socket.listener { listeners[index]?.handshakeCount += 1 }
    }

    func move(_ socket: SecureSocket, to stage: SecureSocket.Stage) {
        if socket.stage == .handshaking, handshaking.remove(socket.id) != nil {
            socket.isAbandoned.store(true, ordering: .relaxed)
            if let index = socket.listener { listeners[index]?.handshakeCount -= 1 }
        }
        socket.stage = stage
    }
}
