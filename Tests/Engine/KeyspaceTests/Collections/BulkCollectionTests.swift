import Testing

@testable import Keyspace

/// Operations on many elements at once, against plain arrays.
@Suite struct BulkCollectionTests {
    private final class Sink: SlicingSnapshotSink {
        var found: [Item] = []

        func take(_ entry: borrowing SnapshotEntry) { found = entry.collection.items() }

        func takeSlice(of entry: borrowing SnapshotEntry, atMost elements: Int) -> Bool {
            found = entry.collection.items()
            return true
        }
    }

    /// Every seventh member is too long for a leaf.
    private func member(_ number: Int) -> [UInt8] {
        bytes("\(number)") + Array(repeating: 120, count: number % 7 == 0 ? 300 : number % 40)
    }

    @Test(arguments: [ValueKind.list, .set, .sortedSet, .hash])
    func aCopyWithoutRoomChangesNothing(_ kind: ValueKind) throws {
        var shard = makeShard(arenaBytes: 8 << 20)
        var collection = try shard.open(kind)
        for number in 0..<400 {
            shard.put(
                Item(key: member(number) + (number % 7 == 0 ? Array(repeating: 1, count: 9000) : [])),
                in: &collection)
        }
        let before = try shard.items(kind)
        var copies = 0
        while true {
            let (id, name, used) = (
                try present(shard.look(bytes("key"))), bytes("\(copies)"), shard.usedBytes
            )
            guard shard.copy(id, to: name.raw, shard.hash(name.raw), in: db0, at: start) != nil else {
                let (left, isMissing) = (shard.usedBytes, shard.look(name) == nil)
                #expect(left == used && isMissing)
                break
            }
            copies += 1
        }
        shard.expectSound()
        shard.remove(try present(shard.look(bytes("key"))), in: db0)
        let copy = try shard.items(kind, "0")
        #expect(copy == before)
        shard.expectSound()
    }

    @Test(arguments: [1, 5, 1000], [false, true])
    func largeRangesLeaveBothTreesOfASortedSet(scores: Int, isInSnapshot: Bool) throws {
        var shard = makeShard()
        var dice = Dice(seed: 3)
        var set = try shard.open(.sortedSet)
        for number in 0..<900 {
            shard.put(Item(key: member(number), score: Double(dice.below(scores))), in: &set)
        }
        var model = try shard.items(.sortedSet)
        let (before, sink) = (model, Sink())
        if isInSnapshot { shard.beginSnapshot(into: sink) }
        for length in [60, 500, 100, 230, 9] {
            let first = dice.below(model.count - length + 1)
            shard.remove(ranks: first..<first + length, from: &set)
            model.removeSubrange(first..<first + length)
            let kept = Set(model)
            for item in before {
                let score = shard.view(of: set).score(of: item.key.raw)
                #expect(score == (kept.contains(item) ? item.score : nil))
            }
            shard.expectSound()
        }
        while shard.continueSnapshot(atMost: 16) {}
        let after = try shard.items(.sortedSet)
        #expect(after == model && sink.found == (isInSnapshot ? before : []))
        shard.expectSound()
    }
}
