import CacheTables
import Testing

@testable import Keyspace

/// Its frames are the first byte of a value of equal bytes, plus its number: under another decoder they mean another value.
private final class RunDecoder: ValueDecoder {
    let number: Int

    init(_ number: Int) { self.number = number }

    func frame(of value: [UInt8]) -> [UInt8] { [(value.first ?? 0) &+ UInt8(number)] }

    func decode(_ frame: RawSpan, into plain: inout MutableRawSpan) {
        let byte = array(frame)[0] &- UInt8(number)
        for index in 0..<plain.byteCount { plain.storeBytes(of: byte, toByteOffset: index, as: UInt8.self) }
    }
}

private final class ValueSink: SnapshotSink {
    var values: [Name: [UInt8]] = [:]

    func take(_ entry: borrowing SnapshotEntry) {
        values[Name(key: array(entry.key), database: entry.database)] = array(entry.value)
    }
}

private struct Name: Hashable {
    var key: [UInt8]
    var database: Int
    var index: DatabaseIndex { DatabaseIndex(number: database) }
}

extension Shard {
    @discardableResult
    fileprivate mutating func pack(_ id: EntryID, with decoder: RunDecoder = RunDecoder(1)) -> EntryID? {
        let frame = decoder.frame(of: array(value(of: id)))
        return compress(id, to: frame.raw, decoder: decoder)
    }

    fileprivate mutating func setPacked(
        _ key: String, _ value: [UInt8], with decoder: RunDecoder = RunDecoder(1)
    )
        throws -> EntryID
    {
        try present(pack(present(set(Array(key.utf8), value)), with: decoder))
    }

    /// The keys that a whole sweep finds.
    fileprivate mutating func sweep(_ goals: StringSweep.Goals) -> Set<[UInt8]> {
        var sweep = StringSweep(goals, lengths: 64...1000)
        while !sweep.isDone { sweep.advance(on: &self) }
        var keys: Set<[UInt8]> = []
        for place in sweep.found { if let id = entry(at: place) { keys.insert(array(key(of: id))) } }
        return keys
    }
}

private func run(_ byte: UInt8, _ count: Int = 100) -> [UInt8] { Array(repeating: byte, count: count) }

@Suite struct CompressedValueTests {
    @Test(arguments: [1, 2, 3] as [UInt64])
    func randomOperationsAgreeWithAModel(seed: UInt64) throws {
        var shard = makeShard()
        var (chance, model) = (Dice(seed: seed), [Name: [UInt8]]())
        var snapshot: (sink: ValueSink, expected: [Name: [UInt8]])?
        var tags = TagList()
        let tag = bytes("tag")
        tags.append(tag.raw)
        func name() -> Name {
            let number = chance.below(30)
            return Name(
                key: bytes("k\(number)") + run(120, number == 0 ? 300 : number), database: chance.below(2))
        }
        for step in 0..<3000 {
            let (one, other, byte) = (name(), name(), UInt8(chance.below(3)))
            let value = run(byte, chance.below(100) == 0 ? 70_000 : [0, 5, 100, 900][chance.below(4)])
            let (hash, otherHash) = (shard.hash(one.key.raw), shard.hash(other.key.raw))
            switch (chance.below(20), shard.look(one.key, in: one.index)) {
            case (0, _) where chance.below(8) == 0:
                shard.flush(in: one.index)
                model = model.filter { $0.key.database != one.database }
            case (1, _) where snapshot == nil:
                let sink = ValueSink()
                shard.beginSnapshot(into: sink)
                snapshot = (sink, model)
            case (2, _):
                let replaced = try present(
                    shard.storeForNow(
                        one.key.raw, hash, in: one.index, value: value.raw, encoding: .raw, at: start))
                if let id = shard.look(one.key, in: one.index) { shard.pack(id) }
                if byte == 0 { shard.takeBack(replaced, of: one.key.raw, hash, in: one.index) }
                if byte != 0 { (_, model[one]) = (shard.settle(replaced), value) }
            case (3, _):
                _ = shard.store(
                    one.key.raw, hash, in: one.index, value: value.raw, tag: ItemTag(clientFlags: 5),
                    tags: tags,
                    encoding: .raw, expiry: .clear, at: start)
                model[one] = value
            case (4, _), (_, nil): (_, model[one]) = (shard.set(one.key, value, in: one.index), value)
            case (5, let id?): (_, model[one]) = (shard.remove(id, in: one.index), nil)
            case (6, let id?) where one != other:
                _ = shard.move(id, from: one.index, to: other.key.raw, otherHash, in: other.index, at: start)
                model[other] = model.removeValue(forKey: one)
            case (7, let id?) where one != other:
                _ = shard.copy(id, to: other.key.raw, otherHash, in: other.index, at: start)
                model[other] = model[one]
            case (8, let id?): _ = shard.setExpiry(of: id, to: byte == 0 ? nil : start + 1000)
            case (9, let id?): _ = shard.version(of: id)
            case (10, let id?):
                let own = try present(
                    byte == 0 ? shard.unshare(id) : shard.resizeValue(of: id, to: value.count))
                var span = shard.mutableValue(of: own)
                for index in 0..<span.byteCount {
                    span.storeBytes(of: byte, toByteOffset: index, as: UInt8.self)
                }
                model[one] = run(byte, span.byteCount)
            case (11, let id?): _ = shard.decompress(id)
            case (12, _): if shard.beginCompaction() { while shard.compact(units: 1000) {} }
            case (_, let id?): shard.pack(id, with: RunDecoder(chance.below(3)))
            }
            for name in [one, other] {
                let isRight = shard.get(name.key, in: name.index) == model[name]
                try #require(isRight, "step \(step)")
            }
            if let running = snapshot, !shard.continueSnapshot(atMost: 1) {
                let isRight = running.sink.values == running.expected
                #expect(isRight, "step \(step)")
                snapshot = nil
            }
            guard step % 50 == 0 else { continue }
            let faults = shard.checkInvariants()
            try #require(faults == [], "step \(step)")
        }
        shard.endSnapshot()
        shard.flushAll()
        let totals = shard.compressedTotals
        #expect(totals == CompressedTotals())
    }

    @Test func changingTheFormIsNoWrite() throws {
        var shard = makeShard()
        shard.eventClasses = KeyEventClasses(rawValue: .max)
        let key = bytes("k")
        shard.set(key, run(1), expiry: .at(start + 60_000))
        let watched = shard.watch(key.raw, shard.hash(key.raw), in: db0, at: start)
        let before = (shard.changes, shard.events.count)
        let packed = try present(shard.pack(present(shard.look(key, .peek))))
        let plain = try present(shard.decompress(packed))
        let after = (shard.changes, shard.events.count)
        let idle = shard.idleSeconds(of: plain, at: start + 9000)
        let hasChanged = shard.hasChanged(key.raw, shard.hash(key.raw), in: db0, since: watched, at: start)
        #expect(after == before && idle == 9 && !hasChanged)
    }

    @Test func aDecoderGoesWithItsLastValue() throws {
        var shard = makeShard()
        weak var kept: RunDecoder?
        for key in ["a", "b"] {
            let decoder = kept ?? RunDecoder(1)
            kept = decoder
            _ = try shard.setPacked(key, run(1), with: decoder)
        }
        let sink = ValueSink()
        shard.beginSnapshot(into: sink)
        shard.set(bytes("a"), run(2))
        shard.flushAll()
        #expect(kept != nil, "the snapshot still needs it")
        while shard.continueSnapshot(atMost: 10) {}
        #expect(kept == nil && Array(sink.values.values) == [run(1), run(1)])
    }

    @Test func threeValuesCanBeHeldAtOnce() throws {
        var shard = makeShard()
        for number in 1...9 { _ = try shard.setPacked("\(number)", run(UInt8(number), 5000 * number)) }
        let ids = try (1...9).map { try present(shard.look(bytes("\($0)"))) }
        for first in 0..<7 {
            let a = shard.value(of: ids[first])
            let b = shard.value(of: ids[first + 1])
            let c = shard.value(of: ids[first + 2])
            let isRight =
                [array(a), array(b), array(c)] == (1...3).map { run(UInt8(first + $0), 5000 * (first + $0)) }
            #expect(isRight)
        }
    }

    @Test func aLargeValueIsEitherLentOrCompressed() throws {
        var shard = makeShard()
        let id = try present(shard.set(bytes("k"), run(0, 100_000)))
        let pin = try present(shard.pin(id))
        let mayCompress = shard.form(of: id) != nil
        shard.endPin(pin)
        let frame = run(1, 70_000)
        let packed = try present(shard.compress(id, to: frame.raw, decoder: RunDecoder(1)))
        let isLent = shard.pin(packed) != nil
        #expect(!mayCompress && !isLent)
    }

    @Test(arguments: [EvictionPolicy.noEviction, .allKeysLFU, .allKeysS3FIFO])
    func agingFindsWhatWasNotUsedSinceTheLastSweep(policy: EvictionPolicy) throws {
        var shard = makeShard()
        var rules = EvictionRules()
        rules.policy = policy
        shard.setEvictionRules(rules)
        for key in ["idle", "read", "written", "peeked", "rejected"] { shard.set(bytes(key), run(1)) }
        shard.set(bytes("short"), run(1, 63))
        shard.reject(try present(shard.look(bytes("rejected"))))
        let first = shard.sweep(.aging)
        _ = (
            shard.get(bytes("read")), shard.set(bytes("written"), run(2)),
            shard.get(bytes("peeked"), .inspect)
        )
        let (fresh, second, rejected) = (shard.sweep(.fresh), shard.sweep(.aging), shard.sweep(.rejected))
        #expect(first == [] && fresh == [bytes("written")] && rejected == [bytes("rejected")])
        #expect(second == [bytes("idle"), bytes("peeked")])
    }

    @Test func onlyUsesMakeAValueHot() throws {
        var shard = makeShard()
        shard.setReadsOfHotValue(3)
        _ = try shard.setPacked("k", run(1))
        var isHot: [Bool] = []
        for mode in [.read, .peek, .inspect, .read, nil, .read, .read, .read] as [LookupMode?] {
            if let mode { _ = (shard.get(bytes("k"), mode), shard.get(bytes("k"), .peek)) }
            if mode == nil { _ = shard.sweep(.aging) }
            isHot.append(shard.takeHotValue() != nil)
        }
        #expect(isHot == Array(repeating: false, count: 7) + [true])
    }
}
