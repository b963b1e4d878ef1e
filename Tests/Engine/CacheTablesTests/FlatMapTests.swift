import CacheTables
import Testing

@Suite struct FlatMapTests {
    /// Grows, is emptied in the order of its keys, and shrinks.
    @Test(arguments: [6, 100, 5000] as [UInt64]) func itAgreesWithADictionary(keyCount: UInt64) {
        var (map, model) = (FlatMap<UInt64, [Int]>(), [UInt64: [Int]]())
        var state = keyCount
        for step in 0..<10_000 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            let key = (state >> 33) % keyCount
            switch (state >> 20) % 4 {
            case 0: (map[key], model[key]) = (nil, nil)
            case 1:
                map[key]?.append(step)
                model[key]?.append(step)
            default: (map[key], model[key]) = ([step], [step])
            }
            if map[key] != model[key] || map.count != model.count { Issue.record("step \(step)") }
        }
        #expect(map.keys.sorted() == model.keys.sorted())
        #expect(map.keys.allSatisfy { map[$0].take() == model[$0] })
        #expect(map.isEmpty && map.capacity <= 1024)
    }
}
