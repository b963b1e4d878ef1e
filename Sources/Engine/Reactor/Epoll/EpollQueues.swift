import CShims
import Synchronization

/// The kernel's side of a ring's queues, in ordinary memory: takes submissions and receive buffers, posts completions.
/// Lives on one core.
@safe
struct EpollQueues: ~Copyable {
    private struct Completion {
        let token: UInt64
        let result: Int32
        let flags: UInt32
    }

    // Unsafe: `shared` is allocated here and freed in deinit; `buffers` is mapped while the ring lives. Indices are masked.
    let shared: RingQueues
    private let buffers: UnsafePointer<io_uring_buf>
    private let bufferMask: UInt16
    private var bufferHead: UInt16 = 0
    /// Completions that found the queue full. No socket is polled until they have been delivered, which bounds them.
    private var overflow: [Completion] = []

    init(_ configuration: RingConfiguration, buffers registration: io_uring_buf_reg) {
        guard let buffers = unsafe UnsafePointer<io_uring_buf>(bitPattern: UInt(registration.ring_addr))
        else {
            preconditionFailure("the buffer ring has no address")
        }
        unsafe self.buffers = buffers
        bufferMask = UInt16(registration.ring_entries - 1)
        shared = RingQueues(allocating: configuration)
    }

    deinit { shared.deallocate() }

    func takeSubmission() -> Submission? {
        let head = unsafe shared.submissionHead.pointee.load(ordering: .relaxed)
        guard unsafe head != shared.submissionTail.pointee.load(ordering: .relaxed) else { return nil }
        unsafe shared.submissionHead.pointee.store(head &+ 1, ordering: .relaxed)
        return unsafe Submission(shared.submissions + Int(head & shared.submissionMask))
    }

    /// The buffer for the next receive; nil if all are in use. The ring's tail is the reserved field of its first entry.
    var nextBuffer: io_uring_buf? {
        unsafe bufferHead == buffers[0].resv ? nil : buffers[Int(bufferHead & bufferMask)]
    }

    mutating func consumeBuffer() { bufferHead &+= 1 }

    /// Completions that are in the queue and have not been read.
    var completionCount: UInt32 {
        unsafe shared.completionTail.pointee.load(ordering: .relaxed)
            &- shared.completionHead.pointee.load(ordering: .relaxed)
    }

    var isOverflowing: Bool { !overflow.isEmpty }

    mutating func post(_ token: UInt64, _ result: Int32, flags: UInt32 = 0) {
        let completion = Completion(token: token, result: result, flags: flags)
        if overflow.isEmpty, completionCount <= shared.completionMask { return append(completion) }
        overflow.append(completion)
        unsafe shared.submissionFlags.pointee.store(IORING_SQ_CQ_OVERFLOW, ordering: .relaxed)
    }

    /// Moves overflowed completions into the queue, as far as they fit.
    mutating func flushOverflow() {
        guard isOverflowing else { return }
        let count = min(overflow.count, Int(shared.completionMask + 1 - completionCount))
        for completion in overflow[..<count] { append(completion) }
        overflow.removeFirst(count)
        if overflow.isEmpty { unsafe shared.submissionFlags.pointee.store(0, ordering: .relaxed) }
    }

    private func append(_ completion: Completion) {
        let tail = unsafe shared.completionTail.pointee.load(ordering: .relaxed)
        let entry = unsafe shared.completions + Int(tail & shared.completionMask)
        unsafe entry.pointee.user_data = completion.token
        unsafe entry.pointee.res = completion.result
        unsafe entry.pointee.flags = completion.flags
        unsafe shared.completionTail.pointee.store(tail &+ 1, ordering: .relaxed)
    }
}

extension RingQueues {
    /// Queues that no kernel ring stands behind. Sizes are rounded up to powers of two, as the kernel does.
    fileprivate init(allocating configuration: RingConfiguration) {
        func mask(_ entries: Int) -> UInt32 { UInt32.max >> UInt32(max(1, entries - 1)).leadingZeroBitCount }
        let words = UnsafeMutablePointer<Atomic<UInt32>>.allocate(capacity: 5)
        for index in 0..<5 { unsafe (words + index).initialize(to: Atomic(0)) }
        unsafe ring = io_uring()
        unsafe submissionHead = words
        unsafe submissionTail = words + 1
        unsafe submissionFlags = words + 2
        unsafe completionHead = words + 3
        unsafe completionTail = words + 4
        submissionMask = mask(configuration.submissionEntries)
        completionMask = mask(configuration.completionEntries)
        unsafe submissions = .allocate(capacity: Int(submissionMask) + 1)
        unsafe completions = .allocate(capacity: Int(completionMask) + 1)
        enterDescriptor = .max
        enterFlags = 0
    }

    fileprivate func deallocate() {
        unsafe submissionHead.deallocate()
        unsafe submissions.deallocate()
        unsafe completions.deallocate()
    }
}
