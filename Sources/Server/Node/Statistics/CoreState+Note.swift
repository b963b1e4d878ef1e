import Admin
import Commands
import Hooks
import Reactor
import Service
import Wire

// Counting what commands do and how long they take. A command's time runs from the end of the one before it, or
// from the start of its run, so that a command costs one reading of the clock.
extension CoreState {
    /// A request that named a subcommand but had the wrong number of arguments counts as rejected; one that named none is unknown.
    mutating func noteRefused(_ index: ConnectionIndex, _ call: borrowing Call) {
        guard call.arguments.count > 1,
            let subcommand = CommandTable.findSubcommand(of: call.command, call.arguments[1])
        else {
            connections[index].lastCommand = .unknown
            return
        }
        connections[index].lastCommand = StatIndex(subcommand)
        statistics.byCommand[Int(StatIndex(subcommand).rawValue)].rejected += 1
    }

    /// A command has been executed: counts it, its time and its error.
    @inline(__always)
    mutating func noteExecution(
        _ connection: ConnectionIndex, of index: StatIndex, replySince start: Int, _ call: borrowing Call,
        lentBytes: Int = 0
    ) {
        let spent = statistics.noteCall(index, tracksLatency: tuning.tracksLatency)
        if spent >= tuning.noteworthyCycles { noteSlow(spent, call, for: connection) }
        let bytes = connections[connection].reply.buffer.count &- start &+ lentBytes
        if call.arguments.bytes.byteCount &+ bytes >= tuning.noteworthyBytes,
            !connections[connection].flags.contains(.scriptClient)
        {
            let asker = Asker.connection(connections[connection].socket, ticket: 0)
            noteTraffic(call.command, call.arguments, spent, bytes, of: asker, on: id)
        }
        guard connections[connection].reply.buffer.count > start,
            connections[connection].reply.buffer.bytes.byte(at: start) == UInt8(ascii: "-")
        else { return }
        statistics.byCommand[Int(index.rawValue)].failed &+= 1
        noteError(connection, at: start)
    }

    /// A request of another core has been executed; its time counts here, where it was spent. Returns the time.
    @inline(__always)
    mutating func noteServed(
        _ call: borrowing Call, of asker: Asker, _ reply: borrowing ReplyWriter, since start: Int
    ) -> UInt64 {
        let index = StatIndex(call)
        let spent =
            asker.isWholeCall
            ? statistics.noteCall(index, tracksLatency: tuning.tracksLatency) : statistics.notePart(index)
        // A command for every shard gets the same error on each.
        if reply.buffer.count > start, reply.buffer.bytes.byte(at: start) == UInt8(ascii: "-"),
            !asker.isShare || asker.isWholeCall || !commands.profile(of: call.command).isForEveryShard
        {
            statistics.byCommand[Int(index.rawValue)].failed &+= 1
            statistics.noteError(reply: reply.buffer.bytes.from(start))
        }
        return spent
    }

    /// A command that several cores worked on is done.
    mutating func noteShared(_ index: StatIndex, cycles: UInt64, reply: RawSpan, countsError: Bool = true) {
        statistics.noteCall(index, cycles: cycles, tracksLatency: tuning.tracksLatency)
        guard reply.byteCount > 0, reply.byte(at: 0) == UInt8(ascii: "-") else { return }
        statistics.byCommand[Int(index.rawValue)].failed &+= 1
        if countsError { statistics.noteError(reply: reply) }
    }

    /// The reply at `start` is an error: counts it by its code.
    mutating func noteError(_ index: ConnectionIndex, at start: Int) {
        let code = CoreStatistics.errorCode(of: connections[index].reply.buffer.bytes.from(start))
        statistics.noteError(code)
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
