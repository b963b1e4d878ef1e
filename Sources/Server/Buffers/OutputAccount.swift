import Bounds
import Synchronization
import Wire

/// A limit for which a client is disconnected.
package enum ClientLimit: UInt8 {
    /// `client-output-buffer-limit`
    case outputBuffer = 1
    /// `maxmemory-clients`
    case memory
}

/// Sizes of a client's unread output.
@usableFromInline package enum OutputSize {
    /// Less than this is looked at once a second only.
    @inlinable package static var worthChecking: Int { Bound.varied(64 << 10, atLeast: 32) }
    /// A client with so much is not worked for until it reads, unless its class has a limit in `client-output-buffer-limit`: then that
    /// decides, as in Redis. Enough to keep a fast network busy.
    @inlinable package static var throttled: Int { Bound.varied(512 << 10, atLeast: 128) }
}

/// Bytes that all clients of the node take. Shared.
package final class ClientMemory: Sendable {
    /// In the buffers of connections; counted only under `maxmemory-clients`.
    package let buffered = Atomic<Int>(0)
    /// Replies that have been built and have not reached their connection.
    package let inTransit = Atomic<Int>(0)

    package init() {}
}

/// How large the next reply to one client may be. Shared: the client's core keeps it current, and every core that builds
/// a reply for the client consults it.
///
/// A reply that does not fit is abandoned where it is built, and the account is marked. The client's core looks at the mark
/// whenever a reply arrives and disconnects the client, which therefore never receives an incomplete reply. A
/// shared connection gets an error in place of that reply, and is not marked.
package final class OutputAccount: Sendable {
    /// Smaller changes are not written to memory that other cores read.
    package static var granularity: Int { Bound.varied(16 << 10, atLeast: 16) }

    /// For replies that nobody will read: it never has room.
    package static let discarding: OutputAccount = {
        let account = OutputAccount(ClientMemory())
        account.mark(.outputBuffer)
        return account
    }()

    private let memory: ClientMemory
    private let outputMax = Atomic<Int>(0)
    private let memoryMax = Atomic<Int>(0)
    private let queued = Atomic<Int>(0)
    private let inTransit = Atomic<Int>(0)
    private let exceeded = Atomic<UInt8>(0)
    private let isShared = Atomic<Bool>(false)
    private let limitsEachReply = Atomic<Bool>(false)
    /// A shared connection's backlog, which counts as in transit, and when it began (0: there is none).
    private let backlogBytes = Atomic<Int>(0)
    private let backlogMillis = Atomic<Int64>(0)

    package init(_ memory: ClientMemory) { self.memory = memory }

    deinit {
        let bytes = backlogBytes.load(ordering: .relaxed)
        if bytes > 0 { memory.inTransit.subtract(bytes, ordering: .relaxed) }
    }

    /// Since when a shared connection has had a backlog, in milliseconds since 1970.
    package var backlogStart: Int64? {
        let millis = backlogMillis.load(ordering: .relaxed)
        return millis == 0 ? nil : millis
    }

    /// Takes the state of a shared connection. A transaction does not wait for a backlog, so its replies count together.
    package func share(queued bytes: Int, isInTransaction: Bool, nowMillis: Int64) {
        if !isShared.load(ordering: .relaxed) { isShared.store(true, ordering: .relaxed) }
        if limitsEachReply.load(ordering: .relaxed) == isInTransaction {
            limitsEachReply.store(!isInTransaction, ordering: .relaxed)
        }
        let backlog = bytes < OutputSize.throttled ? 0 : bytes
        let before = backlogBytes.load(ordering: .relaxed)
        guard backlog != before else { return }
        backlogBytes.store(backlog, ordering: .relaxed)
        memory.inTransit.add(backlog - before, ordering: .relaxed)
        if backlog == 0 || before == 0 {
            backlogMillis.store(backlog == 0 ? 0 : nowMillis, ordering: .relaxed)
        }
    }

    /// The account for the replies of one transaction, which count together also on a shared connection.
    package func forTransaction() -> OutputAccount {
        guard isShared.load(ordering: .relaxed) else { return self }
        let account = OutputAccount(memory)
        account.isShared.store(true, ordering: .relaxed)
        account.update(
            queued: 0, outputMax: outputMax.load(ordering: .relaxed),
            memoryMax: memoryMax.load(ordering: .relaxed))
        return account
    }

    /// The limit that a reply has run into.
    package var exceededLimit: ClientLimit? { ClientLimit(rawValue: exceeded.load(ordering: .relaxed)) }

    /// Takes the bytes in the client's output buffer and the two limits; 0 is no limit.
    package func update(queued bytes: Int, outputMax: Int, memoryMax: Int) {
        Self.set(queued, to: bytes - bytes % Self.granularity)
        Self.set(self.outputMax, to: outputMax)
        Self.set(self.memoryMax, to: min(memoryMax, Int.max / 4))
    }

    private static func set(_ atomic: borrowing Atomic<Int>, to value: Int) {
        if atomic.load(ordering: .relaxed) != value { atomic.store(value, ordering: .relaxed) }
    }

    /// Bytes that the next reply may have, and the limit that says so.
    package var room: (bytes: Int, limit: ClientLimit) {
        if let exceededLimit { return (0, exceededLimit) }
        var own = queued.load(ordering: .relaxed) + inTransit.load(ordering: .relaxed)
        let (outputMax, memoryMax) = (outputMax.load(ordering: .relaxed), memoryMax.load(ordering: .relaxed))
        let small = OutputSize.worthChecking
        var forOutput = min(outputMax > 0 ? max(outputMax, small) : .max, Int.max / 2) - own
        if limitsEachReply.load(ordering: .relaxed) {
            // Other cores build a pipeline's replies at once, so these share twice the limit. Small ones always pass.
            let limit = min(forOutput + own, Int.max / 4)
            forOutput = max(small, min(limit, 2 * limit + OutputSize.throttled - own))
            own = 0
        }
        guard memoryMax > 0 else { return (max(0, forOutput), .outputBuffer) }
        // At the limit the largest client has to go, which need not be this one. Its core finds that out when the reply has
        // arrived; until then all together may take twice the limit, and small replies always pass.
        let all = memory.buffered.load(ordering: .relaxed) + memory.inTransit.load(ordering: .relaxed)
        let forMemory = min(memoryMax - own, max(2 * memoryMax - all, small - own))
        return (max(0, min(forOutput, forMemory)), forOutput <= forMemory ? .outputBuffer : .memory)
    }

    /// A reply has been abandoned, and `ReplyCharge.placeholder` stands for it.
    fileprivate func noteAbandonedReply(_ limit: ClientLimit) {
        if !isShared.load(ordering: .relaxed) { mark(limit) }
    }

    /// No further reply is built for the client.
    package func mark(_ limit: ClientLimit) {
        if exceededLimit == nil { exceeded.store(limit.rawValue, ordering: .relaxed) }
    }

    /// Limits a writer that will hold one whole reply.
    package func limit(_ reply: inout ReplyWriter) { reply.limit = room.bytes }

    /// Abandons the reply in such a writer if it did not fit.
    package func dropIfOverLimit(_ reply: inout ReplyWriter) {
        guard reply.isOverLimit else { return }
        noteAbandonedReply(room.limit)
        reply.buffer.removeAll(keepingCapacity: false)
        reply.buffer.append(ReplyCharge.placeholder)
    }

    fileprivate func addInTransit(_ bytes: Int) {
        inTransit.add(bytes, ordering: .relaxed)
        memory.inTransit.add(bytes, ordering: .relaxed)
    }
}

/// Replies on their way to one client: they count against its account until this is released or freed. Travels with them,
/// owned by one core at a time.
package final class ReplyCharge {
    /// Stands in for an abandoned reply. An error, so that merging it with other cores' parts yields it again.
    package static let placeholder = Array("-ERR reply too large\r\n".utf8)

    package let account: OutputAccount
    private var charged = 0
    private var uncharged = 0
    private var nearestLimit = ClientLimit.outputBuffer

    package init(_ account: OutputAccount) { self.account = account }

    deinit { release() }

    /// Limits the reply that is written next.
    package func begin(_ reply: inout ReplyWriter) {
        let room = account.room
        reply.limit = reply.buffer.count + room.bytes
        nearestLimit = room.limit
    }

    /// Counts the reply written since `start`, or abandons it if it did not fit.
    package func end(_ reply: inout ReplyWriter, since start: Int, pinnedBytes: Int = 0) {
        let length = reply.buffer.count - start
        if reply.isOverLimit {
            account.noteAbandonedReply(nearestLimit)
            reply.buffer.truncate(to: start)
            if length > max(start, OutputAccount.granularity) {
                let kept = ByteBuffer(reply.buffer.bytes)
                reply.buffer = kept
            }
            reply.buffer.append(Self.placeholder)
        } else {
            add(length + pinnedBytes)
        }
        reply.limit = .max
    }

    /// Counts one core's part of a reply. Returns false if it does not fit: `placeholder` stands for it then.
    package func admit(_ byteCount: Int) -> Bool {
        let room = account.room
        guard byteCount <= room.bytes else {
            account.noteAbandonedReply(room.limit)
            return false
        }
        add(byteCount)
        return true
    }

    /// The replies are about to be counted elsewhere.
    package func release() {
        if charged > 0 { account.addInTransit(-charged) }
        (charged, uncharged) = (0, 0)
    }

    /// Counts a reply that fits.
    package func add(_ bytes: Int) {
        uncharged += bytes
        guard uncharged >= OutputAccount.granularity else { return }
        account.addInTransit(uncharged)
        (charged, uncharged) = (charged + uncharged, 0)
    }
}
