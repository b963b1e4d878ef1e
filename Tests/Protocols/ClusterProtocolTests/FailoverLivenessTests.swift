import Glibc
import Reactor
import ReplicationProtocol
import TestSupport
import Testing

@testable import ClusterProtocol

/// Five shards with two replicas each. Replicas fall into random states, up to two primaries are lost in random ways, and some hosts
/// never return. All times are simulated milliseconds.
private final class Failures {
    enum Stage: CaseIterable { case inSync, cutOff, catchingUp, emptiedForFullSync, gone }
    enum Loss: CaseIterable { case crash, powerCut, stopWithoutSaving, stopWithSaving }

    struct Data {
        var offset: Int64 = 1000
        var stage = Stage.inSync
        var streamedAt: Int64 = 0
    }

    /// A shard that has lost its primary.
    struct Outage {
        let primary: BusNode
        let slot: Int
        let since: Int64
        /// Where the writes end that it has saved; nil if it has not.
        let savedOffset: Int64?
        /// When it loads its files again; nil for never.
        let loads: Range<Int64>?
        var successor: BusNode?
    }

    static let nodeTimeout: Int64 = 1000
    static let waitMillis: Int64 = 6000
    /// For noticing a failure or the end of a wait, one lost election, and a won one.
    static let electionMillis = 2 * nodeTimeout + 6000

    let scenario: ScaleScenario
    var simulation: BusSimulation { scenario.simulation }
    var random: SimulatedRandom
    var data: [String: Data] = [:]
    var lastWrites: [String: Int64] = [:]

    init(seed: UInt64) throws {
        scenario = ScaleScenario(nodes: 15, replicas: 2, cores: 1, nodeTimeout: Self.nodeTimeout, seed: seed)
        random = SimulatedRandom(seed: seed)
        try scenario.startFromFiles()
        for node in simulation.nodes {
            node.machine.options.savedWritesTimeout = Self.waitMillis
            data[node.ip] = Data(streamedAt: simulation.now)
        }
        simulation.replicate = { [unowned self] in replicate($0) }
        simulation.isCut = { [unowned self] one, other in
            [(one, other), (other, one)].contains { replica, primary in
                data[replica]?.stage == .cutOff && head(of: replica)?.ip == primary
            }
        }
    }

    private func head(of ip: String) -> BusNode? {
        simulation.node(at: ip)?.source.flatMap { simulation.node(at: simulation.nodes[$0.node].ip) }
    }

    private func position(_ offset: Int64) -> HistoryPosition {
        HistoryPosition(id: String(repeating: "a", count: 40), offset: offset, isExact: true)
    }

    private func replicate(_ node: BusNode) {
        guard var own = data[node.ip] else { return }
        guard let primary = head(of: node.ip) else {
            return node.machine.replication = ReplicationStatus(offset: own.offset)
        }
        let flows =
            primary.state == .running && primary.machine.hasStarted && !primary.machine.refusesSync
            && [.inSync, .catchingUp].contains(own.stage)
        if flows, let offset = data[primary.ip]?.offset {
            (own.offset, own.streamedAt) = (own.stage == .inSync ? offset : offset - 100, simulation.now)
        }
        if own.stage == .emptiedForFullSync { own.offset = 0 }
        data[node.ip] = own
        let silence = simulation.now - own.streamedAt
        node.machine.replication = ReplicationStatus(
            offset: own.offset, isLinkUp: flows && own.stage == .inSync,
            millisSinceContact: [.inSync, .cutOff].contains(own.stage) ? silence : nil,
            millisSinceStream: silence)
        node.machine.report(
            DataCopy(source: .memory, hasKeys: own.offset > 0, position: position(own.offset)))
    }

    func run() throws {
        for replica in simulation.nodes where replica.me.isReplica {
            let stage = Stage.allCases[random.below(Stage.allCases.count)]
            data[replica.ip]?.stage = stage
            if stage == .cutOff { data[replica.ip]?.offset -= Int64(100 * random.below(4)) }
            if stage == .gone { simulation.stop(replica, as: .silent) }
        }
        for primary in scenario.primaries {
            lastWrites[primary.ip] = random.once(in: 2) ? 1000 : 1500
            // Pings follow.
            data[primary.ip]?.offset = 1514
        }
        try simulation.run(millis: Int64(200 + random.below(3000)))
        var outages = try scenario.primaries.shuffled(using: &random).prefix(1 + random.below(2)).map(lose)
        let end = outages.map(deadline).max() ?? 0
        while simulation.now < end {
            try simulation.run(millis: 50)
            for index in outages.indices { try follow(&outages[index]) }
        }
        for outage in outages where !hasCopy(outage) {
            for node in simulation.running where node.machine.hasStarted {
                #expect(
                    node.machine.outages.contains {
                        $0.cause == .noReplica && $0.primary.hasPrefix(outage.primary.ip + ":")
                    })
            }
        }
    }

    private func lose(_ primary: BusNode) throws -> Outage {
        let loss = Loss.allCases[random.below(Loss.allCases.count)]
        let saved = loss == .stopWithSaving ? lastWrites[primary.ip] : nil
        primary.machine.savedOffset = saved
        try simulation.run(millis: 250)
        simulation.stop(primary, as: loss == .powerCut ? .silent : .killed)
        let start = simulation.now + 1500 + Int64(random.below(8000))
        return Outage(
            primary: primary, slot: primary.me.slots.ranges[0].lowerBound, since: simulation.now,
            savedOffset: saved,
            loads: random.once(in: 2) ? nil : start..<start + 1 + Int64(random.below(9000)))
    }

    private func replicas(of outage: Outage) -> [BusNode] {
        simulation.running.filter { $0.me.primaryID == outage.primary.me.id }
    }

    private func hasCopy(_ outage: Outage) -> Bool {
        outage.loads != nil || outage.successor != nil || !replicas(of: outage).isEmpty
    }

    /// Whether it is seen to load while the shard still waits for it.
    private func returnsInTime(_ outage: Outage) -> Bool {
        outage.loads.map { $0.lowerBound < outage.since + Self.waitMillis - 1000 } == true
    }

    private func deadline(of outage: Outage) -> Int64 {
        let wait = outage.savedOffset == nil ? 0 : Self.waitMillis
        return max(outage.since + wait, outage.loads?.upperBound ?? 0) + Self.electionMillis
    }

    private func follow(_ outage: inout Outage) throws {
        let (now, ip) = (simulation.now, outage.primary.ip)
        if let loads = outage.loads, now >= loads.lowerBound, let node = simulation.node(at: ip) {
            if node === outage.primary {
                let file = try NodesFile(parsing: node.machine.fileText)
                simulation.start(file, options: node.machine.options, isLoading: true)
                // Its return ends the partition too.
                for replica in replicas(of: outage) where data[replica.ip]?.stage == .cutOff {
                    data[replica.ip]?.stage = .inSync
                }
            } else if now >= loads.upperBound, !node.machine.hasStarted {
                node.machine.now = now
                node.machine.start(
                    occupied: node.me.slots, isDurable: false,
                    position: position(outage.savedOffset == nil ? 900 : 1514))
            }
        }
        guard outage.successor == nil else { return }
        let owner = simulation.running.first {
            $0.me.slots.contains(outage.slot) && !$0.machine.mayBeReplaced
        }
        guard let owner else {
            let waits = outage.savedOffset.map { saved in
                replicas(of: outage).allSatisfy { data[$0.ip]?.offset ?? 0 < saved }
            }
            let limit =
                replicas(of: outage).isEmpty || waits == true
                ? deadline(of: outage) : outage.since + Self.electionMillis
            try #require(!hasCopy(outage) || now < limit, "the shard of \(ip) has a copy, and is still down")
            return
        }
        outage.successor = owner
        if owner.ip != ip {
            let best = replicas(of: outage).map { data[$0.ip]?.offset ?? 0 }.max() ?? 0
            #expect(data[owner.ip]?.offset ?? 0 >= best, "a less complete replica has taken over")
        }
        guard owner.ip != ip, let saved = outage.savedOffset, data[owner.ip]?.offset ?? 0 < saved else {
            return
        }
        #expect(now >= outage.since + Self.waitMillis - 300, "saved writes were given up early")
        #expect(!returnsInTime(outage), "saved writes were given up while their primary was loading")
    }
}

@Suite struct FailoverLivenessTests {
    @Test(arguments: 1...(unsafe getenv("CORONET_LONG") == nil ? 6 : 400) as ClosedRange<UInt64>)
    func everyShardWithACopyServesAgain(seed: UInt64) throws { try Failures(seed: seed).run() }

    /// Two primaries and their replicas are isolated. The links between those hosts return last.
    @Test(arguments: 1...(unsafe getenv("CORONET_LONG") == nil ? 3 : 100) as ClosedRange<UInt64>)
    func allShardsServeSoonAfterTheNetworkIsRepaired(seed: UInt64) throws {
        let scenario = ScaleScenario(nodes: 10, cores: 1, nodeTimeout: 15_000, seed: seed)
        var random = SimulatedRandom(seed: seed)
        try scenario.startFromFiles()
        let simulation = scenario.simulation
        let primaries = Array(scenario.primaries.shuffled(using: &random).prefix(2))
        let replicas = simulation.running.filter { node in
            primaries.contains { $0.me.id == node.me.primaryID }
        }
        let isolated = Set((primaries + replicas).map(\.ip))
        for (alone, millis) in [(isolated, 16_500), (Set(replicas.map(\.ip)), 1000), ([], 1000), (nil, 0)] {
            simulation.isCut = { one, other in
                alone.map { !$0.isDisjoint(with: [one, other]) || isolated.isSuperset(of: [one, other]) }
                    ?? false
            }
            // TCP would deliver what was sent meanwhile. Here it is lost, so those links begin anew.
            for node in simulation.running {
                for peer in node.machine.peers where peer.flags.isUnreachable {
                    node.machine.close(peer.outbound)
                }
            }
            try simulation.run(millis: Int64(millis + random.below(1000)))
        }
        try simulation.run(millis: 6000)
        #expect(simulation.running.allSatisfy { $0.machine.isUp })
    }

    /// Seed 64 isolates a replica just after FAIL, and 89 leaves two replicas of which one is fuller.
    @Test(
        arguments: unsafe getenv("CORONET_LONG") == nil ? Array<UInt64>(1...4) + [64, 89] : Array(1...1000))
    func aWorkingPrimaryKeepsItsWritesAndEveryOutageEnds(seed: UInt64) throws {
        try ShardUnderWrites(seed: seed).run()
    }
}
