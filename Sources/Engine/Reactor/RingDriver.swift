/// What a core's loop knows of the outside world: sockets, time and wake-ups.
///
/// The loop is written against this protocol so that tests can run several cores on one thread with simulated
/// connections and a simulated clock. The rules hold for every driver:
///
/// - Nothing happens to the outside before the next `turn`; all that is asked between two turns travels together.
/// - A socket's operations end in order: after `.closed` no event of that `SocketID` appears again.
/// - Events that already lie in the caller's batch when it closes a socket are still there. A `.received` among
///   them carries a buffer, which must be recycled like any other.
package protocol RingDriver: FileDriver, ~Copyable {
    /// Submits everything asked for since the last turn, waits until there is at least one completion or
    /// `deadline` has come (`nil`: wait forever; a past instant: do not wait), and replaces the contents of
    /// `events`.
    ///
    /// May return with no events: a signal, a wake-up that came early, or only internal completions.
    mutating func turn(until deadline: Instant?, into events: inout EventBatch)

    /// For how many completions the turns to come wait; at first for one. A simulation, which never waits, only keeps it.
    var coalescing: Coalescing { get set }

    /// CPU time of this core's thread so far, in nanoseconds.
    func processorNanos() -> UInt64

    /// The monotonic clock, read now. (`mutating`, as each turn asks: to lend a ring unchanged, the compiler copies it.)
    mutating func now() -> Instant

    /// Nanoseconds since 1970 on the wall clock, read now.
    func wallClockNanos() -> Int64

    /// Accepts connections from a listening socket until `stopListening`. `index` comes back in each event.
    mutating func listen(on descriptor: Int32, index: Int)

    /// Accepts no more from the listener with this index. The descriptor stays the caller's to close.
    mutating func stopListening(index: Int)

    /// Pauses or resumes a TCP listener, and sets how many connections may wait in its queue.
    mutating func setAccepting(_ isAccepting: Bool, index: Int, backlog: Int32)

    /// Takes over a connected socket. Accepted sockets are adopted already.
    mutating func adopt(_ descriptor: Int32) -> SocketID

    /// Gives up the socket of the `.received` event at hand, and returns the descriptor for another ring to `adopt`. No `.closed`
    /// follows. Nil while anything is in flight or another event has bytes of it; a later event may succeed.
    mutating func release(_ socket: SocketID) -> Int32?

    /// Opens a connection, TCP or Unix: `.connected` or `.connectFailed` comes in a later turn, and until then the socket can
    /// only be closed. Throws when there is no descriptor left for it.
    mutating func connect(to address: RemoteAddress) throws(RemoteAddress.Failure) -> SocketID

    /// Lets received bytes flow, at first or after `pauseReceiving`. Each `.received` hands over one buffer, to be given back with `recycle`.
    mutating func startReceiving(_ socket: SocketID)

    /// Stops the flow of received bytes so that the peer's window fills. Bytes that the kernel has already
    /// handed over still arrive: a few `.received` may follow.
    mutating func pauseReceiving(_ socket: SocketID)

    /// While this is on, a socket delivers one buffer in a turn, so that it can be paused before it has been emptied. That costs a submission
    /// for each receive, and turning it on one for each socket.
    mutating func receiveSingly(_ isOn: Bool)

    /// Receives what follows the `.received` event at hand straight into `room`, without waiting. For bulk input.
    ///
    /// Returns the number of bytes, or a negative errno value, which no event repeats. Returns 0 if no bytes can be had this way
    /// now: they come as events then, and so does the end of the stream. Like `submit`, it may start what has been asked for.
    mutating func receive(_ socket: SocketID, into room: inout MutableRawSpan) -> Int

    /// The first `count` bytes of a buffer that a `.received` event handed over.
    @_lifetime(borrow self)
    func bytes(of buffer: BufferID, count: Int) -> RawSpan

    /// Gives a received buffer back. Exactly once for each `.received`.
    mutating func recycle(_ buffer: BufferID)

    /// Gives memory back that has not been needed since the last call: once a second or so.
    mutating func trim()

    /// Sends all of `bytes`; at most one send may be in flight on a socket. The memory must stay as it is until
    /// `.sent`, `.sendFailed` or `.closed` comes.
    ///
    /// A send that the kernel takes whole is no news to wait for: the turn that submits it goes on waiting, and `.sent`
    /// comes with whatever ends the turn. Whoever has something to do as soon as it is sent says `isAwaited`.
    mutating func send(_ socket: SocketID, _ bytes: UnsafeRawBufferPointer, isAwaited: Bool)

    /// Sends several pieces of memory as one awaited send.
    mutating func send(_ socket: SocketID, parts: [UnsafeRawBufferPointer])

    /// Tells the peer that no more bytes will come, and goes on receiving. No send may be in flight, or follow.
    mutating func endSending(_ socket: SocketID)

    /// Cancels what is in flight and closes; `.closed` follows when the last of it has ended. No other event of
    /// this socket is added after this call.
    mutating func close(_ socket: SocketID)

    /// The socket's file descriptor, for its addresses and options. Never for reading, writing or closing.
    func descriptor(of socket: SocketID) -> Int32

    /// Nil unless the peer has shown a certificate that was verified.
    func peerNames(of socket: SocketID) -> CertificateNames?

    /// What has happened besides events, as of now.
    var counters: RingCounters { get }

    /// Makes the turn of another core end: `.woken` appears there. Travels with the next turn.
    mutating func wake(_ peer: WakeHandle)

    /// Submits everything asked for since the last turn, without waiting. Events stay for the next turn.
    mutating func submit()
}

extension RingDriver where Self: ~Copyable {
    /// All bytes come as events.
    package mutating func receive(_ socket: SocketID, into room: inout MutableRawSpan) -> Int { 0 }

    /// A pause takes effect soon enough.
    package mutating func receiveSingly(_ isOn: Bool) {}

    /// Listeners never pause.
    package mutating func setAccepting(_ isAccepting: Bool, index: Int, backlog: Int32) {}

    /// Sockets stay with their ring.
    package mutating func release(_ socket: SocketID) -> Int32? { nil }

    /// A ring without TLS has no certificates.
    package func peerNames(of socket: SocketID) -> CertificateNames? { nil }
}
