import Commands
import Memcached
import Reactor
import Wire

/// A connection from an application.
final class Client: Connection {
    /// Beyond any of these limits, further requests stay unparsed.
    static let pipelineMax = 128
    static let accessesMax = 512
    static let pipelineBytesMax = 4 << 20
    /// Beyond this much waiting input, the socket is not read.
    static let backlogBytesMax = 64 << 10
    /// What a `Request` object counts for in the byte limits.
    static let requestOverheadBytes = 256
    /// The same for a part of a request, which has `Request.Details` and buffers of its own.
    static let partOverheadBytes = 768

    /// How much it is likely to send next. A socket that is read hands over all that it has, so while memory is short only
    /// clients that send little are read.
    enum Appetite {
        /// It is new, or its last input was large. At the next tick the kernel is asked how much is waiting.
        case unknown
        case small, large
        /// A little input is known to wait in the kernel.
        case ready
    }

    /// CLIENT REPLY
    enum ReplyMode { case on, off, skipsNext }

    final class Translator {
        var session = MemcachedSession()
        /// How far the listing of keys has come that is its next request.
        var listing: ProxyListing?
    }

    let id: Int
    let addresses: (peer: String, local: String)
    let since: Instant
    let memcached: Translator?
    var parser = RequestParser()
    /// Bytes at the start of `input` that have been handled.
    var parsedBytes = 0
    /// The next request waits for earlier ones.
    var isStalled = false
    var isResumable = false
    var appetite = Appetite.unknown
    /// It is read until its current request is whole, although memory is short.
    var mayFinishSince: Instant?
    /// At the last count of memory, that had taken over a second.
    var isSlowToFinish = false
    /// Its pending request was admitted as a small one while memory was short.
    var hasSmallRequest = false
    /// When it was seen to have closed its side or lost its connection.
    var leftAt: Instant?
    /// When the proxy last failed one of its requests for want of an answer.
    var gaveUpAt: Instant?
    /// Nothing more is read.
    var hasEndedInput = false
    /// Nothing more is parsed.
    var isQuitting = false

    var version = RESPVersion.v2
    var isAuthenticated: Bool
    /// Kept after the client has left, for its last requests.
    var login: Login
    /// About its next command.
    var inquiry: Inquiry?
    var verdict: Verdict?
    /// About its login, which was admitted while no node answered. Its requests are held until that ends.
    var confirmation: Inquiry?
    /// For CLIENT LIST. `isRecorded` is false while its record lags behind.
    var lastCommand: (id: CommandID, subcommand: SubcommandID?)?
    var lastInput: Instant
    var library: (name: [UInt8], version: [UInt8]) = ([], [])
    var isRecorded = false
    var recordedLoad = (requests: 0, outputBytes: 0)
    /// When its last blocking command ended.
    var unblockedAt = Instant.past
    var mapCheck: MapCheck?
    /// With `--hot-keys`: what its next request, or its open transaction, may change; and the same of pending requests.
    var nextWrites: WrittenKeys?
    private var pendingWrites: [(request: ObjectIdentifier, keys: WrittenKeys)] = []
    var name: [UInt8] = []
    var readsFromReplicas: Bool
    var replyMode = ReplyMode.on
    /// The request that is being routed gets no reply.
    var dropsReply = false
    /// It has asked for another database than 0, and may believe that it is there.
    var hasRefusedSelect = false
    /// A pending request may have the text of a script.
    var mayAwaitScripts = false
    /// When the last of its scripts was answered.
    var scriptEndedAt = Instant.past
    var transaction: Transaction?
    var watch: Watch?
    var tracking: Tracking?
    /// For WAIT: it has written since the last one, and a primary has been lost or replaced since then.
    var hasUnconfirmedWrites = false
    var mayHaveLostWrites = false
    /// The checksum of the list that its last `ListPoll` popped from.
    var lastPoppedList: UInt16?
    var readWaits: ReadWaits?
    /// Each subscription with the connections that carry it.
    var subscriptions: [Subscription: [Backend]] = [:]
    var patternSubscriptionCount = 0
    var shardSubscriptionCount = 0
    var subscriptionBytes = 0
    /// How many names of its next request, a long UNSUBSCRIBE, are done.
    var unsubscribedCount = 0
    var subscriptionMove: SubscriptionMove?
    var moveAttempts = MoveAttempts()
    var publishing = Publishing()
    /// Those of `subscriptions` that are not confirmed yet, and whether one of them has had a message.
    var newSubscriptions: (all: Set<Subscription>, hasMessage: Bool)?
    var ownBackends: [Backend] = []

    /// Requests whose replies have not been written yet.
    var pending = RequestQueue()
    /// Replies that are still arriving, or that wait for earlier ones.
    var heldReplyBytes = 0
    var lastReplyBytes = 0
    /// Reads whose replies were dropped for lack of room. Bounded by `pending` and their parts.
    var postponed: [Request] = []
    /// Its requests wait until it has read more.
    var awaitsReader = false
    private(set) var pendingBytes = 0
    /// Those of `pending`, from `firstAccess` on, side by side for a fast search.
    private var accesses: [Access] = []
    private var firstAccess = 0
    private(set) var deferredCount = 0
    /// Those of `pending` that go over the connections for writes.
    private var withWritesCount = 0

    init(
        id: Int, isMemcached: Bool, addresses: (peer: String, local: String), login: Login,
        options: ProxyOptions, at now: Instant
    ) {
        (self.id, self.addresses, self.login, since, lastInput) = (id, addresses, login, now, now)
        login.clientCount += 1
        memcached = isMemcached ? Translator() : nil
        isAuthenticated = options.password == nil
        readsFromReplicas = options.readsFromReplicas
        super.init()
        isConnected = true
    }

    /// Has ElastiCache's discovery name the address that a Memcached client has reached.
    func offerDiscovery() {
        guard let memcached, let own = NodeAddress(reported: addresses.local[...]) else { return }
        memcached.session.discovery = ClusterDiscovery(host: own.host, port: own.port)
    }

    var unreadBytes: Int { heldReplyBytes + outputBytes }
    var isInSubscriberMode: Bool { version == .v2 && !subscriptions.isEmpty }
    var isInPlainMode: Bool {
        isAuthenticated && transaction == nil && !isInSubscriberMode && !hasRefusedSelect
    }
    var mayUseReplica: Bool { readsFromReplicas && watch == nil && tracking == nil }

    /// Its oldest request is a blocking command that has blocked.
    var isWaitingOnNode: Bool { pending.first?.state.isBlocked == true }
    /// A command that blocks ends its connection.
    var isLeaving: Bool { hasEndedInput || leftAt != nil }

    var isPipelineFull: Bool {
        pending.count >= Self.pipelineMax || pendingBytes >= Self.pipelineBytesMax
            || accesses.count - firstAccess >= Self.accessesMax
    }

    func admits(_ access: Access) -> Bool {
        var later = access
        later.goesWithWrites = access.isWrite || withWritesCount > 0
        return !accesses[firstAccess...].contains { $0.delays(later) }
    }

    /// That of the last pending write, if it has the same key.
    func signal(ofWriteBefore access: Access) -> Access.Signal {
        accesses[firstAccess...].last(where: \.isWrite).flatMap { $0.key == access.key ? $0.signal : nil }
            ?? .none
    }

    func enqueue(_ request: Request, _ access: Access?, bytes: Int) {
        guard let access else { return enqueue(request, touching: EmptyCollection(), bytes: bytes) }
        enqueue(request, touching: CollectionOfOne(access), bytes: bytes)
    }

    func enqueue(_ request: Request, touching touched: some Collection<Access>, bytes: Int) {
        request.state.accessCount = touched.count
        request.state.requestBytes = bytes
        pending.append(request)
        if nextWrites != nil, transaction == nil, let keys = nextWrites.take() {
            pendingWrites.append((ObjectIdentifier(request), keys))
        }
        pendingBytes += bytes
        if request.state.isDeferred { deferredCount += 1 }
        request.state.goesWithWrites =
            !touched.isEmpty && (!request.state.isRepeatable || withWritesCount > 0)
        if request.state.goesWithWrites { withWritesCount += 1 }
        for var access in touched {
            access.goesWithWrites = request.state.goesWithWrites
            if request.state.isDeferred { access.stage = .deferred }
            if access.isWrite, !request.state.isRepeatable { hasUnconfirmedWrites = true }
            accesses.append(access)
        }
    }

    /// Removes the first pending request.
    func dequeue(_ request: Request) {
        pending.removeFirst()
        if pendingWrites.first?.request == ObjectIdentifier(request) {
            pendingWrites.removeFirst().keys.retireCopies()
        }
        pendingBytes -= request.state.requestBytes
        let own = firstAccess..<(firstAccess + request.state.accessCount)
        firstAccess = own.upperBound
        if request.state.goesWithWrites { withWritesCount -= 1 }
        if request.state.retries > 0, !own.isEmpty, !accesses[own.lowerBound].isWrite {
            repeatReads(overlapping: own)
        }
        if firstAccess >= Self.pipelineMax { accesses.removeFirst(exchange(&firstAccess, with: 0)) }
    }

    /// The pending requests, each with its place in `accesses`.
    private var pipeline: [(request: Request, own: Range<Int>)] {
        var end = firstAccess
        return pending.all.map { request in
            end += request.state.accessCount
            return (request, (end - request.state.accessCount)..<end)
        }
    }

    /// Later reads may have overtaken one that was retried, so they run again.
    private func repeatReads(overlapping retried: Range<Int>) {
        for (later, own) in pipeline where !later.state.isDeferred {
            let isAffected = accesses[own].contains {
                !$0.isWrite && accesses[retried].contains(where: $0.overlaps)
            }
            guard isAffected else { continue }
            later.state.isStale = true
            for index in own { accesses[index].stage = .repeated }
        }
    }

    /// The deferred requests that no longer conflict with an earlier one. The caller sends them in this order.
    /// - Parameter refresh: Brings the access of a write that may join a run up to date.
    func takeReleasedRequests(refresh: (inout Access, RESPVersion) -> Void) -> [Request] {
        var released: [Request] = []
        var open: [Access] = []
        for (request, own) in pipeline where !own.isEmpty && accesses[own.lowerBound].stage != .settled {
            if request.state.isDeferred {
                if accesses[own.lowerBound].run != .alone {
                    refresh(&accesses[own.lowerBound], request.state.version)
                }
                if !open.contains(where: { accesses[own].contains(where: $0.delays) }),
                    !request.state.awaitsRun || run(behind: request).allSatisfy(\.state.isDone)
                {
                    request.state.isDeferred = false
                    for index in own { accesses[index].stage = .sent }
                    released.append(request)
                }
            } else if request.state.isDone, isFinal(request, accesses[own], after: open) {
                for index in own { accesses[index].stage = .settled }
                continue
            }
            open += accesses[own]
        }
        deferredCount -= released.count
        return released
    }

    /// The later writes that were sent without waiting for this one, and have not been refused. A few may be for other keys.
    func run(behind write: Request) -> [Request] {
        let later = pipeline.drop { $0.request !== write }
        guard let key = later.first.map({ accesses[$0.own.lowerBound].key }) else { return [] }
        return later.dropFirst().filter { request, own in
            request.state.joinsRun && !request.state.isDeferred && accesses[own.lowerBound].key == key
        }.map(\.request)
    }

    /// Takes a refused write out of its run. Defers it if others may have to go before or with it, and returns whether it has.
    func defers(refused write: Request) -> Bool {
        write.state.joinsRun = false
        guard let place = pipeline.first(where: { $0.request === write })?.own.lowerBound else {
            return false
        }
        accesses[place].run = .alone
        let hasOthers = pipeline.contains { request, own in
            request !== write
                && (request.state.awaitsRun || request.state.joinsRun && !request.state.isDeferred)
                && accesses[own.lowerBound].key == accesses[place].key
        }
        guard hasOthers else { return false }
        (write.state.isDeferred, write.state.awaitsRun, accesses[place].stage) = (true, true, .deferred)
        deferredCount += 1
        return true
    }

    /// A new map may name other connections, so no further write follows those under way.
    func endWriteRuns() { for index in firstAccess..<accesses.count { accesses[index].run = .alone } }

    /// Whether an answered request can neither run again nor make a later one run again; see `repeatReads`.
    private func isFinal(_ request: Request, _ own: ArraySlice<Access>, after open: [Access]) -> Bool {
        own.first?.isWrite == true
            || !request.state.isStale && request.state.retries == 0
                && !open.contains { own.contains(where: $0.overlaps) }
    }

    /// The requests under way whose replies may show the value of a key; of any key if it is nil.
    func pendingReaders(of key: [UInt8]?) -> [Request] {
        var changed = Access.everything
        if let key { (changed.key, changed.slot) = (Slot.checksum(key.span.raw), Slot.of(key: key.span.raw)) }
        return pipeline.filter { request, own in
            !request.state.isDeferred
                && accesses[own].contains { (!$0.isWrite || $0.key == nil) && $0.overlaps(changed) }
        }.map(\.request)
    }

    func write(_ reply: RawSpan) {
        if let readWaits { readWaits.output.append(reply) } else { send(reply) }
    }

    /// Writes ahead of the reads that wait.
    func send(_ reply: RawSpan) {
        if let memcached {
            memcached.session.translateReplies(reply, into: &output)
        } else {
            output.append(reply)
        }
    }

    override func freeBuffers() {
        super.freeBuffers()
        parser = RequestParser()
        (parsedBytes, isStalled) = (0, false)
        readWaits?.output.clear(keeping: 0)
        memcached?.session = MemcachedSession()
    }

    override func received(_ bytes: RawSpan, _ router: Router) { router.receive(bytes, from: self) }

    override func sendEnded(_ router: Router) {
        awaitsSend = false
        router.resumeLater(self)
    }

    override func wake(in router: Router) { router.noteAwake(self) }

    override func peerClosed(_ router: Router) {
        router.noteDeparture(of: self)
        router.endInput(of: self)
    }

    /// What it has sent still runs, as on a node.
    override func broke(_ reason: String, mayReceiveMore: Bool, _ router: Router) {
        discardsOutput = true
        router.schedule(self)
        router.noteDeparture(of: self)
        if !mayReceiveMore { router.endInput(of: self) }
    }

    override func failed(_ reason: String, _ router: Router) { router.close(self) }
}
