import Reactor
import Testing

struct AcceptPacingTests {
    private func at(_ millis: UInt64) -> Instant { Instant(nanoseconds: 1).advanced(byMillis: millis) }

    private func paused() -> AcceptPacing {
        var pacing = AcceptPacing()
        for _ in 0..<16 { pacing.noteDeparture(at: at(0)) }
        #expect(pacing.choose(at: at(0), waiting: 100) == .pause)
        return pacing
    }

    @Test func aBusyCoreWithOccasionalDeparturesAccepts() {
        var pacing = AcceptPacing()
        for millis in stride(from: UInt64(0), to: 5000, by: 10) {
            pacing.noteDeparture(at: at(millis))
            #expect(pacing.choose(at: at(millis), waiting: 1000) == nil)
        }
    }

    @Test func acceptsWheneverItHasCaughtUp() {
        var pacing = paused()
        #expect(pacing.choose(at: at(10), waiting: 7) == .resume)
        #expect(pacing.choose(at: at(20), waiting: 8) == .pause)
        #expect(pacing.choose(at: at(30), waiting: 0) == .resume)
        #expect(pacing.isShedding)
        #expect(pacing.choose(at: at(2030), waiting: 0) == nil)
        #expect(!pacing.isShedding)
        #expect(pacing.choose(at: at(2040), waiting: 100) == nil)
    }

    @Test func aPauseLastsOnlyWhileClientsKeepConnecting() {
        var pacing = paused()
        #expect(pacing.choose(at: at(199), waiting: 100) == nil)
        #expect(pacing.choose(at: at(200), waiting: 100) == .takeQueued)
        for _ in 0..<AcceptPacing.backlog { pacing.noteAccepted() }
        #expect(pacing.choose(at: at(400), waiting: 100) == .takeQueued)
        #expect(pacing.choose(at: at(600), waiting: 100) == .resume)
        #expect(!pacing.isOverloaded)
    }
}
