import BasicContainers
import CommandSpecs

/// Which row of the command statistics: a command, a subcommand, or nothing known.
@usableFromInline @frozen package struct StatIndex: Hashable, Sendable {
    @usableFromInline package let rawValue: UInt16

    @inlinable package init(_ command: CommandID) { rawValue = command.rawValue }

    package init(_ subcommand: SubcommandID) {
        rawValue = UInt16(CommandID.allCases.count) + subcommand.rawValue
    }

    private init(rawValue: UInt16) { self.rawValue = rawValue }

    /// No command we know.
    package static let unknown = StatIndex(
        rawValue: UInt16(CommandID.allCases.count + SubcommandID.allCases.count))
    /// Nothing executed yet.
    package static let none = unknown
    package static let count = Int(unknown.rawValue) + 1

    /// The command's row as a spec; nil for unknown commands.
    package var spec: CommandSpec? {
        let index = Int(rawValue)
        let commands = CommandTable.specs.count
        if index < commands { return CommandTable.specs[index] }
        return index < commands + CommandTable.subcommandSpecs.count
            ? CommandTable.subcommandSpecs[index - commands] : nil
    }
}

/// One command's counters on one core.
package struct CommandStatistic: Sendable {
    package init() {}

    package var calls: UInt64 = 0
    /// Processor cycles spent in it.
    package var cycles: UInt64 = 0
    /// Refused before execution: arity, memory, authentication.
    package var rejected: UInt64 = 0
    /// Executed and answered with an error.
    package var failed: UInt64 = 0
}

/// A core's counters. Lives on one core; INFO adds them up over all cores.
package struct CoreStatistics: ~Copyable {
    package init() { for _ in 0..<StatIndex.count { latencies.append(LatencyCounter()) } }

    package var counters = CoreCounters()
    package var turnTimes = TurnTimes()
    package var slowTurns = SlowTurns()
    package var acceptErrnoLast: Int32 = 0
    /// Slices of active expiry that ended with expired keys left.
    package var expirySlicesCutShort: UInt64 = 0
    /// Batches of the primary's stream in which a command failed.
    package var primaryCommandFailures: UInt64 = 0

    /// One row per command and subcommand.
    package var byCommand = UniqueArray<CommandStatistic>(
        repeating: CommandStatistic(), count: StatIndex.count)
    /// Latencies per command; each takes its memory at its first call.
    package var latencies = UniqueArray<LatencyCounter>()
    package var requests = RequestLatencies()
    /// Replies by error code: "ERR", "WRONGTYPE", ...
    package var errorsByCode: [String: UInt64] = [:]
    /// Where the cycles of the next command begin.
    package var cyclesMark: UInt64 = 0
    package var rates = RateSampler()
    /// The shard's counters when CONFIG RESETSTAT was said last; they themselves only grow.
    package var shardAtReset: (hits: UInt64, misses: UInt64, expired: UInt64, evicted: UInt64) = (0, 0, 0, 0)
    package var expiredFieldsAtReset: UInt64 = 0

    package var commandCycles: UInt64 {
        var sum: UInt64 = 0
        for row in byCommand.indices { sum &+= byCommand[row].cycles }
        return sum
    }

    /// Counts an error reply by its code; codes beyond the bound are not told apart.
    package mutating func noteError(_ code: String) {
        counters.errorReplies &+= 1
        let hasRoom = errorsByCode.count < ErrorCodes.othersMax
        guard hasRoom || errorsByCode[code] != nil || ErrorCodes.builtIn.contains(code) else { return }
        errorsByCode[code, default: 0] += 1
    }
}
