import Reactor
import Synchronization
import Wire

/// A connection to a node.
final class Backend: Connection {
    enum Purpose {
        case shared
        /// Shared, for reads alone. A node holds the reply to a write for its disk, its replicas or a pause, and so all replies behind it.
        case reads
        /// Shared, for requests that run scripts.
        case scripts
        /// Shared, after READONLY.
        case replicaReads
        case watch, subscriber
        /// A node closes the connection on a request or reply above its limits, which must not affect other clients.
        case isolated
        /// Carries nothing but AUTH, to verify clients' credentials.
        case logins
        /// Belongs to a `HotKeyFeed`.
        case hotKeys
        /// Carries a tracking client's requests, with tracking on.
        case tracking
        /// Receives the invalidations for a `tracking` connection in RESP2.
        case invalidations
        /// Carries nothing but its handshake, to test a replica.
        case probe

        /// A client has it to itself, and another may have it afterwards.
        var isPooled: Bool { self == .watch || self == .subscriber || self == .isolated }
    }

    struct Key: Hashable {
        let endpoint: NodeAddress
        let version: RESPVersion
        let purpose: Purpose
        var clientID: Int?
        let loginID: Int
        /// Tells an endpoint's connections for scripts apart, and its spare ones.
        var lane: Int
    }

    static let connectNanosMax: UInt64 = 3_000_000_000
    /// Below the smallest `proto-max-bulk-len` and `client-query-buffer-limit`.
    static let sharedRequestBytesMax = 512 << 10
    /// A reply up to this size is always read, whatever its client has left of its limit.
    static let smallReplyBytesMax = 64 << 10
    /// Beyond either limit, requests are held.
    static let requestsMax = 65536
    static let requestBytesMax = 64 << 20

    var key: Key
    var owner: Client?
    let login: Login
    var nodeID: String?
    /// That of its node.
    var traffic: NodeTraffic?
    var scanner = ReplyScanner()
    /// The client that the unfinished reply in `input` is counted for.
    var recipient: Client?
    /// The rest of the current reply is dropped. If `isPostponing`, its request is sent again later.
    var isDiscarding = false
    var isPostponing = false
    /// How the next script is sent.
    var scriptForm = ScriptForm.askForMarks
    /// The leading replies to the first request, if that is a script or a question about a permission.
    var earlierReplies: [[UInt8]] = []
    /// Unanswered requests. None is written before the handshake has succeeded.
    var requests = RequestQueue()
    var requestBytes = 0
    var handshakeReplies = 2
    /// The reply to the first HELLO, while the handshake lasts.
    var greeting: Reply?
    var isIdentified = false
    /// How many leading replies of the first request have come, and the first error among them.
    var skippedReplies = 0
    var skippedError: String?
    var lastProgress = Instant.past
    var lastSignOfLife = Instant.past
    /// The node has refused a command, perhaps one that was to end a watch or a subscription, or is about to close the connection.
    var wasRefused = false
    /// The node has accepted `HELLO SHARED`.
    var isCoronet = false
    /// Links a `tracking` connection and its `invalidations` connection, until they are closed.
    var partner: Backend?
    /// The `lastProgress` of the last silence that its tracking client was told of.
    var reportedSilence: Instant?

    init(_ key: Key, login: Login) {
        (self.key, self.login) = (key, login)
        super.init()
        let hello = ["HELLO", key.version == .v2 ? "2" : "3"].map { Array($0.utf8) }
        output.append(
            words: hello + (login.credentials.map { [Array("AUTH".utf8), $0.user, $0.password] } ?? []))
        output.append(texts: KnownCluster.question(version: key.version))
        if key.purpose == .replicaReads {
            output.append(texts: ["READONLY"])
            handshakeReplies += 1
        }
        if saysShared {
            let reportsMisses = [.shared, .reads, .replicaReads].contains(key.purpose)
            output.append(
                words: hello + (reportsMisses ? ["SHARED", "STAMPEDE"] : ["SHARED"]).map { Array($0.utf8) })
            handshakeReplies += 1
        }
        if key.purpose == .subscriber {
            output.append(words: hello + [Array("MESSAGES".utf8)])
            handshakeReplies += 1
        }
        // CLIENT TRACKING, which the router writes.
        if key.purpose == .tracking { handshakeReplies += 1 }
    }

    var endpoint: NodeAddress { key.endpoint }
    var servesTracking: Bool { key.purpose == .tracking || key.purpose == .invalidations }
    /// `HELLO SHARED` tells a node that a proxy sends clients' commands here: a reply above its limits does not close the
    /// connection, and a script without keys may not take the node's keys for the whole keyspace. Redis refuses it.
    var saysShared: Bool {
        [.shared, .reads, .scripts, .replicaReads, .watch, .isolated, .tracking].contains(key.purpose)
    }
    var awaitsSharedReply: Bool { saysShared && handshakeReplies == (key.purpose == .tracking ? 2 : 1) }
    var isReady: Bool { handshakeReplies == 0 }
    /// It carries subscriptions or a blocking command.
    var isWaitingForEvents: Bool { key.purpose == .subscriber || requests.first?.state.mayBlock == true }
    /// It may be silent for long, and a client loses something if a relay closes it for that.
    var mustStayOpen: Bool { isWaitingForEvents || servesTracking || key.purpose == .hotKeys }
    var isFull: Bool { requests.count >= Self.requestsMax || requestBytes >= Self.requestBytesMax }

    func write(_ request: Request) {
        // An earlier transaction may have ended without EXEC.
        if request.state.kind == .firstWatch { output.append(texts: ["UNWATCH"]) }
        if request.state.isAsking { output.append(texts: ["ASKING"]) }
        if request.state.scriptForm != nil { return writeScript(request) }
        output.append(contentsOf: request.command)
        request.state.bufferedAt = sendCount
    }

    /// How many replies to what `write` wrote come before the one that counts.
    func leadingReplies(of request: Request) -> Int {
        request.state.leadingReplies + (request.state.isAsking ? 1 : 0)
            + (request.state.kind == .firstWatch ? 1 : 0)
    }

    /// Stops counting the unfinished reply for its client.
    func releaseRecipient() {
        if let client = recipient.take() { client.heldReplyBytes -= input.count }
    }

    override func wake(in router: Router) { router.noteAwake(self) }

    override func received(_ bytes: RawSpan, _ router: Router) { router.receive(bytes, from: self) }

    override func failed(_ reason: String, _ router: Router) {
        // The node has ended a wait, as it was asked to.
        if sendingSide == .ended, let owner { return router.close(owner) }
        if isReady, !isClosed, router.map.primaries.contains(where: { $0.id == nodeID }) {
            router.doubtUnconfirmedWrites()
        }
        if !isReady, !isClosed {
            router.context.refusals.withLock { $0.note(reason, from: endpoint, at: router.now) }
        }
        if key.purpose == .replicaReads, !isClosed, !requests.isEmpty { router.avoidReplica(at: endpoint) }
        router.close(self, because: reason)
    }
}
