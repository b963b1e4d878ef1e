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

    /// - Parameter evictedBefore: `evictionCycles` when the turn began.
    @inline(never)
    mutating func endTimedTurn(evictedBefore: UInt64) {
        state.slice.timer.readClocks(before: nil)
        let total = state.slice.timer.total
        guard state.tuning.slowTurnNanos > 0, total >= state.tuning.slowTurnNanos else { return }
        // CONFIG RESETSTAT may have lowered the count.
        let evicted =
            state.statistics.counters.evictionCycles
            - min(state.statistics.counters.evictionCycles, evictedBefore)
        state.slice.timer.moveToEviction(atLeast: UInt64(Cycles.micros(evicted) * 1000))
        let phase = state.slice.timer.longest
        state.statistics.slowTurns.add(nanosByPhase: state.slice.timer.nanos, longest: phase.rawValue)
        state.noteLatency(Cycles.ticks(micros: Int64(total / 1000)), of: .turn(phase))
    }
}

extension TurnTimer {
    @inline(__always)
    mutating func enter(_ next: TurnPhase) { if phase != nil { readClocks(before: next) } }

    @inline(never)
    fileprivate mutating func readClocks(before next: TurnPhase?) {
        enter(next, at: SystemClock.monotonic.nanoseconds) { SystemClock.threadNanos }
    }
}
