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
        state.base.slice.timer.begin(
            at: SystemClock.monotonic.nanoseconds, cpu: SystemClock.threadNanos, cpuBeforeCall: before)
    }

    /// - Parameter evictedBefore: `evictionCycles` when the turn began.
    @inline(never)
    mutating func endTimedTurn(evictedBefore: UInt64) {
        state.base.slice.timer.readClocks(before: nil)
        let total = state.base.slice.timer.total
        guard state.base.tuning.slowTurnNanos > 0, total >= state.base.tuning.slowTurnNanos else { return }
        // CONFIG RESETSTAT may have lowered the count.
        let evicted =
            state.base.statistics.counters.evictionCycles
            - min(state.base.statistics.counters.evictionCycles, evictedBefore)
        state.base.slice.timer.moveToEviction(atLeast: UInt64(Cycles.micros(evicted) * 1000))
        let phase = state.base.slice.timer.longest
        state.base.statistics.slowTurns.add(
            nanosByPhase: state.base.slice.timer.nanos, longest: phase.rawValue)
        state.base.noteLatency(Cycles.ticks(micros: Int64(total / 1000)), of: .turn(phase))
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
