import Reactor
import Testing
import Wire

@testable import FollowPostgres

@Suite struct ProgressTests {
    private func second(_ number: UInt64) -> Instant { Instant(nanoseconds: number * 1_000_000_000) }

    @Test func aPositionIsConfirmedFiveSecondsAfterItsMarker() {
        var progress = Progress(confirmed: LSN(1))
        let confirmed = (0..<8).map { (time: UInt64) in
            progress.noteMarked(LSN(10 + time), at: second(time))
            return progress.confirmed.value
        }
        #expect(confirmed == [1, 1, 1, 1, 1, 10, 11, 12])
    }

    @Test func theCacheIsAsCurrentAsTheLastLogEndThatItHasReached() {
        var progress = Progress(confirmed: LSN(0))
        for time: UInt64 in 1...3 { progress.noteLogEnd(LSN(time * 10), at: second(time)) }
        progress.noteApplied(LSN(9))
        #expect(progress.currentAsOf == nil)
        progress.noteApplied(LSN(29))
        #expect(progress.currentAsOf == second(2))
    }

    @Test func whichMarkersAllowAReplay() throws {
        let start = Marker(history: "1-a", position: try LSN(parsing: "1/A0"))
        let texts = ["1-a 1/A0", "1-a 1/FF", "1-a 1/9F", "1-a 2/1", "2-a 1/A0", "1-a", "1-a x"]
        let allowed = texts.map {
            Marker(.bulk(Array($0.utf8)))?.allowsReplay(from: start, end: LSN(2 << 32)) == true
        }
        #expect(allowed == [true, true, false, false, false, false, false])
        #expect(start.text == texts[0])
        let key = Marker.key(source: "7:coronet", in: [100...200])
        let slot = Slot.of(key: key.span.raw).rawValue
        #expect((100...200).contains(slot))
    }

    @Test(arguments: [("", 0), ("FIRST 1 (a, coronet2)", 0), ("*", 1), ("ANY 1 (a,\"Coronet\")", 1)])
    func itMustNotBeASynchronousStandby(names: String, problemCount: Int) {
        #expect(Setup(synchronousStandbys: names).problems(for: []).count == problemCount)
    }

    @Test func theFingerprintIgnoresOnlyTheOrderOfRules() throws {
        let rules = [try Rule(.key, "t=a"), try Rule(.tag, "t=a")]
        let setup = Setup(publication: .init(version: "1"), sources: ["t": .init(id: 1, name: "t")])
        var (replaced, altered) = (setup, setup)
        (replaced.sources["t"], altered.publication) = (.init(id: 2, name: "t"), .init(version: "2"))
        #expect(setup.fingerprint(for: rules) == setup.fingerprint(for: rules.reversed()))
        let all =
            [setup, replaced, altered].map { $0.fingerprint(for: rules) } + [
                setup.fingerprint(for: [rules[0]])
            ]
        #expect(Set(all).count == 4)
    }
}
