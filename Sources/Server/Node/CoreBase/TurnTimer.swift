import Bounds
import Hooks

/// Divides the time of a turn among its phases, while `slow-turn-usecs` is set. Pure: it is told the clocks, in nanoseconds.
///
/// The thread's CPU clock costs a system call, so it is read only before and after the turn's own system call, and after a long phase.
struct TurnTimer {
    /// A shorter phase counts as having had the CPU all the time.
    static var longPhaseNanos: UInt64 { Bound.fixed(30_000, .reporting) }

    /// Nil between turns, and while turns are not timed.
    private(set) var phase: TurnPhase?
    /// By phase.
    private(set) var nanos = [UInt64](repeating: 0, count: TurnPhase.allCases.count)
    private var phaseBegan: UInt64 = 0
    /// When the CPU clock was read last, and what it said.
    private var mark: (time: UInt64, cpu: UInt64) = (0, 0)

    var total: UInt64 { nanos.reduce(0, &+) }
    var longest: TurnPhase { TurnPhase.allCases.max { self[$0] < self[$1] } ?? .commands }

    private(set) subscript(phase: TurnPhase) -> UInt64 {
        get { nanos[phase.rawValue] }
        set { nanos[phase.rawValue] = newValue }
    }

    /// The turn's system call has returned. Only its CPU time counts, since it also sleeps.
    mutating func begin(at time: UInt64, cpu: UInt64, cpuBeforeCall: UInt64) {
        for index in nanos.indices { nanos[index] = 0 }
        self[.network] = cpu &- cpuBeforeCall
        (phase, phaseBegan, mark) = (.commands, time, (time, cpu))
    }

    /// Ends a phase and begins the next, or with nil ends the turn.
    mutating func enter(_ next: TurnPhase?, at time: UInt64, cpu readCPU: () -> UInt64) {
        guard let ended = phase else { return }
        var length = time &- phaseBegan
        if length >= Self.longPhaseNanos {
            let cpu = readCPU()
            let (passed, used) = (time &- mark.time, cpu &- mark.cpu)
            let away = min(length, passed > used ? passed - used : 0)
            self[ended == .aof ? .diskWait : .offCPU] += away
            length -= away
            mark = (time, cpu)
        }
        self[ended] += length
        (phase, phaseBegan) = (next, time)
    }

    /// Writes have spent so long on eviction, as a part of their commands.
    mutating func moveToEviction(atLeast evicting: UInt64) {
        let moved = min(self[.commands], evicting - min(evicting, self[.eviction]))
        self[.commands] -= moved
        self[.eviction] += moved
    }
}
