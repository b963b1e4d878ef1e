import Testing

@testable import Keyspace

struct ShardWatchTests {
    private let key = bytes("k")

    private func watch(_ shard: inout Shard, in db: DatabaseIndex = db0) -> WatchedState {
        shard.watch(key.raw, shard.hash(key.raw), in: db, at: start)
    }

    private func hasChanged(
        _ shard: inout Shard, since state: WatchedState, in db: DatabaseIndex = db0,
        at now: UnixMillis = start
    ) -> Bool {
        shard.hasChanged(key.raw, shard.hash(key.raw), in: db, since: state, at: now)
    }

    @Test func aWriteIsAChange() {
        var shard = makeShard()
        shard.set(key, bytes("v"))
        let state = watch(&shard)
        #expect(!hasChanged(&shard, since: state))
        shard.set(key, bytes("v"))
        #expect(hasChanged(&shard, since: state))
    }

    @Test func whatHasComeAndGoneIsAChange() {
        var shard = makeShard()
        let (first, second) = (watch(&shard), watch(&shard))
        shard.set(bytes("other"), bytes("v"))
        #expect(!hasChanged(&shard, since: first))
        shard.set(key, bytes("v"))
        if let id = shard.look(key) { shard.remove(id, in: db0) }
        #expect(hasChanged(&shard, since: second))
        #expect(shard.absences.isEmpty, "nobody watches any more")
        let third = watch(&shard)
        shard.set(key, bytes("v"))
        #expect(hasChanged(&shard, since: third))
    }

    @Test func databasesAreWatchedEachByItself() {
        var shard = makeShard()
        let other = DatabaseIndex(rawValue: 1)
        let (here, there) = (watch(&shard), watch(&shard, in: other))
        shard.set(key, bytes("v"), in: other)
        shard.flush(in: other)
        #expect(!hasChanged(&shard, since: here))
        #expect(hasChanged(&shard, since: there, in: other))
        let absent = watch(&shard)
        shard.swap(db0, other, at: start)
        #expect(!hasChanged(&shard, since: absent), "neither database has the key")
        let state = watch(&shard)
        shard.set(key, bytes("v"), in: other)
        shard.swap(db0, other, at: start)
        if let id = shard.look(key) { shard.remove(id, in: db0) }
        #expect(hasChanged(&shard, since: state), "it has come with the database, and gone")
        let untouched = watch(&shard)
        shard.swap(other, DatabaseIndex(rawValue: 2), at: start)
        #expect(!hasChanged(&shard, since: untouched))
    }

    @Test func aDatabaseThatHasBeenElsewhereIsAChange() {
        var shard = makeShard()
        let other = DatabaseIndex(rawValue: 1)
        shard.set(key, bytes("v"))
        shard.swap(db0, other, at: start)
        shard.swap(db0, other, at: start)
        let (first, second) = (watch(&shard), watch(&shard))
        shard.swap(other, DatabaseIndex(rawValue: 2), at: start)
        #expect(!hasChanged(&shard, since: first))
        shard.swap(db0, other, at: start)
        shard.swap(db0, other, at: start)
        #expect(hasChanged(&shard, since: second))
    }

    @Test func zerosAtTheEndAreNoneButMakeAnotherVersion() throws {
        var shard = makeShard()
        shard.set(key, bytes("v"))
        let (first, second) = (watch(&shard), watch(&shard))
        var versions: Set<UInt64?> = []
        for length in 2...4 {
            let id = try present(shard.look(key))
            let grown = try present(shard.resizeValue(of: id, to: length))
            shard.noteGrowth(of: grown)
            versions.insert(shard.currentVersion(of: grown))
            let state = watch(&shard)
            #expect(!hasChanged(&shard, since: state))
        }
        #expect(versions.count == 3)
        #expect(!hasChanged(&shard, since: first))
        shard.set(key, bytes("v"))
        #expect(hasChanged(&shard, since: second))
    }

    @Test func aKeyOfZerosAloneIsNotThereForWhoWatches() throws {
        var shard = makeShard()
        let hash = shard.hash(key.raw)
        let states = [watch(&shard), watch(&shard), watch(&shard), watch(&shard)]
        shard.set(key, bytes("\0"))
        let id = shard.noteZeros(of: try present(shard.look(key)), hash, in: db0)
        #expect(!hasChanged(&shard, since: states[0]))
        let later = watch(&shard)
        #expect(!hasChanged(&shard, since: later))
        _ = shard.mutableValue(of: id)
        #expect(hasChanged(&shard, since: states[1]))
        #expect(hasChanged(&shard, since: later))
        shard.remove(try present(shard.look(key)), in: db0)
        #expect(hasChanged(&shard, since: states[2]), "it has come and gone")
        let next = watch(&shard)
        shard.set(key, bytes("v"))
        #expect(hasChanged(&shard, since: next), "what is no zeros is there")
        #expect(hasChanged(&shard, since: states[3]))
        #expect(shard.absences.isEmpty)
    }

    @Test func zerosInADatabaseThatHasBeenElsewhere() throws {
        var shard = makeShard()
        let (hash, other) = (shard.hash(key.raw), DatabaseIndex(rawValue: 1))
        let (first, second) = (watch(&shard), watch(&shard))
        shard.swap(db0, other, at: start)
        shard.set(key, bytes("\0"))
        _ = shard.noteZeros(of: try present(shard.look(key)), hash, in: db0)
        #expect(!hasChanged(&shard, since: first), "neither database had the key")
        shard.swap(db0, other, at: start)
        shard.swap(db0, other, at: start)
        #expect(hasChanged(&shard, since: second), "the key has been elsewhere")
    }

    @Test func whatHasExpiredDoesNotComeWithItsDatabase() {
        var shard = makeShard()
        let other = DatabaseIndex(rawValue: 1)
        shard.set(key, bytes("v"), in: other, expiry: .at(start + 100))
        let (first, second) = (watch(&shard), watch(&shard))
        shard.swap(db0, other, at: start + 101)
        #expect(!hasChanged(&shard, since: first, at: start + 101))
        shard.swap(db0, other, at: start + 100)
        #expect(hasChanged(&shard, since: second))
    }

    @Test func whoeverGivesUpLeavesNothingBehind() {
        var shard = makeShard()
        let (first, second) = (watch(&shard), watch(&shard))
        shard.endWatch(shard.hash(key.raw), in: db0, since: first)
        #expect(!shard.absences.isEmpty)
        #expect(!hasChanged(&shard, since: second))
        #expect(shard.absences.isEmpty)
    }

    @Test func whoWatchedAForgottenKeyDoesNotEndTheWatchOfTheNext() {
        var shard = makeShard()
        let other = DatabaseIndex(rawValue: 1)
        let forgotten = watch(&shard)
        shard.set(key, bytes("v"), in: db0)
        shard.swap(db0, other, at: start)
        let next = watch(&shard)
        shard.endWatch(shard.hash(key.raw), in: db0, since: forgotten)
        #expect(!hasChanged(&shard, since: next))
        #expect(shard.absences.isEmpty)
    }

    @Test func noneIsForgottenAmongMany() {
        var shard = makeShard()
        let state = watch(&shard)
        for number in 0..<70_000 {
            let name = bytes("absent:\(number)")
            _ = shard.watch(name.raw, shard.hash(name.raw), in: db0, at: start)
        }
        #expect(!hasChanged(&shard, since: state))
    }
}
