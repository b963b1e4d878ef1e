import Hooks
import Synchronization

/// The multi-shard writes of the whole node: how many are under way, and how often each shard has let go of their keys. Shared;
/// each core writes only its own cache line.
///
/// A read that gathers from several shards without holding its keys may see half of a write: one key before it, another one
/// after it. The shards' counts, noted before it asks, tell: a write that let go of a key after that may have been
/// between the two, and a key that was held when the read came has made it wait. So if none of its keys was released since
/// it began (`ReleaseTimes`), what it gathered is whole. Otherwise it asks again, in order.
///
/// Unchecked because it holds a pointer, for the alignment; only atomics lie behind it.
@safe
final class MultiWrites: @unchecked Sendable {
    /// Counters from one core's to the next core's: 128 bytes, since processors fetch cache lines in pairs.
    private static let stride = 16

    private let coreCount: Int
    /// Per core: its releases, then the writes that it has begun minus those that it has ended.
    private let counters: UnsafeMutablePointer<Atomic<UInt64>>

    init(coreCount: Int) {
        self.coreCount = coreCount
        let count = coreCount * Self.stride
        unsafe counters = UnsafeMutableRawPointer.allocate(byteCount: count * 8, alignment: 128)
            .bindMemory(to: Atomic<UInt64>.self, capacity: count)
        for index in 0..<count { unsafe (counters + index).initialize(to: Atomic(0)) }
    }

    deinit { unsafe UnsafeMutableRawPointer(counters).deallocate() }

    /// A write begins; before the first shard hears of it.
    func begin(on core: CoreID) { add(1, at: core.index * Self.stride + 1) }

    /// A write is done on all shards. It may have begun on another core.
    func end(on core: CoreID) { add(.max, at: core.index * Self.stride + 1) }

    /// None is under way. Certain only while none begins.
    var areDone: Bool { (0..<coreCount).reduce(0) { $0 &+ load($1 * Self.stride + 1) } == 0 }

    /// The time of a shard's latest release.
    func now(on core: CoreID) -> UInt64 { load(core.index * Self.stride) }

    /// A shard releases keys now: later than everything that has read its time before.
    func tick(on core: CoreID) -> UInt64 { add(1, at: core.index * Self.stride) }

    private func load(_ index: Int) -> UInt64 { unsafe counters[index].load(ordering: .acquiring) }

    @discardableResult
    private func add(_ amount: UInt64, at index: Int) -> UInt64 {
        let value = unsafe counters[index].load(ordering: .relaxed) &+ amount
        unsafe counters[index].store(value, ordering: .releasing)
        return value
    }
}
