import Hooks
import Keyspace
import Reactor
import TestSupport
import Testing
import Wire

@testable import MemoryBudget

extension CoreMemory {
    /// For a write that has not waited yet.
    mutating func makeRoom(
        _ bytes: Int, in scope: KeyScope = .all, for kind: WriteKind = .request, on shard: inout Shard,
        locks: some KeyLocks,
        at moment: Moment
    ) -> WriteVerdict {
        var marks = WaitingWrites.Marks()
        return admit(
            PendingWrite(kind, bytes: bytes), in: scope, marks: &marks, on: &shard, locks: locks, at: moment)
    }
}

/// Drives `CoreMemory` by hand, as Node does.
struct MemoryBudgetTests {
    private struct AllLocked: KeyLocks {
        var isIdle: Bool { false }
        func isLocked(hash: UInt64) -> Bool { true }
    }

    private let moment = Moment(now: start, instant: Instant(nanoseconds: 1_000_000_000))

    private func filledShard(keys: Int = 1000) -> Shard {
        var shard = makeShard()
        shard.setEvictionRules(EvictionRules(policy: .allKeysRandom))
        let value = [UInt8](repeating: 7, count: 1000)
        for number in 0..<keys {
            let key = Array("key:\(number)".utf8)
            _ = shard.store(
                key.span.raw, shard.hash(key.span.raw), in: DatabaseIndex(number: 0), value: value.span.raw,
                encoding: .raw, expiry: .keep, at: start)
        }
        return shard
    }

    private func core(
        _ index: Int = 0, of node: NodeMemory = NodeMemory(coreCount: 1), limit: Int,
        policy: EvictionPolicy = .allKeysRandom
    ) -> CoreMemory {
        var memory = CoreMemory(id: CoreID(index), node: node)
        memory.start(with: MemorySettings(limit: limit, policy: policy))
        return memory
    }

    @Test func aCoreWithoutALimitOnlyPublishes() {
        let node = NodeMemory(coreCount: 2)
        let shard = filledShard()
        var memory = core(of: node, limit: 0)
        memory.setClientBytes(500, spare: 0, at: moment.instant)
        memory.publish(shard)
        let used = shard.usedBytes + 500
        #expect(!memory.isInUse && memory.deadline(at: moment.instant, isPaused: false) == nil)
        #expect(node.usedBytes == used && node.updatePeak() == used)
    }

    @Test func aWriteAboveTheLimitEvictsWhatItBrings() {
        var shard = filledShard()
        let before = shard.usedBytes
        var memory = core(limit: before / 2)
        memory.whole.forgetGrowth(of: shard)
        let room = memory.makeRoom(5000, on: &shard, locks: NoLocks(), at: moment)
        let freed = before - shard.usedBytes
        #expect(room == .go && (5000..<10_000).contains(freed))
        guard case .request(.evicted) = memory.actions.next() else {
            Issue.record("the time of the eviction is not reported")
            return
        }
    }

    @Test func aWriteIsRefusedWithoutEvictionAndWaitsForLockedKeys() {
        var shard = filledShard()
        var (refusing, evicting) = (core(limit: 1000, policy: .noEviction), core(limit: 1000))
        let refused = refusing.makeRoom(100, on: &shard, locks: NoLocks(), at: moment)
        let postponed = evicting.makeRoom(100, on: &shard, locks: AllLocked(), at: moment)
        let keys = shard.keyCount
        #expect(refused == .refuse && postponed == .wait && keys == 1000)
    }

    @Test func aWriteDoesNotWaitForAnExcessThatNoWriteHasAdded() {
        var shard = filledShard()
        var memory = core(limit: shard.usedBytes / 4)
        memory.whole.forgetGrowth(of: shard)
        let room = memory.makeRoom(100, on: &shard, locks: AllLocked(), at: moment)
        #expect(room == .go)
    }

    @Test func aWriteDoesNotWaitForWhatLaterWritesAdd() {
        var shard = filledShard()
        var memory = core(limit: shard.usedBytes / 4)
        memory.whole.forgetGrowth(of: shard)
        var marks = WaitingWrites.Marks()
        memory.whole.shared.add(100_000)
        let first = memory.admit(
            PendingWrite(.request, bytes: 100), marks: &marks, on: &shard, locks: AllLocked(), at: moment)
        memory.whole.shared.add(100_000)
        memory.whole.shared.pay(100_000, atLeastUpTo: 0)
        let again = memory.admit(
            PendingWrite(.request, bytes: 100), marks: &marks, on: &shard, locks: AllLocked(), at: moment)
        let newcomer = memory.makeRoom(100, on: &shard, locks: AllLocked(), at: moment)
        #expect(first == .wait && again == .go && newcomer == .wait)
    }

    @Test func aCoreWithoutKeysHasAnotherEvict() {
        let node = NodeMemory(coreCount: 2)
        var empty = filledShard(keys: 0)
        var full = filledShard()
        let limit = empty.usedBytes + full.usedBytes / 2
        var (writer, holder) = (core(0, of: node, limit: limit), core(1, of: node, limit: limit))
        writer.publish(empty)
        holder.readTotals()
        holder.whole.book(full)
        holder.whole.surveyIfDue(&full, isEvicting: false, at: moment)
        writer.readTotals()
        let first = writer.makeRoom(100_000, on: &empty, locks: NoLocks(), at: moment)
        #expect(first == .wait && Set(writer.debtors) == [CoreID(1)])
        #expect(holder.deadline(at: moment.instant, isPaused: false) == .past)
        #expect(holder.deadline(at: moment.instant, isPaused: true) == nil)

        holder.readTotals()
        for _ in 0..<100 where holder.deadline(at: moment.instant, isPaused: false) == .past {
            holder.evictAhead(on: &full, locks: NoLocks(), at: moment)
        }
        let used = empty.usedBytes + full.usedBytes
        #expect((limit * 94 / 100...limit).contains(used) && node.eviction.owed == 0)
    }

    @Test func aWriteDoesNotWaitLongForACoreThatStandsStill() {
        let node = NodeMemory(coreCount: 2)
        var fresh = filledShard(keys: 0)
        var idle = filledShard()
        let later = Moment(now: UnixMillis(rawValue: start.rawValue + 60_000), instant: moment.instant)
        fresh.setEvictionRules(EvictionRules(policy: .allKeysLRU))
        idle.setEvictionRules(EvictionRules(policy: .allKeysLRU))
        for key in (0..<100).map({ Array("\($0)".utf8) }) {
            _ = fresh.store(
                key.span.raw, fresh.hash(key.span.raw), in: DatabaseIndex(number: 0), value: key.span.raw,
                encoding: .raw, expiry: .keep, at: later.now)
        }
        let limit = idle.usedBytes / 2
        var writer = core(0, of: node, limit: limit, policy: .allKeysLRU)
        var holder = core(1, of: node, limit: limit, policy: .allKeysLRU)
        holder.whole.book(idle)
        holder.whole.surveyIfDue(&idle, isEvicting: false, at: later)
        writer.readTotals()
        writer.whole.forgetGrowth(of: fresh)
        let first = writer.makeRoom(100, on: &fresh, locks: NoLocks(), at: later)
        let kept = fresh.keyCount
        let impatient = Moment(now: later.now, instant: later.instant.advanced(byMillis: 101))
        writer.whole.work.cyclesThisTurn = 0
        _ = writer.makeRoom(100, on: &fresh, locks: NoLocks(), at: impatient)
        let left = fresh.keyCount
        #expect(first == .wait && kept == 100 && left < 100)

        let answers = (1...100).map { step in
            let instant = impatient.instant.advanced(byMillis: UInt64(step) * 1000)
            writer.whole.work.cyclesThisTurn = 0
            return writer.makeRoom(
                100, on: &fresh, locks: NoLocks(), at: Moment(now: later.now, instant: instant))
        }
        #expect(answers.first == .wait && answers.last == .refuse)
    }

    @Test func clientsAreCountedAgainAfterAWhile() {
        var memory = core(limit: 1000)
        memory.setClientBytes(1, spare: 0, at: moment.instant)
        #expect(!memory.needsClientCount(at: moment.instant.advanced(byMillis: 10)))
        #expect(memory.needsClientCount(at: moment.instant.advanced(byMillis: 11)))
    }
}
