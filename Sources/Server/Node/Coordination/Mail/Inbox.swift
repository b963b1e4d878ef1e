// perf/micro compiles this file too, with an `Envelope` of its own, so it uses nothing else of the project.
import Synchronization

/// The mail of one core: a lock-free stack that all cores push to and its owner empties. Looking for mail reads one cache line,
/// however many cores there are. Bounded by what clients may have outstanding.
///
/// A plain pointer, copied to every core: counting references would make them all write one more cache line.
/// Unchecked because of that pointer; only atomics lie behind it.
@safe
struct Inbox: @unchecked Sendable {
    private struct Line: ~Copyable {
        /// The address of the newest envelope; 0 if there is none.
        let top = Atomic<UInt>(0)
        let fencedCount = Atomic<Int>(0)
        let wakingCount = Atomic<Int>(0)
    }

    private let line: UnsafeMutablePointer<Line>

    init() {
        // Processors fetch cache lines in pairs.
        unsafe line = UnsafeMutableRawPointer.allocate(byteCount: 128, alignment: 128)
            .bindMemory(to: Line.self, capacity: 1)
        unsafe line.initialize(to: Line())
    }

    func deallocate() { unsafe UnsafeMutableRawPointer(line).deallocate() }

    var isEmpty: Bool { unsafe line.pointee.top.load(ordering: .sequentiallyConsistent) == 0 }

    /// How much is ordered behind the steps that hold keys here, and may have an earlier time or effects on other shards: fenced
    /// envelopes, fenced `ExpiryPins`, and one for all that waits for the whole shard.
    var fencedCount: Int { unsafe line.pointee.fencedCount.load(ordering: .sequentiallyConsistent) }

    func countFenced(_ change: Int) {
        unsafe line.pointee.fencedCount.add(change, ordering: .sequentiallyConsistent)
    }

    /// The messages that may give a blocked client something, and have not been handled.
    var wakingCount: Int { unsafe line.pointee.wakingCount.load(ordering: .sequentiallyConsistent) }

    func countWaking(_ change: Int) {
        unsafe line.pointee.wakingCount.add(change, ordering: .sequentiallyConsistent)
    }

    /// On any core.
    func push(_ envelope: Envelope) {
        var top = unsafe line.pointee.top.load(ordering: .relaxed)
        while true {
            envelope.below = Envelope.at(top)
            let (isPushed, found) = unsafe line.pointee.top.weakCompareExchange(
                expected: top, desired: envelope.address, ordering: .sequentiallyConsistent)
            if isPushed { return }
            top = found
        }
    }

    /// Empties it, on the owner. Returns the oldest envelope; `below` leads to the newer ones.
    func takeAll() -> Envelope? {
        var next = Envelope.at(unsafe line.pointee.top.exchange(0, ordering: .sequentiallyConsistent))
        var oldest: Envelope?
        while let envelope = next {
            next = envelope.below
            (envelope.below, oldest) = (oldest, envelope)
        }
        return oldest
    }
}
