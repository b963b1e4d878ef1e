import Bounds
import Hooks
import Synchronization

/// The multi-shard writes of the whole node: how many are under way, and whether all shards have room for them. Shared; each core
/// counts its writes on its own cache line.
///
/// Unchecked because it holds a pointer, for the alignment; only atomics lie behind it.
@safe
final class MultiWrites: @unchecked Sendable {
    /// Counters from one core's to the next core's: 128 bytes, since processors fetch cache lines in pairs.
    private static var stride: Int { Bound.fixed(16, .scale) }

    private let coreCount: Int
    /// Per core: the writes that it has begun minus those that it has ended.
    private let counters: UnsafeMutablePointer<Atomic<UInt64>>
    private let nearlyFullShards = Atomic<Int>(0)

    init(coreCount: Int) {
        self.coreCount = coreCount
        let count = coreCount * Self.stride
        unsafe counters = UnsafeMutableRawPointer.allocate(byteCount: count * 8, alignment: 128)
            .bindMemory(to: Atomic<UInt64>.self, capacity: count)
        for index in 0..<count { unsafe (counters + index).initialize(to: Atomic(0)) }
    }

    deinit { unsafe UnsafeMutableRawPointer(counters).deallocate() }

    /// A write begins; before the first shard hears of it.
    func begin(on core: CoreID) { add(1, at: core.index * Self.stride) }

    /// A write is done on all shards. It may have begun on another core.
    func end(on core: CoreID) { add(.max, at: core.index * Self.stride) }

    /// None is under way. Certain only while none begins.
    var areDone: Bool { (0..<coreCount).reduce(0) { $0 &+ load($1 * Self.stride) } == 0 }

    /// No shard is so full that it might refuse its part of an MSET.
    var haveRoom: Bool { nearlyFullShards.load(ordering: .relaxed) == 0 }

    func countNearlyFullShards(_ change: Int) { nearlyFullShards.add(change, ordering: .relaxed) }

    private func load(_ index: Int) -> UInt64 { unsafe counters[index].load(ordering: .acquiring) }

    private func add(_ amount: UInt64, at index: Int) {
        unsafe counters[index].store(counters[index].load(ordering: .relaxed) &+ amount, ordering: .releasing)
    }
}
