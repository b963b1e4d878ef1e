import Admin
import Access
import Buffers
import Commands
import Hooks
import MemoryBudget
import ReplicationProtocol
import Service
import Keyspace
import Reactor
import Wire

/// What a core remembers of one client. Lives on the core that accepted it, at the index of its socket's slot.
///
/// An idle connection owns no buffers: the reply buffer is lent from the core's pool while there is something to
/// say, and the carry buffer exists only while a request is incomplete or has to wait.
struct Connection: ~Copyable {
    /// States that are on or off.
    struct Flags: OptionSet {
        let rawValue: UInt64
        /// The slot is in use.
        static let open = Flags(rawValue: 1 << 0)
        /// Has given the password, or needs none.
        static let authenticated = Flags(rawValue: 1 << 1)
        /// Answers what is queued, then closes; nothing more is executed.
        static let closingAfterReply = Flags(rawValue: 1 << 2)
        /// The ring is closing it; nothing more is sent.
        static let closing = Flags(rawValue: 1 << 3)
        /// A command of it is under way on several cores, or the node is paused: later requests wait in `carry`.
        static let blocked = Flags(rawValue: 1 << 4)
        /// Stands in the core's flush list.
        static let inFlushList = Flags(rawValue: 1 << 5)
        /// One send is in flight.
        static let sending = Flags(rawValue: 1 << 6)
        /// CLIENT REPLY OFF.
        static let replyOff = Flags(rawValue: 1 << 7)
        /// CLIENT REPLY SKIP was said: has no reply itself, and then the next command has none.
        static let replySkipNext = Flags(rawValue: 1 << 8)
        static let replySkipThis = Flags(rawValue: 1 << 9)
        /// The reply of the command under way is dropped.
        static let silenced: Flags = [.replyOff, .replySkipThis, .replySkipNext]
        static let noEvict = Flags(rawValue: 1 << 10)
        static let noTouch = Flags(rawValue: 1 << 11)
        static let monitor = Flags(rawValue: 1 << 12)
        /// Came over the Unix socket.
        static let unixSocket = Flags(rawValue: 1 << 13)
        /// Waits for the end of CLIENT PAUSE.
        static let paused = Flags(rawValue: 1 << 14)
        /// READONLY was said (cluster clients).
        static let readOnly = Flags(rawValue: 1 << 15)
        /// CLIENT CAPA redirect.
        static let followsRedirects = Flags(rawValue: 1 << 38)
        /// Came to `memcached-port`.
        static let memcached = Flags(rawValue: 1 << 50)
        /// The previous command was ASKING.
        static let asking = Flags(rawValue: 1 << 31)
        /// The peer has closed its side; what it asked is still answered.
        static let peerClosed = Flags(rawValue: 1 << 16)
        /// Came to the port of this very core, not to the node's.
        static let corePort = Flags(rawValue: 1 << 17)
        /// No further request may be executed, now or ever.
        static let refusing: Flags = [.blocked, .throttled, .resuming, .closingAfterReply, .closing]
        /// Not every request may be executed at once.
        static let hindering: Flags = [
            .blocked, .throttled, .resuming, .closingAfterReply, .closing, .gathering, .ordering, .sampling,
            .inTransaction,
            .executing, .awaitsReplicas, .subscribed, .restricted, .awaitsWatch, .inReserve,
        ]
        /// `executePlain` takes the requests of a connection that is authenticated and has none of the others.
        @inline(__always) static var diverting: Flags {
            hindering.union([.authenticated, .monitor, .noTouch, .primaryLink, .tracking, .dropsOutput])
        }
        /// Nobody will read its replies: they are dropped, while its commands still run.
        static let dropsOutput = Flags(rawValue: 1 << 61)
        /// Further requests wait in `carry`, for whatever reason.
        static let waiting: Flags = [.blocked, .throttled, .resuming]
        /// Receiving is stopped because too much waits in `carry`.
        static let receivePaused = Flags(rawValue: 1 << 18)
        /// Its `carry` was received straight from the socket, so pausing and resuming cost nothing.
        static let receivesBulk = Flags(rawValue: 1 << 57)
        /// It does not read what it asked for: later requests wait in `carry` until it does.
        static let throttled = Flags(rawValue: 1 << 19)
        /// Something is to be done as soon as the replies have left.
        static let waitingForSend: Flags = [.closingAfterReply, .peerClosed, .throttled, .hasWaitingReads]
        /// Counts as a client: neither refused nor on its way out.
        static let counted = Flags(rawValue: 1 << 20)
        /// It came to a full node, and `ClientReserve` judges its requests.
        static let inReserve = Flags(rawValue: 1 << 39)
        /// Replies of it wait for the log to be on the disk.
        static let held = Flags(rawValue: 1 << 21)
        /// Its last command blocked it, so the next may too: what is parsed behind that would be parsed again.
        static let stepping = Flags(rawValue: 1 << 22)
        /// Goes on with what it carries, later in this turn or in the next: what comes meanwhile stands behind that.
        static let resuming = Flags(rawValue: 1 << 23)
        /// What it waits for may never come: if the client leaves, nobody waits any more.
        static let openEnded = Flags(rawValue: 1 << 24)
        /// MULTI was said: what follows is queued.
        static let inTransaction = Flags(rawValue: 1 << 25)
        /// Reads of it are being gathered from several shards: only more of them may follow until all are answered.
        static let gathering = Flags(rawValue: 1 << 26)
        /// Steps of it are under way: only more of them may follow until all are answered.
        static let ordering = Flags(rawValue: 1 << 27)
        /// The commands of its transaction are being executed: it holds all their keys.
        static let executing = Flags(rawValue: 1 << 28)
        /// To be closed when they have been, behind the reply; or at once then, since nobody is there any more.
        static let closingAfterExecuting = Flags(rawValue: 1 << 29)
        /// The client has gone while its transaction was executing.
        static let lostWhileExecuting = Flags(rawValue: 1 << 30)
        /// What it asked last goes to several shards, another way than ordinary requests, which could overtake it.
        static let spread: Flags = [.gathering, .ordering, .sampling]
        /// SCAN or RANDOMKEY is going from shard to shard for it: only more of those may follow until all are answered.
        static let sampling = Flags(rawValue: 1 << 63)
        /// Applies the primary's stream. Its socket is a `Link`'s, and no limit or refusal holds for it.
        static let primaryLink = Flags(rawValue: 1 << 40)
        /// A replica: a `ReplicaFeed` sends on it.
        static let replicaLink = Flags(rawValue: 1 << 41)
        static let replicationLink: Flags = [.primaryLink, .replicaLink]
        /// Its replies wait for `sync-replicas` (`HeldWrites`).
        static let awaitsReplicas = Flags(rawValue: 1 << 42)
        /// It is blocked only until other cores have answered what they have been asked.
        static let awaitsAnswers = Flags(rawValue: 1 << 53)
        /// Has at least one pub/sub subscription.
        static let subscribed = Flags(rawValue: 1 << 43)
    }

    var socket: SocketID
    /// Of the socket, to ask the kernel for its addresses.
    var descriptor: Int32
    /// The last read of it that was gathered from several shards.
    var lastGathering: UInt32 = 0
    /// Unique over the node's life: CLIENT ID.
    var id: UInt64
    var flags: Flags = []
    var database = DatabaseIndex(rawValue: 0)
    var lastCommand: StatIndex = .none
    /// With strict pipeline order: the one core that all awaited replies come from.
    var awaitedCore: CoreID?
    /// Seconds since 1970.
    var createdAt: UInt32
    /// Since when the output stands above the soft limit, in seconds since 1970; 0 if it does not.
    var softLimitSince: UInt32 = 0
    /// Milliseconds since 1970.
    var lastActiveAt: Int64

    var parser = RequestParser()
    var carry = QueryBuffer()
    /// Replies that may be sent.
    var reply = ReplyWriter(version: .v2)
    /// Replies that are being sent.
    var inFlight = ByteBuffer()
    /// Large values that belong into `reply` and `inFlight`, and are sent from their shards.
    var loans = ReplyLoans()
    /// Replies that wait for other cores.
    var order = ReplyOrder()
    /// The first bytes of `reply` that wait for the log, and for how much of it; 0: none do.
    var heldCount = 0
    var heldEnd: Int64 = 0
    /// A journal position that covers its last write; `.max` until the end of the turn in which that is answered.
    var writtenEnd: Int64 = 0
    /// KiB of unread output that it may have beyond the usual before it is not worked for any more.
    var patience: UInt32 = 0
    /// KiB of the replies in flight that the kernel has.
    var takenKiB: UInt32 = 0
    /// What it has queued or watches.
    var transaction: Transaction?
    /// The keys of its transaction, from EXEC on; of the script client, those of its script.
    var hold: Hold?
    var memcached: MemcachedClient?
    /// Nil for the default user.
    var user: User?
    /// Names and totals that only CLIENT LIST and its like read.
    var identity: ConnectionIdentity?
    /// Shared with the cores that build replies for it; made when a limit first applies.
    var account: OutputAccount?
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

    /// Further requests wait in `carry`.
    var mustCarry: Bool { !carry.isEmpty || !flags.isDisjoint(with: .refusing) }

    /// So many more bytes will probably complete the request in `carry`: its present argument, and a few short ones.
    var bytesToEndRequest: Int {
        flags.isDisjoint(with: .refusing) ? parser.missingBytes(after: carry.count) + 256 : .max
    }

    /// Its next request can run as soon as the rest of a large argument has come.
    var awaitsLargeArgument: Bool {
        parser.awaitedLength >= BulkInput.bytesMin && !carry.isEmpty
            && flags.isDisjoint(with: [.refusing, .executing, .peerClosed, .tls])
    }

    var dropsOutput: Bool { flags.contains(.dropsOutput) }

    /// Nothing more is executed for it.
    var isLeaving: Bool { !flags.isDisjoint(with: [.closingAfterReply, .closing]) }

    /// The reply written since `start` waits behind awaited ones.
    mutating func park(since start: Int) { order.park(from: &reply.buffer, since: start) }

    /// Frees the replies that are not with the kernel yet; nothing more is sent.
    mutating func dropOutput() {
        if !dropsOutput || order.parkedBytes > 0 { order.dropReplies() }
        flags.insert(.dropsOutput)
        loans.dropQueued()
        reply.buffer.removeAll(keepingCapacity: false)
    }

    /// An awaited reply has come.
    mutating func fulfil(_ ticket: UInt32, with bytes: RawSpan) {
        order.fulfil(ticket, with: bytes, into: &reply.buffer)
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
        // A transaction is one command: who asks for silence in it means what comes after EXEC.
        if flags.contains(.executing) { return flags.contains(.replyOff) }
        passSilence()
        return true
    }

    /// A command is over: CLIENT REPLY SKIP passes on to the next, or is over too.
    mutating func passSilence() {
        flags.remove(.replySkipThis)
        guard flags.contains(.replySkipNext) else { return }
        flags.remove(.replySkipNext)
        flags.insert(.replySkipThis)
    }

    /// Bytes of replies not yet taken by the kernel.
    var outputBytes: Int { queuedBytes + sendingBytes - Int(takenKiB) << 10 + order.parkedBytes }
    @inline(__always) var queuedBytes: Int { reply.buffer.count &+ loans.queuedBytes }
    @inline(__always) var sendingBytes: Int { inFlight.count &+ loans.sendingBytes }
}

extension Connection.Flags {
    /// Whether at least one of `others` is there.
    @inline(__always)
    func contains(anyOf others: Self) -> Bool { !isDisjoint(with: others) }
}
