import Testing

@testable import Keyspace

/// What only ordered maps have: appends, sorted runs and ranges of keys, each against a sorted array.
@Suite struct OrderedMapTests {
    /// Keys of one tag share 0, 9 or 18 more bytes. Some values are too long for a leaf.
    private static func item(tag: UInt8, _ number: Int, _ dice: inout Dice) -> Item {
        let key =
            [tag] + [UInt8](repeating: 7, count: Int(tag) % 3 * 9) + [
                UInt8(number >> 8), UInt8(number & 255),
            ]
        let length = dice.below(40) == 0 ? 225 + dice.below(40) : dice.below(12)
        return Item(key: key, value: Array(repeating: UInt8(dice.below(256)), count: length))
    }

    private static func sorted(_ items: [Item]) -> [Item] {
        items.sorted { $0.key.lexicographicallyPrecedes($1.key) }
    }

    private static func image(_ others: [Item], run: [Item]) -> CollectionImage {
        var image = CollectionImage(kind: .stream)
        for item in others { image.append(item.key.raw, value: item.value.raw) }
        for start in stride(from: 0, to: run.count, by: 100) {
            let records = run[start...].prefix(100).map { [UInt8($0.key.count)] + $0.key + $0.value }
            let (joined, lengths) = (records.flatMap { $0 }, records.map { UInt8(clamping: $0.count) })
            image.append(
                sorted: joined.raw, lengths: lengths.raw,
                longLengths: records.map(\.count).filter { $0 > 254 })
        }
        return image
    }

    @Test(arguments: [(0, 0, 1), (2, 3, 10), (0, 200, 700), (200, 0, 700), (70, 70, 9000)])
    func aSortedRunLiesBetweenTheOtherKeys(before: Int, after: Int, count: Int) throws {
        var dice = Dice(seed: UInt64(count + before))
        let others =
            (0..<before).map { Self.item(tag: 0, $0, &dice) }
            + (0..<after).map { Self.item(tag: 2, $0, &dice) }
        let run = (0..<count).map { Self.item(tag: 1, $0, &dice) }
        var shard = makeShard()
        let key = bytes("key")
        let outcome = shard.store(
            Self.image(others, run: run), key.raw, shard.hash(key.raw), in: db0, expiry: .clear, at: start)
        let found = try shard.items(.stream)
        #expect(outcome == .stored && found == Self.sorted(others + run))
        shard.expectSound()
    }

    @Test func appendsBeforeOtherKeysAndReadsRanges() throws {
        var dice = Dice(seed: 1)
        var shard = makeShard()
        var map = try shard.open(.stream)
        var items: [Item] = []
        for number in 0..<2000 {
            let item = Self.item(tag: UInt8(dice.below(2) == 0 ? 3 : 1 + dice.below(5)), number, &dice)
            let outcome = shard.append(item.key.raw, value: item.value.raw, to: &map)
            #expect(outcome == .added)
            items.append(item)
        }
        for (length, expected) in [(40, PutOutcome.added), (40, .replaced), (300, .replaced), (3, .replaced)]
        {
            let (key, value) = ([0] as [UInt8], [UInt8](repeating: 1, count: length))
            let outcome = shard.put(lowest: key.raw, value: value.raw, in: &map)
            #expect(outcome == expected)
        }
        items = Self.sorted(items + [Item(key: [0], value: [1, 1, 1])])
        let found = try shard.items(.stream)
        #expect(found == items)
        shard.expectSound()

        for _ in 0..<100 {
            let low = dice.below(items.count)
            let high = min(items.count - 1, max(0, low - 2 + dice.below(dice.below(2) == 0 ? 9 : 400)))
            let (first, end) = (Array(items[low].key.dropLast(dice.below(2))), items[high].key)
            let includesEnd = dice.below(2) == 0
            let lower = items.count { $0.key.lexicographicallyPrecedes(first) }
            let ranks = shard.view(of: map).ranks(
                fromKey: first.raw, toKey: end.raw, includesEnd: includesEnd)
            #expect(ranks == lower..<max(lower, includesEnd ? high + 1 : high))

            var records: [[UInt8]] = []
            shard.view(of: map).forEachRun(in: ranks) { run, lengths in
                var rest = array(run)[...]
                for length in lengths.isEmpty ? [rest.count] : array(lengths).map({ Int($0) }) {
                    records.append(Array(rest.prefix(length)))
                    rest = rest.dropFirst(length)
                }
                return true
            }
            let expected = items[ranks].map { [UInt8($0.key.count)] + $0.key + $0.value }
            #expect(records == expected)
        }
    }
}
