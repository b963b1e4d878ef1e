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
///
/// Its flags, its wait and its session change only through the transitions in this file. docs/internals/node.md draws them.
@usableFromInline package struct Connection: ~Copyable {
    package var socket: SocketID
    /// What it has in flight, which `CoreState.schedule` keeps.
    var pipeline = Pipeline()
    /// Unique over the node's life: CLIENT ID.
    package var id: UInt64
    package private(set) var flags: Flags = []
    package private(set) var database = DatabaseIndex(rawValue: 0)
    var lastCommand: StatIndex = .none
    /// Why it is `blocked`; nil while it is not.
    private(set) var wait: WaitReason?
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
    /// Of the socket, to ask the kernel for its addresses.
    var descriptor: Int32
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
    package private(set) var transaction: Transaction?
    /// The keys of its transaction, from EXEC on; of the script client, those of its script.
    package var heldLocks: HeldLocks?
    package var memcached: MemcachedClient?
    /// Nil for the default user.
    private(set) var user: User?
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

    private func has(_ all: Flags) -> Bool { flags.contains(all) }
    private func lacks(_ all: Flags) -> Bool { flags.isDisjoint(with: all) }
    private mutating func set(_ flag: Flags, _ isOn: Bool) {
        flags = isOn ? flags.union(flag) : flags.subtracting(flag)
    }
}

// MARK: Opening and closing

extension Connection {
    mutating func open(through origin: Origin) {
        assert(flags.isEmpty, "a connection opens once")
        flags = origin.flag.union(
            origin == .script ? [.authenticated, .executing, .noEvict] : [.open, .counted])
    }

    mutating func beginTLS() {
        assert(has(.open) && queryBuffer.isEmpty, "TLS begins before the first request")
        flags.insert(.tls)
    }

    /// The node is full, and `ClientReserve` decides whether it may stay.
    mutating func enterReserve() {
        assert(lacks([.counted, .inReserve]), "only a new connection without a place enters the reserve")
        flags.insert(.inReserve)
    }

    /// These three return false if it has done so before.
    mutating func leaveReserve() -> Bool { flags.remove(.inReserve) != nil }
    mutating func takeClientPlace() -> Bool { flags.insert(.counted).inserted }
    mutating func giveUpClientPlace() -> Bool { flags.remove(.counted) != nil }

    /// No more requests come, because the peer has closed its side or the node stops listening to it.
    mutating func endInput(pausing: Bool = false) {
        flags.formUnion(pausing ? [.peerClosed, .receivePaused] : .peerClosed)
    }

    /// It executes nothing more. False if that has to wait for the end of its transaction, which runs whole or not at all.
    mutating func leaveAfterReply() -> Bool {
        guard phase != .executing else {
            if afterExec == .stays { transaction?.ending = .closesAfterReply }
            return false
        }
        flags.insert(.closingAfterReply)
        queryBuffer.removeAll()
        return true
    }

    /// Its transaction runs to the end, but nobody hears of it any more.
    mutating func closeAfterExec() {
        assert(phase == .executing, "only a transaction delays a close")
        transaction?.ending = .closes
        flags.insert(.replyOff)
    }

    mutating func beginClosing() {
        assert(lacks([.closing, .executing]), "a connection closes once, and outside a transaction")
        flags.insert(.closing)
    }
}

// MARK: Waiting

extension Connection {
    /// A later call replaces the reason.
    mutating func block(for reason: WaitReason) {
        flags.formUnion([.blocked, .stepping])
        wait = reason
    }

    /// What it has waited for has come, and only its reply is still due.
    mutating func awaitOnlyReplies() {
        assert(wait == .firstAttempt || wait == .lease, "no other wait ends in two steps")
        wait = .earlierReplies
    }

    mutating func unblock() {
        flags.remove(.blocked)
        wait = nil
    }

    mutating func throttle() {
        assert(phase != .executing, "others wait for the keys of a transaction")
        flags.insert(.throttled)
    }

    mutating func endThrottle() {
        assert(has(.throttled), "a throttle ends once")
        flags.remove(.throttled)
    }

    /// It stands in a list of connections that go on with what they have buffered.
    mutating func queueToResume() { flags.insert(.resuming) }
    mutating func resume() { flags.remove(.resuming) }

    /// Its requests have run without blocking, so the next ones are parsed in batches again.
    @inline(__always) mutating func ranWithoutBlocking() { if has(.stepping) { flags.remove(.stepping) } }

    mutating func receivedLargeArgument() { flags.insert(.receivesBulk) }

    mutating func usedUpInput() {
        assert(queryBuffer.isEmpty, "input is left")
        flags.remove(.receivesBulk)
    }

    mutating func changeReceiving(isPause: Bool) -> ReceiveChange {
        assert(
            has(.receivePaused) != isPause && lacks(.peerClosed), "receiving is paused and resumed in turns")
        set(.receivePaused, isPause)
        return ReceiveChange(socket: socket, isPause: isPause)
    }
}

// MARK: Bytes in flight

extension Connection {
    mutating func holdBudget() { flags.insert(.holdsBudget) }
    mutating func releaseBudget() { flags.subtract([.holdsBudget, .hasRoom, .repeatsRead]) }
    mutating func repeatRead() { flags.insert(.repeatsRead) }

    mutating func awaitRoom() { flags = flags.subtracting(.hasRoom).union([.holdsBudget, .awaitsRoom]) }
    mutating func getRoom() { flags = flags.subtracting(.awaitsRoom).union([.holdsBudget, .hasRoom]) }

    /// The request that it has asked room for has run. Returns whether it still waited.
    mutating func useRoom() -> Bool {
        flags.subtract([.hasRoom, .repeatsRead])
        return flags.remove(.awaitsRoom) != nil
    }

    mutating func noteReply(isLarge: Bool) { set(.hadLargeReply, isLarge) }
}

// MARK: Output

extension Connection {
    /// False if it is in the flush list already.
    @inline(__always) mutating func enterFlushList() -> Bool { flags.insert(.inFlushList).inserted }
    @inline(__always) mutating func leaveFlushList() { flags.remove(.inFlushList) }

    /// Frees the replies that are not with the kernel yet; nothing more is sent.
    mutating func dropOutput() {
        if !dropsOutput || order.parkedBytes > 0 { order.dropReplies() }
        flags.insert(.dropsOutput)
        pins.dropQueued()
        reply.buffer.removeAll(keepingCapacity: false)
    }

    /// Everything that may be sent goes into flight.
    mutating func beginSend() {
        assert(lacks(.sending), "one send is in flight at a time")
        swap(&inFlight, &reply.buffer)
        flags.insert(.sending)
    }

    /// The kernel has taken the replies in flight, or never will.
    @inline(__always) mutating func endSend() { flags.remove(.sending) }

    /// `dropOutput` for a connection whose reply is being written. The next flush frees the buffers.
    mutating func dropOutputAtFlush() { flags.insert(.dropsOutput) }

    /// False if its replies wait for that already.
    @discardableResult mutating func holdReplies(for hold: ReplyHold) -> Bool {
        flags.insert(hold.flag).inserted
    }
    package mutating func releaseReplies(from hold: ReplyHold) { flags.remove(hold.flag) }

    /// CLIENT REPLY
    package mutating func chooseReplies(_ mode: ReplyMode) {
        switch mode {
        case .on: if afterExec == .stays { flags.subtract([.replyOff, .replySkipThis]) }
        case .off: flags.insert(.replyOff)
        case .skip: if lacks(.replyOff) { flags.insert(.replySkipNext) }
        }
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

    /// The node has to see the next reply, even if the client wants none. `restoreSilence` takes the result afterwards.
    mutating func suspendSilence() -> Flags { flags.remove(.silenced) ?? [] }

    mutating func restoreSilence(_ silence: Flags) {
        assert(silence.isSubset(of: .silenced), "only what was suspended comes back")
        flags.formUnion(silence)
        if !silence.isEmpty { passSilence() }
    }
}

// MARK: The session

extension Connection {
    /// It takes a user's present permissions.
    /// - Parameter isLogin: it has given the password, or needs none. Otherwise it stays as logged in or out as it was.
    package mutating func become(_ new: User, isLogin: Bool) {
        // The default user is not retained, nor a restricted one: all cores would count references on one cache line.
        user = !new.isUnrestricted ? User(copying: new) : new.isDefault ? nil : new
        flags.remove(.staleUser)
        set(.restricted, !new.isUnrestricted)
        if isLogin { flags.insert(.authenticated) }
    }

    /// It becomes the default user, and is logged in if that needs no password.
    mutating func logOut(among users: UserTable) {
        flags.remove(.authenticated)
        become(users.defaultUser, isLogin: users.anonymousUser != nil)
    }

    /// The users have changed, but a transaction ends with the permissions that it began with.
    mutating func keepUser(of old: UserTable) {
        assert(phase == .executing, "any other connection takes a change at once")
        user = user ?? old.defaultUser
        flags.insert(.staleUser)
    }

    package mutating func select(_ index: DatabaseIndex) { database = index }

    package mutating func choose(_ option: Option, _ isOn: Bool = true) { set(option.flag, isOn) }

    /// RESET. Features forget it by themselves, and `logOut` follows.
    package mutating func resetOptions() {
        flags.subtract([
            .monitor, .readOnly, .replyOff, .replySkipNext, .noTouch, .authenticated, .marksScriptErrors,
            .shared, .takesMissReports, .importSource, .noEvict,
        ])
        account = nil
    }

    package mutating func beginMonitoring() {
        assert(lacks([.monitor, .executing]), "MONITOR is said once, and outside a transaction")
        flags.insert(.monitor)
    }

    mutating func changedSubscriptions(hasAny: Bool) { set(.subscribed, hasAny) }

    /// From here on it carries the stream to a replica, and no replies.
    package mutating func becomeReplicaLink() {
        assert(has(.open), "only a client becomes a replica")
        flags.formUnion([.replicaLink, .replyOff])
    }

    package mutating func becomePrimaryLink(in index: DatabaseIndex) {
        assert(has(.open) && lacks(.replicationLink), "a new connection applies the primary's stream")
        flags.formUnion([.authenticated, .primaryLink])
        database = index
    }

    /// Nothing of the script before it is left.
    mutating func beginScript(in index: DatabaseIndex, holding locks: HeldLocks?, isTLS: Bool) {
        assert(has(.scriptClient), "scripts have a client of their own")
        flags.subtract([.readOnly, .asking])
        set(.tls, isTLS)
        (database, heldLocks) = (index, locks)
    }
}

// MARK: Transactions

extension Connection {
    private var phase: TransactionPhase {
        @inline(__always) get { has(.executing) ? .executing : has(.inTransaction) ? .queuing : .outside }
        @inline(__always) set {
            flags = flags.subtracting([.inTransaction, .executing]).union(newValue.flag)
        }
    }

    /// The first WATCH, or MULTI without one.
    mutating func attach(_ new: Transaction) {
        assert(transaction == nil, "a connection has one transaction at a time")
        transaction = new
    }

    mutating func beginQueuing() {
        assert(phase == .outside && transaction != nil, "MULTI does not nest")
        phase = .queuing
    }

    /// EXEC will refuse the transaction.
    func failedToQueue() { transaction?.hasErrors = true }

    /// EXEC has come, and the transaction has yet to get its keys.
    mutating func endQueuing() {
        assert(phase == .queuing, "EXEC follows MULTI")
        phase = .outside
    }

    mutating func beginExecuting() {
        assert(phase != .executing && transaction != nil, "a transaction runs once")
        phase = .executing
        transaction?.shownMicros = nil
    }

    /// Returns what becomes of the connection.
    mutating func endExecuting() -> Transaction.Ending {
        assert(phase == .executing, "only a transaction that runs ends so")
        let ending = afterExec
        transaction?.ending = .stays
        phase = .outside
        (transaction, heldLocks) = (nil, nil)
        passSilence()
        return ending
    }

    /// The transaction goes on without the connection, or is given up.
    mutating func detachTransaction() {
        flags.subtract([.inTransaction, .awaitsWatch])
        (transaction, heldLocks) = (nil, nil)
    }
}

// MARK: Requests on other cores

extension Connection {
    mutating func sentWatch() {
        assert(transaction != nil, "a watch belongs to a transaction")
        flags.insert(.awaitsWatch)
    }

    mutating func gotAllReplies() {
        assert(order.isEmpty, "replies are awaited")
        flags.remove(.awaitsWatch)
    }

    mutating func changedHeldMessages(hasAny: Bool) { set(.holdsMessages, hasAny) }

    /// What `CorePlacement` has made of its latest request.
    @inline(__always) mutating func followRequests(hasStreak: Bool, isDrawn: Bool) {
        guard hasStreak else { return flags.subtract(.hasStreak) }
        flags.formUnion(isDrawn ? [.hasStreak, .mayMigrate] : .hasStreak)
    }

    mutating func settleAtHome() { flags.remove(.mayMigrate) }

    /// A feature has noted its place on this core.
    package mutating func bindToCore() { flags.insert(.staysOnCore) }
}
