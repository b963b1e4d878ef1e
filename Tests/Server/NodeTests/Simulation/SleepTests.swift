import Commands
import Hooks
import Reactor
import TestSupport
import Testing

@testable import Node

extension CoreState {
    /// What a core that is about to sleep has left undone, in sentences. `NodeHarness` fails the test for any of it.
    var workLeftUndone: [String] {
        var sentences: [String] = []
        if scripting.suspended != nil, clients.connections[scriptClient].order.isEmpty, !lending.isAsking {
            sentences.append("a script can go on")
        }
        if exclusive.isLocked, !exclusive.isKept, !isStepInUse { sentences.append("all shards are locked") }
        if lending.borrower == .holding, !exclusive.isKept || own.locks.hasWaitingAtGate {
            sentences.append("it has the shards of others")
        }
        if !base.outbox.isEmpty { sentences.append("mail is not posted") }
        if own.effects.isOn, own.effects.count > 0 { sentences.append("writes are not in the journal") }
        if !clients.closeList.isEmpty || !links.queued.isEmpty {
            sentences.append("the ring has not been told")
        }
        for socket in clients.resumeWhenAnswered
        where clients.isCurrent(socket) && clients.connections[socket.index].order.isEmpty {
            sentences.append("connection \(socket.slot) has its answers")
        }
        for index in clients.connections.indices where clients.connections[index].flags.contains(.open) {
            let flags = clients.connections[index].flags
            if flags.contains(.resuming), !clients.postponed.contains(clients.connections[index].socket) {
                sentences.append("connection \(index) can go on")
            }
            if flags.contains(.blocked) != (clients.connections[index].wait != nil) {
                sentences.append("connection \(index) is blocked without a reason, or has one and is not")
            }
            let waits: Connection.Flags = [
                .sending, .closing, .held, .replicationLink, .awaitsReplicas, .executing,
            ]
            // Its replies leave with that of an EXEC that waits for an exclusive step.
            if clients.connections[index].awaitsExec, exclusive.hasWaiting { continue }
            if flags.isDisjoint(with: waits), clients.connections[index].order.isEmpty,
                !clients.connections[index].reply.buffer.isEmpty,
                clients.heldReplies.health != .gaveUp
            {
                sentences.append("connection \(index) has replies to send")
            }
        }
        return sentences
    }
}

/// `settle` does not move the clock, so a command that needs a timer to end gets no reply here.
@Suite struct SleepTests {
    private static let script = "return redis.pcall(unpack(ARGV))"

    /// A call of every command with "1" for all but its keys, and some that must get past their options.
    private static func calls(keys: [String]) -> [[String]] {
        let specs = CommandTable.specs.filter { $0.subcommands.isEmpty } + CommandTable.subcommandSpecs
        let made = specs.map { spec in
            var words = spec.name.split(separator: "|").map(String.init)
            let count = max(abs(spec.arity), words.count)
            let places = CommandTable.profile(of: spec.id).keyIndices(argumentCount: count)
            while words.count < count {
                words.append(places.contains(words.count) ? keys[words.count % 2] : "1")
            }
            return words
        }
        let (a, b) = (keys[0], keys[1])
        return made + [
            ["SCAN", "0"], ["SCAN", "0", "COUNT", "1000"], ["KEYS", "*"], ["MSET", a, "1", b, "2"],
            ["MGET", a, b], ["DEL", a, b],
            ["RPUSH", a, "1"], ["SORT", a, "BY", "w*", "STORE", b], ["LMPOP", "2", a, b, "LEFT"],
            ["BLPOP", a, b, "0"],
            ["BLMOVE", a, b, "LEFT", "LEFT", "0"], ["ZUNIONSTORE", a, "2", a, b],
            ["XREAD", "BLOCK", "0", "STREAMS", a, b, "0", "0"],
            ["MEMORY", "USAGE", b], ["INFO"], ["EVAL", script, "0", "RANDOMKEY"],
            ["EVAL", script, "0", "SCAN", "0"],
        ]
    }

    /// These end or silence the connection, end the transaction, or change the node's role.
    private static let notInTransactions: Set<String> = [
        "quit", "reset", "exec", "discard", "replicaof", "slaveof", "failover", "client pause",
    ]

    @Test(arguments: [(1, 0, 0), (2, 0, 0), (2, 1, 1), (3, 1, 2)], ["script", "transaction"])
    func everyCommandEndsWithoutATimer(cores: (count: Int, ofFirstKey: Int, ofSecondKey: Int), within: String)
        throws
    {
        let harness = try NodeHarness(
            seed: UInt64(cores.count + cores.ofFirstKey), cores: cores.count, cutsStreams: false)
        harness.enableScripts()
        let keys = [harness.tag(of: cores.ofFirstKey) + "a", harness.tag(of: cores.ofSecondKey) + "b"]
        let peer = harness.connect(core: 0)
        for call in Self.calls(keys: keys) {
            let names = [call[0], call.prefix(2).joined(separator: " ")]
            guard within == "script" || Self.notInTransactions.isDisjoint(with: names) else { continue }
            let reply =
                within == "script"
                ? harness.ask(peer, ["EVAL", Self.script, "0"] + call, ["ECHO", "done"])
                : harness.ask(peer, ["MULTI"], call, ["EXEC"], ["RESET"], ["ECHO", "done"])
            try #require(reply.hasSuffix("$4\r\ndone\r\n"), "\(call) got \(reply)")
        }
        #expect(harness.leftOvers == [])
    }
}
