import Reactor
import Testing
import Wire

@testable import ClusterAdmin

/// A line of CLUSTER NODES for node `n<number>` at `10.0.0.<number>:6379`.
private func line(_ number: Int, _ flags: String = "master", of primary: String = "-", slots: String = "")
    -> String
{
    "n\(number) 10.0.0.\(number):6379@16379 \(flags) \(primary) 0 0 \(number) connected \(slots)\n"
}

private func failure(_ body: () throws -> Void) -> String {
    do { try body() } catch { return "\(error)" }
    return "no error"
}

@Suite struct AdminParsingTests {
    @Test func addresses() throws {
        #expect(try NodeAddress(parsing: "[::1]:7000") == NodeAddress(host: "::1", port: 7000))
        #expect(try NodeAddress(parsing: "::1:7000").description == "[::1]:7000")
        for text in ["", "host", "host:", ":1", "host:0", "host:65536", "[]:1"] {
            #expect(throws: AdminError.self) { try NodeAddress(parsing: text) }
        }
    }

    @Test func clusterNodes() throws {
        let own = "a :7000@17001,name,shard-id=x myself,master - 0 0 5 connected 0-9 12 [12->-b]\n"
        let view = try ClusterView(
            parsing: own + line(2, "handshake") + "b :0@0 slave,noaddr a 0 0 5 disconnected\n")
        #expect(view.members.map(\.id) == ["a", "b"])
        #expect(view.myself.slots == [0...9, 12...12])
        #expect(view.myself.busPort == 17001)
        #expect(view.myself.openSlotCount == 1)
        #expect(view["b"]?.primaryID == "a")
    }

    @Test func malformedClusterNodes() {
        let badSlots = ["9-1", "16384", "-1", "1--2", "1-2-3", "x"].map { line(1, "myself", slots: $0) }
        for text in ["", "a b c", line(1)] + badSlots {
            #expect(throws: ClusterView.Failure.self) { try ClusterView(parsing: text) }
        }
    }
}

@Suite struct CreationPlanTests {
    private func node(
        _ number: Int, view: String? = nil, info: [String: String] = [:], settings: [String: String] = [:]
    ) throws -> Candidate {
        let state = NodeState(
            view: try ClusterView(parsing: view ?? line(number, "myself")), info: info, settings: settings)
        let address = state.view.myself.address
        return try Candidate(address: address, ip: address.host, state: state)
    }

    @Test func unfitNodesAreRefused() throws {
        let cases: [(Candidate, String)] = try [
            (node(2, info: ["db0": "keys=3,expires=0"]), "holds 3 keys"),
            (node(2, view: line(2, "myself") + line(9)), "already in a cluster with 10.0.0.9:6379"),
            (node(2, view: line(2, "myself", slots: "5")), "already owns 1 slot"),
            (node(2, view: line(2, "myself", of: "n1") + line(1)), "already a replica"),
            (node(2, settings: ["cluster-announce-ip": "127.0.0.1"]), "loopback"),
            (node(1), "the same node"),
        ]
        for (other, message) in cases {
            let text = failure { _ = try CreationPlan([node(1), other], replicas: 0) }
            #expect(text.contains(message))
        }
        #expect(throws: AdminError.self) { try node(1, info: ["cores": "0"]) }
    }

    @Test(arguments: [16, 8]) func stripesTooWideForTheCoresAreAWarning(width: Int) throws {
        let nodes = try (1...4).map {
            try node($0, info: ["cores": "128"], settings: ["cluster-stripe-width": "\(width)"])
        }
        let warnings = try CreationPlan(nodes, replicas: 0).warnings
        #expect(
            warnings.contains { $0.hasPrefix("4 primaries would own fewer than 4 stripes") } == (width == 16))
    }

    @Test func warningsNameWhatTheClusterWouldNotSurvive() throws {
        func warnings(zones: String) throws -> [String] {
            let nodes = try zones.enumerated().map {
                try node($0, settings: ["availability-zone": String($1)])
            }
            return try CreationPlan(nodes, replicas: 1).warnings
        }
        #expect(try warnings(zones: "aabbcc").isEmpty)
        #expect(try warnings(zones: "aaaabc") == ["10.0.0.0:6379 has no replica outside zone a"])
        #expect(
            try warnings(zones: "aaabbb") == [
                "zone a has 2 of 3 primaries; without it the rest cannot fail over"
            ])
        #expect(try warnings(zones: "ab") == ["automatic failover needs at least 3 primaries"])
    }
}

@Suite struct ClusterStatusTests {
    private func status(link: String = "up", primaryAnswers: Bool = true) throws -> ClusterStatus {
        let primary = NodeState(
            view: try ClusterView(parsing: line(2, "myself", slots: "0-16383") + line(1, "slave", of: "n2")),
            info: [
                "cluster_state": "ok", "db0": "keys=7", "used_memory": "1572864", "maxmemory": "1073741824",
                "master_repl_offset": "3048",
                "slave0": "ip=10.0.0.1,port=6379,state=online,offset=1000,lag_ms=4",
            ], settings: ["availability-zone": "a"])
        let replica = NodeState(
            view: try ClusterView(parsing: line(1, "myself", of: "n2") + line(2, slots: "0-16383")),
            info: ["cluster_state": "ok", "db0": "keys=6", "master_link_status": link])
        return ClusterStatus(view: replica.view, host: "10.0.0.1") { member in
            if member.id == "n1" { return replica }
            guard primaryAnswers else { throw AdminError("silent") }
            return primary
        }
    }

    @Test func aHealthyCluster() throws {
        let expected = """
            NODE             ID  ROLE     STATE  ZONE  SLOTS  KEYS  MEMORY     LAG
            10.0.0.2:6379    n2  primary  ok     a     16384  7     1.5MB/1GB  -
              10.0.0.1:6379  n1  replica  ok     -     -      6     -          2KB/4ms

            Cluster ok: 1 primary, 1 replica, 16384 of 16384 slots served, 7 keys.
            """
        #expect(try status().lines.joined(separator: "\n") == expected)
    }

    @Test func aBrokenLinkDegradesAndASilentPrimaryServesNothing() throws {
        #expect(try status(link: "down").problems == ["10.0.0.1:6379 is not in sync with its primary"])
        #expect(try status(link: "down").servesAllSlots)
        #expect(try status(primaryAnswers: false).servedSlotCount == 0)
    }

    @Test(arguments: [("fail?", true), ("fail", true), ("master", false)])
    func onlyAPrimaryThatTheClusterMissesIsAnOutage(flags: String, isOutage: Bool) throws {
        let view = try ClusterView(parsing: line(1, "myself", of: "n2") + line(2, flags, slots: "0-16383"))
        let status = ClusterStatus(view: view, host: "10.0.0.1") { member in
            guard member.id == "n1" else { throw AdminError("silent") }
            return NodeState(view: view, info: ["cluster_state": "fail", "db0": "keys=6"])
        }
        // Without a majority, FORCE would not work.
        let advice =
            "TAKEOVER to one: the shard then keeps only what that replica has (replica 10.0.0.1:6379 has 6 keys)"
        #expect(status.problems.first?.hasSuffix(advice) == isOutage)
    }
}

@Suite struct LocalClusterTests {
    @Test func layoutsOutOfRangeAreRefused() throws {
        let cases: [(Int, Int, Int)] = [
            (0, 1, 7000), (3, -1, 7000), (.max, .max, 7000), (51, 1, 7000), (3, 1, 0), (3, 1, 55531),
        ]
        var options = LocalOptions()
        for (primaries, replicas, port) in cases {
            (options.primaries, options.replicas, options.port) = (primaries, replicas, port)
            #expect(throws: AdminError.self) { try LocalLayout(options, stored: nil) }
        }
        options.port = 55530
        let layout = try LocalLayout(options, stored: nil)
        #expect(layout.nodes.last?.port == 55535)
        #expect(try LocalLayout(LocalOptions(), stored: LocalLayout(parsing: layout.text)) == layout)
    }

    @Test func cpusAndCorePortsAreSharedOut() throws {
        func values(_ name: String, cpus: [Int]) throws -> [String] {
            try LocalOptions().directives(for: LocalLayout(), cpus: cpus).joined().filter { $0[0] == name }
                .map { $0[1] }
        }
        #expect(try values("cpus", cpus: [4, 6]) == ["4", "6", "4", "6", "4", "6"])
        #expect(try values("cpus", cpus: Array(0..<16)) == ["0-1", "2-3", "4-5", "6-7", "8-9", "10-11"])
        #expect(
            try values("core-port-base", cpus: Array(0..<16)) == [
                "7006", "7008", "7010", "7012", "7014", "7016",
            ])
    }

    @Test func aWatchReportsWhatBecameOfTheSlots() throws {
        let others = line(2, "myself", slots: "10") + line(3, slots: "11")
        let alone = try ClusterView(parsing: others + line(1, slots: "0-9"))
        let waiting = try ClusterView(parsing: others + line(1, slots: "0-9") + line(4, "slave", of: "n1"))
        let replaced = try ClusterView(parsing: others + line(1, "fail") + line(4, slots: "0-9"))
        var watch = FailoverWatch(node: NodeAddress(host: "10.0.0.1", port: 6379), since: .past)
        func outcome(_ view: ClusterView?, millis: UInt64) -> String? {
            watch.outcome(in: view, now: Instant.past.advanced(byMillis: millis))
        }
        #expect(outcome(waiting, millis: 100) == nil)
        #expect(outcome(replaced, millis: 2500) == "10.0.0.4:6379 took over from 10.0.0.1:6379 after 2.5 s.")
        #expect(outcome(alone, millis: 100) == "10.0.0.1:6379 has no replica to take over its slots.")
        #expect(outcome(nil, millis: 60000) == "No replica took over from 10.0.0.1:6379 within 60 s.")
    }
}
