import Reactor
import Wire

/// A recorded client, with a track for each server.
final class ReplayClient {
    /// Its key among the replay's clients.
    var name: UInt64
    let tracks: [ReplayTrack]
    /// The line that it has sent last.
    var lastLine = 0
    /// The lines of the MULTIs whose EXEC has not come. Only a Unix socket can have several.
    var multis: [(line: Int, database: Int)] = []
    /// The rules for the replies of the transaction that is being sent; nil outside one.
    var queuedRules: [ReplyRule]?
    /// The endpoints on which it watches keys.
    var watched: Set<Int> = []
    var hasSubscribed = false

    init(name: UInt64, sides: Int) {
        self.name = name
        tracks = (0..<sides).map { ReplayTrack(side: $0) }
    }

    /// It waits for nothing but the end of a blocking command.
    var isQuiet: Bool { tracks.allSatisfy { $0.waiting.isEmpty && ($0.sent.isEmpty || $0.isBlocked) } }
    var isIdle: Bool {
        watched.isEmpty && !hasSubscribed && multis.isEmpty
            && tracks.allSatisfy { $0.waiting.isEmpty && $0.sent.isEmpty }
    }
}

/// A request on its way to one server.
struct ReplayRequest {
    enum Kind {
        case plain
        case blocking
        /// It is followed by a PING, whose reply stands for its own among the messages.
        case subscription
        /// A login or SELECT that the replay adds. Nothing follows before it has succeeded.
        case setup
        /// The PING before a blocking command: its reply tells that the command has arrived.
        case probe
    }

    var kind: Kind
    var line = 0
    /// Nil unless it counts in the report.
    var command: ReplayedCommand?
    var due = Instant.past
    var endpoint = 0
    var database = 0
    /// In a transaction, whose commands select their databases themselves.
    var isQueued = false
    var byteCount = 0
    var keyCount = 0
    /// The hash of the name by which it calls a script or function.
    var script: Int?
    var comparison: Comparison?
}

/// The two servers' replies to one request.
final class Comparison {
    let command: ReplayedCommand
    let line: Int
    let rule: ReplyRule
    /// The request, if values may be shown.
    let request: String?
    var replies: [Reply?] = [nil, nil]
    /// One side has been given more time to end a blocking command.
    var isExtended = false

    init(_ command: ReplayedCommand, line: Int, rule: ReplyRule, request: String?) {
        (self.command, self.line, self.rule, self.request) = (command, line, rule, request)
    }
}

/// One client's requests for one server or cluster, in their order. Only one of its connections has requests under way.
final class ReplayTrack {
    /// 0 for the target, 1 for the server that it is compared with.
    let side: Int
    var waiting = RequestQueue()
    /// The bytes of the waiting requests, from `bytesStart` on.
    var bytes = ReplyWriter()
    var bytesStart = 0
    var sent = RequestQueue()
    /// Of the latest request that was added, and of the latest that was sent.
    var endpoint: Int?
    var current: ReplayConnection?
    var connections: [Int: ReplayConnection] = [:]
    /// When its blocking command is given up.
    var cutAt: Instant?
    /// When its last blocking command has ended. No later request counts as due before.
    var unblockedAt = Instant.past

    init(side: Int) { self.side = side }

    var isBlocked: Bool { sent.first?.kind == .blocking }
    /// Nothing may be sent behind its latest request.
    var isHeld: Bool { sent.lastKind == .blocking || sent.lastKind == .setup }
}

/// First in, first out. The replay's window bounds it.
struct RequestQueue {
    private var requests: [ReplayRequest] = []
    private var start = 0

    var isEmpty: Bool { start == requests.count }
    var first: ReplayRequest? { isEmpty ? nil : requests[start] }
    var lastKind: ReplayRequest.Kind? { isEmpty ? nil : requests[requests.count - 1].kind }

    mutating func append(_ request: ReplayRequest) { requests.append(request) }

    mutating func removeFirst() {
        start += 1
        if isEmpty {
            requests.removeAll(keepingCapacity: requests.capacity <= 256)
            start = 0
        } else if start >= 64, 2 * start >= requests.count {
            requests.removeFirst(start)
            start = 0
        }
    }
}

/// A connection of a track. The replay fills `output`; its loop opens the socket, sends and closes.
final class ReplayConnection {
    enum State { case connecting, open, closed }

    /// An empty buffer that is larger is freed.
    static var keptBytesMax: Int { 16 << 10 }

    let endpoint: Int
    /// Nil once it is closed.
    var track: ReplayTrack?
    var state = State.connecting
    var socket = SocketID.none
    var database = 0
    var hasSentRequest = false
    var output = ByteBuffer()
    /// Lent to the ring while it is not empty.
    var sending = ByteBuffer()
    var isListedToSend = false
    /// The start of a reply that is incomplete.
    var input = ByteBuffer()
    var parser = ReplyParser()
    /// It has told the server that nothing more comes, to end a blocking command.
    var isEnding = false
    /// It has subscribed, so it gets messages that answer nothing.
    var listens = false
    /// The subscription that it waits for has been refused.
    var hasRefusal = false

    init(to endpoint: Int, for track: ReplayTrack) { (self.endpoint, self.track) = (endpoint, track) }
}
