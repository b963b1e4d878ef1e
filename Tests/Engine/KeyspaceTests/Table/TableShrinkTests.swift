import Testing

@testable import Keyspace

extension Shard {
    fileprivate mutating func add(_ numbers: Range<Int>, in database: DatabaseIndex = db0) {
        for number in numbers {
            set(KeyspaceTests.bytes("key:\(number)"), KeyspaceTests.bytes("\(number)"), in: database)
        }
    }

    fileprivate mutating func delete(_ numbers: Range<Int>, in database: DatabaseIndex = db0) {
        for number in numbers {
            if let id = look(KeyspaceTests.bytes("key:\(number)"), in: database) { remove(id, in: database) }
        }
    }

    fileprivate mutating func shrinkFully() { while shrinkTables(steps: 16) {} }
}

private final class KeyCollector: SnapshotSink {
    var keys: [[UInt8]] = []

    func take(_ entry: borrowing SnapshotEntry) { keys.append(array(entry.key)) }
}

struct TableShrinkTests {
    @Test func aTableReturnsToTheSizeOfItsKeys() {
        var shard = makeShard()
        shard.add(0..<10, in: db1)
        let before = shard.usedBytes
        shard.add(10..<20_000, in: db1)
        shard.delete(10..<20_000, in: db1)
        shard.shrinkFully()
        let (after, faults) = (shard.usedBytes, shard.checkInvariants())
        #expect(after == before)
        #expect(faults == [])
        for number in 0..<10 {
            let value = shard.get(bytes("key:\(number)"), in: db1)
            #expect(value == bytes("\(number)"))
        }
    }

    @Test(arguments: 0..<4) func aScanReturnsEachKeyOnceWhileSegmentsMergeAndSplit(round: Int) {
        let seed = freshSeed("scan while shrinking \(round)")
        var dice = Dice(seed: seed)
        var shard = makeShard(seed: (seed, 7))
        shard.add(0..<5000)
        shard.delete(250..<5000)
        var cycles = 0
        let keys = shard.scanAll { shard in
            guard !shard.shrinkTables(steps: 1 + dice.below(20)), cycles < 4 else { return }
            cycles += 1
            shard.add(250..<3000)
            shard.delete(250..<3000)
        }
        let (segments, faults) = (shard.databases[0].table.segmentCount, shard.checkInvariants())
        #expect(keys.count == 250 && Set(keys).count == 250)
        #expect(cycles == 4 && segments <= 2)
        #expect(faults == [])
    }

    @Test func snapshotsDuringAndAfterShrinkingAreComplete() {
        var shard = makeShard()
        shard.add(0..<5000)
        shard.delete(200..<5000)
        for _ in 0..<20 {
            _ = shard.shrinkTables(steps: 3)
            let collector = KeyCollector()
            shard.beginSnapshot(into: collector)
            shard.add(0..<50)
            while shard.continueSnapshot(atMost: 20) { shard.shrinkFully() }
            #expect(collector.keys.count == 200 && Set(collector.keys).count == 200)
        }
        let segments = shard.databases[0].table.segmentCount
        #expect(segments == 1)
    }

    @Test func aTableThatIsSwappedDuringThePassStillShrinks() {
        var shard = makeShard()
        shard.add(0..<5000, in: db1)
        shard.delete(10..<5000, in: db1)
        _ = shard.shrinkTables(steps: 3)
        shard.swap(db0, db1, at: start)
        shard.shrinkFully()
        let table = shard.databases[0].table
        #expect(table.segmentCount == 1 && table.depth == 0)
    }

    @Test func aMergeThatDoesNotFitChangesNothing() {
        var shard = makeShard()
        // More keys with one home than a bucket, its neighbour and the stash hold.
        var crowd: [[UInt8]] = []
        for number in 0..<20_000 where crowd.count < 80 {
            let key = bytes("crowd:\(number)")
            if shard.hash(key.raw).home == 0 { crowd.append(key) }
        }
        for key in crowd { shard.set(key, key) }
        shard.add(0..<1)
        shard.delete(0..<1)
        shard.shrinkFully()
        let (keys, faults) = (shard.scanAll(), shard.checkInvariants())
        #expect(keys.count == 80 && Set(keys) == Set(crowd))
        #expect(faults == [])
    }
}
