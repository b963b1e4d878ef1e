import Foundation
import Testing

@testable import CoronetCache

private final class Row: NSObject, CacheKey, Sendable {}

private final class DescribedRow: NSObject, CacheKey, Sendable {
    override var description: String { "row 7" }
}

@Suite struct KeyTests {
    @Test(arguments: ["", "item:1", "item:{1}", "item:a#b{1}", "item:1~", "item:#{1}", "item:a#1{}"])
    func ordinaryKeysStayAsTheyAre(key: String) { #expect(distinctFromCompanions(key) == key) }

    @Test func noKeyIsTheCompanionOfAnother() {
        let companions = [companion(of: "item:1", "#0"), companion(of: "item:1", ":lease")]
        let keys = companions.flatMap { [$0, $0 + "~", $0 + "~~"] }
        #expect(Set(keys.map(distinctFromCompanions) + companions).count == keys.count + companions.count)
    }

    @Test func aMemoryAddressIsNoKey() async {
        #expect(DescribedRow().cacheKey == "row 7")
        await #expect(processExitsWith: .failure) { _ = Row().cacheKey }
    }
}
