import Reactor
import Wire

@testable import Node

// What clients and disturbances do between the turns of the cores.
extension Simulation {
    func work() throws {
        lastAnswer = (scheduler.monotonic, scheduler.turns)
        requestsLeft = scenario.requests
        // A core that sleeps from here on has keys too.
        for cpu in primary.cpus where cpu.core.state.lending.isHome {
            history.sampleMemory(cpu.core.state.own.shard, of: cpu.index, before: nil)
        }
        history.waits.cores = scenario[.calm] ? scenario.cores : 0
        defer { history.waits.cores = 0 }
        scheduler.stallRarity = scenario[.stalls] ? random.pick([50, 300, 2000]) : 0
        if scenario[.slowDisk] {
            (primary.disk.faults.writeMillis, primary.disk.faults.syncMillis) = (
                random.below(8), random.below(20)
            )
        }
        var hasEnded = false
        // No disturbance lasts for longer. Cores that cannot evict do not sleep, so their turns add up while a queue of steps moves on.
        var isStuck: Bool {
            scheduler.monotonic > lastAnswer.at.advanced(byMillis: 3000)
                || scheduler.turns > max(lastAnswer.turn, history.turnOfLastStart) + 20_000
        }
        scheduler.run(atMostMillis: .max / 2_000_000) {
            hasEnded = requestsLeft == 0 && clients.allSatisfy(\.isIdle)
            return hasEnded || isStuck
        }
        scheduler.stallRarity = 0
        guard hasEnded else { throw Finding(.unanswered, standstill) }
    }

    /// For a finding: who waits, and what the cores hold that are between two turns.
    var standstill: String {
        let requests = clients.filter { !$0.isIdle }.compactMap(\.oldestAwaited).map(\.description)
        let cores = primary.cpus.filter { !$0.isInTurn && $0.core.state.lending.isHome }.flatMap {
            $0.core.state.leftOvers + [$0.core.state.memorySummary]
        }
        return (requests + cores).map { "\n\($0)" }.joined()
    }

    func send(_ request: Request, by client: Client) {
        request.client = client
        history.noteSent(request)
        if case .message = request.form { messages[request.wire[0][2]] = request }
        noteSituation(
            "CLIENT REPLY drops a reply with a large value",
            if: request.onlyReply != nil && scenario[.largeReads])
        client.send(request)
    }

    /// Returns when somebody wants to act next.
    func act() -> Instant? {
        let now = scheduler.monotonic
        replica?.links.pump(&random)
        var next: Instant?
        func plan(_ instant: Instant) { if instant > now { next = min(next ?? instant, instant) } }
        for client in clients {
            if let request = client.takeArriving() { history.waits.noteArrival(of: request) }
            if client.readsAt <= now { receive(client) } else { plan(client.readsAt) }
        }
        guard requestsLeft > 0 else { return next }
        for client in workers where !client.peer.isReset && requestsLeft > 0 {
            if client.sendsAt <= now,
                client.awaitedCount == 0 || client.awaitedCount < depthMax && random.once(in: 8)
            {
                sendPipeline(by: client)
            }
            plan(client.sendsAt)
        }
        if requestsLeft < scenario.requests * 7 / 8, let request = lowering?.request, request.client == nil {
            send(request, by: admin)
        }
        if nextDisturbance <= now { disturb() }
        plan(nextDisturbance)
        return next
    }

    private func sendPipeline(by client: Client) {
        let isFlood = (scenario[.floods] || scenario[.storedResults]) && random.once(in: 6)
        generator.beginPipeline(isFlood: isFlood)
        for _ in 0..<min(requestsLeft, 1 + random.below(isFlood ? 60 : depthMax)) {
            requestsLeft -= 1
            for request in generator.requests(for: client, history, wallMillis: scheduler.wallMillis) {
                send(request, by: client)
            }
            if let read = generator.readBack(history) { send(read, by: client) }
        }
        for request in burst?.pipeline(&random) ?? [] { send(request, by: client) }
        if scenario[.tokens] { send(tokens.request(for: client, &random), by: client) }
        if let watch = generator.earlyWatch(for: client) { send(watch, by: client) }
        client.sendsAt = scheduler.monotonic.advanced(byMicros: UInt64(random.below(pauseMicrosMax)))
    }

    private func receive(_ client: Client) {
        client.peer.window = .max
        if let digest, !client.peer.arrived.isEmpty {
            // INFO has random IDs.
            let isAdmin = client === admin || client === replica?.admin
            digest.note(
                "\(client.peer.arrived.count) to \(client.number)", isAdmin ? [] : client.peer.arrived)
        }
        do throws(Finding) {
            try client.receive { request in
                history.noteAnswered(request)
                lastAnswer = (scheduler.monotonic, scheduler.turns)
                if request.writes, scenario[.aof], !scenario[.rewrites] {
                    acknowledged.append(
                        (
                            request,
                            DataFiles.writtenBytes(on: primary.disk, atLeast: acknowledged.last?.bytes ?? 0)
                        ))
                }
                // Whoever has the reply to PUBLISH knows as much as a subscriber.
                if case .message = request.form, request.refusal == nil {
                    request.knownAt = min(request.knownAt, request.answeredAt)
                }
            } pushed: { parts in
                let event = history.nextEvent()
                if parts.count == 3, case .bulk(let payload) = parts[2], let request = messages[payload] {
                    request.knownAt = min(request.knownAt, event)
                } else if parts.first?.text == "invalidate" {
                    for key in parts[1].elements ?? [.bulk([])] {
                        if case .bulk(let name) = key {
                            client.invalidatedAt[name, default: []].append(event)
                        }
                    }
                }
            }
        } catch {
            history.report(error)
        }
        if client.peer.sawEnd, !client.peer.isReset {
            history.report(Finding(.unanswered, "client \(client.number) was disconnected"))
        }
    }

    private func disturb() {
        let now = scheduler.monotonic
        nextDisturbance = now.advanced(byMicros: UInt64(random.below(1000 + 3 * pauseMicrosMax)))
        let name = random.pick([
            Switch.clockSteps, .slowReaders, .leavingClients, .pauses, .settings, .snapshots, .aofStarts,
            .rewrites, .cutLinks, .replica,
        ])
        guard scenario[name] else { return }
        let worker = random.pick(workers)
        switch name {
        case .clockSteps where scheduler.clockSteps.isEmpty:
            scheduler.setWallClock(
                byNanos: Int64(random.pick([-3000, -900, -400, 400, 5000])) * 1_000_000
                    + Int64(random.below(1_000_000)))
            noteSituation(
                "the clock is set during CLIENT PAUSE",
                if: primary.cpus.contains { !$0.isInTurn && $0.core.state.pause.isTimed })
            // Until then the judge allows both clocks.
            for client in workers where random.once(in: 2) { client.sendsAt = now.advanced(byMillis: 125) }
            pauseMicrosMax = max(pauseMicrosMax, 20_000)
        case .slowReaders:
            (worker.peer.window, worker.readsAt) = (
                100, now.advanced(byMillis: UInt64(random.pick([2, 20, 1100])))
            )
        case .leavingClients where worker.version == .v2 && workers.count(where: { !$0.peer.isReset }) > 1:
            worker.peer.reset()
        case .cutLinks where random.once(in: 3): replica?.links.cut()
        case .replica:
            if let admin = replica?.admin, admin.isIdle {
                send(Request("REPLICAOF", "10.0.0.1", "6379"), by: admin)
            }
        default: if admin.isIdle, let request = administration(for: name) { send(request, by: admin) }
        }
    }

    private func administration(for name: Switch) -> Request? {
        switch name {
        case .pauses:
            return Request("CLIENT", "PAUSE", "\(1 + random.below(10))", random.pick(["WRITE", "ALL"]))
        case .settings:
            return Request(
                random.pick([
                    ["CONFIG", "SET", "slowlog-log-slower-than", random.pick(["0", "10000"])],
                    infoRequest("everything"),
                    ["CONFIG", "SET", "latency-monitor-threshold", random.pick(["0", "1"])],
                    ["CLIENT", "LIST"],
                    ["ACL", "SETUSER", "default", random.pick(["-keys", "+keys"]), "+keys"],
                    ["SCRIPT", "FLUSH"], ["CONFIG", "RESETSTAT"],
                    ["ACL", "SETUSER", "default", random.pick(["-lolwut", "+@all"])],
                ]))
        case .snapshots:
            keepFiles()
            return Request("BGSAVE")
        case .rewrites where isAOFOn:
            keepFiles()
            return Request("BGREWRITEAOF")
        case .aofStarts where !isAOFOn: return startAOF()
        default: return nil
        }
    }

    func startAOF() -> Request {
        let request = Request("CONFIG", "SET", "appendonly", "yes")
        aofStart = request
        return request
    }

    /// Notes what the disk holds before it is replaced.
    func keepFiles() {
        if let snapshot = DataFiles.snapshot(on: primary.disk),
            !files.contains(where: { $0.files.snapshot == snapshot.snapshot })
        {
            files.append(("a snapshot", snapshot))
        }
        do {
            guard let aof = try DataFiles.aof(on: primary.disk) else { return }
            files.removeAll { $0.files.snapshot == aof.snapshot && !$0.files.increments.isEmpty }
            files.append(("the AOF", aof))
        } catch {
            history.report(Finding(.copy, "the manifest names a file that cannot be read: \(error)"))
        }
    }
}
