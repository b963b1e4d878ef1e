import Synchronization

/// How far the replicas have acknowledged the stream, for WAIT, WAITAOF and `sync-replicas` on any core. Shared; readers take no lock.
///
/// The n-th rank holds the offset that at least n replicas have reached. Each rank is true by itself, so a reader that meets an update
/// half done never counts a replica twice.
package final class AcknowledgedOffsets: Sendable {
    private final class Rank: Sendable {
        let applied = Atomic<Int64>(-1)
        let synced = Atomic<Int64>(-1)
        let next = AtomicLazyReference<Rank>()
    }

    /// A bit for each of 64 cores.
    private final class CoreBits: Sendable {
        let word = Atomic<UInt64>(0)
    }

    private static let coresMax = 1024

    private let first = Rank()
    private let waiting = (0..<AcknowledgedOffsets.coresMax / 64).map { _ in CoreBits() }

    package init() {}

    /// Takes the offsets of the online replicas: how far each has applied the stream, and has it in its AOF. One caller at a time.
    package func publish(applied: [Int64], synced: [Int64]) {
        var (applied, synced) = (applied.sorted(), synced.sorted())
        var next = Optional(first)
        while let rank = next {
            rank.applied.store(applied.popLast() ?? -1, ordering: .sequentiallyConsistent)
            rank.synced.store(synced.popLast() ?? -1, ordering: .sequentiallyConsistent)
            next =
                rank.next.load() ?? (applied.isEmpty && synced.isEmpty ? nil : rank.next.storeIfNil(Rank()))
        }
    }

    /// How many replicas have applied the stream up to `offset`.
    package func count(reaching offset: Int64) -> Int {
        count { $0.applied.load(ordering: .sequentiallyConsistent) >= offset }
    }

    /// How many have it in an AOF on their disk.
    package func count(syncedTo offset: Int64) -> Int {
        count { $0.synced.load(ordering: .sequentiallyConsistent) >= offset }
    }

    private func count(while isMet: (Rank) -> Bool) -> Int {
        var (count, next) = (0, Optional(first))
        while let rank = next, isMet(rank) { (count, next) = (count + 1, rank.next.load()) }
        return count
    }

    /// The core is woken after the next update. Call it before counting, so that no update goes unnoticed.
    package func wakeAtNextUpdate(_ core: CoreID) {
        waiting[core.index / 64].word.bitwiseOr(
            1 << UInt64(core.index % 64), ordering: .sequentiallyConsistent)
    }

    /// After `publish`: the cores to wake, in ascending order.
    package func takeWaitingCores() -> [CoreID] {
        var cores: [CoreID] = []
        for index in waiting.indices where waiting[index].word.load(ordering: .sequentiallyConsistent) != 0 {
            var word = waiting[index].word.exchange(0, ordering: .sequentiallyConsistent)
            while word != 0 {
                cores.append(CoreID(index * 64 + word.trailingZeroBitCount))
                word &= word - 1
            }
        }
        return cores
    }
}
