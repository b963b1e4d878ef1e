import Admin
import Commands
import Hooks
import Reactor
import Service
import Wire

// Which commands and events enter the slow log and the latency monitor.
extension CoreState {
    /// A command took so many cycles, which is long enough to be worth a look.
    mutating func noteLatency(_ cycles: UInt64, _ command: CommandID) {
        let isFast = CommandTable.profile(of: command).flags.contains(.fast)
        noteLatency(cycles, of: isFast ? .fastCommand : .command)
    }

    /// A slice of active expiry that removed something.
    mutating func noteExpiry(cycles: UInt64) {
        statistics.counters.expireCycles &+= cycles
        noteLatency(cycles, of: .expireCycle)
    }

    /// Something took so many cycles.
    mutating func noteLatency(_ cycles: UInt64, of event: LatencyEvent) {
        guard cycles >= tuning.latencyCycles else { return }
        latency.note(event, millis: Int64(Cycles.micros(cycles) / 1000), at: now)
    }

    /// A command of a connection here took long enough for the slow log, the latency monitor or the clock.
    @inline(never)
    mutating func noteSlow(_ cycles: UInt64, _ call: borrowing Call, for index: ConnectionIndex) {
        followTime(to: statistics.cyclesMark)
        noteLatency(cycles, call.command)
        guard belongsInSlowLog(cycles, call.command) else { return }
        logSlow(cycles, call.command, call.arguments, of: connections[index].socket)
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
        if case .share(_, _, let command, _) = request.asker {
            if command >= 0 { body.noteSlow(command: command, cycles: max(1, cycles)) }
            return
        }
        body.requests[index].asker.isInSlowLog = true
        let arguments = body.arguments(of: request)
        let words = SlowRequest(request.command, arguments)
        let client = request.asker.client
        tell(origin) { $0.logSlow(cycles, words, of: client) }
    }

    /// A step is done. Its time is what all its cores have spent.
    mutating func note(_ step: Step, reply: RawSpan) {
        guard let command = step.work.command else { return }
        let (cycles, request) = (step.parts.reduce(0) { $0 &+ $1.cycles }, step.request)
        noteShared(StatIndex(command.id), cycles: cycles, reply: reply)
        noteDone(cycles, command.id, request.arguments, reply.byteCount, of: step.client.socket)
    }

    mutating func noteDone(
        _ cycles: UInt64, _ command: CommandID, _ arguments: Arguments, _ replyBytes: Int, of client: SocketID
    ) {
        noteTraffic(command, arguments, cycles, replyBytes, of: .connection(client, ticket: 0), on: id)
        guard cycles > 0, cycles >= tuning.noteworthyCycles else { return }
        noteLatency(cycles, command)
        if belongsInSlowLog(cycles, command) { logSlow(cycles, command, arguments, of: client) }
    }

    func belongsInSlowLog(_ cycles: UInt64, _ command: CommandID) -> Bool {
        cycles >= tuning.slowLogCycles && !CommandTable.profile(of: command).flags.contains(.skipSlowlog)
    }

    /// Makes the entry, on the core of the client.
    mutating func logSlow(
        _ cycles: UInt64, _ command: CommandID, _ arguments: Arguments, of socket: SocketID?
    ) {
        logSlow(cycles, SlowRequest(command, arguments), of: socket)
    }

    private mutating func logSlow(_ cycles: UInt64, _ words: SlowRequest, of socket: SocketID?) {
        let (address, name) = sender(socket)
        admin.logSlow(
            words, micros: Int64(Cycles.micros(cycles)), address: address, name: name, at: now,
            entriesMax: tuning.slowLogEntriesMax)
    }

    /// A command is done: COMMANDLOG, HOTKEYS and the statistics by slot look at it if it is large, or if they count all.
    @inline(__always)
    mutating func noteTraffic(
        _ command: CommandID, _ arguments: Arguments, _ cycles: UInt64, _ replyBytes: Int, of asker: Asker,
        on origin: CoreID
    ) {
        guard arguments.bytes.byteCount &+ replyBytes >= tuning.noteworthyBytes else { return }
        let traffic = Traffic(
            command, arguments, cycles: cycles, replyBytes: replyBytes, isPart: asker.isShare)
        note(traffic, arguments, asker, origin)
    }

    @inline(never)
    private mutating func note(_ traffic: Traffic, _ arguments: Arguments, _ asker: Asker, _ origin: CoreID) {
        admin.note(traffic, arguments, random: statistics.chance, at: now)
        if tuning.traffic.countsSlots { cluster.note(traffic, arguments) }
        tuning.noteworthyBytes = admin.noteworthyBytes(tuning.traffic)
        guard let large = LargeCommand(traffic, arguments, settings: tuning.traffic) else { return }
        let log: CoreTask<Void> = { state in
            let (address, name) = state.sender(asker.client)
            state.admin.log(large, address: address, name: name, at: state.now)
        }
        if origin == id { log(&self) } else { tell(origin, log) }
    }

    private func sender(_ socket: SocketID?) -> (address: String, name: [UInt8]) {
        guard let socket, isCurrent(socket) else { return ("", []) }
        return (peerAddress(socket.index), connections[socket.index].identity?.name ?? [])
    }
}
