import Hooks
import Testing

@testable import Node

@Suite struct TurnTimerTests {
    /// A turn whose system call used 5 µs. Each phase has its length and its CPU time, in microseconds.
    private func turn(_ phases: [(TurnPhase, length: UInt64, cpu: UInt64)]) -> (
        timer: TurnTimer, cpuReads: Int
    ) {
        var (timer, time, cpu, reads) = (TurnTimer(), UInt64(7_000_000), UInt64(9000), 0)
        timer.begin(at: time, cpu: cpu, cpuBeforeCall: 4000)
        for (phase, length, used) in phases.map({ (Optional($0), $1, $2) }) + [(nil, 0, 0)] {
            timer.enter(phase, at: time) {
                reads += 1
                return cpu
            }
            (time, cpu) = (time + length * 1000, cpu + used * 1000)
        }
        return (timer, reads)
    }

    @Test(arguments: [
        (TurnPhase.commands, 900, TurnPhase.commands), (.commands, 100, .offCPU), (.aof, 900, .aof),
        (.aof, 100, .diskWait),
        (.replication, 0, .offCPU), (.eviction, 1000, .eviction),
    ])
    func aLongPhaseIsBlamedOnlyForItsCPUTime(phase: TurnPhase, cpu: Int, blamed: TurnPhase) {
        let (timer, reads) = turn([(.receive, 10, 10), (phase, 1000, UInt64(cpu)), (.replies, 2, 2)])
        #expect(timer.longest == blamed && timer[phase] == UInt64(cpu) * 1000)
        #expect(timer.total == 1_017_000 && timer[.network] == 5000 && reads == 1 && timer.phase == nil)
    }

    @Test func shortPhasesCostNoSystemCall() {
        let (timer, reads) = turn([(.receive, 3, 3), (.commands, 20, 20), (.receive, 1, 1)])
        #expect(reads == 0 && timer[.receive] == 4000 && timer.longest == .commands)
    }

    @Test(arguments: [(0, 100), (100, 100), (400, 400), (5000, 600)])
    func evictionInsideWritesCountsAsEviction(evicting: Int, expected: Int) {
        var timer = turn([(.commands, 500, 500), (.eviction, 100, 100)]).timer
        timer.moveToEviction(atLeast: UInt64(evicting) * 1000)
        #expect(timer[.eviction] == UInt64(expected) * 1000 && timer.total == 605_000)
    }
}
