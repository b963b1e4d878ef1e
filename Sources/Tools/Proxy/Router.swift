import Commands
import Logging
import Reactor
import Synchronization
import Etcd
import Wire

/// The state of one proxy thread.
final class Router {
    static let tickMillis: UInt64 = 50

    let context: ProxyContext
    let options: ProxyOptions
    let commands = CommandIndex()
    var now = Instant.past
    var nextTick = Instant.past
    /// When `retryHeldRequests` next looks at every held request, however many there are.
    var nextWholeRetry = Instant.past
    var nextSubscriptionMoves = Instant.past
    var map = SlotMap()
    var clients: [Int: Client] = [:]
    var backends: [Backend.Key: Backend] = [:]
    var awake = AwakeConnections()
    /// At most one per client, `ownLogin`, and `unusedLoginsMax` more.
    var logins: [Credentials?: Login]
    /// For the proxy's own questions. Clients share it if they give the same credentials.
    var ownLogin: Login
    /// Tells logins and spare connections apart.
    var serialNumber = 0
    var inquiries = Inquiries()
    /// Clients that have left with unanswered requests, in that order. Closed ones stay until the next tick.
    var departed: ArraySlice<Client> = []
    var steadySlots = SteadySlots()
    /// By endpoint index: until when a read of several slots is sent there slot by slot.
    var splitsBySlotUntil: [Instant] = []
    var traffic = Traffic()
    /// From this duration on a request goes to the slow log, and how many have since the last tick.
    let slowNanos: UInt64
    var slowSinceTick = 0
    let scripts: KnownScripts
    /// Since the last tick.
    var scriptDeliveries: Set<ScriptDelivery> = []
    /// Requests that wait for another attempt. Bounded by the clients' pipelines.
    var held: [Request] = []
    var readRepeats = ReadRepeats()
    var knownPrefixes = KnownPrefixes()
    var spareRequests: [Request] = []
    var argumentRanges: [ArgumentRange] = []
    var commandCount = 0
    var memory: MemoryUse
    /// At most one per replica.
    var replicaHealth: [NodeAddress: ReplicaHealth] = [:]
    /// By node ID: until when it gets no question that another node can answer.
    var silentUntil: [String: Instant] = [:]
    /// By node ID, as of the last tick: for how long a node has left reads unanswered.
    var silenceNanos: [String: UInt64] = [:]
    /// Nil without `--hot-keys`.
    let hotCopies: HotCopies?
    /// Nil without `--miss-after-ms`.
    var misses: Misses?
    var mailbox = Mailbox(wakeHandle: nil)

    // Work for the end of the turn.
    var scheduled: [Connection] = []
    var undialled: [Backend] = []
    var resumable: [Client] = []
    var threadsToWake: [WakeHandle] = []

    private let log: Logger
    private var mapVersion = 0
    private var nextWarning = Instant.past
    private var reportedHeld = 0

    init(_ context: ProxyContext, log: Logger) {
        self.context = context
        self.log = log
        options = context.options
        slowNanos = options.slowMicros < 0 ? .max : UInt64(options.slowMicros) * 1000
        scripts = KnownScripts(context.scripts)
        memory = MemoryUse(options)
        hotCopies = options.copiesHotKeys ? HotCopies() : nil
        let anonymous = Login(id: 0, credentials: nil, at: .past)
        (ownLogin, logins) = (anonymous, [nil: anonymous])
        adoptOwnLogin()
    }

    deinit { for login in logins.values { login.dropBackends() } }

    var timeoutNanos: UInt64 { UInt64(options.timeoutSeconds) * 1_000_000_000 }

    func schedule(_ connection: Connection) {
        guard !connection.isScheduled else { return }
        wake(connection)
        connection.isScheduled = true
        scheduled.append(connection)
    }

    /// This thread has begun or ceased to accept connections slowly.
    func reportOverload(_ pacing: AcceptPacing) {
        context.overloadedThreads.add(pacing.isShedding ? 1 : -1, ordering: .relaxed)
        if pacing.isShedding { context.overloads.add(1, ordering: .relaxed) }
        log.log(level: pacing.isShedding ? .warning : .notice, "\(pacing.notice)")
    }

    /// Logs at most one line per second.
    func warn(_ text: String) {
        guard now >= nextWarning else { return }
        nextWarning = now.advanced(byMillis: 1000)
        log.warning("\(text)")
    }

    func tick() {
        nextTick = now.advanced(byMillis: Self.tickMillis)
        wakeThoseDue()
        context.commandsProcessed.add(exchange(&commandCount, with: 0), ordering: .relaxed)
        context.heldRequests.add(held.count - reportedHeld, ordering: .relaxed)
        reportedHeld = held.count
        adoptOwnLogin()
        reviewDeparted()
        silenceNanos.removeAll()
        for backend in awake.backends where !backend.requests.isEmpty {
            if backend.isReady, keepWaiting(on: backend) { continue }
            if isSlowReplica(backend) {
                avoidReplica(at: backend.endpoint)
                close(backend, because: "the replica is slow")
                continue
            }
            abandonOverdueRequests(on: backend)
            let limit = backend.isReady ? timeoutNanos : min(timeoutNanos, Backend.connectNanosMax)
            if now.nanoseconds(since: backend.lastProgress) > limit { close(backend, because: "timed out") }
        }
        for client in awake.clients where client.tracking != nil { reviewTracking(of: client) }
        moveSubscriptions()
        sendSignsOfLife()
        if !replicaHealth.isEmpty { probeReplicas() }
        reviewPools()
        limitMemory()
        scriptDeliveries.removeAll()
        retryHeldRequests()
        advanceWaitingReads()
        if let hotCopies { reviewHotKeys(hotCopies) }
        scripts.refresh()
        steadySlots.age(at: now)
        updateRecords()
        traffic.report(to: context)
        slowSinceTick = 0
        letIdleRest()
    }

    func adoptLatestMap() {
        let version = context.mapVersion.load(ordering: .acquiring)
        guard version != mapVersion else { return }
        let old = exchange(&map, with: context.map.withLock { $0 })
        mapVersion = version
        for login in logins.values { login.backendCache = [] }
        let refusing = map.refusedLogins.filter { old.refusedLogins[$0.key] == nil }.values
        let failed = Set(map.topology.nodes.filter { $0.failed }.map { $0.id })
        let members = Set(map.topology.nodes.map { $0.id })
        applyReplicaHealth()
        inquiries.forgetNodes(except: members)
        traffic.forgetNodes(except: members)
        splitsBySlotUntil = []
        for client in clients.values { client.endWriteRuns() }
        for backend in backends.values {
            // A client would wait there for ever. Other requests get their replies or time out.
            if let id = backend.nodeID, !members.contains(id), backend.isWaitingForEvents {
                close(backend, because: "the node has left")
                continue
            }
            identify(backend)
            if backend.login === ownLogin, refusing.contains(backend.endpoint.host) {
                close(backend, because: "the password has changed")
            } else if let id = backend.nodeID, failed.contains(id) {
                close(backend, because: "the node has failed")
            } else if map.nodeIDs[backend.endpoint] == nil, backend.requests.isEmpty, backend.owner == nil {
                close(backend, because: "the node has left")
            }
        }
        if !old.hasSameOwners(as: map) {
            for client in clients.values where client.tracking != nil { invalidateEverything(for: client) }
        }
        if old.primaries.contains(where: { !$0.slots.isEmpty && map.successor(of: $0)?.id != $0.id }) {
            doubtUnconfirmedWrites()
        }
        if old.primaries.map({ $0.id }) != map.primaries.map({ $0.id }) {
            for client in clients.values
            where client.subscriptions.keys.contains(where: { $0.isNotification }) {
                close(client)
            }
        }
    }
}
