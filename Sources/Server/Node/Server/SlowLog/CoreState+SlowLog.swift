import Admin
import Commands
import Hooks
import Service
import Reactor
import Wire

// MARK: Noting

extension CoreState {
    /// A command of a connection here took long enough for the slow log, the latency monitor or the clock.
    @inline(never)
    mutating func noteSlow(_ cycles: UInt64, _ call: borrowing Call, slot: Int) {
        followTime(to: statistics.cyclesMark)
        noteLatency(cycles, call.command)
        guard belongsInSlowLog(cycles, call.command) else { return }
        logSlow(cycles, call.command, call.arguments, of: connections[slot].socket)
    }

    /// The same for a request of another core: its client is known there, and so its entry belongs there. A call that goes from shard
    /// to shard enters the slow log once, with the time of the first that was slow.
    @inline(never)
    mutating func noteSlow(
        _ cycles: UInt64, at index: Int, in body: inout HopBatch.Body, of origin: CoreID
    ) {
        let request = body.requests[index]
        followTime(to: statistics.cyclesMark)
        noteLatency(cycles, request.command)
        guard belongsInSlowLog(cycles, request.command), !request.asker.isInSlowLog else { return }
        body.requests[index].asker.isInSlowLog = true
        let arguments = body.arguments(of: request)
        let words = SlowLog.trimmed(arguments, secrets: Secrets(of: request.command, arguments))
        let asker = request.asker
        tell(origin) { state in
            if case .gathering(let id, _, _) = asker { return state.logSlowGathering(id, cycles) }
            state.logSlow(cycles, words, of: state.socket(of: asker))
        }
    }

    /// A part of a request took long enough: the whole one is logged, once, with the time of this part.
    private mutating func logSlowGathering(_ id: UInt32, _ cycles: UInt64) {
        guard let gathering = gatherings.underWay[id], !gathering.isInSlowLog else { return }
        gathering.isInSlowLog = true
        logSlow(cycles, gathering.request, of: gathering.asker)
    }

    private mutating func logSlow(_ cycles: UInt64, _ copy: borrowing HopBatch.Body, of socket: SocketID) {
        logSlow(cycles, copy.requests[0].command, copy.arguments(of: copy.requests[0]), of: socket)
    }

    /// A command that several cores worked on is done; `cycles` is what they spent together.
    mutating func noteMultiCall(_ call: MultiCall, reply: RawSpan) {
        // A gathering that was repeated has been counted as a gathering.
        guard call.isWrite || call.route == .multiKey else { return }
        let cycles = call.parts.reduce(0) { $0 &+ $1.cycles }
        noteShared(StatIndex(call.command), cycles: cycles, reply: reply)
        guard cycles >= tuning.noteworthyCycles else { return }
        noteLatency(cycles, call.command)
        guard belongsInSlowLog(cycles, call.command) else { return }
        let request = call.request
        logSlow(cycles, call.command, request.arguments, of: call.asker)
    }

    func belongsInSlowLog(_ cycles: UInt64, _ command: CommandID) -> Bool {
        cycles >= tuning.slowLogCycles && !CommandTable.profile(of: command).flags.contains(.skipSlowlog)
    }

    /// Makes the entry, on the core of the client.
    mutating func logSlow(
        _ cycles: UInt64, _ command: CommandID, _ arguments: Arguments, of socket: SocketID?
    ) {
        logSlow(cycles, SlowLog.trimmed(arguments, secrets: Secrets(of: command, arguments)), of: socket)
    }

    private mutating func logSlow(_ cycles: UInt64, _ words: [[UInt8]], of socket: SocketID?) {
        let client = socket.flatMap { isCurrent($0) ? Int($0.slot) : nil }
        diagnostics.slowLog.add(
            SlowLogEntry(
                id: node.takeSlowLogID(), seconds: now.rawValue / 1000, micros: Int64(Cycles.micros(cycles)),
                arguments: words,
                address: client.map { peerAddress($0) } ?? "",
                clientName: Array(
                    (client.flatMap { connections[$0].identity?.name } ?? []).prefix(SlowLog.nameBytesMax))),
            keeping: tuning.slowLogEntriesMax)
    }

    /// Which connection of this core asked.
    private func socket(of asker: Asker) -> SocketID? {
        switch asker {
        case .connection(let socket, _), .scanning(let socket, _, _, _, _), .drawing(let socket, _, _, _, _):
            socket
        case .gathering(let id, _, _): gatherings.underWay[id]?.asker
        case .nobody: nil
        }
    }
}

// MARK: SLOWLOG

extension CoreState {
    /// SLOWLOG GET, LEN, RESET: what the client has asked before has to be in the log, and may still be on its way.
    mutating func slowLog(_ slot: Int, _ subcommand: SubcommandID, _ call: borrowing Call) -> Progress {
        guard connections[slot].order.isEmpty else { return stopUntilAnswered(slot) }
        return switch subcommand {
        case .slowlogGet: slowLogGet(slot, call)
        case .slowlogLen: slowLogLen(slot)
        default: slowLogReset(slot)
        }
    }

    /// SLOWLOG GET [count]
    private mutating func slowLogGet(_ slot: Int, _ call: borrowing Call) -> Progress {
        guard call.arguments.count <= 3 else {
            connections[slot].reply.error(
                "ERR unknown subcommand or wrong number of arguments for '\(call.arguments[1].text)'. Try SLOWLOG HELP."
            )
            return .goOn
        }
        var count = 10
        if call.arguments.count == 3 {
            guard let given = Decimal.parse(call.arguments[2]), given >= -1 else {
                connections[slot].reply.error("ERR count should be greater than or equal to -1")
                return .goOn
            }
            count = given < 0 ? Int.max : Int(given)
        }
        let wanted = min(count, tuning.slowLogEntriesMax)
        return askAllCores(slot: slot) { state in
            state.diagnostics.slowLog.entries
        } finish: { _, logs, reply in
            let entries = SlowLog.merge(logs, keeping: wanted)
            reply.array(entries.count)
            for entry in entries { entry.write(to: &reply) }
        }
    }

    /// SLOWLOG LEN
    private mutating func slowLogLen(_ slot: Int) -> Progress {
        let most = tuning.slowLogEntriesMax
        return askAllCores(slot: slot) { state in
            state.diagnostics.slowLog.entries.count
        } finish: { _, counts, reply in
            reply.integer(min(most, counts.reduce(0, +)))
        }
    }

    /// SLOWLOG RESET
    private mutating func slowLogReset(_ slot: Int) -> Progress {
        askAllCores(slot: slot) { state in
            state.diagnostics.slowLog.removeAll()
        } finish: { _, _, reply in
            reply.ok()
        }
    }
}

extension SlowLogEntry {
    /// Six elements: id, time, microseconds, arguments, address, name.
    func write(to reply: inout ReplyWriter) {
        reply.array(6)
        reply.integer(Int64(id))
        reply.integer(seconds)
        reply.integer(micros)
        reply.array(arguments.count)
        for argument in arguments { reply.bulk(argument.span.raw) }
        reply.bulk(address)
        reply.bulk(clientName.span.raw)
    }
}
