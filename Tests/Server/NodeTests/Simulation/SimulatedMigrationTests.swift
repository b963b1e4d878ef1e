import Reactor
import TestSupport
import Testing

@testable import Cluster
@testable import ClusterProtocol
@testable import Node

/// Three simulated primaries under a ledger of increments, while slots 3000 to 3999 move from node 0 to node 1.
private final class MigratingCluster {
    /// In slots 3300, 3168 and 3828, which lie on different cores.
    private static let tags = ["{b}", "{f}", "{s}"]
    private static let slots = SlotSet(3000...3999)

    let network: SimulatedNetwork
    /// Keys that INCR has taken to 1, each once.
    private(set) var acknowledged: [String] = []
    private(set) var errors: Set<String> = []
    private var writes: [Int: (client: SimulatedClient, key: String, sentAt: Int)] = [:]
    private var writeCount = 0

    /// Acknowledged writes survive a crash of `replicated` through its synchronous replica, node 3; otherwise through the AOF.
    init(seed: UInt64, replicated: Int? = nil) throws {
        network = SimulatedNetwork(seed: seed)
        var directives = [
            "cluster-enabled": "yes", "cluster-node-timeout": "1000", "repl-diskless-sync-delay": "0",
        ]
        if replicated == nil { directives.merge(["appendonly": "yes", "appendfsync": "always"]) { $1 } }
        for index in 0..<(replicated == nil ? 3 : 4) {
            directives["sync-replicas"] = index == replicated ? "1" : "0"
            try network.add(cores: index == 2 ? 1 : 1 + network.random.below(2), directives)
            network.run(millis: 10)
            network.ask(index, "CLUSTER", "SET-CONFIG-EPOCH", "\(index + 1)")
            if index < 3 {
                network.ask(
                    index, "CLUSTER", "ADDSLOTSRANGE", "\(index * 16384 / 3)",
                    "\((index + 1) * 16384 / 3 - 1)")
            }
            for peer in 0..<index {
                network.ask(index, "CLUSTER", "MEET", SimulatedNetwork.host(peer), "6379")
            }
        }
        try settle()
        if let replicated {
            network.ask(3, "CLUSTER", "REPLICATE", try id(replicated))
            try settle()
        }
        acknowledged = (0..<60).map { "\(Self.tags[$0 % 3])old\($0)" }
        let replies = network.ask(0, pipeline: acknowledged.map { ["INCR", $0] })
        try #require(replies == Array(repeating: ":1\r\n", count: 60))
        network.delayMillisMax = 8
        network.afterStep = { [weak self] in self?.write() }
    }

    func machine(_ index: Int) -> ClusterMachine? {
        guard let node = network[index] else { return nil }
        return node.cores[0].state.cluster.bus?.machine
    }

    private func id(_ index: Int) throws -> String { try #require(machine(index)).id.description }
    private var owners: [Int] { network.indices.filter { machine($0)?.myself.slots.contains(3300) == true } }
    var isIdle: Bool { network.indices.allSatisfy { machine($0)?.migrations.isIdle ?? true } }

    func migrate(from source: Int = 0, to target: Int = 1) throws {
        let reply = network.ask(
            source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "3000", "3999", "NODE", try id(target))
        try #require(reply == "+OK\r\n")
    }

    /// Waits until the running nodes agree, are in sync, and neither migrate nor delete.
    func settle() throws {
        let machines = network.indices.compactMap(machine)
        let isSettled = network.run(atMost: 30_000) {
            machines.allSatisfy { one in
                guard one.isUp, one.migrations.isIdle, !one.migrations.node.isDeletingKeys else {
                    return false
                }
                guard one.myself.isPrimary || one.hasCopy && one.replication.isLinkUp else { return false }
                return machines.allSatisfy { other in
                    guard let seen = one.byID[other.id], !seen.flags.isUnreachable else { return false }
                    return seen.slots.count == other.myself.slots.count
                        && seen.primaryID == other.myself.primaryID
                }
            }
        }
        let files = machines.map { $0.fileText }.joined(separator: "\n")
        try #require(isSettled, "\(files)")
    }

    /// One writer at every node that takes itself for the owner.
    private func write() {
        for (index, write) in writes.sorted(by: { $0.key < $1.key }) {
            let (reply, age) = (write.client.replies.first, network.millis - write.sentAt)
            guard reply != nil && age >= (isIdle ? 100 : 10) || age > 2000 else { continue }
            if reply == ":1\r\n" {
                acknowledged.append(write.key)
            } else {
                errors.insert(String(reply?.prefix(6) ?? "none"))
            }
            write.client.peer.reset()
            writes[index] = nil
        }
        for index in owners where writes[index] == nil {
            guard let client = network.client(of: index) else { continue }
            writeCount += 1
            let key = "\(Self.tags[writeCount % 3])\(writeCount)"
            client.send(["INCR", key])
            writes[index] = (client, key, network.millis)
        }
    }

    /// The slots have one owner, which has every acknowledged write; no other primary has keys. Returns the owner.
    @discardableResult
    func verify() throws -> Int {
        try settle()
        network.run(millis: 150)
        try #require(owners.count == 1)
        let (owner, keys) = (owners[0], acknowledged)
        #expect(machine(owner)?.myself.slots.intersection(Self.slots).count == Self.slots.count)
        let replies = network.ask(owner, pipeline: keys.map { ["GET", $0] })
        let lost = zip(keys, replies).filter { $1 != "$1\r\n1\r\n" }.map { $0.0 + $0.1 }
        #expect(replies.count == keys.count && lost.isEmpty, "\(lost.prefix(3))")
        for index in network.indices where index != owner && machine(index)?.myself.isPrimary == true {
            #expect(network.ask(index, "DBSIZE") == ":0\r\n", "node \(index)")
            #expect(machine(index)?.config.importing.isEmpty == true)
        }
        return owner
    }
}

@Suite(.serialized) struct SimulatedMigrationTests {
    enum Fault: CaseIterable { case restart, outage, failover, partition, cutConnections }

    @Test func clientsSeeNothingButMoved() throws {
        let cluster = try MigratingCluster(seed: 1)
        for (source, target) in [(0, 1), (1, 2), (2, 0)] {
            try cluster.migrate(from: source, to: target)
            #expect(try cluster.verify() == target)
        }
        #expect(cluster.acknowledged.count > 70)
        #expect(cluster.errors.isSubset(of: ["-MOVED"]))
    }

    /// The long tier strikes after every step of the simulation, the quick tier once during the commit.
    @Test(arguments: Fault.allCases, [0, 1])
    func everySlotKeepsOneOwnerAndItsKeys(fault: Fault, victim: Int) throws {
        for step in 0..<200 {
            let cluster = try MigratingCluster(seed: 7, replicated: fault == .failover ? victim : nil)
            try cluster.migrate()
            var steps = 0
            let isReached = cluster.network.run(atMost: 5000) {
                steps += 1
                return TestTier.isLong
                    ? steps > step : cluster.machine(1)?.migrations.incoming?.stage == .claiming
            }
            try #require(isReached)
            let wasOver = cluster.isIdle
            try strike(victim, with: fault, in: cluster.network)
            let (owner, target) = (try cluster.verify(), fault == .failover && victim == 1 ? 3 : 1)
            if owner != target {
                try cluster.migrate(from: owner, to: target)
                #expect(try cluster.verify() == target, "step \(step)")
            }
            if wasOver || !TestTier.isLong { return }
        }
        Issue.record("the migration did not end")
    }

    /// Nobody but the target knows of its claim, and the source comes back first.
    @Test func aClaimThatWasNeverAnnouncedLoses() throws {
        let cluster = try MigratingCluster(seed: 3)
        let network = cluster.network
        try cluster.migrate()
        let hasClaimed = network.run(atMost: 5000) {
            cluster.machine(1)?.migrations.incoming?.stage == .claiming
        }
        try #require(hasClaimed)
        network.partition([1])
        network.run(millis: 50)
        for index in 0...1 { network.crash(index, losesPower: true) }
        network.heal()
        try network.restart(0)
        network.run(millis: 50)
        network.ask(0, "CONFIG", "SET", "cluster-require-full-coverage", "no")
        let before = cluster.acknowledged.count
        let isServing = network.run(atMost: 10_000) { cluster.acknowledged.count > before + 3 }
        #expect(isServing)
        try network.restart(1)
        #expect(cluster.machine(1)?.myself.slots.contains(3300) == true)
        #expect(try cluster.verify() == 0)
    }

    private func strike(_ victim: Int, with fault: Fault, in network: SimulatedNetwork) throws {
        switch fault {
        case .restart, .outage:
            network.crash(victim, losesPower: true)
            if fault == .outage { network.run(millis: 2500) }
            try network.restart(victim)
        case .failover:
            network.crash(victim)
            network.run(millis: 2500)
        case .partition:
            network.partition([victim])
            network.run(millis: 6000)
            network.heal()
        case .cutConnections: network.cutConnections(of: victim)
        }
    }
}
