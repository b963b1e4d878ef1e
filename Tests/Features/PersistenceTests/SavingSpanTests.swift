import Reactor
import Testing

@testable import Persistence

@Suite("The span in which the kernel works for files of data")
struct SavingSpanTests {
    @Test("lasts from a job's beginning until a second after its end")
    func aSecondMore() {
        var span = SavingSpan()
        let began = Instant(nanoseconds: 5_000_000_000)
        func isIn(_ millis: UInt64, isUnderWay: Bool) -> Bool {
            span.contains(began.advanced(byMillis: millis), isUnderWay: isUnderWay)
        }
        #expect(!isIn(0, isUnderWay: false))
        #expect(isIn(10, isUnderWay: true) && isIn(3000, isUnderWay: true))
        #expect(isIn(3001, isUnderWay: false) && isIn(3999, isUnderWay: false))
        #expect(!isIn(4000, isUnderWay: false))
    }
}
