import Keyspace
import Reactor
import Testing
import Wire

@testable import MemoryBudget
@testable import Node

/// Each rule of the judge finds a fault that is planted in the record of a good run.
@Suite struct JudgeTests {
    private static func scenario(for rule: Finding.Rule) -> Scenario {
        let switches: Set<Switch> =
            switch rule {
            case .limit, .excess, .refusal, .victim: [.memoryLimit]
            case .needlessEviction: [.largeReads]
            case .token: [.tokens]
            default: []
            }
        return Scenario(seed: 1, cores: 2, clients: 2, requests: rule == .token ? 200 : 8, switches: switches)
    }

    @Test(arguments: Finding.Rule.allCases) func aDoctoredRecordBreaks(rule: Finding.Rule) {
        let scenario = Self.scenario(for: rule)
        #expect(Simulation.run(scenario).isEmpty)
        let findings = Simulation.outcome(of: scenario) { try $0.plantFault(against: rule) }.findings
        #expect(findings.contains { $0.rule == rule }, "\(findings)")
    }
}

extension Simulation {
    fileprivate func plantFault(against rule: Finding.Rule) throws {
        let key = generator.hotKeys[0]
        let (name, owner) = (history.space.keys[key].name, primary.cpus[history.space.keys[key].core])
        let (first, last) = (try write(key), try write(key))
        switch rule {
        // A client has had the reply to the later write before the earlier one was sent.
        case .order: last.answeredAt = first.sentAt - 1
        case .reply: last.replies = [.null]
        case .early: runAgain(last, byMillis: 1000)
        case .stale: runAgain(last, byMillis: -1000)
        case .oneTime: runAgain(last, byMillis: -1)
        case .ttl:
            scheduler.run(atMostMillis: 50)
            runAgain(last, byMillis: 0)
        case .copy:
            owner.core.state.own.shard.witness = nil
            try require("DEL", String(decoding: name, as: UTF8.self))
        case .message: try readWithoutTracking(key)
        case .limit: (history.memory.limit, history.memory.excessPercentMax) = (10, 38)
        case .excess:
            try require("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
            scheduler.run(atMostMillis: 5)
            (history.memory.evictsNothing, lowering) = (false, (last, (10, 0)))
        case .needlessEviction, .victim:
            history.memory.evictsNothing = true
            history.noteRemoval(of: name, in: 0, deadline: nil)
        case .refusal:
            history.memory.canAlwaysEvict = true
            last.replies = [.error(Array("OOM command not allowed".utf8))]
            history.noteAnswered(last)
        case .slowReply:
            beginWait(of: last)
            for _ in 0..<1000 { history.waits.noteEvictedFiller(on: 0) }
            history.noteAnswered(last)
        case .idleWait:
            beginWait(of: last)
            scheduler.run(atMostMillis: 30_000)
        case .count: owner.core.state.own.memory.beginMove(of: 100)
        case .token:
            for use in workers.flatMap(\.requests)
            where use.wire[0][0] == Array("CAS".utf8) || use.wire[0][0] == Array("LEASE.SET".utf8) {
                use.replies = [
                    .integer(use.replies == [.integer(1)] || use.replies.last?.text == "OK" ? 0 : 1)
                ]
            }
        case .unanswered: send(Request("BLPOP", "nothing", "0"), by: admin)
        case .leftOver: primary.node.multiWrites.begin(on: owner.core.state.base.id)
        case .gauge: _ = primary.connect(core: 0)
        }
    }

    @discardableResult
    private func write(_ key: Int) throws -> Request {
        let request = generator.store(key, byteCount: 10, history)
        try ask(admin, request)
        return request
    }

    /// Reports the request's command once more, with its time moved.
    private func runAgain(_ request: Request, byMillis millis: Int64) {
        let operation = request.operations[0]
        let now = UnixMillis(rawValue: (operation.time?.now.rawValue ?? 0) + millis)
        let command = WitnessedCommand(
            name: operation.words[0], keys: [], now: now, lateMillis: 0, way: .onShard)
        history.judgeTime(of: command, operation, request, on: [])
    }

    private func beginWait(of request: Request) {
        history.waits.cores = scenario.cores
        history.waits.noteSent(request, at: scheduler.monotonic)
    }

    /// The judge takes every client of RESP3 to track its reads.
    private func readWithoutTracking(_ key: Int) throws {
        let client = connect()
        try ask(client, Request("HELLO", "3"))
        client.version = .v3
        let read = Operation(
            Template("GET $s"), words: [Array("GET".utf8), history.space.keys[key].name], keys: [key],
            keyPlaces: [1])
        let isSpelled = history.spell([read], &random)
        #expect(isSpelled)
        try ask(client, Request(.command, [read], wire: [read.words]))
        try write(key)
    }
}
