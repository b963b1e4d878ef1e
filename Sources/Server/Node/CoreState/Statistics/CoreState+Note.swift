import Admin
import Commands
import Hooks
import Reactor
import Service
import Wire

// Counting what commands do and how long they take. A command's time runs from the end of the one before it, or
// from the start of its run, so that a command costs one reading of the clock.
extension CoreState {
    /// A command has been executed: counts it, its time and its error.
    @inline(__always)
    mutating func noteExecution(
        _ connection: ConnectionIndex, of index: StatIndex, replySince start: Int, _ call: borrowing Call,
        pinnedBytes: Int = 0
    ) {
        let spent = base.statistics.noteCall(index, tracksLatency: base.tuning.tracksLatency)
        if spent >= base.tuning.noteworthyCycles { noteSlow(spent, call, for: connection) }
        let bytes = clients.connections[connection].reply.buffer.count &- start &+ pinnedBytes
        if call.arguments.bytes.byteCount &+ bytes >= base.tuning.noteworthyBytes,
            !clients.connections[connection].flags.contains(.scriptClient)
        {
            let asker = Asker.connection(clients.connections[connection].socket, ticket: 0)
            noteTraffic(call.command, call.arguments, spent, bytes, of: asker, on: base.id)
        }
        guard clients.connections[connection].reply.buffer.count > start,
            clients.connections[connection].reply.buffer.bytes.byte(at: start) == UInt8(ascii: "-")
        else { return }
        base.statistics.byCommand[Int(index.rawValue)].failed &+= 1
        clients.noteError(connection, at: start, &base)
    }

    // MARK: The slow log and the latency monitor

    /// A command of a connection here took long enough for the slow log, the latency monitor or the clock.
    @inline(never)
    mutating func noteSlow(_ cycles: UInt64, _ call: borrowing Call, for index: ConnectionIndex) {
        base.followTime(to: base.statistics.cyclesMark)
        if cycles >= base.tuning.milliCycles, lending.isHolding, !call.command.isBrief {
            lending.slowCommands.note(call.command, micros: UInt64(Cycles.micros(cycles)), at: base.instant)
        }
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

// What every request runs is declared here and not in Statistics, so that it is inlined.
extension StatIndex {
    /// Of a call on keys: OBJECT and MEMORY (USAGE) have subcommands, which count for themselves.
    @inline(__always)
    init(_ call: borrowing Call) {
        self =
            call.command == .object || call.command == .memory
            ? Self.ofSubcommand(call) : StatIndex(call.command)
    }

    @inline(never)
    private static func ofSubcommand(_ call: borrowing Call) -> StatIndex {
        CommandTable.findSubcommand(of: call.command, call.arguments[1]).map { StatIndex($0) }
            ?? StatIndex(call.command)
    }
}

extension CoreStatistics {
    /// Bits by chance, good enough to pick a key: the time at which the last command ended, spread over the word.
    var chance: UInt64 {
        let bits = cyclesMark &* 0x9E37_79B9_7F4A_7C15
        return bits ^ (bits &>> 32)
    }

    /// Counts a call that has just ended, from the mark on, and sets the mark anew. Returns the time.
    @inline(__always)
    mutating func noteCall(_ index: StatIndex, tracksLatency: Bool) -> UInt64 {
        let cycles = Cycles.now()
        let spent = cycles &- cyclesMark
        cyclesMark = cycles
        noteCall(index, cycles: spent, tracksLatency: tracksLatency)
        return spent
    }

    @inline(__always)
    mutating func noteCall(_ index: StatIndex, cycles: UInt64, tracksLatency: Bool) {
        let row = Int(index.rawValue)
        counters.commands &+= 1
        byCommand[row].calls &+= 1
        byCommand[row].cycles &+= cycles
        if tracksLatency { latencies[row].note(cycles) }
    }

    /// Counts the time of a part of a call that is counted elsewhere.
    mutating func notePart(_ index: StatIndex) -> UInt64 {
        let cycles = Cycles.now()
        let spent = cycles &- cyclesMark
        cyclesMark = cycles
        byCommand[Int(index.rawValue)].cycles &+= spent
        return spent
    }
}
