import BasicContainers
import CShims
import Glibc
import Synchronization

/// The threads that run one epoll ring's file operations, so that its core never waits for a disk. The core submits and
/// takes results. Threads start on demand and end in `stop`.
@safe
final class FileWorkers: @unchecked Sendable {
    private struct State {
        /// As many as the core has in flight beyond `threadsMax`.
        var queued: [Submission] = []
        /// Queued or running.
        var unfinished = 0
        var results: [(token: UInt64, result: Int32)] = []
    }

    /// Enough for a snapshot's parallel writes and an AOF's write and sync, so that neither queues behind the other.
    private static let threadsMax = 16

    /// An eventfd that is readable while there are results.
    let notifier: Int32
    /// Where new threads run; empty to inherit the core's affinity. Like `threads`, used by the core only.
    var cpus: [CPU] = []
    private var threads = UniqueArray<PinnedThread>()
    private let state = Mutex(State())
    // Unsafe: a semaphore must not move. It is posted once for each submission, and once for each thread in `stop`.
    private let work: UnsafeMutablePointer<sem_t>

    init() throws(RingError) {
        let notifier = coronet_eventfd(0)
        guard notifier >= 0 else { throw .epollFailed(errno) }
        self.notifier = notifier
        unsafe work = .allocate(capacity: 1)
        unsafe sem_init(work, 0, 0)
    }

    deinit {
        _ = close(notifier)
        unsafe sem_destroy(work)
        unsafe work.deallocate()
    }

    func submit(_ submission: Submission) {
        let unfinished = state.withLock { state in
            state.queued.append(submission)
            state.unfinished += 1
            return state.unfinished
        }
        if threads.count < min(unfinished, Self.threadsMax) {
            do {
                let thread = try PinnedThread(name: "file-io") { [cpus] in self.run(on: cpus) }
                threads.append(thread)
            } catch {
                // At the process's thread limit, blocking the core is better than not writing the data.
                guard !threads.isEmpty else { return _ = performNext() }
            }
        }
        unsafe sem_post(work)
    }

    func takeResults() -> [(token: UInt64, result: Int32)] {
        // Reset first: a result that arrives in between then notifies again.
        var count: UInt64 = 0
        _ = unsafe read(notifier, &count, 8)
        return state.withLock { state in
            defer { state.results = [] }
            return state.results
        }
    }

    /// Waits for everything submitted. After it no thread uses lent memory or a descriptor.
    func stop() {
        for _ in 0..<threads.count { unsafe sem_post(work) }
        while !threads.isEmpty { threads.removeLast().join() }
    }

    private func run(on cpus: [CPU]) {
        // If this is refused the thread shares its core's CPU, which is slower but correct.
        if !cpus.isEmpty { _ = Affinity.allowThisThread(on: cpus) }
        repeat {
            while unsafe sem_wait(work) != 0 && errno == EINTR {}
        } while performNext()
    }

    /// False if nothing was queued.
    private func performNext() -> Bool {
        let next: Submission? = state.withLock { $0.queued.isEmpty ? nil : $0.queued.removeFirst() }
        guard let next else { return false }
        let result = next.performFileOperation()
        state.withLock { state in
            state.results.append((next.token, result))
            state.unfinished -= 1
        }
        // Cannot fail: the counter never comes near its limit.
        var one: UInt64 = 1
        _ = unsafe write(notifier, &one, 8)
        return true
    }
}

extension Submission {
    /// Makes the blocking system call that the entry stands for. Unsafe: buffers and paths are lent until the completion.
    func performFileOperation() -> Int32 {
        switch opcode {
        case IORING_OP_READ.rawValue:
            completionResult(unsafe pread(descriptor, memory, length, off_t(offset)))
        case IORING_OP_WRITE.rawValue, IORING_OP_WRITE_FIXED.rawValue:
            completionResult(unsafe coronet_pwrite(descriptor, memory, length, offset, callFlags))
        case IORING_OP_FSYNC.rawValue:
            completionResult(callFlags == IORING_FSYNC_DATASYNC ? fdatasync(descriptor) : fsync(descriptor))
        case IORING_OP_FALLOCATE.rawValue:
            completionResult(coronet_fallocate(descriptor, Int32(length), offset, Int64(address)))
        case IORING_OP_SYNC_FILE_RANGE.rawValue:
            completionResult(coronet_sync_file_range(descriptor, offset, Int64(length), UInt32(callFlags)))
        case IORING_OP_FADVISE.rawValue: -posix_fadvise(descriptor, off_t(offset), off_t(length), callFlags)
        case UInt32(coronet_op_ftruncate): completionResult(ftruncate(descriptor, off_t(offset)))
        case IORING_OP_CLOSE.rawValue: completionResult(close(descriptor))
        case IORING_OP_OPENAT.rawValue:
            completionResult(unsafe openat(descriptor, path(at: address), callFlags, mode_t(length)))
        case IORING_OP_UNLINKAT.rawValue:
            completionResult(unsafe unlinkat(descriptor, path(at: address), callFlags))
        case IORING_OP_RENAMEAT.rawValue:
            completionResult(
                unsafe renameat(
                    descriptor, path(at: address), Int32(truncatingIfNeeded: length),
                    path(at: UInt64(bitPattern: offset))))
        default: preconditionFailure("the epoll backend does not implement io_uring opcode \(opcode)")
        }
    }

    private func path(at address: UInt64) -> UnsafePointer<CChar> {
        guard let path = unsafe UnsafePointer<CChar>(bitPattern: UInt(address)) else {
            preconditionFailure("a file operation has no path")
        }
        return unsafe path
    }
}
