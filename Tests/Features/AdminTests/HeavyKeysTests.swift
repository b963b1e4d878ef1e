import Testing

@testable import Admin

struct HeavyKeysTests {
    @Test func aSumIsNeverTooHighAndNotFarTooLow() throws {
        var (keys, total, heavy) = (HeavyKeys(), UInt64(0), UInt64(0))
        for number in 0..<UInt64(6000) {
            let isHeavy = number % 50 == 49
            let weight = 10 + number % 7
            keys.add(weight, to: Array((isHeavy ? "heavy" : "light:\(number)").utf8))
            (total, heavy) = (total + weight, heavy + (isHeavy ? weight : 0))
            #expect(keys.weights.count <= HeavyKeys.capacity)
        }
        let top = try #require(HeavyKeys.top(1, of: [keys]) { _ in true }.first)
        #expect(top.key == Array("heavy".utf8))
        #expect(top.value <= heavy && heavy - top.value <= 2 * total / UInt64(HeavyKeys.capacity))
    }
}
