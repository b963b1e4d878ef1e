import CacheTables
import Testing

@testable import Keyspace

private final class TagSink: SnapshotSink {
    var tags: [[UInt8]: TagList] = [:]

    func take(_ entry: borrowing SnapshotEntry) { tags[array(entry.key)] = entry.tags }
}

private func list(_ names: [String]) -> TagList {
    var tags = TagList()
    for name in names.map(bytes) { tags.append(name.raw) }
    return tags
}

extension Shard {
    @discardableResult
    fileprivate mutating func set(_ key: [UInt8], length: Int, tags: [String], in db: DatabaseIndex = db0)
        -> Bool
    {
        let value = [UInt8](repeating: 7, count: length)
        return store(
            key.raw, hash(key.raw), in: db, value: value.raw, tag: [], tags: list(tags), encoding: .raw,
            expiry: .clear, at: start) != nil
    }
}

@Suite struct TagTests {
    private struct Item {
        var length: Int
        var tags: [String]
        var isStale = false
    }

    /// The small shard is often full, so stores fail halfway too.
    @Test(arguments: [(1, 64 << 20), (2, 64 << 20), (3, 3 << 20)] as [(UInt64, Int)])
    func randomOperationsAgreeWithAModel(seed: UInt64, limitBytes: Int) throws {
        var chance = Dice(seed: seed)
        var shard = makeShard(limitBytes: limitBytes)
        var model: [[[UInt8]: Item]] = [[:], [:]]
        for step in 0..<4000 {
            let number = Int.random(in: 0...1, using: &chance)
            let (db, other) = number == 0 ? (db0, db1) : (db1, db0)
            let key = bytes("key:\(Int.random(in: 0..<150, using: &chance))")
            let tag = "tag:\(Int.random(in: 0..<40, using: &chance))"
            let length = try #require([0, 5, 120, 3000, 70_000].randomElement(using: &chance))
            let id = shard.look(key, in: db)
            #expect(id.map { shard.value(of: $0).byteCount } == model[number][key]?.length, "step \(step)")
            if let id, let item = model[number][key] {
                #expect(shard.tags(of: id) == list(item.tags))
                #expect(shard.tag(of: id).contains(.stale) == item.isStale)
            }
            switch (Int.random(in: 0..<20, using: &chance), id) {
            case (0, _), (1, _):
                let isSoft = step % 2 == 0
                shard.invalidate(TagInvalidation(names: [bytes(tag)], isSoft: isSoft), in: db)
                for (key, item) in model[number] where item.tags.contains(tag) {
                    model[number][key]?.isStale = true
                    if !isSoft { model[number][key] = nil }
                }
            case (2, _): _ = shard.expire(at: start, atMost: 3)
            case (3, let id?):
                if shard.resizeValue(of: id, to: length) != nil { model[number][key]?.length = length }
            case (4, let id?): _ = shard.setExpiry(of: id, to: step % 2 == 0 ? nil : start + 100_000)
            case (5, let id?): _ = shard.version(of: id)
            case (6, let id?):
                guard shard.move(id, from: db, to: key.raw, shard.hash(key.raw), in: other, at: start) != nil
                else { break }
                model[1 - number][key] = model[number].removeValue(forKey: key)
            case (7, _):
                if shard.set(key, [1], in: db) != nil { model[number][key] = Item(length: 1, tags: []) }
            case (8, _): if shard.beginCompaction() { _ = shard.compact(units: 100_000) }
            default:
                let tags = [tag, String(repeating: "long", count: step % 90) + ":\(step % 3)"]
                if shard.set(key, length: length, tags: tags, in: db) {
                    model[number][key] = Item(length: length, tags: tags)
                }
            }
            if step % 500 == 0 { #expect(shard.checkInvariants() == [], "step \(step)") }
        }
        shard.reclaimAllInvalidatedKeys()
        #expect(shard.count(in: db0) == model[0].count && shard.count(in: db1) == model[1].count)
        #expect(shard.checkInvariants() == [])
    }

    @Test func theTableOfNamesGrowsAndShrinksWithItsTags() {
        var shard = makeShard()
        for number in 0..<5000 { shard.set(bytes("\(number)"), length: 1, tags: ["tag:\(number)"]) }
        shard.invalidate(TagInvalidation(names: [bytes("tag:1")], isByPrefix: true), in: db0)
        #expect(shard.tagCount == 5000 - 1111 && shard.checkInvariants() == [])
        shard.invalidate(TagInvalidation(names: [[]], isByPrefix: true), in: db0)
        shard.reclaimAllInvalidatedKeys()
        #expect(shard.count(in: db0) == 0 && shard.tagging.invalidCount == 0 && shard.checkInvariants() == [])
    }

    /// A replica gets the writes after the snapshot point, which may read a key before they invalidate it.
    @Test(arguments: [false, true]) func aSnapshotShowsTheTagsOfItsInstant(isFlushed: Bool) {
        var shard = makeShard()
        for name in ["before", "during", "reclaimed"] { shard.set(bytes(name), length: 1, tags: [name]) }
        shard.invalidate(TagInvalidation(names: [bytes("before")]), in: db0)
        let sink = TagSink()
        shard.beginSnapshot(into: sink)
        shard.invalidate(TagInvalidation(names: [bytes("during"), bytes("reclaimed")]), in: db0)
        #expect(shard.get(bytes("reclaimed")) == nil)
        if isFlushed { shard.flush(in: db0) }
        while shard.continueSnapshot(atMost: 10) {}
        #expect(sink.tags == [bytes("during"): list(["during"]), bytes("reclaimed"): list(["reclaimed"])])
        #expect(shard.tagging.invalidCount == (isFlushed ? 0 : 2) && shard.checkInvariants() == [])
    }

    @Test func aDamagedListIsRefused() {
        let whole = list(["ab", "c"]).bytes
        #expect(TagList(encoded: whole.raw)?.count == 2)
        for damaged in [Array(whole.dropLast()), whole + [1], [0, 0], list(["t"]).bytes + [0xFF, 0xFF, 1]] {
            #expect(TagList(encoded: damaged.raw) == nil)
        }
    }
}
