import ClusterProtocol
import Commands
import Reactor
import Wire

/// One node's link to one other region. It keeps a control connection, over which it learns the region's role and slot map, and a
/// connection to each primary there that serves slots of this node. Lives on the node's first core.
final class RegionLink {
    /// What the node tells its links before each step.
    struct Context {
        var role: RegionRole
        /// The slots whose writes this node sends: none on a replica, or while it loads.
        var slots = SlotSet.empty
        /// An AUTH command, or nothing.
        var login: [String] = []
        /// A monotonic clock, and the time of day.
        var now: Int64 = 0
        var clockMillis: Int64 = 0

        init(role: RegionRole) { self.role = role }
    }

    static let helloMillis: Int64 = 1000
    static let retryMillis: Int64 = 250
    private static let mapMillis: Int64 = 10_000
    /// After so long without a region, what it had sent to some peers only is spread by a full sync.
    private static let lostMillis: Int64 = 30_000

    let peer: String
    let identity: RegionIdentity
    let node: String
    var context: Context {
        didSet {
            // The new login may be what the peer waits for.
            guard context.login != oldValue.login else { return }
            controlRetryAt = 0
            for target in targets where target.channel == nil { target.retryAt = 0 }
        }
    }
    /// Connections for the driver to open.
    var opened: [RegionChannel] = []
    /// The latest role that the peer has reported, for the driver to take.
    var heardRole: RegionRole?
    /// Set when the peer may have lost writes that it had sent to this region alone; the driver resets it.
    var isPeerDoubtful = false
    /// Whether the first attempt to reach the peer has ended, in either way.
    private(set) var hasTried = false

    let seeds: [NodeAddress]
    private var peerCluster: KnownCluster
    private var learned: [NodeAddress] = []
    private var attempts = 0
    private(set) var control: RegionChannel?
    private var controlRetryAt: Int64 = 0
    private var controlBackoff = Backoff(downMillisMax: UInt64(retryMillis))
    private(set) var problem: String?
    private(set) var isRefused = false
    private(set) var heardAt: Int64?
    private var isLost = false
    private(set) var peerSlots: [NodeAddress: SlotSet] = [:]
    private var mapDueAt: Int64 = 0
    private var sentSlots = SlotSet.empty
    private(set) var targets: [RegionTarget] = []
    /// By slot; empty while nothing is sent.
    private(set) var targetOfSlot: [RegionTarget?] = []
    private var targetCount = 0
    let mergedPrefixes: MergedPrefixes
    /// The previous journal record, if that was a SET of a merged key.
    var lastSet: (key: [UInt8], value: [UInt8])?
    /// The key of the latest DEL, until it is written. That write creates it.
    var lastDeleted: RegionKey?
    /// The journal is being read between MULTI and EXEC, or in a command that writes several keys.
    var isInTransaction = false
    /// The keys that this transaction has deleted; nil once it has done anything else.
    var onlyDeleted: [RegionKey]? = []
    /// When the journal was last read to its end.
    var journalReadAt: Int64 = 0
    private(set) var peerKeepsKeys = false
    var conflicts = 0
    var writesSent = 0
    private(set) var pastFullSyncs = 0

    init(peer: String, seeds: [NodeAddress], identity: RegionIdentity, node: String, context: Context) {
        precondition(!seeds.isEmpty, "a peer has an address")
        self.peer = peer
        self.seeds = seeds
        peerCluster = KnownCluster(seeds: seeds)
        self.identity = identity
        mergedPrefixes = MergedPrefixes(identity.prefixes)
        self.node = node
        self.context = context
    }

    /// The slots whose writes go to the peer now.
    var slotsToSend: SlotSet {
        identity.merges || context.role.active == identity.name ? context.slots : .empty
    }

    /// Follows the context, reconnects, sends heartbeats and moves full syncs on.
    func advance() {
        let now = context.now
        if slotsToSend != sentSlots { assignSlots() }
        if let control, control.isSilent(at: now) { failed(control, reason: "no reply for 10 s") }
        if control == nil, now >= controlRetryAt {
            let addresses = seeds + learned
            control = open(addresses[attempts % addresses.count])
        }
        if let control, isGreetingDue(on: control) { greet(control, lagMillis: nil) }
        if let heardAt, now - heardAt > Self.lostMillis, !isLost { (isLost, isPeerDoubtful) = (true, true) }
        for target in targets {
            if let channel = target.channel, channel.isSilent(at: now) {
                failed(channel, reason: "no reply for 10 s")
            }
            if target.channel == nil, now >= target.retryAt, !isRefused {
                target.channel = open(target.address)
            }
            guard let channel = target.channel else { continue }
            if isGreetingDue(on: channel) {
                let lag = now - min(journalReadAt, target.oldestPending ?? now)
                target.noteHeartbeat(lagMillis: lag, now: now, clockMillis: context.clockMillis)
                greet(channel, lagMillis: target.isSyncing ? -1 : lag, slots: target.slots)
            }
            if !isInTransaction { target.sendTransaction(now: now) }
            continueListing(target)
        }
    }

    func resync() {
        for target in targets { target.resync(target.slots, now: context.now) }
    }

    /// A connection could not be opened, has closed, or has sent something malformed.
    func failed(_ channel: RegionChannel, reason: String, isRefusal: Bool = false) {
        guard !channel.isClosed else { return }
        let reason = isRefusal ? reason : "\(channel.address): \(reason)"
        let (cause, now) = (Backoff.Cause(reason: reason), context.now)
        func retryTime(_ backoff: inout Backoff) -> Int64 {
            // A peer that refuses this region's role may agree at its next heartbeat.
            now
                + (isRefusal && cause == .down
                    ? Self.helloMillis : Int64(backoff.pauseMillis(after: cause, at: now)))
        }
        if channel === control {
            let retryAt = retryTime(&controlBackoff)
            channel.isClosed = true
            (control, controlRetryAt, problem, isRefused) = (nil, retryAt, reason, isRefusal)
            attempts += 1
            hasTried = hasTried || attempts >= seeds.count
            if isRefusal { for target in targets { target.disconnect(now: context.now) } }
        } else if let target = target(of: channel) {
            let retryAt = retryTime(&target.backoff)
            target.disconnect(now: context.now)
            (target.retryAt, target.problem, target.isRefused) = (retryAt, reason, isRefusal)
            control?.nextHello = min(control?.nextHello ?? 0, retryAt)
        }
        mapDueAt = 0
    }

    func received(_ reply: Reply, on channel: RegionChannel) {
        guard !channel.isClosed else { return }
        guard let request = channel.takeRequest() else {
            return failed(channel, reason: "a reply to no request")
        }
        channel.heardAt = context.now
        if case .write(let key, _, let since, let kind) = request, let target = target(of: channel) {
            return acknowledged(key, since: since, kind, reply, by: target)
        }
        if case .cleanup = request { return }
        if case .deletion(let id) = request, let target = target(of: channel) {
            return reply.failure == nil ? target.deletions.remove(id) : ()
        }
        if case .queued = request, let target = target(of: channel) {
            return queued(failure: reply.failure, by: target, on: channel)
        }
        if case .commit(let count) = request, let target = target(of: channel) {
            return committed(count, reply, by: target, on: channel)
        }
        if case .nodeID = request { return identify(channel, by: reply) }
        if case .invalidation = request, let target = target(of: channel) {
            return invalidationAnswered(failure: reply.failure, by: target, on: channel)
        }
        if let failure = reply.failure { return refused(channel, request, failure) }
        switch request {
        case .setup, .nodeID, .write, .cleanup, .deletion, .invalidation, .queued, .commit: break
        case .hello:
            guard let welcome = RegionWelcome(reply) else {
                return failed(channel, reason: "malformed greeting")
            }
            welcomed(welcome, on: channel)
        case .slots: takeMap(reply, from: channel)
        case .databases, .scan:
            if let target = target(of: channel) { listed(reply, request, by: target, on: channel) }
        }
    }

    private func refused(_ channel: RegionChannel, _ request: RegionChannel.Request, _ failure: String) {
        // An error may quote its request, so only its first words count.
        if case .hello = request, failure.hasPrefix("REGION ") {
            return failed(channel, reason: String(failure.dropFirst(7)), isRefusal: true)
        }
        if failure.hasPrefix("ERR SELECT is not allowed") || failure.hasPrefix("ERR DB index") {
            return failed(
                channel, reason: "region \(peer) lacks a database that has keys here", isRefusal: true)
        }
        let isLogin = ["NOAUTH", "WRONGPASS", "NOPERM"].contains { failure.hasPrefix($0) }
        failed(
            channel, reason: failure + (isLogin ? " (check masteruser and masterauth)" : ""),
            isRefusal: isLogin)
    }

    private func target(of channel: RegionChannel) -> RegionTarget? {
        targets.first { $0.channel === channel }
    }

    private func open(_ address: NodeAddress) -> RegionChannel {
        let channel = RegionChannel(to: address, login: context.login, now: context.now)
        if peerCluster.isKnown {
            channel.isIdentified = false
            channel.send(KnownCluster.question(version: .v2), as: .nodeID)
        }
        opened.append(channel)
        return channel
    }

    /// Another cluster may have a region of the same name, which must get neither this one's role nor its writes.
    private func identify(_ channel: RegionChannel, by greeting: Reply) {
        if !peerCluster.isStranger(greeting: greeting) {
            channel.isIdentified = true
        } else if channel === control, KnownCluster.nodeID(in: greeting) != "" {
            // It may have joined lately, or the cluster may have been rebuilt.
            return channel.send(["CLUSTER", "SLOTS"], as: .slots)
        } else if channel === control, peerCluster.accepts(["standalone"], from: channel.address) {
            peerCluster.adopt([])
            channel.isIdentified = true
        } else {
            return failed(channel, reason: KnownCluster.refusal)
        }
    }

    private func isGreetingDue(on channel: RegionChannel) -> Bool {
        channel.isIdentified && context.now >= channel.nextHello
    }

    private func greet(_ channel: RegionChannel, lagMillis: Int64?, slots: SlotSet = .empty) {
        let hello = RegionHello(
            from: identity.name, to: peer, role: context.role, clockMillis: context.clockMillis,
            prefixes: identity.prefixes.joined(separator: " "), node: node, lagMillis: lagMillis,
            slots: channel.nextHello == 0 || identity.merges ? slots : .empty)
        channel.send(hello.words, as: .hello)
        channel.nextHello = context.now + Self.helloMillis
    }

    private func welcomed(_ welcome: RegionWelcome, on channel: RegionChannel) {
        (heardRole, heardAt, isLost, hasTried) = (welcome.role, context.now, false, true)
        if welcome.kind == .replica { return failed(channel, reason: "it is a replica") }
        peerKeepsKeys = welcome.keepsKeys
        if let target = target(of: channel) {
            guard identity.merges || welcome.role.active == identity.name else {
                return failed(channel, reason: "it does not know this region as the active one")
            }
            if let history = target.history, history != welcome.history {
                target.resync(target.slots, now: context.now)
                isPeerDoubtful = true
            }
            target.takesTransactions = welcome.takesTransactions && !identity.merges
            target.databaseCount = welcome.databaseCount
            if !channel.isWelcome {
                target.isRefused = false
                if !target.lacksRoom { target.problem = nil }
                target.backoff.reset()
                repeatInvalidations(of: target, on: channel)
            }
            target.history = welcome.history
            target.isCluster = welcome.kind == .cluster
        } else {
            (problem, isRefused) = (nil, false)
            controlBackoff.reset()
            if welcome.kind == .primary {
                setMap([channel.address: .all])
            } else if context.now >= mapDueAt {
                channel.send(["CLUSTER", "SLOTS"], as: .slots)
                mapDueAt = context.now + Self.mapMillis
            }
        }
        channel.isWelcome = true
    }

    func askForMap() {
        mapDueAt = 0
        control?.nextHello = min(control?.nextHello ?? 0, context.now + Self.retryMillis)
    }

    private func takeMap(_ reply: Reply, from channel: RegionChannel) {
        guard let listing = ClusterSlots(reply, asked: channel.address.host) else {
            return failed(channel, reason: "malformed slot map")
        }
        // A node without slots names no IDs, which must not make the link forget its cluster.
        guard
            listing.nodeIDs.isEmpty
                ? channel.isIdentified : peerCluster.accepts(listing.nodeIDs, from: channel.address)
        else { return failed(channel, reason: KnownCluster.refusal) }
        channel.isIdentified = true
        var (map, nodes): ([NodeAddress: SlotSet], Set<NodeAddress>) = ([:], [])
        for range in listing.ranges {
            _ = map[range.primary, default: .empty].insert(range.slots)
            nodes.formUnion([range.primary] + range.replicas.prefix(15))
        }
        if !listing.isComplete { mapDueAt = 0 }
        learned = nodes.subtracting(seeds).sorted()
        setMap(map)
    }

    private func setMap(_ map: [NodeAddress: SlotSet]) {
        guard map != peerSlots else { return }
        isPeerDoubtful = isPeerDoubtful || !peerSlots.isEmpty
        peerSlots = map
        assignSlots()
    }

    private func assignSlots() {
        sentSlots = slotsToSend
        for address in peerSlots.keys.sorted() where !targets.contains(where: { $0.address == address }) {
            targetCount += 1
            targets.append(RegionTarget(id: targetCount, address: address))
        }
        for target in targets {
            target.setSlots(peerSlots[target.address]?.intersection(sentSlots) ?? .empty, now: context.now)
            guard target.slots.isEmpty else { continue }
            target.disconnect(now: context.now)
            pastFullSyncs += target.fullSyncs
        }
        targets.removeAll { $0.slots.isEmpty }
        targetOfSlot = Array(repeating: nil, count: targets.isEmpty ? 0 : Slot.count)
        for target in targets {
            for slot in target.slots.ranges.joined() { targetOfSlot[slot] = target }
        }
    }
}
