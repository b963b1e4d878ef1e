import Reactor
import Testing

@testable import Node

@Suite struct HeldKeysTests {
    /// The hashes crowd around the end of the table, so that runs of slots wrap.
    @Test(arguments: [1 as UInt64, 2, 3])
    func agreesWithADictionary(seed: UInt64) {
        var random = SimulatedRandom(seed: seed)
        var table = HeldKeys()
        var model: [UInt64: Int32] = [:]
        for step in 0..<Int32(10_000) {
            let hash = UInt64(random.below(30)) << 32 | UInt64(1020 + random.below(8))
            let index = table.index(of: hash)
            #expect(index.map { table[$0].head } == model[hash])
            if let index, random.once(in: 2) {
                table.remove(at: index)
                model[hash] = nil
            } else if table.insert(hash, head: step) == nil {
                #expect(model.updateValue(step, forKey: hash) == nil)
            }
            #expect(table.count == model.count)
        }
    }
}
