import CacheTables
import Reactor
import Etcd
import Wire

/// A command on its way to a node, or a client's command that waits for its parts.
final class Request {
    enum Kind {
        case plain
        /// The first WATCH of a transaction, a later one, and its MULTI ... EXEC.
        case firstWatch, laterWatch, watchedExec
        case subscribe, unsubscribe
        /// The questions of an `Inquiry`: AUTH, and any other.
        case login, permission
    }

    /// What becomes of a request that no node answers soon.
    enum Fallback {
        case wait
        /// It gets the reply for a missing key, after `--miss-after-ms`.
        case miss
        /// It is a part, and the reply is made without it.
        case omit
        /// It is a part, and the reply is made without it if another part has one.
        case omitBesideOthers
    }

    enum Destination {
        case slotOwner
        /// It has no key, so each retry goes to the next primary.
        case anyPrimary
        /// It has no key, but runs a script, which may name keys of slot 0.
        /// So it waits for a failover, and goes to any primary only if none is to be expected.
        case firstShard
    }

    /// The plain values, which are reset together when the object is reused.
    struct State {
        var kind = Kind.plain
        /// Without a key, a slot of the shard to try.
        var slot = Slot(0)
        var destination = Destination.slotOwner
        /// Its number of entries in `Client.accesses`.
        var accessCount = 0
        /// It has not been sent, because it conflicts with an earlier request of its client.
        var isDeferred = false
        /// Its client is told when the keys that it reads change.
        var isTracked = false
        var fallback = Fallback.wait
        /// Another server's reply could be wrong.
        var needsCoronet = false
        var version = RESPVersion.v2
        /// When the proxy's time-out for it began, when it arrived, and when it was last put on a connection.
        var started = Instant.past
        var arrivedAt = Instant.past
        var sentAt = Instant.past
        /// It is a write that need not wait for the one before it; see `SteadySlots`. A refusal ends that.
        var joinsRun = false
        /// It has left such a run, and is not sent again before the fate of the later writes is known.
        var awaitsRun = false
        /// It is a read with keys in several slots of one node.
        var spansSlots = false
        /// Running it twice does no harm.
        var isRepeatable = false
        /// It is a write, or a read behind one of its client. Such a read waits for that reply anyway, and stays in order with it.
        var goesWithWrites = false
        var prefersReplica = false
        /// The proxy asks for its own needs, so the client's permissions do not apply.
        var usesOwnLogin = false
        /// It is a PUBLISH; see `Publishing`.
        var isMessage = false
        /// It may wait on the node for any length of time, so it needs a connection of its own.
        var mayBlock = false
        /// Its reply may be slow, though it cannot wait for ever.
        var needsOwnConnection = false
        /// It has gone unanswered for so long that it is taken to be waiting.
        var isBlocked = false
        /// Replies that precede the one that counts, such as those to MULTI and the queued commands.
        var leadingReplies = 0
        var isAsking = false
        /// It is CLUSTER INFO, and is repeated until the map has the epoch of its reply.
        var checksEpoch = false
        var scriptUse: ScriptUse?
        /// The lane for scripts on which it was last sent.
        var scriptLane: UInt8?
        /// Its client has said CLIENT REPLY OFF or SKIP.
        var isSilent = false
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
        /// It is the proxy's own question to one node, and is not among its client's pending requests. It is never repeated: without
        /// an answer, the reply is empty.
        var takesReply: (([UInt8]) -> Void)?
        /// Of a question about a permission: which of its commands' replies is the answer.
        var countedReply = 0
        /// For this attempt, its node has been given the scripts that it lacked.
        var hasItsScripts = false
        var poll: ListPoll?
        var split: SplitTransaction?
        var scan: ScanStep?
        /// Repeated after its reply, which may be older than this invalidation.
        var lateInvalidation: Invalidation?
        /// It repeats a waiting read, or releases a lease for one, and is not among its client's pending requests.
        var readWaits: ReadWaits?
        /// Of an `MGET`, or with a verb of a Memcached `get` that this request begins, that may be under `stampede-prefix`.
        var multiRead: (keys: [[UInt8]], verb: [UInt8]?)?
        var parts: [Request] = []
        var partsLeft = 0
        var merge = ReplyMerge.first
        /// Why the last attempt failed.
        var problem = ""
        /// The full connection for which it is held.
        var awaitedBackend: Backend?
    }

    var state = State()
    /// Nil if nobody wants the reply.
    var client: Client?
    var command = ByteBuffer()
    var reply = ByteBuffer()
    private(set) var detailsIfAny: Details?

    var details: Details {
        let details = detailsIfAny ?? Details()
        detailsIfAny = details
        return details
    }

    /// The request among its client's pending ones that this is a part of, or itself.
    var root: Request { detailsIfAny?.parent ?? self }

    /// Call it after `state.scriptUse` is set.
    /// - Parameter slot: That of its keys; nil if it has none.
    func aim(at slot: Slot?) {
        state.slot = slot ?? Slot(0)
        if slot == nil { state.destination = state.scriptUse == nil ? .anyPrimary : .firstShard }
    }
}

extension Router {
    func makeRequest(for client: Client) -> Request {
        let request = spareRequests.popLast() ?? Request()
        request.state = Request.State(version: client.version, started: now, arrivedAt: now)
        (request.client, request.state.isSilent) = (client, client.dropsReply)
        if let tracking = client.tracking { request.state.isTracked = tracking.coversNextCommand }
        return request
    }

    func recycle(_ request: Request) {
        guard request.detailsIfAny == nil, spareRequests.count < memory.spareRequestsMax else { return }
        request.client = nil
        request.command.clear(keeping: 4096)
        request.reply.clear(keeping: 4096)
        spareRequests.append(request)
    }
}
