import Bounds
import Hooks

/// One message on its way: a cache line that passes from core to core, and belongs to one `MailQueue` or `Inbox` at a time. The
/// recipient reuses it for its own mail.
///
/// A plain pointer, since counting references would cost more than all else that a message does. It is valid until the queue that
/// has it is destroyed.
@safe
struct Envelope: @unchecked Sendable {
    @safe private struct Contents {
        var message: Message?
        var next: Envelope?
        var below: Envelope?
        var fence: Unmanaged<Fence>?
        var arrival: UInt64 = 0
        var sender = CoreID(0)
    }

    private let contents: UnsafeMutablePointer<Contents>

    @inline(never)
    fileprivate init() {
        unsafe contents = UnsafeMutableRawPointer.allocate(
            byteCount: MemoryLayout<Contents>.size, alignment: 64
        ).bindMemory(to: Contents.self, capacity: 1)
        unsafe contents.initialize(to: Contents())
    }

    private init(_ contents: UnsafeMutablePointer<Contents>) { unsafe self.contents = contents }

    @inline(never)
    fileprivate func deallocate() {
        dropFence()
        unsafe contents.deinitialize(count: 1).deallocate()
    }

    // For `Inbox`, which keeps an envelope in an atomic word.
    var address: UInt { UInt(bitPattern: unsafe contents) }

    static func at(_ address: UInt) -> Envelope? {
        guard let contents = unsafe UnsafeMutablePointer<Contents>(bitPattern: address) else { return nil }
        return unsafe Envelope(contents)
    }

    /// The next one of its queue, or of the same sender and turn.
    fileprivate var next: Envelope? {
        get { unsafe contents.pointee.next }
        nonmutating set { unsafe contents.pointee.next = newValue }
    }

    /// The recipient's number for the turn's mail that it has come with.
    fileprivate(set) var arrival: UInt64 {
        get { unsafe contents.pointee.arrival }
        nonmutating set { unsafe contents.pointee.arrival = newValue }
    }

    @inline(__always)
    fileprivate func put(_ message: consuming Message?) {
        // A spare envelope is empty, so there is nothing to release.
        unsafe contents.initialize(to: Contents(message: message))
    }

    @inline(__always)
    fileprivate func takeMessage() -> Message? { unsafe contents.pointee.message.take() }

    var isReplies: Bool { unsafe contents.pointee.message?.isReplies == true }

    fileprivate var mayEndWaits: Bool { unsafe contents.pointee.message?.mayEndWaits == true }

    // MARK: The first envelope of a turn's mail stands for all

    /// The link to other mail in the `Inbox`.
    var below: Envelope? {
        get { unsafe contents.pointee.below }
        nonmutating set { unsafe contents.pointee.below = newValue }
    }

    var sender: CoreID {
        get { unsafe contents.pointee.sender }
        nonmutating set { unsafe contents.pointee.sender = newValue }
    }

    /// It stays unopened until its fence is complete and has its place in the order.
    var hasFence: Bool { unsafe contents.pointee.fence != nil }

    func setFence(_ fence: Fence) {
        precondition(!hasFence, "an envelope has one fence")
        unsafe contents.pointee.fence = Unmanaged.passRetained(fence)
    }

    /// Counts no reference: all recipients would write the fence's cache line for it.
    @inline(__always)
    func withFence<Result>(_ body: (Fence) -> Result) -> Result {
        guard let fence = unsafe contents.pointee.fence else { preconditionFailure("it has a fence") }
        return unsafe fence._withUnsafeGuaranteedRef(body)
    }

    func dropFence() {
        guard hasFence else { return }
        withFence { $0.noteDone() }
        unsafe contents.pointee.fence.take()?.release()
    }
}

/// Envelopes in their order. It owns them.
struct MailQueue: ~Copyable {
    private(set) var first: Envelope?
    private var last: Envelope?

    init() {}

    deinit {
        var next = first
        while let envelope = next {
            next = envelope.next
            envelope.deallocate()
        }
    }

    @inline(__always) var isEmpty: Bool { first == nil }

    /// How many of its messages `mayEndWaits`.
    var wakingCount: Int {
        var (next, count) = (first, 0)
        while let envelope = next {
            (next, count) = (envelope.next, envelope.mayEndWaits ? count &+ 1 : count)
        }
        return count
    }

    var hasOnlyReplies: Bool {
        var next = first
        while let envelope = next, envelope.isReplies { next = envelope.next }
        return next == nil
    }

    /// - Parameter message: nil for an empty envelope.
    @inline(__always)
    mutating func append(_ message: consuming Message?, _ spare: inout SpareEnvelopes) {
        let envelope = spare.take()
        envelope.put(message)
        append(from: envelope, to: envelope)
    }

    mutating func insertFirst(_ message: consuming Message, _ spare: inout SpareEnvelopes) {
        let envelope = spare.take()
        envelope.put(message)
        envelope.next = first
        (first, last) = (envelope, last ?? envelope)
    }

    /// Moves all envelopes of another queue to the end of this one.
    @inline(__always)
    mutating func append(_ other: inout MailQueue) {
        guard let end = other.last, let start = other.release() else { return }
        append(from: start, to: end)
    }

    /// Takes over what another core's queue has released.
    @inline(__always)
    mutating func adopt(_ start: Envelope, arrival: UInt64) {
        var end = start
        end.arrival = arrival
        while let next = end.next { (end, next.arrival) = (next, arrival) }
        append(from: start, to: end)
    }

    @inline(__always)
    private mutating func append(from start: Envelope, to end: Envelope) {
        if let last { last.next = start } else { first = start }
        last = end
    }

    /// Gives up all envelopes, for another queue to `adopt`. Returns the first.
    @inline(__always)
    mutating func release() -> Envelope? {
        last = nil
        return first.take()
    }

    /// Removes the first envelope. Nil if there is none, or if it was empty.
    @inline(__always)
    mutating func open(_ spare: inout SpareEnvelopes) -> Message? {
        guard let envelope = first else { return nil }
        first = envelope.next
        if first == nil { last = nil }
        let message = envelope.takeMessage()
        spare.keep(envelope)
        return message
    }
}

/// The empty envelopes of one core.
struct SpareEnvelopes: ~Copyable {
    private static var countMax: Int { Bound.varied(1024, atLeast: 1) }

    private var top: Envelope?
    private var count = 0

    init() {}

    deinit {
        var next = top
        while let envelope = next {
            next = envelope.next
            envelope.deallocate()
        }
    }

    @inline(__always)
    fileprivate mutating func take() -> Envelope {
        guard let envelope = top else { return Envelope() }
        (top, count) = (envelope.next, count &- 1)
        return envelope
    }

    @inline(__always)
    fileprivate mutating func keep(_ envelope: Envelope) {
        assert(!envelope.hasFence, "an envelope is opened after its fence")
        guard count < Self.countMax else { return envelope.deallocate() }
        envelope.next = top
        (top, count) = (envelope, count &+ 1)
    }
}
