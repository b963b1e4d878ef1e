import Configuration
import Hooks
import Journal
import TestSupport
import Testing

@testable import Node

/// Each place where a node waits for a disk or a peer is held for minutes, and in the long tier for an hour.
/// Node 0 is a primary, and node 1 becomes its replica.
struct HeldPointTests {
    struct Row: CustomTestStringConvertible {
        let point: String
        var node = 0
        /// What gets a job to the point, sent to the node that holds it. Without it, the replica's sync does.
        var job: [String] = []
        var writesWait = false
        /// The node and the condition of `INFO health` that name the cause.
        var health: (node: Int, text: String)?
        var directives: [String: String] = [:]

        var testDescription: String { point }
    }

    private static func stall(_ task: String, level: Int = 1) -> (Int, String) {
        (0, "condition_disk_stalled:level=\(level),message=it has waited .* s for its disk to \(task)")
    }

    static let rows = [
        Row(point: "snapshot-slice", job: ["BGSAVE"]),
        Row(point: "snapshot-write", job: ["BGSAVE"], health: stall("write a snapshot")),
        Row(point: "snapshot-sync", job: ["BGSAVE"], health: stall("sync a snapshot")),
        Row(point: "snapshot-rename", job: ["BGREWRITEAOF"], health: stall("rename")),
        Row(point: "aof-manifest", job: ["BGREWRITEAOF"], health: stall("replace the AOF")),
        Row(
            point: "aof-write", job: ["SET", "a", "1"], writesWait: true,
            health: stall("write the AOF", level: 2)),
        Row(
            point: "aof-sync", job: ["SET", "a", "1"], writesWait: true,
            health: stall("sync the AOF", level: 2)),
        Row(
            point: "aof-sync", job: ["WAITAOF", "1", "0", "0"], health: stall("sync the AOF"),
            directives: ["appendfsync": "no"]),
        Row(point: "full-sync", health: (1, "condition_primary_link_down")),
        Row(point: "load", node: 1, health: (1, "condition_data_not_loaded")),
        Row(point: "replica-apply", node: 1, health: (0, "condition_replica_lagging")),
    ]

    @Test(arguments: rows)
    func aLongWaitAtAPointCostsNothingElse(row: Row) throws {
        let minutes = TestTier.isLong ? 60 : 4
        let count = "$\(String(minutes).count)\r\n\(minutes)\r\n"
        let network = SimulatedNetwork(seed: 1)
        // The harness replays records only.
        let common = ["enable-debug-command": "yes", "appendonly": "yes", "aof-use-rdb-preamble": "no"]
            .merging(row.directives) { $1 }
        for _ in 0..<2 { try network.add(cores: 2, common) }
        try network[0]?.node.disk.makeFolder(workingFolder())
        network.run(millis: 100)
        let follow = { #expect(network.ask(1, "REPLICAOF", SimulatedNetwork.host(0), "6379") == "+OK\r\n") }
        let isInSync = { network.ask(1, "INFO", "replication").contains("master_link_status:up") }
        if !row.job.isEmpty {
            follow()
            try #require(network.run(atMost: 5000, until: isInSync))
        }
        #expect(network.ask(0, "SET", "before", "1") == "+OK\r\n")
        #expect(network.ask(row.node, "DEBUG", "POINT", "HOLD", row.point) == "+OK\r\n")
        let (operatorClient, writer) = (
            try #require(network.client(of: row.node)), try #require(network.client(of: 0))
        )
        if row.job.isEmpty { follow() } else { operatorClient.send(row.job) }
        try #require(
            network.run(atMost: 5000) {
                network.ask(row.node, "DEBUG", "POINT", "REACHED", row.point) == ":1\r\n"
            })

        network.stepMillis = 1000
        let primary = try #require(network[0])
        var turnsByMinute: [UInt64] = []
        for _ in 0..<minutes {
            let before = primary.sum { $0.base.statistics.counters.turns }
            writer.send(["INCR", "minutes"])
            network.run(millis: 59_000)
            #expect(network.ask(0, "GET", "before") == "$1\r\n1\r\n")
            turnsByMinute.append(primary.sum { $0.base.statistics.counters.turns } - before)
        }
        network.stepMillis = 5
        // A core that spins takes 500 turns in each step.
        #expect(turnsByMinute.allSatisfy { $0 < 60 * 40 }, "\(turnsByMinute)")
        #expect(primary.node.journal.memoryBytes < 4 << 20)
        #expect(row.writesWait ? writer.replies.count <= 1 : writer.replies.count == minutes)
        if let (node, text) = row.health {
            let (health, pattern) = (network.ask(node, "INFO", "health"), try Regex(text))
            #expect(health.contains(pattern), "\(health)")
        }

        #expect(network.ask(row.node, "DEBUG", "POINT", "RELEASE") == "+OK\r\n")
        try #require(network.run(atMost: 60_000) { writer.replies.count == minutes && isInSync() })
        network.run(millis: 3000)
        #expect(operatorClient.replies.count == (row.job.isEmpty ? 0 : 1))
        for node in 0..<2 {
            #expect(network.ask(node, "GET", "minutes") == count)
            let state = network.ask(node, "INFO", "persistence", "health")
            for field in ["rdb_bgsave_in_progress:0", "aof_rewrite_in_progress:0", "health_level:0"] {
                #expect(state.contains(field), "\(state)")
            }
            #expect(network[node]?.node.holdPoints.allSatisfy { $0.stalledSeconds == nil } == true)
        }
        #expect(network.ask(0, "WAITAOF", "1", "0", "0").hasPrefix("*2\r\n:1"))
        network.crash(0, losesPower: true)
        try network.restart(0)
        network.run(atMost: 5000) { !network.ask(0, "GET", "before").hasPrefix("-LOADING") }
        #expect(network.ask(0, "MGET", "before", "minutes") == "*2\r\n$1\r\n1\r\n" + count)
    }

    /// A result that is long in coming must not make the turns before it, or the one that takes it, any deeper or dearer.
    @Test func aThreadThatStallsForManyTurnsIsLookedAtCheaply() throws {
        let network = SimulatedNetwork(seed: 1)
        let directives = ["enable-debug-command": "yes", "cluster-enabled": "yes"]
        try network.add(cores: 1, directives)
        network.run(millis: 500)
        #expect(network.ask(0, "DEBUG", "POINT", "HOLD", "nodes-file") == "+OK\r\n")
        let (client, node) = (try #require(network.client(of: 0)), try #require(network[0]))
        client.send(["CLUSTER", "ADDSLOTS", "1"])
        network.run(millis: 100)
        for _ in 0..<36_000 {
            node.world.advance(byMillis: 100)
            node.turn(core: 0)
        }
        #expect(client.replies.isEmpty && network.ask(0, "INFO", "health").contains("save nodes.conf"))
        #expect(network.ask(0, "DEBUG", "POINT", "RELEASE") == "+OK\r\n")
        #expect(network.run(atMost: 1000) { client.replies == ["+OK\r\n"] })
    }
}
