import Hooks
import Reactor
import Testing
import Wire

@testable import Cluster
@testable import ClusterProtocol
@testable import Node

/// A cluster of whole simulated nodes under a write load. After every step it checks that no slot has had two primaries in one
/// config epoch.
///
/// There are three primaries. Node 0 has the replicas, and its group takes the writes.
final class SimulatedCluster {
    static let nodeTimeout = 2000
    /// In slot 3300, which is node 0's.
    static let tag = "{b}"

    let network: SimulatedNetwork
    let group: [Int]
    var isWriting = false
    /// Keys whose SET was answered with OK, and those of them that WAIT then confirmed on all replicas.
    private(set) var acknowledged: [String] = []
    private(set) var confirmed: [String] = []

    private var claims: [UInt64: [Int: SlotSet]] = [:]
    private var checkedVersions: [Int: Int] = [:]
    private var writes: [Int: (client: SimulatedClient, key: String, sentAt: Int, isAcknowledged: Bool)] = [:]
    private var writeCount = 0

    init(seed: UInt64, replicas: Int, _ directives: [String: String] = [:]) throws {
        network = SimulatedNetwork(seed: seed)
        group = [0] + (3..<3 + replicas)
        let common = [
            "cluster-enabled": "yes", "cluster-node-timeout": "\(Self.nodeTimeout)",
            "enable-debug-command": "yes",
            "cluster-allow-replica-migration": "no", "repl-diskless-sync-delay": "0",
        ]
        for index in 0..<3 + replicas {
            let cores = group.contains(index) ? 1 + network.random.below(3) : 1
            try network.add(cores: cores, common.merging(directives) { $1 })
        }
        network.afterStep = { [weak self] in
            self?.checkClaims()
            self?.write()
        }
        network.run(atMost: 1000) { network.indices.allSatisfy { machine($0)?.hasStarted == true } }
        for index in 0..<3 {
            network.ask(
                index, "CLUSTER", "ADDSLOTSRANGE", "\(index * 16384 / 3)", "\((index + 1) * 16384 / 3 - 1)")
        }
        for index in network.indices.dropFirst() {
            network.ask(index, "CLUSTER", "MEET", SimulatedNetwork.host(0), "6379")
        }
        try settle()
        let primary = try #require(machine(0)).id
        for index in group.dropFirst() {
            try #require(network.ask(index, "CLUSTER", "REPLICATE", "\(primary)") == "+OK\r\n")
        }
        try settle()
    }

    func machine(_ index: Int) -> ClusterMachine? {
        guard let node = network[index] else { return nil }
        return node.cores[0].state.cluster.bus?.machine
    }

    /// The members of the group that take themselves for its primary.
    var primaries: [Int] { group.filter { machine($0)?.myself.isVoter == true } }

    /// Waits until all nodes are up, agree, and have their replication links.
    func settle() throws {
        let isSettled = network.run(atMost: 60_000) { self.isSettled }
        try #require(
            isSettled, "\(network.indices.map { machine($0)?.fileText ?? "down" }.joined(separator: "\n"))")
    }

    private var isSettled: Bool {
        let machines = network.indices.compactMap(machine)
        let epochs = machines.filter { $0.myself.isPrimary }.map { $0.myself.configEpoch }
        return machines.count == network.indices.count && Set(epochs).count == epochs.count
            && machines.allSatisfy { $0.isUp && $0.manualFailover == nil && $0.handover == nil }
            && machines.allSatisfy { $0.myself.isPrimary || $0.hasCopy && $0.replication.isLinkUp }
            && machines.allSatisfy { one in machines.allSatisfy { $0 === one || knows(one, $0.myself) } }
    }

    private func knows(_ machine: ClusterMachine, _ actual: Member) -> Bool {
        guard let seen = machine.byID[actual.id] else { return false }
        return seen.isConnected && !seen.flags.isUnreachable && seen.primaryID == actual.primaryID
            && seen.slots.count == actual.slots.count
            && (actual.isReplica || seen.configEpoch == actual.configEpoch)
    }

    private func checkClaims() {
        for index in network.indices {
            let version = machine(index)?.fileVersion
            defer { checkedVersions[index] = version }
            guard version != checkedVersions[index], let own = machine(index)?.myself, own.isVoter else {
                continue
            }
            for (other, slots) in claims[own.configEpoch] ?? [:] where other != index {
                let shared = slots.intersection(own.slots).ranges
                #expect(
                    shared.isEmpty,
                    "nodes \(other) and \(index) were both primary in epoch \(own.configEpoch)")
            }
            claims[own.configEpoch, default: [:]][index] = own.slots
        }
    }

    /// One writer at every node that takes itself for the primary, the outdated ones too.
    private func write() {
        for index in group {
            if let write = writes[index] {
                let replies = write.client.replies
                if replies.first == "+OK\r\n", !write.isAcknowledged {
                    writes[index]?.isAcknowledged = true
                    acknowledged.append(write.key)
                }
                let age = network.millis - write.sentAt
                guard replies.count == 2 && age >= 100 || age > 1000 else { continue }
                if replies == ["+OK\r\n", ":\(group.count - 1)\r\n"] { confirmed.append(write.key) }
                write.client.peer.reset()
                writes[index] = nil
            }
            guard isWriting, machine(index)?.myself.isVoter == true, let client = network.client(of: index)
            else { continue }
            writeCount += 1
            // Slots 3300, 3168 and 3828 lie on different cores.
            let key = "\([Self.tag, "{f}", "{s}"][writeCount % 3])\(writeCount)"
            client.send(["SET", key, key])
            client.send(["WAIT", "\(group.count - 1)", "300"])
            writes[index] = (client, key, network.millis, false)
        }
    }

    /// Stops the load, and checks that the group converges to one digest and has these keys.
    func verify(keys: (SimulatedCluster) -> [String]) throws {
        isWriting = false
        network.run(atMost: 2000) { writes.isEmpty }
        var digests: Set<String> = []
        for _ in 0..<20 where digests.count != 1 {
            network.run(millis: 200)
            try settle()
            digests = Set(group.map { network.ask($0, "DEBUG", "DIGEST") })
        }
        #expect(digests.count == 1 && digests.allSatisfy { $0.hasPrefix("+") }, "\(digests)")
        let keys = keys(self)
        let replies = network.ask(primaries[0], pipeline: keys.map { ["GET", $0] })
        let lost = zip(keys, replies).filter { $1 != "$\($0.utf8.count)\r\n\($0)\r\n" }
        #expect(replies.count == keys.count && lost.isEmpty, "\(lost.prefix(3))")
    }
}
