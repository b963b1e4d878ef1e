import Admin
import Commands
import Hooks
import Reactor
import Service
import Wire

// Which commands and events enter the slow log and the latency monitor.
extension CoreState {
    /// A command of a connection here took long enough for the slow log, the latency monitor or the clock.
    @inline(never)
    mutating func noteSlow(_ cycles: UInt64, _ call: borrowing Call, for index: ConnectionIndex) {
        base.followTime(to: base.statistics.cyclesMark)
        base.noteLatency(cycles, call.command)
        guard base.belongsInSlowLog(cycles, call.command) else { return }
        logSlow(cycles, call.command, call.arguments, of: clients.connections[index].socket)
    }

    /// A step is done. Its time is what all its cores have spent.
    mutating func note(_ step: Step, reply: RawSpan) {
        guard let command = step.work.command else { return }
        let (cycles, request) = (step.parts.reduce(0) { $0 &+ $1.cycles }, step.request)
        base.noteShared(StatIndex(command.id), cycles: cycles, reply: reply)
        noteDone(cycles, command.id, request.arguments, reply.byteCount, of: step.client.socket)
    }

    mutating func noteDone(
        _ cycles: UInt64, _ command: CommandID, _ arguments: Arguments, _ replyBytes: Int, of client: SocketID
    ) {
        noteTraffic(command, arguments, cycles, replyBytes, of: .connection(client, ticket: 0), on: base.id)
        guard cycles > 0, cycles >= base.tuning.noteworthyCycles else { return }
        base.noteLatency(cycles, command)
        if base.belongsInSlowLog(cycles, command) { logSlow(cycles, command, arguments, of: client) }
    }

    /// Makes the entry, on the core of the client.
    mutating func logSlow(
        _ cycles: UInt64, _ command: CommandID, _ arguments: Arguments, of socket: SocketID?
    ) {
        logSlow(cycles, SlowRequest(command, arguments, within: base.tuning.traffic.entryLimits), of: socket)
    }

    mutating func logSlow(_ cycles: UInt64, _ words: SlowRequest, of socket: SocketID?) {
        let (address, name) = clients.sender(socket)
        admin.logSlow(
            words, micros: Int64(Cycles.micros(cycles)), address: address, name: name, at: base.now,
            entriesMax: base.tuning.slowLogEntriesMax)
    }

    /// A command is done: COMMANDLOG, HOTKEYS and the statistics by slot look at it if it is large, or if they count all.
    @inline(__always)
    mutating func noteTraffic(
        _ command: CommandID, _ arguments: Arguments, _ cycles: UInt64, _ replyBytes: Int, of asker: Asker,
        on origin: CoreID
    ) {
        guard arguments.bytes.byteCount &+ replyBytes >= base.tuning.noteworthyBytes else { return }
        let traffic = Traffic(
            command, arguments, cycles: cycles, replyBytes: replyBytes, isPart: asker.isShare)
        note(traffic, arguments, asker, origin)
    }

    @inline(never)
    private mutating func note(_ traffic: Traffic, _ arguments: Arguments, _ asker: Asker, _ origin: CoreID) {
        admin.note(traffic, arguments, random: base.statistics.chance, at: base.now)
        if base.tuning.traffic.countsSlots { cluster.note(traffic, arguments) }
        base.tuning.noteworthyBytes = admin.noteworthyBytes(base.tuning.traffic)
        guard let large = LargeCommand(traffic, arguments, settings: base.tuning.traffic) else { return }
        let log: CoreTask<Void> = { state in
            let (address, name) = state.clients.sender(asker.client)
            state.admin.log(large, address: address, name: name, at: state.base.now)
        }
        if origin == base.id { log(&self) } else { base.tell(origin, log) }
    }
}
