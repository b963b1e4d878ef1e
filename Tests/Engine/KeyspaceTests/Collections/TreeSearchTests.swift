import Testing

@testable import Keyspace

struct TreeSearchTests {
    /// Hashes that are far from uniform, and equal over many leaves, make the guesses wrong but not the answers.
    @Test(arguments: [1, 3, 500, 1 << 32])
    func recordsAreFoundHoweverTheirHashesCollide(hashes: Int) {
        var shard = makeShard()
        var tree = Tree(.hashed, heap: 0)
        var dice = Dice(seed: 5)
        let prefixes = (0..<4_000).map { _ in (UInt64(dice.below(hashes)) ^ 0xFFFF_FFFF) << 32 }
        func key(_ number: Int) -> [UInt8] {
            bytes(String(repeating: "k", count: number % 301) + "\(number)")
        }
        for number in stride(from: 0, to: prefixes.count, by: 2) {
            let key = key(number)
            let isStored = shard.insert(Record(prefix: prefixes[number], key: ByteRun(key.raw)), in: &tree)
            #expect(isStored)
            withExtendedLifetime(key) {}
        }
        for number in prefixes.indices {
            let key = key(number)
            let found = tree.find(
                Record(prefix: prefixes[number], key: ByteRun(key.raw)), shard.arena.addresses)
            #expect(found?.key.copied() == (number % 2 == 0 ? key : nil))
            withExtendedLifetime(key) {}
        }
    }

    @Test func bytesCompareLikeArrays() {
        var dice = Dice(seed: 9)
        for _ in 0..<3_000 {
            let shared = [UInt8](repeating: 0x80, count: dice.below(45))
            func some() -> [UInt8] {
                shared + (0..<dice.below(4)).map { _ in [0, 0x80, 0xFF][dice.below(3)] }
            }
            let (a, b) = (some(), some())
            let order = ByteRun(a.raw).compare(to: ByteRun(b.raw))
            #expect(order.signum() == (a == b ? 0 : a.lexicographicallyPrecedes(b) ? -1 : 1))
        }
    }
}
