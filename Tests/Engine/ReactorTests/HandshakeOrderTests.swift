import Testing

@testable import Reactor

struct HandshakeOrderTests {
    /// Each millisecond three clients come that wait for 300 ms, and one is served. One client among them waits for ever.
    @Test func inAStormMostAreServedAtOnceAndAPatientOneSoon() {
        var (order, queue) = (HandshakeOrder(), [(came: Int, isPatient: Bool)]())
        var (prompt, patientWait) = (0, Int.max)
        for now in 0..<3000 {
            queue += [(now, now == 1000), (now, false), (now, false)]
            queue.removeAll { !$0.isPatient && now - $0.came > 300 }
            let takesNewest = order.takesNewest(oldestWaitedNanos: UInt64(now - queue[0].came) * 1_000_000)
            let served = takesNewest ? queue.removeLast() : queue.removeFirst()
            if served.isPatient { patientWait = now - served.came }
            if now - served.came < 100 { prompt += 1 }
        }
        #expect(prompt > 2200 && patientWait <= 305)
    }
}
