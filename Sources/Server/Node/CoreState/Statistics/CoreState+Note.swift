import Commands
import Hooks
import Reactor
import Service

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
