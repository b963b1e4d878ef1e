import Bounds
import Commands
import Reactor

/// The commands that have lately been slow on borrowed shards. Pure.
///
/// All owners wait for such a command, where otherwise only its own would. Whether `LRANGE` is slow shows only when it runs, so the first one
/// is measured, and then that command stays off loans for large keys.
struct SlowCommands {
    /// On smaller keys, a command is slow only if the system has interrupted it.
    static var keyBytesMin: Int { Bound.varied(32 << 10, atLeast: 1) }
    /// So a command that is always slow takes a hundredth of the owners' time.
    private static var backOffFactor: UInt64 { Bound.varied(100, atLeast: 1) }

    /// Bound: one for each command.
    private var ends: [CommandID: Instant] = [:]

    init() {}

    @inline(__always) var isEmpty: Bool { ends.isEmpty }

    mutating func note(_ command: CommandID, micros: UInt64, at now: Instant) {
        ends[command] = now.advanced(byNanoseconds: 1000 * micros * Self.backOffFactor)
    }

    mutating func contains(_ command: CommandID, at now: Instant) -> Bool {
        guard let end = ends[command] else { return false }
        if end <= now { ends[command] = nil }
        return end > now
    }
}
