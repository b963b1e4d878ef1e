import Access
import Admin
import Buffers
import Commands
import Hooks
import Keyspace
import MemoryBudget
import Reactor
import ReplicationProtocol
import Service
import Wire

/// What a core remembers of one client. Lives on the core that accepted it, at its `ConnectionIndex`.
///
/// An idle connection owns no buffers: the reply buffer is lent from the core's pool while there is something to
/// say, and the query buffer exists only while a request is incomplete or has to wait.
@usableFromInline package struct Connection: ~Copyable {
    package var socket: SocketID
    /// Of the socket, to ask the kernel for its addresses.
    var descriptor: Int32
    /// While it `hasDependencies`: their number in the core's `DependencyTable`.
    var dependencies: UInt32 = 0
    /// Unique over the node's life: CLIENT ID.
    package var id: UInt64
    package var flags: Flags = []
    package var database = DatabaseIndex(rawValue: 0)
    var lastCommand: StatIndex = .none
    /// With strict pipeline order: the one core that all awaited replies come from.
    var awaitedCore: CoreID?
    /// Why it is `blocked`; nil while it is not.
    var wait: WaitReason?
    /// Seconds since 1970.
    var createdAt: UInt32
    /// Since when the output stands above the soft limit, in seconds since 1970; 0 if it does not.
    var softLimitSince: UInt32 = 0
    /// Milliseconds since 1970.
    var lastActiveAt: Int64

    var parser = RequestParser()
    var queryBuffer = QueryBuffer()
    /// Replies that may be sent.
    package var reply = ReplyWriter(version: .v2)
    /// Replies that are being sent.
    var inFlight = ByteBuffer()
    /// Large values that belong into `reply` and `inFlight`, and are sent from their shards.
    var pins = ReplyPins()
    /// Replies that wait for other cores.
    package var order = ReplyOrder()
    /// Wraps around. The `RequestSampler` compares it with the client's writes, and then sets it to their number.
    var receiveCount: UInt16 = 0
    /// Under a memory limit, it sends a result across cores only while fewer replies are awaited.
    var resultWindow: UInt16 = 1
    /// The first bytes of `reply` that wait for the log, and for how much of it; 0: none do.
    package var heldCount: UInt32 = 0
    var heldEnd: Int64 = 0
    /// A journal position that covers its last write; `.max` until the end of the turn in which that is answered.
    package var writtenEnd: Int64 = 0
    /// KiB of unread output that it may have beyond the usual before it is not worked for any more.
    var patience: UInt32 = 0
    /// KiB of the replies in flight that the kernel has.
    var takenKiB: UInt32 = 0
    /// What it has queued or watches.
    package var transaction: Transaction?
    /// The keys of its transaction, from EXEC on; of the script client, those of its script.
    package var heldLocks: HeldLocks?
    package var memcached: MemcachedClient?
    /// Nil for the default user.
    var user: User?
    /// Names and totals that only CLIENT LIST and its like read.
    package var identity: ConnectionIdentity?
    /// Shared with the cores that build replies for it; made when a limit first applies.
    package var account: OutputAccount?
    /// Its part of `ClientBudget.bytes`.
    var countedBytes = 0

    init(socket: SocketID, descriptor: Int32 = -1, id: UInt64, now: Int64) {
        self.socket = socket
        self.descriptor = descriptor
        self.id = id
        createdAt = UInt32(clamping: now / 1000)
        lastActiveAt = now
    }

    /// How long it has been there.
    func ageSeconds(at now: UnixMillis) -> Int64 { now.rawValue / 1000 - Int64(createdAt) }

    /// Further requests wait in `queryBuffer`.
    var mustBuffer: Bool { !queryBuffer.isEmpty || !flags.isDisjoint(with: .refusing) }

    /// So many more bytes will probably complete the request in `queryBuffer`: its present argument, and a few short ones.
    var bytesToEndRequest: Int {
        flags.isDisjoint(with: .refusing) ? parser.missingBytes(after: queryBuffer.count) + 256 : .max
    }

    /// Its next request can run as soon as the rest of a large argument has come.
    var awaitsLargeArgument: Bool {
        parser.awaitedLength >= BulkInput.bytesMin && !queryBuffer.isEmpty
            && flags.isDisjoint(with: [.refusing, .executing, .peerClosed, .tls])
    }

    /// What becomes of it when its transaction has run, which nothing may interrupt.
    package var afterExec: Transaction.Ending {
        get { transaction?.ending ?? .stays }
        set { transaction?.ending = newValue }
    }

    package var dropsOutput: Bool { flags.contains(.dropsOutput) }

    /// Nothing more is executed for it.
    package var isLeaving: Bool { !flags.isDisjoint(with: [.closingAfterReply, .closing]) }

    /// The reply written since `start` waits behind awaited ones.
    mutating func park(since start: Int) { order.park(from: &reply.buffer, since: start) }

    /// Frees the replies that are not with the kernel yet; nothing more is sent.
    mutating func dropOutput() {
        if !dropsOutput || order.parkedBytes > 0 { order.dropReplies() }
        flags.insert(.dropsOutput)
        pins.dropQueued()
        reply.buffer.removeAll(keepingCapacity: false)
    }

    /// An awaited reply has come.
    @inline(__always)
    mutating func fulfil(_ ticket: UInt32, with bytes: RawSpan) {
        if pins.parkedBytes > 0, ticket == order.headTicket { unparkPins(afterReplyOf: bytes.byteCount) }
        order.fulfil(ticket, with: bytes, into: &reply.buffer)
    }

    @inline(never)
    private mutating func unparkPins(afterReplyOf byteCount: Int) {
        let start = reply.buffer.count
        var pinned = pins
        order.forEachDrained(afterReplyOf: byteCount) { pinned.unpark(ticket: $0, at: start + $1) }
        pins = pinned
    }

    /// Everything that may be sent goes into flight.
    mutating func beginSend() {
        swap(&inFlight, &reply.buffer)
        flags.insert(.sending)
    }

    /// The first `count` bytes go into flight; the others stay.
    mutating func beginSend(_ count: Int) {
        beginSend()
        guard count < inFlight.count else { return }
        let rest = ByteBuffer(inFlight.bytes.from(count))
        reply.buffer.append(rest.bytes)
        inFlight.truncate(to: count)
    }

    /// Whether the client wants no reply to this command; asked once for each, where `silenced` is set.
    mutating func takeSilence() -> Bool {
        defer { if !flags.contains(.executing) { passSilence() } }
        return flags.silencesReply
    }

    /// A command is over: CLIENT REPLY SKIP passes on to the next, or is over too.
    mutating func passSilence() {
        flags.remove(.replySkipThis)
        guard flags.contains(.replySkipNext) else { return }
        flags.remove(.replySkipNext)
        flags.insert(.replySkipThis)
    }

    /// Bytes of replies not yet taken by the kernel.
    var outputBytes: Int {
        let copied = reply.buffer.count &+ inFlight.count &+ order.parkedBytes &- Int(takenKiB) &<< 10
        return pins.isEmpty ? copied : copied &+ pins.byteCount
    }
    /// Whether the output that is not in flight yet is worth a look.
    @inline(__always) var mayHaveLargeOutput: Bool {
        reply.buffer.count &+ order.parkedBytes >= OutputSize.worthChecking || !pins.isEmpty
    }
    @inline(__always) var queuedBytes: Int { reply.buffer.count &+ pins.queuedBytes }
    @inline(__always) var sendingBytes: Int { inFlight.count &+ pins.sendingBytes }
}
