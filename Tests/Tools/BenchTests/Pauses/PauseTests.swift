import Reactor
import Synchronization
import Testing

@testable import Bench

@Suite struct PauseTests {
    private static let milli: UInt64 = 1_000_000

    /// A pause from 10 to 12 ms leaves out what was due from 9 to 22 ms.
    @Test(arguments: [
        (8_999_999, false), (9_000_000, true), (11_000_000, true), (21_999_999, true), (22_000_000, false),
    ])
    func theWindowAroundAPause(due: UInt64, isLeftOut: Bool) {
        var windows = PauseWindows()
        windows.note(pause: 10 * Self.milli..<12 * Self.milli)
        #expect(windows.leavesOut(due: due) == isLeftOut)
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func pausesInAnyOrderLeaveOutWhatEachDoes(seed: UInt64) {
        var (chance, windows) = (Chance(seed: seed), PauseWindows())
        let pauses = (0..<60).map { _ in
            let start = chance.next() % (1000 * Self.milli)
            return start..<start + 1 + chance.next() % (3 * Self.milli)
        }
        for pause in pauses { windows.note(pause: pause) }
        for due in stride(from: 0, to: 1020 * Self.milli, by: 250_001) {
            let isNear = pauses.contains {
                due + Self.milli >= $0.lowerBound && due < $0.upperBound + 5 * UInt64($0.count)
            }
            #expect(windows.leavesOut(due: due) == isNear)
        }
    }

    @Test func oldWindowsAreForgotten() {
        var windows = PauseWindows()
        let starts = (1...PauseWindows.countMax + 1).map { UInt64($0) * 100 * Self.milli }
        for start in starts { windows.note(pause: start..<start + Self.milli) }
        #expect(windows.windows.count <= PauseWindows.countMax)
        #expect(!windows.leavesOut(due: starts[0]) && windows.leavesOut(due: starts[starts.count - 1]))
    }

    @Test func aRequestWaitsForTheSlowestProbe() {
        let log = PauseLog(probeCount: 2)
        var outside = OutsidePauses()
        outside.note(.init(due: 5 * Self.milli, nanoseconds: 100, count: 3))
        outside.note(.init(due: 10 * Self.milli, nanoseconds: 9000, count: 2))
        log.advance(probe: 0, to: 50 * Self.milli)
        log.advance(probe: 1, to: 10 * Self.milli)
        outside.settle(by: log)
        #expect(outside.latency.totalCount == 3)
        log.note(pause: 10 * Self.milli..<20 * Self.milli)
        log.advance(probe: 1, to: 20 * Self.milli)
        outside.settle(by: log)
        #expect(outside.latency.totalCount == 3 && outside.latency.max == 100)
    }

    @Test func aProbeThatIsStuckLeavesNothingOut() {
        var outside = OutsidePauses()
        for due in 0..<OutsidePauses.waitingMax + 7 {
            outside.note(.init(due: UInt64(due), nanoseconds: 1, count: 1))
        }
        #expect(outside.latency.totalCount == 7)
    }

    /// The generator sees the same replies in both cases. Only the probe tells them apart.
    @Test(arguments: [false, true])
    func aStallCountsUnlessTheHostHasPaused(hasPaused: Bool) throws {
        var options = BenchOptions()
        (options.rate, options.duration, options.warmup, options.connections) = (2000, 0.5, 0, 4)
        let (log, store) = (PauseLog(probeCount: 1), MiniStore())
        let run = try SimulatedRun(options, pauses: log, answer: store.answer)
        func pass(millis: Int) {
            for _ in 0..<10 * millis {
                run.step()
                if !run.isStalled { log.advance(probe: 0, to: run.world.now.nanoseconds) }
            }
        }
        pass(millis: 100)
        let start = run.world.now.nanoseconds
        run.isStalled = true
        pass(millis: 30)
        if hasPaused { log.note(pause: start..<run.world.now.nanoseconds) }
        run.isStalled = false
        #expect(run.finish())
        log.advance(probe: 0, to: .max)
        var tally = run.tally
        tally.outsidePauses?.settle(by: log)
        let summary = Summary(options, [tally])
        let trial = Trial(summary)
        #expect(trial.p99 > 25_000 && trial.ownDelay < 500)
        if hasPaused {
            #expect(try #require(trial.p99OutsidePauses) < 1000)
            #expect(abs(try #require(summary.leftOutShare) - 0.181 / 0.5) < 0.005)
        } else {
            #expect(trial.p99OutsidePauses == trial.p99 && summary.leftOutShare == 0)
        }
    }
}
