import Reactor
import ReplicationProtocol

@testable import ClusterProtocol

/// One of three shards takes writes whenever its primary serves. The primary is lost in a random way, with or without its replicas, and
/// may return, perhaps behind links that open in one direction only. All times are simulated milliseconds. The run throws unless:
///
/// - an acknowledged write is lost only if the primary has failed or been cut off since;
/// - no replica is elected with a copy that is too old;
/// - the shard serves again in the stated time if it can, and otherwise after the command that health advises, on its fullest replica.
final class ShardUnderWrites {
    enum Loss: CaseIterable { case crash, powerCut, stopWithSaving, stopThatHangs, partition, linksReset }
    enum Fate: CaseIterable { case inSync, loginFails, restartsWithFile, restartsEmpty, isolatedAfterFail }
    /// Who cannot open a link to the primary after its loss.
    enum Firewall: CaseIterable { case nobody, voters, everybody }

    final class Replica {
        var node: BusNode
        let fate: Fate
        var offset: Int64 = 1000
        var streamedAt: Int64?
        var syncedAt: Int64?
        /// Since when its link to the primary has been open.
        var linkedAt: Int64? = 0
        var isIsolated = false

        init(_ node: BusNode, _ fate: Fate) { (self.node, self.fate) = (node, fate) }
    }

    static let nodeTimeout: Int64 = 3000
    static let waitMillis: Int64 = 6000
    static let validityFactor: Int64 = 3
    /// For noticing a failure of a member that still sends, a reminder of it, one lost election and a won one.
    static let electionMillis = 6 * nodeTimeout + 4000

    private let simulation: BusSimulation
    private var random: SimulatedRandom
    private var primary: BusNode
    private let voters: [BusNode]
    private let replicas: [Replica]
    private let loss: Loss
    private let firewall: Firewall
    private let catchUpMillis: Int64
    private var offset: Int64 = 1000
    private var isPartitioned = false
    private var isFirewalled = false
    private var hasBegun = false
    private var hasYielded = false
    private var writtenAt: Int64 = 0
    /// Until when the primary was down or cut off.
    private var troubleEnd: Int64 = 0
    private var successor: Replica?

    init(seed: UInt64) throws {
        let scenario = ScaleScenario(
            nodes: 9, replicas: 2, cores: 1, nodeTimeout: Self.nodeTimeout, seed: seed)
        var random = SimulatedRandom(seed: seed)
        func any<Case: CaseIterable>() -> Case { Array(Case.allCases)[random.below(Case.allCases.count)] }
        try scenario.startFromFiles()
        let head = scenario.primaries[0]
        (simulation, primary, voters) = (scenario.simulation, head, Array(scenario.primaries.dropFirst()))
        replicas = simulation.nodes.filter { $0.me.primaryID == head.me.id }.map { Replica($0, any()) }
        loss = any()
        firewall = loss == .stopThatHangs ? .everybody : random.once(in: 2) ? .nobody : any()
        catchUpMillis = Int64(random.below(5000))
        self.random = random
        for node in simulation.nodes {
            if node.me.isReplica, node.me.primaryID != head.me.id { simulation.stop(node, as: .silent) }
            node.machine.options.savedWritesTimeout = Self.waitMillis
            node.machine.options.replicaValidityFactor = Self.validityFactor
            node.machine.options.replicationPingPeriod = 0
            node.machine.options.allowsReplicaMigration = false
        }
        simulation.allowsTwoOwners = true
        simulation.replicate = { [unowned self] in report(to: $0) }
        simulation.isCut = { [unowned self] one, other in
            [one, other].contains { ip in
                isPartitioned && ip == primary.ip || replicas.contains { $0.isIsolated && $0.node.ip == ip }
            }
        }
        simulation.canDial = { [unowned self] from, to in
            !isFirewalled || to != primary.ip || firewall == .voters && !voters.contains { $0.ip == from }
        }
    }

    func run() throws {
        try pass(100)
        hasBegun = true
        try pass(200 + random.below(1000))
        for replica in replicas where [.restartsWithFile, .restartsEmpty].contains(replica.fate) {
            simulation.stop(replica.node, as: .killed)
            try pass(100)
        }
        try losePrimary()
        for replica in replicas where replica.node.state != .running { try restart(replica) }
        if loss != .stopThatHangs, !random.once(in: 4) {
            try pass(random.once(in: 2) ? Int(Self.nodeTimeout) + random.below(1000) : random.below(8000))
            try bringPrimaryBack()
            if replicas.contains(where: \.isIsolated) {
                try pass(random.below(30_000))
                simulation.stop(primary, as: .killed)
                try pass(Int(2 * Self.nodeTimeout))
            }
        } else {
            try pass(Int(3 * Self.nodeTimeout))
        }
        hasBegun = false
        for replica in replicas { replica.isIsolated = false }
        try pass(Int(Self.waitMillis + catchUpMillis + Self.electionMillis))
        if successor == nil, !voters.allSatisfy(\.machine.isUp) { try followAdvice() }
    }

    // MARK: Faults

    private func losePrimary() throws {
        if loss == .stopWithSaving || loss == .stopThatHangs {
            primary.machine.savedOffset = offset
            try pass(250)
        }
        (isPartitioned, isFirewalled) = (loss == .partition, firewall != .nobody)
        simulation.resetUndialableLinks()
        if [.crash, .powerCut, .stopWithSaving].contains(loss) {
            simulation.stop(primary, as: loss == .powerCut ? .silent : .killed)
        }
    }

    private func bringPrimaryBack() throws {
        isPartitioned = false
        guard primary.state != .running, successor == nil else { return }
        let isIntact = loss == .stopWithSaving || !random.once(in: 4)
        if !isIntact { offset -= 5 }
        primary = try restarted(primary)
        primary.machine.start(
            occupied: primary.me.slots, isDurable: false, position: position(offset, isExact: isIntact))
    }

    private func restart(_ replica: Replica) throws {
        let hasFile = replica.fate == .restartsWithFile
        (replica.node, replica.streamedAt, replica.syncedAt) = (try restarted(replica.node), nil, nil)
        if !hasFile { replica.offset = 0 }
        replica.node.machine.start(
            occupied: hasFile ? primary.me.slots : .empty, isDurable: false,
            position: hasFile ? position(replica.offset) : nil)
    }

    private func restarted(_ node: BusNode) throws -> BusNode {
        simulation.start(
            try NodesFile(parsing: node.machine.fileText), options: node.machine.options, isLoading: true)
    }

    // MARK: Writes

    private func position(_ offset: Int64, isExact: Bool = true) -> HistoryPosition {
        HistoryPosition(id: String(repeating: "a", count: 40), offset: offset, isExact: isExact)
    }

    /// Ends early once a replica has taken over.
    private func pass(_ millis: Int) throws {
        for _ in 0..<millis / 20 where successor == nil {
            try simulation.run(millis: 20)
            let now = simulation.now
            if primary.state != .running { troubleEnd = now }
            // The links of a partition come back one after the other.
            if isPartitioned || isFirewalled { troubleEnd = now + Self.nodeTimeout }
            if primary.machine.recovery?.yieldedAt != nil { hasYielded = true }
            if let winner = replicas.first(where: \.node.me.isPrimary) { return try judge(winner) }
            for replica in replicas { stream(to: replica) }
            if !primary.served.isEmpty, primary.machine.savedOffset == nil {
                (offset, writtenAt) = (offset + 1, now)
            }
        }
    }

    private func stream(to replica: Replica) {
        let (now, node) = (simulation.now, replica.node)
        if hasBegun, replica.fate == .isolatedAfterFail, node.machine.primary(of: node.me)?.hasFailed == true
        {
            replica.isIsolated = true
        }
        guard node.state == .running, primary.state == .running, !primary.machine.refusesSync,
            !simulation.isCut(node.ip, primary.ip), simulation.canDial(node.ip, primary.ip),
            replica.fate != .loginFails || !hasBegun && replica.linkedAt != nil
        else { return replica.linkedAt = nil }
        let linkedAt = replica.linkedAt ?? now
        let lagMillis = linkedAt == 0 ? 0 : max(0, linkedAt + catchUpMillis - now)
        (replica.linkedAt, replica.streamedAt, replica.offset) = (linkedAt, now, offset - lagMillis / 20)
        replica.syncedAt = lagMillis == 0 ? now : nil
        node.machine.forgetLoadedCopy(for: lagMillis == 0 ? nil : position(replica.offset))
    }

    private func report(to node: BusNode) {
        guard let replica = replicas.first(where: { $0.node === node }) else {
            return node.machine.replication = ReplicationStatus(offset: offset)
        }
        node.machine.replication = ReplicationStatus(
            offset: replica.offset, isLinkUp: replica.linkedAt != nil && replica.syncedAt != nil,
            millisSinceContact: replica.syncedAt.map { simulation.now - $0 },
            millisSinceStream: replica.streamedAt.map { simulation.now - $0 })
        node.machine.report(DataCopy(source: .memory, hasKeys: true, position: position(replica.offset)))
    }

    // MARK: Rules

    private func require(_ holds: Bool, _ rule: String) throws {
        guard !holds else { return }
        throw SimulationFailure(
            description:
                "\(rule): \(loss), firewall against \(firewall), replicas \(replicas.map { "\($0.fate)" })")
    }

    private func judge(_ winner: Replica) throws {
        successor = winner
        try require(winner.offset >= offset || writtenAt <= troubleEnd, "a working primary has lost writes")
        // A primary that the voters cannot reach counts as down, whatever it still writes.
        guard !hasYielded, !isFirewalled else { return }
        try require(
            writtenAt - (winner.streamedAt ?? .min / 2) <= (Self.validityFactor + 2) * Self.nodeTimeout,
            "a copy that is too old was elected")
    }

    private func followAdvice() throws {
        try require(
            primary.state != .running || isPartitioned || isFirewalled, "a working primary stays failed")
        let lastAnswer = voters.compactMap { $0.machine.byID[primary.me.id]?.pongReceivedAt }.max() ?? 0
        try require(
            !replicas.contains { $0.streamedAt ?? .min >= lastAnswer - Self.nodeTimeout },
            "a replica with a recent copy does not take over")
        let advised = voters.map { voter in
            replicas.first { voter.machine.outages.first?.replica.hasPrefix($0.node.ip + ":") == true }
        }
        try require(
            advised.allSatisfy { $0?.offset == replicas.map(\.offset).max() },
            "health does not name the fullest replica")
        guard let chosen = advised[0] else { return }
        try simulation.command(["failover", "force"], on: chosen.node)
        try simulation.run(millis: 1000)
        try require(
            chosen.node.me.isVoter && voters.allSatisfy(\.machine.isUp), "the advice does not end the outage")
    }
}
