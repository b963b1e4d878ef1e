import Configuration
import Hooks
import Keyspace
import Reactor
import TestSupport
import Testing
import Wire

@testable import Compression

/// A shard and its compression, with a clock of its own. Trainings end at once.
private struct Bench: ~Copyable {
    var shard = makeShard()
    let node = NodeDictionaries()
    var settings = CompressionSettings()
    var compression: CoreCompression
    var instant = Instant(nanoseconds: 1_000_000_000)
    var (limit, mayEvict) = (0, false)
    var chance = Dice(seed: 1)

    init(idleSeconds: Int) {
        (settings.isOn, settings.idleSeconds) = (true, idleSeconds)
        compression = CoreCompression(settings, id: .first, coreCount: 1, node: node)
    }

    var count: Int { shard.compressedTotals.count }
    var ratio: Double {
        Double(shard.compressedTotals.storedBytes) / Double(shard.compressedTotals.plainBytes)
    }

    /// Values of about 900 bytes that share most of their words with others of their kind, and none with those of another.
    mutating func store(_ keys: Range<Int>, kind: UInt64? = 1) {
        var dice = Dice(seed: kind ?? 0)
        let words = (0..<200).map { _ in Array("\(dice.next())\(dice.next())".utf8) }
        for number in keys {
            let value =
                kind == nil
                ? (0..<900).map { _ in UInt8(chance.below(256)) }
                : (0..<23).flatMap { _ in words[chance.below(200)] }
            let key = Array("\(number)".utf8)
            _ = shard.store(
                key.span.raw, shard.hash(key.span.raw), in: DatabaseIndex(number: 0), value: value.span.raw,
                encoding: .raw, expiry: .clear, at: start)
        }
    }

    mutating func read(_ number: Int, times: Int = 1) {
        let key = Array("\(number)".utf8)
        for _ in 0..<times {
            guard
                let id = shard.find(
                    key.span.raw, shard.hash(key.span.raw), in: .init(number: 0), at: start, .read)
            else { continue }
            _ = shard.value(of: id).byteCount
        }
    }

    /// Lets so much time pass, and then works until nothing is due for a tenth of a second.
    mutating func run(after seconds: UInt64 = 0) {
        instant = instant.advanced(byNanoseconds: seconds * 1_000_000_000)
        while true {
            let situation = MemorySituation(used: shard.usedBytes, limit: limit, mayEvict: mayEvict)
            compression.run(on: &shard, in: situation, at: instant)
            for case .runBlocking(_, let work) in compression.actions.takeAll() { compression.finish(work()) }
            guard let due = compression.deadline, due.nanoseconds < instant.nanoseconds + 100_000_000 else {
                return
            }
            instant = max(instant, due)
        }
    }
}

@Suite struct CoreCompressionTests {
    @Test func valuesAreCompressedWhenIdleAndBecomePlainWhenHot() {
        var bench = Bench(idleSeconds: 60)
        bench.store(0..<10)
        var counts: [Int] = []
        for (seconds, reads) in [(0, 0), (59, 1), (2, 0), (61, 0), (0, 2), (0, 1), (61, 1), (61, 1), (61, 0)]
        {
            bench.read(0, times: reads)
            bench.run(after: UInt64(seconds))
            counts.append(bench.count)
        }
        #expect(counts == [0, 0, 9, 10, 10, 9, 9, 9, 10])
    }

    @Test func aDictionaryIsTrainedUsedForAllAndFreedWithItsLastValue() {
        var bench = Bench(idleSeconds: 0)
        bench.store(0..<1500)
        bench.run()
        let (count, ratio, dictionaries) = (bench.count, bench.ratio, bench.node.count)
        #expect(count == 1500 && ratio < 0.2 && dictionaries == 1)
        bench.shard.flushAll()
        let bytes = bench.node.byteCount
        #expect(bytes == 0)
    }

    @Test func otherDataGetsAnotherDictionary() {
        var bench = Bench(idleSeconds: 0)
        bench.store(0..<1500)
        bench.run()
        bench.store(1500..<5000, kind: 2)
        bench.run()
        let (ratio, both) = (bench.ratio, bench.node.count)
        bench.store(0..<1500, kind: 2)
        bench.run()
        let left = bench.node.count
        #expect(ratio < 0.2 && both == 2 && left == 1)
    }

    @Test func whatDoesNotShrinkIsTriedOnce() {
        var bench = Bench(idleSeconds: 1)
        bench.store(0..<400, kind: nil)
        for _ in 0..<6 {
            bench.read(0)
            bench.run(after: 2)
        }
        let (counts, dictionaries) = (bench.compression.counts, bench.node.count)
        #expect(
            counts.rejections == 399 && counts.compressions == 0 && counts.trainings == 1 && dictionaries == 0
        )
    }

    @Test func pressureCompressesAtOnceAndTurningItOffStaysWithinTheLimit() {
        var bench = Bench(idleSeconds: 3600)
        bench.run()
        bench.store(0..<1000)
        bench.limit = bench.shard.usedBytes / 2
        bench.run()
        let pressed = bench.count
        bench.settings.isOn = false
        bench.compression.apply(bench.settings)
        bench.run()
        let (left, share) = (bench.count, bench.shard.usedBytes * 100 / bench.limit)
        #expect(pressed == 1000 && left > 0 && left < 1000 && share <= 90)
        bench.limit = 0
        for _ in 0..<3 { bench.run(after: 2) }
        let (none, isInUse, faults) = (bench.count, bench.compression.isInUse, bench.shard.checkInvariants())
        #expect(none == 0 && !isInUse && faults == [])
    }

    @Test(arguments: [true, false]) func writesWaitAtTheLimitOnlyForASweepThatMayHelp(isCompressible: Bool) {
        var bench = Bench(idleSeconds: 3600)
        bench.store(0..<200, kind: nil)
        bench.limit = bench.shard.usedBytes - 1000
        bench.run()
        let waitsWhenFull = bench.compression.isFreeingMemory(of: bench.shard)
        // A sweep below the limit that frees nothing says nothing about the writes after it.
        bench.limit = bench.shard.usedBytes + 2000
        bench.store(200..<201, kind: nil)
        bench.run(after: 1)
        bench.store(201..<220, kind: isCompressible ? 1 : nil)
        let waitsForBacklog = bench.compression.isFreeingMemory(of: bench.shard)
        bench.run()
        let waitsAfterwards = bench.compression.isFreeingMemory(of: bench.shard)
        #expect(!waitsWhenFull && waitsForBacklog && !waitsAfterwards)
    }

    @Test(arguments: [(true, 40, 100), (true, 100, 99), (false, 100, 100)])
    func nearTheLimitOnlyTheHottestValuesTakeRoom(mayEvict: Bool, reads: Int, compressed: Int) {
        var bench = Bench(idleSeconds: 1)
        bench.store(0..<100)
        for _ in 0..<2 { bench.run(after: 2) }
        (bench.limit, bench.mayEvict) = (bench.shard.usedBytes * 100 / 95, mayEvict)
        bench.run()
        bench.read(0, times: reads)
        bench.run()
        let count = bench.count
        #expect(count == compressed)
    }

    @Test func failedTrainingsComeEverMoreRarely() {
        var (watch, wishes) = (DriftWatch(coreCount: 1), 0)
        for _ in 0..<100_000 where watch.note(plain: 1000, packed: 1000) != nil {
            wishes += 1
            watch.noteFailure()
        }
        #expect(wishes == 8)
    }
}
