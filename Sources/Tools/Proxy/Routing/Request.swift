import Reactor
import Etcd
import Wire

/// What a request touches. A client's request is not sent while a conflicting one is unanswered: a node may refuse
/// the first and serve the second, and retrying the first would then reverse them.
struct Access {
    /// A hash of the only key; nil stands for any key.
    var key: UInt16?
    var isWrite: Bool
    /// The endpoint that the map named. Reads of one key may overlap only on one connection.
    var endpoint: Int32 = -1

    static var everything: Access { Access(key: nil, isWrite: true) }

    func overlaps(_ other: Access) -> Bool { key == nil || other.key == nil || key == other.key }

    func conflicts(with other: Access) -> Bool {
        (isWrite || other.isWrite || endpoint != other.endpoint) && overlaps(other)
    }
}

/// A command on its way to a node, or a client's command that waits for its parts.
final class Request {
    enum Kind {
        case plain
        /// The first WATCH of a transaction, a later one, and its MULTI ... EXEC.
        case firstWatch, laterWatch, watchedExec
        case subscribe, unsubscribe
        /// The proxy's questions for a `Verdict`: AUTH, and any other.
        case login, permission
    }

    /// The plain values, which are reset together when the object is reused.
    struct State {
        var kind = Kind.plain
        /// Commands without a key go to the owner of slot 0.
        var slot = Slot(0)
        var access: Access?
        var version = RESPVersion.v2
        var started = Instant.past
        /// Running it twice does no harm.
        var isRepeatable = false
        var prefersReplica = false
        /// It may wait on the node for any length of time, so it needs a connection of its own.
        var mayBlock = false
        /// It has gone unanswered for so long that it is taken to be waiting.
        var isBlocked = false
        /// Replies that precede the one that counts, such as those to MULTI and the queued commands.
        var leadingReplies = 0
        var isAsking = false
        /// How it was last sent; nil unless it runs a script.
        var scriptForm: ScriptForm?
        /// The script's next attempt is `ScriptForm.bare`.
        var goesBare = false
        /// The backend's `sendCount` when the command was buffered. It has left the proxy once that has grown.
        var bufferedAt = Int.max
        var retries = 0
        /// How often a connection broke while this request was the next to be answered.
        var brokenConnections = 0
        /// A read that may have overtaken an earlier one, and so runs again.
        var isStale = false
        var isDone = false
        var requestBytes = 0
    }

    /// The rarely used values. A request that has them is not reused.
    final class Details {
        var parent: Request?
        /// Send to this primary's main port instead of the slot's owner.
        var node: ClusterTopology.Member?
        /// Send over this connection.
        var backend: Backend?
        var subscription: Subscription?
        /// The `LEASE.GET` to send if the key turns out to be busy.
        var leaseWait: [UInt8]?
        var parts: [Request] = []
        var partsLeft = 0
        var merge = ReplyMerge.first
        /// Why the last attempt failed.
        var problem = ""
    }

    var state = State()
    var client: Client?
    var command = ByteBuffer()
    var reply = ByteBuffer()
    private(set) var detailsIfAny: Details?

    var details: Details {
        let details = detailsIfAny ?? Details()
        detailsIfAny = details
        return details
    }
}

extension Router {
    func makeRequest(for client: Client) -> Request {
        let request = spareRequests.popLast() ?? Request()
        request.state = Request.State(version: client.version, started: now)
        request.client = client
        return request
    }

    func recycle(_ request: Request) {
        guard request.detailsIfAny == nil, spareRequests.count < 4096 else { return }
        request.client = nil
        request.command.clear(keeping: 4096)
        request.reply.clear(keeping: 4096)
        spareRequests.append(request)
    }
}
