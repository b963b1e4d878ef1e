import ReplicationProtocol
import Wire

/// One member's side of the cluster protocol. Lives on one core.
///
/// Its owner sets `now` and `replication`, reports events (`tick`, `receive`, link changes, commands), and then carries out
/// `takeActions()`. The same events and random numbers give the same actions.
package final class ClusterMachine {
    package static let tickMillis: Int64 = 100
    /// Further members, handshakes included, are ignored.
    package static let membersMax = 4096

    /// Milliseconds on a monotonic clock.
    package var now: Int64 = 0
    /// Unix milliseconds minus `now`; only for display.
    package var wallOffset: Int64 = 0
    package var replication = ReplicationStatus()
    package var options: ClusterOptions { didSet { if options != oldValue { applyOptions() } } }

    /// Grows with every change to nodes.conf.
    package private(set) var fileVersion = 0
    /// The last `fileVersion` that changed an epoch, a vote, a role or a slot.
    package private(set) var durableVersion = 0
    /// Grows with every change that clients can see.
    package internal(set) var viewVersion = 0

    var config: NodesFile
    let myself: Member
    var byID: [NodeID: Member] = [:]
    var links: [LinkID: BusLink] = [:]
    var linksMade = 0
    var bannedUntil: [NodeID: Int64] = [:]
    /// After CLUSTER RESET with REDIRECT: where clients with an old slot map are sent, while this node stays unused.
    var formerOwners: [RoutingTable.Endpoint] = []
    var random: any RandomNumberGenerator
    var actions: [ClusterAction] = []

    var isUp = false
    /// A peer has connected since the start; before that, the address is the one in nodes.conf.
    var knowsOwnAddress = false
    var tickedAt: Int64?
    var ticks = 0
    /// A primary that may have been replaced serves nothing before this time, so that it can hear of it first.
    var rejoinAt = Int64.min
    var lackedMajorityAt: Int64?
    /// Every member gets a PONG at the next tick.
    var hasNews = false
    /// Every primary does.
    var hasNewSuspect = false
    /// When a tick last sent either.
    var announcedAt: Int64?
    /// Members that this node has found to have failed, and that no FAIL message has named yet.
    var undeclaredFailures: Set<NodeID> = []
    /// Nil after a change; see `census`.
    var lastCensus: Census?
    var election: Election?
    var manualFailover: ManualFailover?
    var handover: Handover?
    var departure: Departure?
    /// The node has begun to shut down, so it takes over from nobody.
    package var isStopping = false
    /// Its disk has stalled or failed, so that it would not take writes as a primary.
    package var hasDiskTrouble = false
    /// Set while it is stopping, if it will find all of its writes in its files: the offset at which the last one ends.
    package var savedOffset: Int64?
    /// What it has last told the others of that.
    var announcedStop: (offset: Int64, at: Int64)?
    /// When a member first asked this primary whether it is loading, on the wall clock.
    var firstAskedAt: Int64?
    var recovery: Recovery? { didSet { if (oldValue == nil) != (recovery == nil) { viewVersion += 1 } } }
    /// Where replication has been told to connect.
    var followed: MemberAddress?
    /// This replica's data did not come from its current group.
    var awaitsSync = false { didSet { if !awaitsSync { loadedCopy = nil } } }
    /// What this replica has loaded of its group's data, from its files or by a full sync, until it has caught up.
    var loadedCopy: DataCopy?
    /// What it has last told its restarted primary about the copy that it has kept in sync.
    var reportedCopy: DataCopy?
    /// This primary has resumed without files, and has had no key since. The node clears it.
    package var servesWithoutData = false

    var sentCounts: [BusMessage.Kind: Int] = [:]
    var receivedCounts: [BusMessage.Kind: Int] = [:]
    package var linksOverLimit = 0
    var slotsReplies = SlotsReplyCache()
    package private(set) lazy var migrations = SlotMigrations(self)

    package init(_ file: NodesFile, options: ClusterOptions, random: any RandomNumberGenerator) {
        config = file
        myself = file.members[0]
        self.options = options
        self.random = random
        for member in members {
            byID[member.id] = member
            member.flags.remove(.suspected)
        }
        myself.flags.subtract([.failed, .noAddress])
        for member in members { primary(of: member)?.flags.formUnion(.wantsReplica) }
        if myself.isVoter, members.count > 1 { recovery = Recovery() }
        awaitsSync = myself.isReplica
        applyOptions()
    }

    package var id: NodeID { myself.id }
    package var fileText: String { config.text }
    package var hasPeers: Bool { members.count > 1 }
    package var hasStarted: Bool { tickedAt != nil }

    /// Whether a full sync from this node could replace a replica's data with less. A node without peers or slots may be a
    /// primary that came back without its nodes.conf.
    package var refusesSync: Bool {
        recovery != nil || awaitsSync || members.count == 1 && myself.slots.isEmpty
    }

    /// Until when requests may be served without another tick. A primary that was frozen for longer may have been replaced.
    package var leaseEnd: Int64? {
        guard let tickedAt, myself.isVoter, !replicas(of: myself).isEmpty else { return nil }
        return tickedAt + max(pongTimeout, 5 * Self.tickMillis)
    }

    /// To be called every `tickMillis`, once `start` has been.
    package func tick() {
        assert(census.agrees(with: Census(of: members)), "every change to a member discards the census")
        allowForStall()
        tickedAt = now
        ticks += 1
        bannedUntil = bannedUntil.filter { $0.value > now }
        maintainLinks()
        detectFailures()
        continueHandover()
        continueRecovery()
        migrateIfSpare()
        declareFailures()
        remindReplicasOfFailures()
        announceIfDue()
    }

    /// Draws the conclusions from the events since the last call, and returns what is to be done, in order.
    package func takeActions() -> [ClusterAction] {
        if hasStarted {
            if !isLarge { declareFailures() }
            followPrimary()
            continueElection()
            continueDeparture()
            announceStopIfDue()
            updateState()
            migrations.advance()
        }
        defer { actions = [] }
        return actions
    }

    /// Sends a pub/sub message to every other member; a sharded one to this member's primary and its replicas.
    package func publish(channel: [UInt8], payload: [UInt8], isSharded: Bool = false) {
        let recipients = peers.filter { !isSharded || $0.primaryID ?? $0.id == myself.primaryID ?? myself.id }
        send(
            message(isSharded ? .publishShard : .publish, .publish(channel: channel, payload: payload)),
            to: recipients)
    }

    // MARK: Members

    var members: [Member] { config.members }
    var peers: [Member] { members.filter { $0 !== myself && !$0.flags.has(.handshake) } }
    var quorum: Int { census.voters / 2 + 1 }

    func primary(of member: Member) -> Member? { member.primaryID.flatMap { byID[$0] } }
    func replicas(of member: Member) -> [Member] {
        member.id == census.headID ? census.groupReplicas : members.filter { $0.primaryID == member.id }
    }
    func owner(of slot: Int) -> Member? { members.first { $0.slots.contains(slot) } }

    func add(_ member: Member) {
        guard members.count < Self.membersMax else { return }
        member.createdAt = now
        config.members.append(member)
        byID[member.id] = member
        if !member.flags.has(.handshake) { changed() }
    }

    func remove(_ member: Member) {
        close(member.outbound)
        close(member.inbound)
        byID[member.id] = nil
        config.members.removeAll { $0 === member }
        undeclaredFailures.remove(member.id)
        lastCensus = nil
        config.migrating = config.migrating.filter { $0.value != member.id }
        config.importing = config.importing.filter { $0.value != member.id }
        for other in members {
            other.failureReports[ObjectIdentifier(member)] = nil
            if other.primaryID == member.id { other.primaryID = nil }
        }
        if !member.flags.has(.handshake) { changed() }
    }

    func rename(_ member: Member, to id: NodeID) {
        byID[member.id] = nil
        member.id = id
        byID[id] = member
        lastCensus = nil
    }

    // MARK: State

    /// - Parameter isDurable: later messages wait until the change is on disk.
    func changed(isDurable: Bool = false) {
        lastCensus = nil
        fileVersion += 1
        viewVersion += 1
        if isDurable { durableVersion = fileVersion }
    }

    func notice(_ text: String) { actions.append(.notice(text)) }
    func warn(_ text: String) { actions.append(.warning(text)) }

    /// Milliseconds since a time; the largest number if it never was.
    func age(_ time: Int64?) -> Int64 { time.map { now - $0 } ?? .max }

    func randomNumber(below bound: Int) -> Int { Int(random.next() % UInt64(bound)) }

    var reachesMajority: Bool { census.reachableVoters >= quorum }
    var mayBeReplaced: Bool { myself.isVoter && (recovery != nil || now < rejoinAt) }

    func updateState() {
        let hasMajority = reachesMajority
        if !hasMajority, myself.isVoter { rejoinAt = now + min(max(options.nodeTimeout, 500), 5000) }
        if !hasMajority { lackedMajorityAt = now }
        let covered = census.coveredSlots
        let isNowUp =
            hasMajority && !mayBeReplaced && (covered == Slot.count || !options.requiresFullCoverage)
        guard isNowUp != isUp else { return }
        isUp = isNowUp
        viewVersion += 1
        if isUp { notice("cluster state changed: ok") } else { warn("cluster state changed: fail") }
    }

    private func applyOptions() {
        let learned = myself.address.ip
        myself.address = options.address
        if options.address.ip.isEmpty { myself.address.ip = learned }
        myself.hostname = options.hostname
        myself.layout = options.layout
        myself.otherPort = options.otherPort
        myself.flags.remove(.noFailover)
        if options.neverFailsOver { myself.flags.insert(.noFailover) }
        hasNews = true
        changed()
    }
}
