import Testing

@testable import Keyspace

struct AccessTimelineTests {
    @Test func aTimeIsTooEarlyByAFewPercentOfItsAgeAtMost() throws {
        var timeline = AccessTimeline()
        #expect(timeline.second(of: 0) == nil)
        let end: Int64 = 200_000
        for second in 0...end { timeline.mark(UInt64(3 * second), at: second) }
        for age: Int64 in [0, 1, 2, 30, 59, 300, 3600, 86_400, end] {
            let found = try #require(timeline.second(of: UInt64(3 * (end - age) + 2)))
            #expect((age...age + age / 16).contains(end - found), "\(age)")
        }
    }
}
