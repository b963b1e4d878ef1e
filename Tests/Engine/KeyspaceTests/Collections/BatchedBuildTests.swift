import TestSupport
import Testing

@testable import Keyspace

/// Collections that get their elements many at a time, against plain arrays.
@Suite struct BatchedBuildTests {
    enum Order: CaseIterable { case ascending, descending, shuffled }

    private static let kinds: [ValueKind] = [.set, .sortedSet, .hash, .stream]

    /// Every `longEvery`th element is too long for a leaf. Scores repeat, so that members decide the order.
    private func items(_ kind: ValueKind, count: Int, longEvery: Int, _ order: Order) -> [Item] {
        var dice = Dice(seed: 5)
        var items = (0..<count).map { number in
            var item = Item.numbered(number, kind)
            item.key += Array(repeating: 120, count: number % longEvery == 1 ? 300 : dice.below(70))
            item.score = (item.score / 100).rounded(.down)
            return item
        }
        if order == .descending { items.reverse() }
        for index in items.indices where order == .shuffled { items.swapAt(index, dice.below(index + 1)) }
        return items
    }

    private func image(_ kind: ValueKind, _ items: some Sequence<Item>) -> CollectionImage {
        var image = CollectionImage(kind: kind)
        for item in items {
            let (key, value) = (item.key, item.value)
            switch kind {
            case .sortedSet: image.append(key.raw, score: item.score)
            case .hash, .stream: image.append(key.raw, value: value.raw)
            default: image.append(key.raw)
            }
        }
        return image
    }

    /// Stores the key unless a batch fails.
    private func build(_ kind: ValueKind, _ items: [Item], batch: Int, in shard: inout Shard) -> LoadOutcome {
        var value = PartialValue(in: db0, isLoad: false)
        value.isNeverPacked = true
        defer { shard.discard(&value) }
        for first in stride(from: 0, to: items.count, by: batch) {
            var image = image(kind, items[first...].prefix(batch))
            let outcome = shard.add(&image, to: &value)
            guard outcome == .stored else { return outcome }
        }
        let key = bytes("key")
        return shard.store(&value, key.raw, shard.hash(key.raw), expiry: nil, at: start)
    }

    @Test(arguments: kinds, Order.allCases)
    func batchesAreMergedInAnyOrder(_ kind: ValueKind, _ order: Order) throws {
        for (batch, longEvery) in [(3, 50), (200, 50), (200, .max), (1500, 400), (1500, .max)] {
            var shard = makeGroupedShard()
            let given = items(kind, count: 3000, longEvery: longEvery, order)
            let outcome = build(kind, given, batch: batch, in: &shard)
            let (found, collection) = (try shard.items(kind), try shard.open(kind))
            #expect(outcome == .stored && found.count == given.count && Set(found) == Set(given))
            if kind == .sortedSet || kind == .stream {
                #expect(found.map(\.key) == given.map(\.key).sorted { $0.lexicographicallyPrecedes($1) })
            }
            let missing = given.count { item in
                let key = item.key
                return !shard.view(of: collection).contains(key.raw)
            }
            #expect(missing == 0)
            shard.expectSound()
        }
    }

    @Test(arguments: kinds, [0, 1, 700, 1400])
    func aMemberOfAnEarlierBatchIsRefused(_ kind: ValueKind, repeated: Int) throws {
        var shard = makeGroupedShard()
        var given = items(kind, count: 1500, longEvery: 1000, .ascending)
        given[1450].key = given[repeated].key
        let outcome = build(kind, given, batch: 500, in: &shard)
        let found = try shard.items(kind)
        #expect(outcome == .duplicate && found.isEmpty)
        shard.expectSound()
    }

    @Test(arguments: kinds)
    func aBuildWithoutRoomLeavesNothing(_ kind: ValueKind) throws {
        var shard = makeShard(arenaBytes: 8 << 20)
        var filled = 0
        while case let name = bytes("\(filled)"), case let value = [UInt8](repeating: 1, count: 20_000),
            shard.store(
                name.raw, shard.hash(name.raw), in: db0, value: value.raw, encoding: .raw, expiry: .clear,
                at: start) != nil
        { filled += 1 }
        let given = items(kind, count: 6000, longEvery: 900, .shuffled)
        var failures = 0
        while build(kind, given, batch: 2000, in: &shard) == .noRoom {
            while shard.freeRemovedCollections() {}
            shard.expectSound()
            for _ in 0..<8 {
                filled -= 1
                shard.remove(try present(shard.look(bytes("\(filled)"))), in: db0)
            }
            failures += 1
        }
        let found = try shard.items(kind)
        #expect(failures > 0 && Set(found) == Set(given))
    }

    private final class Sink: SlicingSnapshotSink {
        var found: [Item] = []

        func take(_ entry: borrowing SnapshotEntry) { found = entry.collection.items() }

        func takeSlice(of entry: borrowing SnapshotEntry, atMost elements: Int) -> Bool {
            take(entry)
            return true
        }
    }

    @Test(arguments: [3, 20, Int.max], [0, 10, 2000])
    func aListGrowsAtBothEndsBesideASnapshot(longEvery: Int, countBefore: Int) throws {
        var shard = makeGroupedShard()
        var list = try shard.fill(.list, count: countBefore)
        var model = try shard.items(.list)
        let (before, sink) = (model, Sink())
        shard.beginSnapshot(into: sink)
        for (count, atFront) in [(128, true), (700, false), (1100, true), (129, true), (130, false)] {
            let added = items(.list, count: count, longEvery: longEvery, .shuffled)
            let changes = shard.changes
            let outcome = shard.insert(image(.list, added), atFront: atFront, in: &list)
            model.insert(contentsOf: added, at: atFront ? 0 : model.count)
            let (found, changed) = (try shard.items(.list), shard.changes - changes)
            #expect(outcome == .added && found == model && changed == count)
            shard.expectSound()
        }
        while shard.continueSnapshot(atMost: 16) {}
        #expect(sink.found == before)
        shard.expectSound()
    }
}
