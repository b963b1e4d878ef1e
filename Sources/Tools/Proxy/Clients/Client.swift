import Memcached
import Wire

/// A connection from an application.
final class Client: Connection {
    /// Beyond either limit, further requests stay unparsed.
    static let pipelineMax = 128
    static let pipelineBytesMax = 4 << 20
    /// Beyond this much waiting input, the socket is not read.
    static let backlogBytesMax = 64 << 10
    /// What a `Request` object counts for in the byte limits.
    static let requestOverheadBytes = 256

    final class Translator {
        var session: MemcachedSession

        init(needsLogin: Bool) { session = MemcachedSession(needsLogin: needsLogin) }
    }

    let id: Int
    let memcached: Translator?
    var parser = RequestParser()
    /// Bytes at the start of `input` that have been handled.
    var parsedBytes = 0
    /// The next request waits for earlier ones.
    var isStalled = false
    var isResumable = false
    /// Nothing more is read.
    var hasEndedInput = false
    /// Nothing more is parsed.
    var isQuitting = false

    var version = RESPVersion.v2
    var isAuthenticated: Bool
    /// Nil if it uses the proxy's own credentials. Kept after the client has left, for its last requests.
    var login: Login?
    var verdict: Verdict?
    /// With `--hot-keys`: what its next request, or its open transaction, may change; and the same of pending requests.
    var nextWrites: WrittenKeys?
    private var pendingWrites: [(request: ObjectIdentifier, keys: WrittenKeys)] = []
    var name: [UInt8] = []
    var readsFromReplicas: Bool
    var transaction: Transaction?
    var watch: Watch?
    /// Each subscription with the connections that carry it.
    var subscriptions: [Subscription: [Backend]] = [:]
    var shardSubscriptionCount = 0
    var ownBackends: [Backend] = []

    /// Requests whose replies have not been written yet.
    var pending = RequestQueue()
    /// Replies that are still arriving, or that wait for earlier ones.
    var heldReplyBytes = 0
    private var pendingBytes = 0
    /// Those of `pending`, from `firstAccess` on, side by side for a fast search.
    private var accesses: [Access] = []
    private var firstAccess = 0

    init(id: Int, isMemcached: Bool, options: ProxyOptions) {
        self.id = id
        memcached = isMemcached ? Translator(needsLogin: options.password != nil) : nil
        isAuthenticated = options.password == nil
        readsFromReplicas = options.readsFromReplicas
        super.init()
        isConnected = true
    }

    var isInSubscriberMode: Bool { version == .v2 && !subscriptions.isEmpty }
    var isInPlainMode: Bool { isAuthenticated && transaction == nil && !isInSubscriberMode }
    var mayUseReplica: Bool { readsFromReplicas && watch == nil }
    var isPipelineFull: Bool { pending.count >= Self.pipelineMax || pendingBytes >= Self.pipelineBytesMax }

    func admits(_ access: Access) -> Bool {
        !accesses[firstAccess...].contains { $0.conflicts(with: access) }
    }

    func enqueue(_ request: Request, _ access: Access?, bytes: Int) {
        request.state.access = access
        request.state.requestBytes = bytes
        pending.append(request)
        if nextWrites != nil, transaction == nil, let keys = nextWrites.take() {
            pendingWrites.append((ObjectIdentifier(request), keys))
        }
        pendingBytes += bytes
        if let access { accesses.append(access) }
    }

    /// Removes the first pending request.
    func dequeue(_ request: Request) {
        pending.removeFirst()
        if pendingWrites.first?.request == ObjectIdentifier(request) {
            pendingWrites.removeFirst().keys.retireCopies()
        }
        pendingBytes -= request.state.requestBytes
        guard let access = request.state.access else { return }
        firstAccess += 1
        if firstAccess == Self.pipelineMax { accesses.removeFirst(exchange(&firstAccess, with: 0)) }
        guard request.state.retries > 0, !access.isWrite else { return }
        // Later reads of the key run again. New ones wait for them, or they would all have to run twice as well.
        for index in firstAccess..<accesses.count where accesses[index].overlaps(access) {
            accesses[index].isWrite = true
        }
        for later in pending.all where later.state.access?.overlaps(access) == true {
            later.state.isStale = true
        }
    }

    func write(_ reply: RawSpan) {
        if let memcached {
            memcached.session.translateReplies(reply, into: &output)
        } else {
            output.append(reply)
        }
    }

    func write(contentsOf reply: borrowing ByteBuffer) { write(reply.bytes) }

    override func received(_ bytes: RawSpan, _ router: Router) { router.receive(bytes, from: self) }

    override func peerClosed(_ router: Router) {
        hasEndedInput = true
        if pending.first?.state.isBlocked == true { return router.close(self) }
        router.updateFlow(of: self)
    }

    override func failed(_ reason: String, _ router: Router) { router.close(self) }
}
