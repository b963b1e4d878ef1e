import Commands
import Reactor
import SimulatedIO
import TestSupport
import Testing

@testable import Node

/// All that a command, transaction or script does on several cores happens at one time, whatever the cores' clocks say and however
/// long one of them is held up.
///
/// Keys A and B lie on two cores and have one deadline; C lies on a third and has none. A node with one core is the model: the
/// reply and the keys must be what it gives before the deadline, or what it gives after it.
struct OneTimeTests {
    /// By the command that creates A and B.
    private static let commands: [(create: String, calls: [String])] = [
        (
            "SET KEY NAME",
            [
                "MGET A B", "EXISTS A B", "TOUCH A B", "DEL A B", "UNLINK A B C", "KEYS *", "LCS A B LEN",
                "BITOP OR C A B", "COPY A B", "RENAMENX A B", "RENAME A B", "MSET A 1 B 2", "MSETNX A 1 B 2",
                "MSETEX 2 A 1 B 2 XX", "MSETEX 2 A 1 B 2 KEEPTTL",
            ]
        ),
        ("PFADD KEY NAME", ["PFCOUNT A B", "PFMERGE C A B"]),
        (
            "RPUSH KEY NAME both",
            [
                "LMOVE A B LEFT LEFT", "RPOPLPUSH A B", "BLMOVE A B LEFT LEFT 0.001", "BRPOPLPUSH A B 0.001",
                "LMPOP 2 A B LEFT", "BLMPOP 0.001 2 A B LEFT", "BLPOP A B 0.001", "BRPOP A B 0.001",
                "SORT A ALPHA STORE B",
            ]
        ),
        (
            "SADD KEY NAME both",
            [
                "SUNION A B", "SDIFF A B", "SINTER A B", "SINTERCARD 2 A B", "SMOVE A B both",
                "SUNIONSTORE C A B",
                "SDIFFSTORE C A B", "SINTERSTORE C A B",
            ]
        ),
        (
            "ZADD KEY 1 NAME 2 both",
            [
                "ZUNION 2 A B", "ZDIFF 2 A B", "ZINTER 2 A B", "ZINTERCARD 2 A B", "ZUNIONSTORE C 2 A B",
                "ZDIFFSTORE C 2 A B", "ZINTERSTORE C 2 A B", "ZRANGESTORE B A 0 -1", "ZMPOP 2 A B MIN",
                "BZMPOP 0.001 2 A B MIN", "BZPOPMIN A B 0.001", "BZPOPMAX A B 0.001",
            ]
        ),
        (
            "GEOADD KEY 1 1 NAME",
            [
                "GEOSEARCHSTORE B A FROMLONLAT 1 1 BYRADIUS 1 km", "GEORADIUS A 1 1 1 km STORE B",
                "GEORADIUSBYMEMBER A a 1 km STORE B",
            ]
        ),
        ("XADD KEY 1-1 f NAME", ["XREAD STREAMS A B 0 0", "XREADGROUP GROUP g c STREAMS A B > >"]),
        // Their fields have the deadline.
        ("HSETEX KEY PXAT DEADLINE FIELDS 1 f NAME", ["HGET A f, HGET B f"]),
        ("SET KEY NAME", ["GET A, GET B", "APPEND A x, APPEND B x", "EXISTS A, DEL A B, EXISTS B"]),
    ]

    enum Form: CaseIterable {
        case alone
        /// Behind a write on several cores, which makes a read take locks.
        case pipelined
        case transaction
        case script
    }

    @Test func everyCommandOnSeveralKeysIsInTheTable() {
        let tested = Set(Self.commands.flatMap(\.calls).map { $0.prefix { $0 != " " }.lowercased() })
        let names = CommandID.allCases.filter { command in
            switch CommandTable.profile(of: command).route {
            case .eachKey, .multiKey: true
            default: false
            }
        }.map { CommandTable.spec(of: $0).name }
        #expect(names.filter { !tested.contains($0) } == ["sort_ro"])
    }

    /// A node, and the words of its requests.
    private struct Stage {
        let harness: NodeHarness
        let keys: [String: String]
        let other: SimulatedPeer
        let clients: [SimulatedPeer]

        init(seed: UInt64, cores: Int, keys: [String: String]? = nil) throws {
            let harness = try NodeHarness(seed: seed, cores: cores, cutsStreams: false)
            harness.enableScripts()
            self.harness = harness
            self.keys = keys ?? ["A": harness.tag(of: 0), "B": harness.tag(of: 1), "C": harness.tag(of: 2)]
            other = harness.connect(core: 0)
            clients = (0..<cores).map { harness.connect(core: $0) }
        }

        func words(_ text: some StringProtocol) -> [String] {
            text.split(separator: " ").map { keys[String($0)] ?? String($0) }
        }

        @discardableResult func ask(_ text: String) -> String { harness.ask(other, words(text)) }

        func prepare(_ create: String, deadline: Int64) {
            ask("FLUSHALL")
            for key in ["A", "B"] {
                let names = ["KEY": key, "NAME": key.lowercased(), "DEADLINE": "\(deadline)"]
                ask(
                    create.split(separator: " ").map { names[String($0)] ?? String($0) }.joined(
                        separator: " "))
                if create.hasPrefix("XADD") { ask("XGROUP CREATE \(key) g 0") }
                if !create.contains("DEADLINE") { ask("PEXPIREAT \(key) \(deadline)") }
            }
        }

        func send(_ call: String, as form: Form, from client: SimulatedPeer) {
            var requests = call.split(separator: ",").map { words($0) }
            switch form {
            case .alone: break
            case .pipelined: requests.insert(["DEL"] + keys.values.sorted().map { "\($0)other" }, at: 0)
            case .transaction: requests = [["MULTI"]] + requests + [["EXEC"]]
            case .script:
                let calls = requests.map { "redis.pcall('\($0.joined(separator: "','"))') or 0" }
                let script = "return cjson.encode({\(calls.joined(separator: ","))}):len()"
                requests = [["EVAL", script, "3"] + words("A B C")]
            }
            for request in requests + [["ECHO", "end"]] { client.send(RequestText.bytes(request)) }
        }

        /// The reply, and what the keys hold once the deadline has passed. Sets have no order.
        func outcome(of client: SimulatedPeer) -> [[Substring]] {
            var reply = ""
            _ = harness.run {
                reply += String(decoding: client.read(), as: UTF8.self)
                return reply.hasSuffix("end\r\n")
            }
            harness.world.advance(byMillis: 1000)
            let readers = [
                "string": "GET KEY", "list": "LRANGE KEY 0 -1", "set": "SMEMBERS KEY",
                "zset": "ZRANGE KEY 0 -1",
            ]
            let contents = ["A", "B", "C"].map { key in
                // A hash goes once its expired fields have been looked at.
                ask("HGET \(key) f")
                let type = String(ask("TYPE \(key)").dropFirst().dropLast())
                // The cached count of a HyperLogLog depends on the way that it took.
                let text = readers[type].map { ask($0.replacing("KEY", with: key)) } ?? type
                return text.contains("HYLL") ? ask("PFCOUNT \(key)") : text
            }
            return ([reply] + contents).map { $0.split(separator: "\r\n").sorted() }
        }
    }

    @Test(arguments: commands.indices, Form.allCases)
    func theOutcomeIsThatOfOneCoreBeforeOrAfterTheDeadline(row: Int, form: Form) throws {
        let (create, calls) = Self.commands[row]
        let node = try Stage(seed: UInt64(row + 1), cores: 3)
        let model = try Stage(seed: 1, cores: 1, keys: node.keys)
        for call in calls where !call.contains(",") || form == .transaction || form == .script {
            let allowed = [500, 0].map { (millisLeft: Int64) in
                model.prepare(create, deadline: model.harness.world.wallClockMillis + millisLeft + 1)
                model.harness.world.advance(byMillis: 2)
                model.send(call, as: form, from: model.clients[0])
                return model.outcome(of: model.clients[0])
            }
            for attempt in 0..<(TestTier.isLong ? 60 : 3) {
                let outcome = disturbed(call, as: form, create, on: node, attempt: attempt)
                #expect(
                    allowed.contains(outcome), "\(call), attempt \(attempt): \(outcome) is not in \(allowed)")
            }
        }
        #expect(node.harness.leftOvers == [])
    }

    /// The deadline passes while the call is under way: for one core whose clock jumps, or for all while one core stands still.
    private func disturbed(_ call: String, as form: Form, _ create: String, on node: Stage, attempt: Int)
        -> [[Substring]]
    {
        let (harness, world) = (node.harness, node.harness.world)
        node.prepare(create, deadline: world.wallClockMillis + 20)
        let (client, odd) = (node.clients[world.random.below(3)], world.random.below(3))
        if attempt % 3 == 0 { harness.setClock(of: odd, aheadByMillis: 30) }
        node.send(call, as: form, from: client)
        for _ in 0..<world.random.below(7) { harness.step(except: attempt % 3 == 1 ? odd : nil) }
        if attempt % 3 == 1 {
            world.advance(byMillis: 200)
            for _ in 0..<20 { harness.step(except: odd) }
        } else if attempt % 3 == 2 {
            harness.setClock(of: odd, aheadByMillis: 200)
        }
        defer { harness.setClock(of: odd, aheadByMillis: 0) }
        return node.outcome(of: client)
    }

    /// The relative TTLs and stream IDs of a step count from when it has all its keys.
    @Test(
        arguments: [
            "MSETEX 2 A 1 B 1 PX 1000", "MSETEX 3 A 1 B 1 C 1 PX 1000",
            "WATCH C, MULTI, SET A 1 PX 1000, SET B 1 PX 1000, EXEC",
            "MULTI, MSETNX A 1 B 1, PEXPIRE A 1000, PEXPIRE B 1000, EXEC",
        ], 0..<3)
    func aTTLCountsFromWhenTheCallRuns(call: String, origin: Int) throws {
        let node = try Stage(seed: 5, cores: 3)
        let (harness, stalled) = (node.harness, origin == 1 ? 0 : 1)
        node.send(call, as: .alone, from: node.clients[origin])
        for _ in 0..<50 { harness.step(except: stalled) }
        harness.world.advance(byMillis: 1500)
        harness.settle()
        #expect([node.ask("PTTL A"), node.ask("PTTL B")] == [":1000\r\n", ":1000\r\n"])
    }

    /// A transaction that neither takes a lock nor has a very short TTL is a wave, whose TTLs count from its fence. Both keys get one deadline either way.
    @Test(
        arguments: [
            ("MULTI, SET A 1 PX 2000, SET B 1 NX EX 2, EXEC", 2000),
            ("MULTI, MSET A 1 B 1, PEXPIRE A 900, PEXPIRE B 900, EXEC", 900),
            ("MULTI, SETNX A 1, EXPIRE A 60, PSETEX B 60000 1, EXEC", 60_000),
            ("MULTI, SETEX A 60 1, PSETEX B 60000 1, EXEC", 58_500),
            ("MULTI, SET A 1 NX EX 61, SET B 1 EX 61, EXEC", 59_500),
        ], 0..<3)
    func aShortTTLOfATransactionDoesNotRunWhileItWaits(sent: (call: String, left: Int), origin: Int) throws {
        let call = sent.call
        let node = try Stage(seed: 5, cores: 3)
        let (harness, stalled) = (node.harness, origin == 1 ? 0 : 1)
        node.send(call, as: .alone, from: node.clients[origin])
        for _ in 0..<50 { harness.step(except: stalled) }
        harness.world.advance(byMillis: 1500)
        harness.settle()
        #expect([node.ask("PTTL A"), node.ask("PTTL B")] == [":\(sent.left)\r\n", ":\(sent.left)\r\n"])
    }

    @Test func noTTLOfAMinuteRunsWhileItWaitsForACoreThatIsKnownToBeBusy() throws {
        let node = try Stage(seed: 5, cores: 3)
        let harness = node.harness
        harness.node.cores[1].turnBeganAt.store(
            harness.cores[0].state.base.instant.nanoseconds, ordering: .relaxed)
        harness.world.advance(byMillis: 100)
        node.send("MULTI, SETEX A 60 1, SETEX B 60 1, EXEC", as: .alone, from: node.clients[0])
        for _ in 0..<50 { harness.step(except: 1) }
        harness.world.advance(byMillis: 1500)
        harness.settle()
        #expect([node.ask("PTTL A"), node.ask("PTTL B")] == [":60000\r\n", ":60000\r\n"])
    }

    @Test func streamIDsOfOneTransactionHaveOneTime() throws {
        let node = try Stage(seed: 6, cores: 3)
        node.harness.setClock(of: 1, aheadByMillis: 7)
        let id = "\(node.harness.world.wallClockMillis + 7)-0"
        node.send("MULTI, XADD A * f v, XADD B * f v, EXEC", as: .alone, from: node.clients[2])
        #expect(node.outcome(of: node.clients[2])[0].count { $0 == id } == 2)
    }
}
