import CShims
import Glibc
import Synchronization

/// The threads that compute handshakes for all rings of a process. They start with the first handshake and never end.
///
/// A connection has at most one step queued, a ring limits its connections in handshake, and the steps of closed connections
/// are swept out, which bounds the queues.
/// Sendable because a mutex guards the queues, and a semaphore may be used from any thread.
@safe package final class HandshakeWorkers: @unchecked Sendable {
    private struct Job {
        let socket: SecureSocket
        let inbox: HandshakeInbox
        /// The socket's. Once the socket is abandoned it may be another's, and what is learnt from it is ignored.
        let descriptor: Int32
        let queuedAt: Instant

        var isAbandoned: Bool { socket.isAbandoned.load(ordering: .relaxed) }

        /// Asks the kernel: the ring may not have seen yet that the client has left.
        var hasPeerLeft: Bool {
            let readSideClosed: Int16 = 0x2000  // POLLRDHUP
            var asked = pollfd(fd: descriptor, events: readSideClosed, revents: 0)
            return unsafe poll(&asked, 1, 0) > 0
        }
    }

    private struct Queues {
        /// Handshakes that have begun, and our own connections. They come first, so that a storm of new clients cannot keep
        /// every handshake from finishing in time.
        var urgent: ArraySlice<Job> = []
        var new: ArraySlice<Job> = []
        var threadCount = 0
        /// At this length `new` is next swept.
        var sweepCount = 1024
        var order = HandshakeOrder()

        mutating func add(_ job: Job, isUrgent: Bool) {
            guard !isUrgent else { return urgent.append(job) }
            new.append(job)
            guard new.count >= sweepCount else { return }
            new = ArraySlice(new.filter { !$0.isAbandoned })
            sweepCount = 2 * new.count + 1024
        }

        mutating func take(at now: Instant) -> Job? {
            if let job = HandshakeWorkers.takeFirst(&urgent) { return job }
            guard let oldest = new.first else { return nil }
            let takesNewest =
                !oldest.isAbandoned
                && order.takesNewest(oldestWaitedNanos: now.nanoseconds(since: oldest.queuedAt))
            return takesNewest ? new.popLast() : HandshakeWorkers.takeFirst(&new)
        }
    }

    private static let threadsMax = 4

    private let cpus: [CPU]
    private let queues = Mutex(Queues())
    // Unsafe because a semaphore must not move. It counts the jobs.
    private let semaphore = UnsafeMutablePointer<sem_t>.allocate(capacity: 1)

    /// - Parameter cpus: Where the threads may run. They would otherwise inherit the CPU of the core that starts them.
    package init(cpus: [CPU] = Affinity.allowedCPUs()) {
        self.cpus = cpus
        unsafe sem_init(semaphore, 0, 0)
    }

    deinit {
        unsafe sem_destroy(semaphore)
        unsafe semaphore.deallocate()
    }

    /// Hands the socket's channel to a worker until the socket appears in `inbox`. Throws if there is no thread.
    func submit(_ socket: SecureSocket, descriptor: Int32, isUrgent: Bool, to inbox: HandshakeInbox)
        throws(PinnedThread.Failure)
    {
        let job = Job(socket: socket, inbox: inbox, descriptor: descriptor, queuedAt: SystemClock.monotonic)
        try queues.withLock { queues throws(PinnedThread.Failure) in
            let isBusy = !queues.urgent.isEmpty || !queues.new.isEmpty
            if queues.threadCount == 0 || isBusy && queues.threadCount < min(cpus.count, Self.threadsMax) {
                do throws(PinnedThread.Failure) {
                    _ = try PinnedThread(name: "tls") { self.run() }
                    queues.threadCount += 1
                } catch {
                    if queues.threadCount == 0 { throw error }
                }
            }
            queues.add(job, isUrgent: isUrgent)
        }
        unsafe sem_post(semaphore)
    }

    private func run() {
        // If this is refused, the thread shares the CPU that it inherited.
        _ = Affinity.allowThisThread(on: cpus)
        while true {
            guard unsafe sem_wait(semaphore) == 0,
                let job = queues.withLock({ $0.take(at: SystemClock.monotonic) }), !job.isAbandoned
            else { continue }
            let isInVain = job.socket.needsLivePeer && job.hasPeerLeft
            job.inbox.post(
                job.socket, isInVain ? .failed(SecureSocket.peerLeft) : job.socket.channel.handshake())
        }
    }

    private static func takeFirst(_ queue: inout ArraySlice<Job>) -> Job? {
        let job = queue.popFirst()
        // A slice keeps the elements that it has dropped.
        if queue.startIndex > queue.count { queue = ArraySlice(Array(queue)) }
        return job
    }
}

/// Where workers leave finished steps for one ring. A byte on a socket pair ends the ring's wait, on either backend.
final class HandshakeInbox: Sendable {
    private let steps = Mutex<[(socket: SecureSocket, step: HandshakeStep)]>([])
    private let descriptor: Int32

    /// Takes over the writing end of the pair.
    init(descriptor: Int32) { self.descriptor = descriptor }

    deinit { close(descriptor) }

    func post(_ socket: SecureSocket, _ step: HandshakeStep) {
        let isFirst = steps.withLock {
            $0.append((socket, step))
            return $0.count == 1
        }
        var byte: UInt8 = 0
        // It fails if the ring has gone, or has unread bytes that wake it anyway.
        if isFirst { _ = unsafe send(descriptor, &byte, 1, Int32(MSG_DONTWAIT) | Int32(MSG_NOSIGNAL)) }
    }

    func take() -> [(socket: SecureSocket, step: HandshakeStep)] {
        steps.withLock { steps in
            defer { steps = [] }
            return steps
        }
    }
}
