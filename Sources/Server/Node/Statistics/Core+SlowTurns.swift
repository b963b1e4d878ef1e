import Hooks
import Reactor
import Service

// `slow-turn-usecs`: which phase is behind each slow turn.
extension Core where Ring: ~Copyable {
    /// The turn's system call, which begins its first phase.
    @inline(never)
    mutating func enterKernelTimed() {
        let (deadline, before) = (state.deadlineOfSleep(), SystemClock.threadNanos)
        ring.turn(until: deadline, into: &events)
        state.slice.timer.begin(
            at: SystemClock.monotonic.nanoseconds, cpu: SystemClock.threadNanos, cpuBeforeCall: before)
    }
}

extension CoreState {
    @inline(__always)
    mutating func enter(_ phase: TurnPhase) { if slice.timer.phase != nil { change(to: phase) } }

    @inline(never)
    private mutating func change(to phase: TurnPhase?) {
        slice.timer.enter(phase, at: SystemClock.monotonic.nanoseconds) { SystemClock.threadNanos }
    }

    /// - Parameter evictedBefore: `evictionCycles` when the turn began.
    @inline(never)
    mutating func endTimedTurn(evictedBefore: UInt64) {
        change(to: nil)
        let total = slice.timer.total
        guard tuning.slowTurnNanos > 0, total >= tuning.slowTurnNanos else { return }
        // CONFIG RESETSTAT may have lowered the count.
        let evicted =
            statistics.counters.evictionCycles - min(statistics.counters.evictionCycles, evictedBefore)
        slice.timer.moveToEviction(atLeast: UInt64(Cycles.micros(evicted) * 1000))
        let phase = slice.timer.longest
        statistics.slowTurns.add(nanosByPhase: slice.timer.nanos, longest: phase.rawValue)
        noteLatency(Cycles.ticks(micros: Int64(total / 1000)), of: .turn(phase))
    }
}
