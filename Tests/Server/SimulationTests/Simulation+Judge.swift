import Reactor
import Wire

@testable import Node

// The end of a run: the node comes to rest, and all that has happened is judged.
extension Simulation {
    func judge() throws {
        try comeToRest()
        history.check { try history.memory.judgePeaks() }
        if scenario[.largeReads], history.evictionCount > 0 {
            history.report(Finding(.needlessEviction, "\(history.evictionCount) keys have gone"))
        }
        for request in clients.flatMap(\.requests) where request.ranAt == .max { try judge(notRun: request) }
        let reference = Reference(history.space, databaseCount: scenario[.twoDatabases] ? 2 : 1)
        reference.evictsOnlyVolatileKeys = policy.hasPrefix("volatile")
        reference.isStrict = scenario[.strictOrder]
        history.check {
            try tokens.judge(
                mayLoseKeys: [.memoryLimit, .wholeShards, .clockSteps].contains { scenario[$0] })
        }
        for request in try SerialOrder(history, clients: clients, isStrict: scenario[.strictOrder]).sorted() {
            do { try reference.replay(request) } catch {
                throw Finding(error.rule, error.detail + history.context(of: request))
            }
        }
        if scenario[.strictOrder] { for client in clients { reference.chainWrites(of: client) } }
        try judgeCopies(of: reference)
    }

    private func comeToRest() throws {
        if scenario[.aofStarts], !isAOFOn { try ask(admin, startAOF()) }
        var limits = (history.memory.limit, history.memory.groupLimit)
        if let lowering, lowering.request.replies.last?.text == "OK" { limits = lowering.limits }
        if !scheduler.run(atMostMillis: 3000, until: { !history.memory.hasExcess(over: limits) }) {
            history.report(Finding(.excess, "the limits are \(limits)\(standstill)"))
        }
        // Nothing is evicted or expires from here on, so that the copies can catch up.
        history.memory.isOver = true
        for client in clients { client.readsAt = .past }
        var wrongCounts: [String] = []
        try? wait(for: "the counts") { [self] in
            wrongCounts = primary.wrongCounts
            return wrongCounts.isEmpty
        }
        if !wrongCounts.isEmpty { history.report(Finding(.count, wrongCounts.joined(separator: "; "))) }
        try require("CONFIG", "SET", "maxmemory", "0", "key-group", "")
        for cpu in primary.cpus { cpu.core.state.base.tuning.expiresActively = false }
        var leftOvers: [String] = []
        try? wait(for: "rest") { [self] in
            leftOvers = primary.cpus.flatMap { $0.core.state.leftOvers }
            return leftOvers.isEmpty
        }
        if !leftOvers.isEmpty { history.report(Finding(.leftOver, leftOvers.joined(separator: "; "))) }
        if replica != nil {
            try awaitReplica()
            try require("SET", "end", "1")
            try wait(for: "the replica's catching up") { [self] in
                try ask(admin, Request("WAIT", "1", "50")) == .integer(1)
            }
        }
        var fields = InfoFields(nil)
        try wait(for: "the snapshot") { [self] in
            fields = try info(from: admin)
            return ["rdb_bgsave_in_progress", "aof_rewrite_in_progress", "aof_rewrite_scheduled"].allSatisfy {
                fields[$0] == "0"
            }
        }
        if isAOFOn {
            try require("SET", "end", "2")
            try require("WAITAOF", "1", "0", "0")
        }
        history.check { try fields.judge() }
        let connected = clients.count { !$0.peer.isReset && $0 !== replica?.admin }
        try? wait(for: "the count of clients") { [self] in
            fields = try info(from: admin)
            return fields["connected_clients"] == "\(connected)"
        }
        if let count = fields["connected_clients"], count != "\(connected)" {
            history.report(Finding(.gauge, "connected_clients is \(count) with \(connected) clients"))
        }
        keepFiles()
    }

    /// A request that no shard has seen must have a reason.
    private func judge(notRun request: Request) throws(Finding) {
        guard request.answeredAt < .max, let reply = request.replies.last,
            request.operations.contains(where: { $0.template.isChecked })
        else { return }
        let hasLimit = scenario[.memoryLimit] || scenario[.keyGroup]
        let codes = (reply.elements ?? [reply]).map(\.errorCode)
        if codes.contains("OOM"), hasLimit { return }
        if reply.errorCode == "BUSY" && scenario[.busyReplies] { return }
        if reply.errorCode == "EXECABORT", hasLimit || scenario[.busyReplies] { return }
        // MULTI itself was refused.
        if request.replies.first?.errorCode == "BUSY" { return }
        guard request.watch != nil || request.earlyWatch != nil, reply == .null else {
            throw Finding(.reply, "no shard has run \(request)")
        }
    }

    private func judgeCopies(of reference: Reference) throws {
        for cpu in primary.cpus { cpu.core.state.own.shard.witness = nil }
        func judge(_ name: String) -> CopyJudge {
            let latest = scheduler.clockSteps.reduce(scheduler.wallMillis) { max($0, $1.from + 200) }
            return CopyJudge(name, of: reference, wallMillisMax: latest)
        }
        func judgeEnd(of machine: Machine, _ name: String) throws {
            var copy = judge(name)
            try copy.take(machine)
            try copy.requireEnd()
        }
        try judgeEnd(of: primary, "the node")
        if let replica { try judgeEnd(of: replica.machine, "the replica") }
        for (number, (name, files)) in files.enumerated() {
            var copy = judge(name)
            try copy.take(files, acknowledged: number == self.files.count - 1 ? acknowledged : [])
        }
        guard isAOFOn, !scenario[.cluster] else { return }
        scheduler.stop(primary)
        if let replica { scheduler.stop(replica.machine) }
        primary.disk.crash(&random)
        let restarted = try Machine(
            seed: random.next(), cores: random.pick([1, scenario.cores]), directives: ["appendonly": "yes"],
            disk: primary.disk)
        scheduler.start(restarted)
        try wait(for: "the restart") { restarted.isServing }
        try judgeEnd(of: restarted, "the restarted node")
    }
}
