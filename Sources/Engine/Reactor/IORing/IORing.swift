import BasicContainers
import CShims
import Glibc

/// The kernel's ring. Lives on one core: made, used and given up by one pinned thread.
///
/// All that it holds is either mapped once (the queues, the receive buffers) or an array that grows with the
/// number of connections (40 bytes each); an operation allocates nothing.
///
/// What an operation was is written in its `user_data`, so that a completion needs no table to be understood and
/// one that comes late, for a slot that has a new user, is told by its generation:
///
///      63      56 55          32 31            0
///      | kind    | generation   | slot         |
@safe
package struct IORing: RingDriver, ~Copyable {
    /// What an operation was, in the top byte of `user_data`.
    enum Operation: UInt8 {
        case accept = 1
        case receive, send, close, connect
        /// Cancellations report only failures.
        case cancelReceive, cancelSend, cancelAccept, cancelConnect
        /// A peer's wake-up, written by the peer; and our own that failed.
        case wake, wakeFailed
        /// An operation on a file; `slot` is its place in the table of operations.
        case file
        case zeroCopySend
        /// Its result is read where it is submitted.
        case directReceive
    }

    let queues: RingQueues
    /// Executes the submissions in place of the kernel; nil with io_uring.
    let epoll: EpollExecutor?
    /// One beyond the last submission written; the kernel learns of it at the next enter.
    var submissionNext: UInt32 = 0
    /// The next completion to read.
    var completionNext: UInt32 = 0

    var sockets = SocketTable()
    var listeners = Listeners()
    var buffers: ReceiveBuffers
    var files = FileTable()
    /// Nil until a listener or a connection is encrypted.
    var secure: SecureSockets?
    /// A gathered send of so many bytes is not copied.
    var zeroCopyBytesMin = Int.max
    /// Entries in the kernel's table of registered descriptors; 0 without one.
    var fileTableSize: UInt32 = 0
    /// Slots whose sends report only failures, submitted or about to be, until they have been seen to be through.
    var silentSends = UniqueArray<UInt32>()
    /// Some of them could not be told in the last turn.
    var hasUnsettledSends = false
    /// Sockets whose single-shot receive has brought bytes in this turn.
    var endedSingles = UniqueArray<UInt32>()
    /// All receives are single-shot.
    var receivesSingly = false
    /// The sends of several pieces that are in flight, by socket index.
    var gatheredSends: [UInt32: GatheredSend] = [:]
    /// The longest single send. More goes in pieces, like short sends: so it shows that somebody reads. (Tests change it.)
    var sendPieceBytes = 1 << 20
    /// The longest single read or write of a file: a length travels as 32 bits.
    var filePieceBytes = 1 << 30
    /// For how many completions a turn waits.
    package var coalescing = Coalescing.none
    /// What happened besides the events.
    package internal(set) var counters = RingCounters()

    /// What the kernel granted.
    package internal(set) var features: RingFeatures

    /// Makes a ring for the calling thread, after a small one has been seen to receive and to tell what it must.
    package init(_ configuration: RingConfiguration = RingConfiguration()) throws(RingError) {
        let tellsFailures = try Self.prove()
        try self.init(unproven: configuration)
        features.silentSends = tellsFailures
    }

    init(unproven configuration: RingConfiguration, allowing setup: RingSetup = .best) throws(RingError) {
        let buffers = try ReceiveBuffers(
            count: configuration.bufferCount, size: configuration.bufferSize,
            allotmentMin: configuration.bufferCountMin)
        (queues, features) = try RingQueues.open(configuration, setup, buffers: buffers.registration)
        self.buffers = buffers
        epoll = nil
    }

    init(overEpoll configuration: RingConfiguration) throws(RingError) {
        let buffers = try ReceiveBuffers(
            count: configuration.bufferCount, size: configuration.bufferSize,
            allotmentMin: configuration.bufferCountMin)
        let executor = try EpollExecutor(configuration, buffers: buffers.registration)
        queues = executor.queues.shared
        features = RingFeatures(kernel: MachineFacts.read().release, setup: [], backend: .epoll)
        self.buffers = buffers
        epoll = executor
    }

    deinit {
        if let epoll { epoll.workers.stop() } else { queues.unmap() }
        sockets.closeAll()
        if listeners.spareDescriptor >= 0 { _ = Glibc.close(listeners.spareDescriptor) }
    }

    // MARK: small things

    /// How peers name this ring when they wake it.
    package var wakeHandle: WakeHandle {
        unsafe WakeHandle(rawValue: epoll?.descriptor ?? queues.ring.ring_fd)
    }

    /// Sockets open now.
    package var openSockets: Int { sockets.openCount }

    /// The monotonic clock, read now.
    package mutating func now() -> Instant { SystemClock.monotonic }

    /// Nanoseconds since 1970, read now.
    package func wallClockNanos() -> Int64 { SystemClock.wallNanos }

    /// CPU time of the calling thread, which the ring belongs to.
    package func processorNanos() -> UInt64 { SystemClock.threadNanos }

    /// The socket's file descriptor.
    package func descriptor(of socket: SocketID) -> Int32 {
        precondition(sockets.holds(slot: socket.slot, generation: socket.generation), "the socket is closed")
        return sockets[socket.slot].descriptor
    }

    /// Packs an operation's name for its completion.
    @inline(__always)
    static func token(_ operation: Operation, slot: UInt32, generation: UInt32) -> UInt64 {
        UInt64(operation.rawValue) &<< 56 | UInt64(generation) &<< 32 | UInt64(slot)
    }
}

/// What happened to a ring besides its events: for INFO, metrics and tests.
package struct RingCounters: Sendable {
    /// Turns taken.
    package var turns: UInt64 = 0
    /// System calls made for them.
    package var enters: UInt64 = 0
    /// Those that waited for more than one completion.
    package var coalescedWaits: UInt64 = 0
    /// Turns that found the completion queue overrun.
    package var overflows: UInt64 = 0
    /// Times the kernel said that it had to drop completions for want of memory.
    package var completionsDropped: UInt64 = 0
    /// Completions for a socket that was gone, ignored.
    package var staleCompletions: UInt64 = 0
    /// Receives that found no buffer.
    package var starvations: UInt64 = 0
    /// Multishot operations that ended and were armed again.
    package var rearms: UInt64 = 0
    /// Sends that were continued: long ones, which go in pieces, and such as the kernel cut short.
    package var shortSends: UInt64 = 0
    /// Reads and writes of files that the kernel cut short and that were continued.
    package var shortTransfers: UInt64 = 0
    /// Writes from registered memory.
    package var fixedWrites: UInt64 = 0
    /// Connections turned away because there were no descriptors left.
    package var connectionsRefused: UInt64 = 0
    /// Wake-ups sent to other cores.
    package var wakesSent: UInt64 = 0
    /// Wake-ups that did not reach their core.
    package var wakesFailed: UInt64 = 0
    /// Wake-ups received.
    package var wakesReceived: UInt64 = 0
    /// Sockets that have a registered descriptor now.
    package var registeredSockets: UInt64 = 0
    /// Receive buffers that were filled without a completion of their own.
    package var bundledBuffers: UInt64 = 0
    /// Bytes that were received straight into their owner's memory.
    package var directBytes: UInt64 = 0
    /// Submissions that asked the kernel not to copy.
    package var zeroCopySends: UInt64 = 0
    /// Those that the kernel copied anyway, as it does on loopback.
    package var zeroCopySendsCopied: UInt64 = 0

    /// Nothing has happened yet.
    package init() {}
}
