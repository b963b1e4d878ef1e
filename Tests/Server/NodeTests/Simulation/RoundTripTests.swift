import Reactor
import TestSupport
import Testing

@testable import Node

/// Under no ordinary setting, and no pair of them, do the round trips between cores grow with the depth of a pipeline.
@Suite struct RoundTripTests {
    enum Setting: String, CaseIterable {
        case plain, aof, replica, unheardEvents, heardEvents, tracking, monitor, fullCache, syncReplicas,
            restrictedUser, cluster
        /// The counts are those of a replica that applies the pipeline, and has the other setting.
        case applying

        var directives: [String: String] {
            switch self {
            case .aof: ["appendonly": "yes", "appendfsync": "no"]
            case .unheardEvents: ["notify-keyspace-events": "Egx"]
            case .heardEvents: ["notify-keyspace-events": "KEA"]
            case .fullCache: ["maxmemory": "16mb", "maxmemory-policy": "allkeys-lru"]
            case .syncReplicas: ["sync-replicas": "1"]
            case .cluster: ["cluster-enabled": "yes"]
            default: [:]
            }
        }

        /// What another connection sends, before it only listens.
        var listening: [[String]] {
            switch self {
            case .unheardEvents: [["SUBSCRIBE", "__keyevent@0__:expired", "__sentinel__:hello"]]
            case .heardEvents: [["PSUBSCRIBE", "__keyevent@0__:*"]]
            case .tracking: [["HELLO", "3"], ["CLIENT", "TRACKING", "ON", "BCAST"]]
            case .monitor: [["MONITOR"]]
            default: []
            }
        }

        var needsReplica: Bool { self == .replica || self == .syncReplicas || self == .applying }
    }

    enum Form: CaseIterable { case commands, transactions, scripts }

    /// Single letters stand for keys, and `n` for a number.
    static let families = [
        "strings": "SET a n EX 900; GET b", "hashes": "HSET h field n; EXPIRE h 900",
        "keys": "SET a n; RENAME a b; COPY b c",
        "many keys": "MSET a n b n; MGET a b; DEL a b", "conditions": "MSETNX d n e n; UNLINK d e",
        "lists": "RPUSH l n; LMOVE l m LEFT RIGHT", "blocking": "LPUSH l n; BRPOP m l 1",
        "sets": "SADD s n; SINTER s t; SUNIONSTORE t s", "sorted sets": "ZADD z 1 n; ZRANGESTORE y z 0 1",
        "streams": "XADD x * field n; XREAD COUNT 1 STREAMS x w 0 0", "sketches": "PFADD p n; PFCOUNT p q",
        "bitmaps": "SETBIT i 1 1; BITOP OR j i",
        "places": "GEOADD g 1 1 n; GEOSEARCHSTORE o g FROMLONLAT 1 1 BYRADIUS 1 km",
        "messages": "SET a n; PUBLISH news n", "all keys": "SET a n; DBSIZE; SCAN 0 MATCH none",
    ]

    /// A feature that can hold up a pipeline needs a setting here.
    @Test(arguments: Feature.allCases) func everyFeatureIsConsidered(feature: Feature) {
        let rows: [Setting] =
            switch feature {
            case .keyGroups, .memory, .compression: [.fullCache]
            case .aof, .diskWaits: [.aof]
            case .cluster, .migration: [.cluster]
            case .replication: [.replica, .syncReplicas, .applying]
            case .caching: [.tracking]
            case .snapshots, .pause, .blocking: [.plain]
            // Only its owner can stamp a write, so a region lends no shard.
            case .regions: []
            }
        #expect(rows.allSatisfy { row in Self.cells.contains { $0.contains(row) } })
    }

    /// Every setting alone, and every pair that can be on together.
    static let cells: [[Setting]] = Setting.allCases.enumerated().flatMap { index, first in
        [[first]]
            + Setting.allCases[(index + 1)...].map { [first, $0] }.filter { pair in
                first != .plain && pair != [.unheardEvents, .heardEvents] && !pair.allSatisfy(\.needsReplica)
                    && pair != [.restrictedUser, .applying]
            }
    }

    @Test(arguments: cells, [2, 8])
    func theyDoNotGrow(settings: [Setting], cores: Int) throws {
        let rig = try Rig(settings, cores: cores)
        let offset = 4 * (Self.cells.firstIndex(of: settings) ?? 0) + cores
        for (number, (name, family)) in Self.families.sorted(by: { $0.key < $1.key }).enumerated() {
            for (place, form) in Form.allCases.enumerated() {
                // Otherwise a pair takes every ninth case, each pair beginning with another.
                if !TestTier.isLong, settings.count > 1, (3 * number + place + offset) % 9 != 0 { continue }
                // A blocking command is not held back with the writes before it, since it may wait for long.
                if name == "blocking", form == .commands, settings.contains(.syncReplicas) { continue }
                let short = rig.cost(of: family, form, count: 4 * cores)
                var long = rig.cost(of: family, form, count: 4 * cores + Self.moreUnits)
                let allowance = UInt64(Self.moreUnits + 8 * cores)
                // Now and then a pipeline of any depth takes twice the usual turns. Growth shows every time.
                if long.turns >= short.turns + allowance || long.messages >= short.messages + allowance {
                    long = rig.cost(of: family, form, count: 4 * cores + Self.moreUnits)
                }
                #expect(long.turns < short.turns + allowance, "\(name) as \(form)")
                #expect(long.messages < short.messages + allowance, "\(name) as \(form)")
            }
        }
    }

    /// A round trip for each of these would take two turns and two messages at least.
    private static let moreUnits = 48

    /// A node with some settings, its replica if they need one, and a client.
    private final class Rig {
        private let network = SimulatedNetwork(seed: 1)
        private let settings: [Setting]
        private let client: SimulatedClient
        private var listeners: [SimulatedClient] = []
        /// The node that is measured.
        private let node: NodeHarness
        private var serial = 0

        init(_ settings: [Setting], cores: Int) throws {
            self.settings = settings
            network.receivesWhole = true
            let (isApplying, isCluster) = (settings.contains(.applying), settings.contains(.cluster))
            let directives = settings.reduce(into: ["repl-diskless-sync-delay": "0"]) {
                $0.merge($1.directives) { $1 }
            }
            let common = directives.filter {
                ["cluster-enabled", "repl-diskless-sync-delay"].contains($0.key)
            }
            // Like Redis, a primary of one core sends the commands as they came.
            try network.add(cores: isApplying ? 1 : cores, isApplying ? common : directives)
            if settings.contains(where: \.needsReplica) {
                try network.add(cores: isApplying ? cores : 1, isApplying ? directives : common)
            }
            let primary = try #require(network[0])
            primary.enableScripts()
            node = try #require(network[isApplying ? 1 : 0])
            client = SimulatedClient(primary.connect(core: 0))
            if isCluster { try wait(for: 0, ["CLUSTER", "ADDSLOTSRANGE", "0", "16383"], toSay: "+OK") }
            if network.indices.count > 1 { try attachReplica(isCluster: isCluster) }
            try wait(for: 0, ["SET", "ready", "1"], toSay: "+OK")
            if settings.contains(.fullCache) { try fill() }
            for requests in settings.map(\.listening) + [[["SUBSCRIBE", "news"]]] where !requests.isEmpty {
                listeners.append(SimulatedClient(node.connect(core: 1)))
                requests.forEach(listeners[listeners.count - 1].send)
            }
            if settings.contains(.restrictedUser) {
                send([
                    ["ACL", "SETUSER", "app", "on", ">secret", "~{*", "&news", "+@all", "-@admin"],
                    ["AUTH", "app", "secret"],
                ])
            }
            // The window of replies opens.
            for _ in 0..<8 { send([["GET", primary.tag(of: primary.cores.count - 1)]]) }
        }

        private func wait(for index: Int, _ request: [String], toSay text: String) throws {
            for _ in 0..<300 {
                if network.ask(index, pipeline: [request]).joined().contains(text) { return }
                network.run(millis: 100)
            }
            try #require(Bool(false), "\(request) never says \(text)")
        }

        private func attachReplica(isCluster: Bool) throws {
            if isCluster {
                network.ask(1, "CLUSTER", "MEET", SimulatedNetwork.host(0), "6379")
                let id = String(network.ask(0, "CLUSTER", "MYID").split(separator: "\r\n")[1])
                try wait(for: 1, ["CLUSTER", "REPLICATE", id], toSay: "+OK")
            } else {
                try wait(for: 1, ["REPLICAOF", SimulatedNetwork.host(0), "6379"], toSay: "+OK")
            }
            try wait(for: 1, ["ROLE"], toSay: "\r\nconnected\r\n")
        }

        private func fill() throws {
            for number in 0..<40 {
                network.ask(0, pipeline: (0..<20).map { ["SETRANGE", "{f\(number)}\($0)", "30000", "x"] })
            }
            if !settings.contains(.applying) {
                try #require(!network.ask(0, "INFO", "stats").contains("evicted_keys:0\r"))
            }
        }

        private func send(_ requests: [[String]]) {
            client.peer.send(requests.flatMap(RequestText.bytes))
            let end = client.replies.count + requests.count
            #expect(network.run(atMost: 20_000) { client.replies.count == end })
            #expect(
                client.replies.suffix(requests.count).first { $0.hasPrefix("-") || $0.contains("\n-") } == nil
            )
        }

        /// A unit's keys lie on different cores; in a cluster, in one slot.
        private func unit(_ family: String, _ form: Form) -> [[String]] {
            serial += 1
            var keys: [String] = []
            let commands = RequestKinds.requests(family, number: serial) { letter in
                if let known = keys.first(where: { $0.hasSuffix("}\(letter)\(serial)") }) { return known }
                let core = (serial + (settings.contains(.cluster) ? 0 : keys.count)) % node.cores.count
                keys.append(node.tag(of: core) + "\(letter)\(serial)")
                return keys[keys.count - 1]
            }
            switch form {
            case .commands: return commands
            case .transactions: return [["MULTI"]] + commands + [["EXEC"]]
            case .scripts:
                let calls = commands.map { words in
                    let arguments = words.map { word in
                        keys.firstIndex(of: word).map { "KEYS[\($0 + 1)]" }
                            ?? (word == "\(serial)" ? "ARGV[1]" : "'\(word)'")
                    }
                    return "redis.call(\(arguments.joined(separator: ",")))"
                }
                return [["EVAL", calls.joined(separator: " "), "\(keys.count)"] + keys + ["\(serial)"]]
            }
        }

        func cost(of family: String, _ form: Form, count: Int) -> (turns: UInt64, messages: UInt64) {
            func counts() -> (turns: UInt64, messages: UInt64) {
                (
                    node.sum { $0.base.statistics.counters.turns },
                    node.sum { $0.base.statistics.counters.messagesSent }
                )
            }
            // The connection forgets what its earlier pipelines have needed.
            for _ in 0..<3 { send([["PING"]]) }
            let (isApplying, before) = (settings.contains(.applying), counts())
            if isApplying { network.setFrozen(1, true) }
            send((0..<count).flatMap { _ in unit(family, form) })
            if isApplying {
                network.setFrozen(1, false)
                send([["WAIT", "1", "0"]])
            }
            for listener in listeners { _ = listener.peer.read() }
            let after = counts()
            return (after.turns - before.turns, after.messages - before.messages)
        }
    }
}
