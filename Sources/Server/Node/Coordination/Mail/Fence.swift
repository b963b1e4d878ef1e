import Bounds
import Synchronization

/// Makes the envelopes of one turn arrive everywhere at one logical time (see `PostOffice`). Shared by their sender and recipients.
/// Unchecked because of `recipientCount`, which only the sender uses, and `setBackMillis`, which does not change while others may read it.
final class Fence: @unchecked Sendable {
    @safe @exclusivity(unchecked) var recipientCount = 0
    /// The sender's `TurnClock.setBackMillis`, if the envelopes have a wave that runs at one time. Written before the first is posted.
    @safe @exclusivity(unchecked) var setBackMillis: Int64?
    /// `posting`, then `sealed`, and then its time.
    private let state = Atomic<UInt64>(Fence.posting)
    /// How many recipients are done with it. Its reference count would not order their reads before the sender's next writes.
    private let doneCount = Atomic<Int>(0)

    private static var posting: UInt64 { Bound.fixed(0, .scale) }
    /// All times are later.
    static var sealed: UInt64 { Bound.fixed(1, .scale) }

    init() {}

    /// A recipient will not look at it again.
    func noteDone() { doneCount.wrappingAdd(1, ordering: .releasing) }

    /// Whether all recipients are done with it. On the sender.
    var isFree: Bool { doneCount.load(ordering: .acquiring) == recipientCount }

    /// Prepares it for another turn. It must be free.
    func reset() {
        recipientCount = 0
        doneCount.store(0, ordering: .relaxed)
        state.store(Self.posting, ordering: .relaxed)
    }

    /// The earliest logical time of a millisecond: of the wall clock, plus what that has been set back by.
    static func time(atMillis millis: Int64) -> UInt64 { UInt64(max(0, millis)) << counterBits }

    /// The low bits of a logical time count the fences of one millisecond.
    private static var counterBits: UInt64 { Bound.fixed(20, .scale) }

    /// The millisecond of the wall clock at which its wave runs; nil if it has none.
    func waveMillis(at time: UInt64) -> Int64? { setBackMillis.map { Int64(time >> Self.counterBits) - $0 } }

    var isSealed: Bool { state.load(ordering: .sequentiallyConsistent) != Self.posting }

    /// All its envelopes are posted. On the sender.
    func seal() { state.store(Self.sealed, ordering: .sequentiallyConsistent) }

    /// Nil until it is sealed. Whoever then finds it without a time draws one, and the first of them decides.
    @discardableResult
    func time(from clock: FenceClock) -> UInt64? {
        let value = state.load(ordering: .sequentiallyConsistent)
        guard value == Self.sealed else { return value == Self.posting ? nil : value }
        let drawn = clock.draw()
        let (isFirst, found) = state.compareExchange(
            expected: value, desired: drawn, ordering: .sequentiallyConsistent)
        return isFirst ? drawn : found
    }
}

/// The logical time of a node's fences. Shared, and alone in its pair of cache lines.
final class FenceClock: Sendable {
    private let paddingBefore = SIMD16<UInt64>()
    private let latest = Atomic<UInt64>(Fence.sealed)
    private let paddingAfter = SIMD16<UInt64>()

    /// A time that is later than all before it.
    func draw() -> UInt64 { latest.add(1, ordering: .sequentiallyConsistent).newValue }

    /// Later fences get this millisecond or a later one.
    func raise(toMillis millis: Int64) {
        let time = Fence.time(atMillis: millis)
        guard latest.load(ordering: .sequentiallyConsistent) < time else { return }
        latest.max(time, ordering: .sequentiallyConsistent)
    }
}
