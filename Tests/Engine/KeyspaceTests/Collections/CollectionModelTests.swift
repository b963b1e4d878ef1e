import TestSupport
import Testing

@testable import Keyspace

/// Random writes and reads against a sorted array, from empty to three levels and back.
@Suite struct CollectionModelTests {
    private struct Model {
        let kind: ValueKind
        var dice: Dice
        let keyCount: Int
        /// In rank order, except for hashes and sets, which are sorted by key here.
        var items: [Item] = []
        var scores: [[UInt8]: Double] = [:]

        func precedes(_ a: Item, _ b: Item) -> Bool {
            a.score != b.score ? a.score < b.score : a.key.lexicographicallyPrecedes(b.key)
        }

        func place(of item: Item) -> Int {
            var (low, high) = (0, items.count)
            while low < high {
                let middle = (low + high) / 2
                if precedes(items[middle], item) { low = middle + 1 } else { high = middle }
            }
            return low
        }

        func index(of key: [UInt8]) -> Int? { scores[key].map { place(of: Item(key: key, score: $0)) } }

        mutating func remove(_ key: [UInt8]) -> Bool {
            guard let index = index(of: key) else { return false }
            items.remove(at: index)
            scores[key] = nil
            return true
        }

        mutating func item() -> Item {
            let number = dice.below(keyCount)
            let padding = keyCount > 100 && number % 11 == 0 ? number % 400 : number % 30
            let name =
                number % 3 == 0
                ? "\(number - 20)" : "a shared beginning \(number)" + String(repeating: "x", count: padding)
            var item = Item(key: number == 1 ? [] : bytes(name))
            if kind == .sortedSet {
                item.score =
                    [0, -.infinity, .infinity, Double(dice.below(50) - 25), Double(dice.below(9999)) / -7][
                        dice.below(5)]
            }
            if kind == .hash || kind == .stream {
                item.value = Array(
                    repeating: UInt8(dice.below(256)), count: dice.below(keyCount > 100 ? 20 : 4) * 15)
            }
            return item
        }
    }

    @Test(arguments: collectionKinds, [40, 6000])
    func agreesWithTheModel(_ kind: ValueKind, keyCount: Int) throws {
        var model = Model(kind: kind, dice: Dice(seed: freshSeed("collections")), keyCount: keyCount)
        var shard = makeGroupedShard()
        var collection = try shard.open(kind)
        let steps = max(600, keyCount) * (TestTier.isLong ? 10 : 1)
        for step in 0..<2 * steps {
            if model.dice.below(10) < (step < steps ? 9 : 3) {
                write(&model, &shard, &collection)
            } else {
                remove(&model, &shard, &collection, atMost: step < steps ? 2 : 8)
            }
            try #require(collection.count == model.items.count, "step \(step)")
            if step % 16 == 0 { read(&model, shard.view(of: collection)) }
            guard step % (steps / 3) == 0 else { continue }
            let found = shard.view(of: collection).items()
            #expect((kind == .set || kind == .hash ? found.sorted(by: model.precedes) : found) == model.items)
            shard.expectSound()
        }
        shard.remove(ranks: 0..<collection.count, from: &collection)
        #expect(collection.exists == (kind == .stream))
        while shard.freeRemovedCollections() {}
        shard.expectSound()
    }

    private func write(_ model: inout Model, _ shard: inout Shard, _ collection: inout CollectionRef) {
        let (item, count) = (model.item(), model.items.count)
        var (outcome, expected) = (PutOutcome.added, PutOutcome.added)
        if model.kind != .list {
            if let score = model.scores[item.key] {
                expected =
                    model.kind == .set || model.kind == .sortedSet && score == item.score
                    ? .unchanged : .replaced
            }
            _ = model.remove(item.key)
            model.items.insert(item, at: model.place(of: item))
            model.scores[item.key] = item.score
            outcome = shard.put(item, in: &collection)
        } else if count > 0, model.dice.below(6) == 0 {
            let rank = model.dice.below(count)
            (model.items[rank], expected) = (item, .replaced)
            outcome = shard.replace(at: rank, with: item.key.raw, in: &collection)
        } else {
            let rank = [0, count, model.dice.below(count + 1)][model.dice.below(3)]
            model.items.insert(item, at: rank)
            outcome = shard.insert(item.key.raw, at: rank, in: &collection)
        }
        #expect(outcome == expected)
    }

    private func remove(
        _ model: inout Model, _ shard: inout Shard, _ collection: inout CollectionRef, atMost: Int
    ) {
        if model.kind != .list, model.dice.below(2) == 0 {
            let key = model.item().key
            let (wasThere, expected) = (shard.remove(key.raw, from: &collection), model.remove(key))
            #expect(wasThere == expected)
            return
        }
        let first = model.dice.below(3) == 0 ? 0 : model.dice.below(collection.count + 1)
        let ranks = first..<min(collection.count, first + model.dice.below(atMost + 1))
        if model.kind == .list {
            model.items.removeSubrange(ranks)
        } else {
            for item in shard.view(of: collection).items(in: ranks) { _ = model.remove(item.key) }
        }
        shard.remove(ranks: ranks, from: &collection)
    }

    private func read(_ model: inout Model, _ view: CollectionView) {
        let (item, kind) = (model.item(), model.kind)
        if kind != .set, kind != .hash {
            let first = model.dice.below(view.count + 1)
            let ranks = first..<min(view.count, first + 40)
            let (forward, backward) = (view.items(in: ranks), view.items(in: ranks, reversed: true))
            #expect(forward == Array(model.items[ranks]) && backward == forward.reversed())
        }
        guard kind != .list else { return }
        let (index, isThere) = (model.index(of: item.key), view.contains(item.key.raw))
        #expect(isThere == (index != nil))
        if let index, let value = view.value(of: item.key.raw) {
            let copy = array(value)
            #expect(copy == model.items[index].value)
        }
        guard kind == .sortedSet || kind == .stream else { return }
        let rank = view.rank(of: item.key.raw)
        #expect(rank == index)
        let bounds = [false, true].map {
            kind == .stream
                ? view.rank(ofKey: item.key.raw, after: $0) : view.rank(ofScore: item.score, after: $0)
        }
        if kind == .stream {
            #expect(bounds == [model.place(of: item), model.place(of: item) + (isThere ? 1 : 0)])
        } else {
            let (lower, noHigher) = (
                model.items.count { $0.score < item.score }, model.items.count { $0.score <= item.score }
            )
            #expect(bounds == [lower, noHigher])
        }
    }

    @Test func wholeNumbersStaySortedUntilTextJoinsThem() throws {
        var shard = makeGroupedShard()
        var set = try shard.open(.set)
        let numbers: [Int64] = [5, -10, .max, 0, -9, 100, .min, 5, 99]
        for number in numbers { shard.put(Item(key: bytes("\(number)")), in: &set) }
        let (found, before) = (try shard.items(.set), shard.encoding(of: try present(set.id)))
        #expect(found.map(\.key) == Set(numbers).sorted().map { bytes("\($0)") } && before == .intset)
        shard.put(Item(key: bytes("05")), in: &set)
        let after = shard.encoding(of: try present(set.id))
        #expect(after == .listpack && set.count == 9)
    }

    @Test(arguments: [ValueKind.set, .sortedSet, .hash])
    func aScanReturnsWhatStaysExactlyOnce(_ kind: ValueKind) throws {
        var shard = makeGroupedShard()
        var collection = try shard.fill(kind, count: 1000)
        var (seen, cursor, number) = ([[UInt8]: Int](), 0 as UInt64, 1000)
        repeat {
            cursor = shard.view(of: collection).scan(from: cursor, count: 20) {
                seen[array($0.key), default: 0] += 1
            }
            for _ in 0..<10 {
                shard.put(.numbered(number, kind), in: &collection)
                let gone = Item.numbered(number - 500, kind).key
                _ = shard.remove(gone.raw, from: &collection)
                number += 1
            }
        } while cursor != 0
        #expect((0..<500).allSatisfy { seen[Item.numbered($0, kind).key] == 1 })
    }
}
