import Testing

@testable import Keyspace

/// A key that has expired stays in its table for a while. A write can still reach it: one of a primary whose clock is behind, or one
/// after the clock was set back.
struct ExpiredWatchTests {
    enum Write: CaseIterable { case overwrite, changeInPlace, persist, prolong, renameOnto, moveOnto }
    private enum Removal: CaseIterable { case delete, expire, flush, swapAway }

    private let key = bytes("k")
    private let source = bytes("source")
    private let other = DatabaseIndex(rawValue: 1)
    private let deadline = start + 100
    private let late = start + 10_000

    private func apply(_ write: Write, to shard: inout Shard, value: [UInt8]) throws {
        let id = try present(shard.look(key))
        switch write {
        case .overwrite: shard.set(key, value, expiry: .keep)
        case .changeInPlace: _ = shard.mutableValue(of: id)
        case .persist: _ = shard.setExpiry(of: id, to: nil)
        case .prolong: _ = shard.setExpiry(of: id, to: late + 1)
        case .renameOnto, .moveOnto:
            let (name, database) = write == .renameOnto ? (source, db0) : (key, other)
            let moved = try present(shard.set(name, value, in: database))
            _ = shard.move(moved, from: database, to: key.raw, shard.hash(key.raw), in: db0, at: start)
        }
    }

    private func apply(_ removal: Removal, to shard: inout Shard) throws {
        switch removal {
        case .delete: shard.remove(try present(shard.look(key)), in: db0)
        case .expire: _ = shard.look(key, at: late + 2)
        case .flush: shard.flush(in: db0)
        case .swapAway: shard.swap(db0, other, at: late + 2)
        }
    }

    @Test(arguments: Write.allCases) func onlyAWriteIsAChange(write: Write) throws {
        var shard = makeShard()
        var dice = Dice(seed: 1)
        let hash = shard.hash(key.raw)
        for round in 0..<100 {
            shard.flushAll()
            let value = [UInt8](repeating: 1, count: [0, 5, 300, 70_000][dice.below(4)])
            let (isSwappedIn, isWritten) = (dice.below(2) == 0, dice.below(2) == 0)
            shard.set(key, value, in: isSwappedIn ? other : db0, expiry: .at(deadline))
            let states = (0...dice.below(3)).map { _ in shard.watch(key.raw, hash, in: db0, at: late) }
            if isSwappedIn { shard.swap(db0, other, at: late) }
            if isWritten { try apply(write, to: &shard, value: value) }
            let removal = Removal.allCases[dice.below(Removal.allCases.count)]
            try apply(removal, to: &shard)
            for state in states {
                let hasChanged = shard.hasChanged(key.raw, hash, in: db0, since: state, at: late + 2)
                try #require(
                    hasChanged == isWritten, "round \(round): \(removal), swapped in: \(isSwappedIn)")
            }
            #expect(shard.absences.isEmpty)
        }
    }
}
