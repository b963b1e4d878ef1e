import Testing

@testable import Keyspace

/// Collections that have moved to another database, and whose trees lie in the heap of the first.
@Suite struct MovedTreesTests {
    /// Counts the elements of all collections.
    private final class Sink: SlicingSnapshotSink {
        var elements = 0

        func take(_ entry: borrowing SnapshotEntry) { elements += entry.collection.items().count }

        func takeSlice(of entry: borrowing SnapshotEntry, atMost elements: Int) -> Bool {
            take(entry)
            return true
        }
    }

    private func move(
        _ name: String, from source: DatabaseIndex, to newName: String, in target: DatabaseIndex,
        _ shard: inout Shard
    ) throws {
        let (id, key) = (try present(shard.look(bytes(name), in: source)), bytes(newName))
        _ = try present(shard.move(id, from: source, to: key.raw, shard.hash(key.raw), in: target, at: start))
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func movesFlushesAndSnapshotsAgainstAModel(seed: UInt64) throws {
        var shard = makeGroupedShard()
        var dice = Dice(seed: seed)
        var model: [[String: (kind: ValueKind, count: Int)]] = [[:], [:], [:]]
        var snapshot: (sink: Sink, elements: Int)?
        for _ in 0..<120 {
            let (first, second) = (dice.below(3), dice.below(3))
            let (source, target) = (DatabaseIndex(number: first), DatabaseIndex(number: second))
            let name = model[first].keys.sorted().first ?? "k\(dice.below(4))"
            switch (dice.below(12), model[first][name]) {
            case (0, _):
                shard.flush(in: source)
                model[first] = [:]
            case (1, _):
                shard.swap(source, target, at: start)
                model.swapAt(first, second)
            case (2, _) where snapshot == nil:
                snapshot = (Sink(), model.flatMap(\.values).reduce(0) { $0 + $1.count })
                if let snapshot { shard.beginSnapshot(into: snapshot.sink) }
            case (3, _):
                while shard.continueSnapshot(atMost: 16) {}
                #expect(snapshot?.sink.elements == snapshot?.elements)
                snapshot = nil
            case (_, nil):
                let (kind, count) = (collectionKinds[dice.below(5)], dice.below(4) == 0 ? 900 : 200)
                try shard.fill(kind, name, count: count, in: source)
                model[first][name] = (kind, count)
            case (4, let old?):
                var collection = try shard.open(old.kind, name, in: source)
                shard.put(Item.numbered(old.count, old.kind), in: &collection)
                model[first][name]?.count += 1
            case (5, _):
                shard.remove(try present(shard.look(bytes(name), in: source)), in: source)
                model[first][name] = nil
            case (_, let old?):
                let newName = "k\(dice.below(4))"
                guard first != second || newName != name else { continue }
                try move(name, from: source, to: newName, in: target, &shard)
                model[first][name] = nil
                model[second][newName] = old
            }
            if snapshot == nil { shard.expectSound() }
        }
        for (number, keys) in model.enumerated() {
            let count = shard.count(in: DatabaseIndex(number: number))
            #expect(count == keys.count)
            for (name, value) in keys {
                let found = Set(try shard.items(value.kind, name, in: DatabaseIndex(number: number)))
                #expect(found == Set((0..<value.count).map { Item.numbered($0, value.kind) }))
            }
        }
    }

    @Test func aMoveNeedsNoRoomAndNeitherDoesTheFlush() throws {
        var shard = makeShard(arenaBytes: 8 << 20)
        try shard.fill(.hash, count: 3000)
        let (before, used) = (try shard.items(.hash), shard.usedBytes)
        shard.set(bytes("first"), [], in: db1)
        try move("key", from: db0, to: "key", in: db1, &shard)
        let (movedKeys, grown) = (shard.movedKeys.count, shard.usedBytes - used)
        #expect(movedKeys == 1 && grown < 20_000)
        for length in [20_000, 100] {
            var number = 0
            while shard.set(bytes("\(length):\(number)"), Array(repeating: 1, count: length)) != nil {
                number += 1
            }
        }
        shard.flush(in: db0)
        let (left, after) = (shard.count(in: db0), try shard.items(.hash, in: db1))
        #expect(left == 0 && after == before)
        shard.expectSound()
    }

    @Test(arguments: [false, true])
    func fieldsExpireInTheNewDatabase(afterAFlush: Bool) throws {
        var shard = makeGroupedShard()
        var hash = try shard.fill(.hash, count: 300)
        for number in 0..<200 {
            let field = Item.numbered(number, .hash).key
            _ = shard.setDeadline(of: field.raw, to: start + 100, in: &hash)
        }
        try move("key", from: db0, to: "key", in: db1, &shard)
        try move("key", from: db1, to: "renamed", in: db1, &shard)
        if afterAFlush { shard.flush(in: db0) }
        shard.expectSound()
        var removed = 0
        while shard.isDue(at: start + 101) { removed += shard.expire(at: start + 101, atMost: 64) }
        #expect(removed == 200)
        shard.expectSound()
    }

    @Test func movesBeyondTheLimitCopyAtOnce() throws {
        var shard = makeGroupedShard()
        for number in 0..<MovedKey.countMax + 3 {
            try shard.fill(.stream, "\(number)", count: 2)
            try move("\(number)", from: db0, to: "\(number)", in: db1, &shard)
        }
        let movedKeys = shard.movedKeys.count
        #expect(movedKeys <= MovedKey.countMax)
        shard.expectSound()
        shard.flushAll()
        let (left, isForgotten) = (shard.count(in: db1), shard.movedKeys.isEmpty)
        #expect(left == 0 && isForgotten)
        shard.expectSound()
    }
}
