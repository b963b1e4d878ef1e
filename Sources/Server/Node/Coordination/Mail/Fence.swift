import Hooks
import Synchronization

/// Makes the envelopes of one turn arrive everywhere at one logical time (see `PostOffice`). Shared by their sender and recipients.
/// Unchecked because of `recipients` and `setBackMillis`, which do not change while others may read them.
final class Fence: @unchecked Sendable {
    /// Written by the sender before the fence is complete, and read by others only afterwards.
    @safe @exclusivity(unchecked) var recipients = ReusedList<CoreID>()
    /// The sender's `TurnClock.setBackMillis`, if the envelopes have a wave that runs at one time. Written before the first is posted.
    @safe @exclusivity(unchecked) var setBackMillis: Int64?
    /// Twice its time, plus one if it is complete. Until then the time is the earliest that it may get.
    private let state = Atomic<UInt64>(0)
    private let hasRaisedClocks = Atomic<Bool>(false)
    /// How many of `recipients` are done with it. Its reference count would not order their reads before the sender's next writes.
    private let doneCount = Atomic<Int>(0)

    init() {}

    /// A recipient will not look at it again.
    func noteDone() { doneCount.wrappingAdd(1, ordering: .releasing) }

    /// Whether all recipients are done with it. On the sender.
    var isFree: Bool { doneCount.load(ordering: .acquiring) == recipients.count }

    /// Prepares it for another turn. It must be free.
    func reset() {
        recipients.removeAll()
        doneCount.store(0, ordering: .relaxed)
        state.store(0, ordering: .relaxed)
        hasRaisedClocks.store(false, ordering: .relaxed)
    }

    /// The earliest logical time of a millisecond: of the wall clock, plus what that has been set back by.
    static func time(atMillis millis: Int64) -> UInt64 { UInt64(max(0, millis)) << counterBits }

    /// The low bits of a logical time count the fences of one millisecond.
    private static var counterBits: UInt64 { 20 }

    /// The millisecond of the wall clock at which its wave runs; nil if it has none.
    func waveMillis(at time: UInt64) -> Int64? { setBackMillis.map { Int64(time >> Self.counterBits) - $0 } }

    /// Nil until it is complete.
    var time: UInt64? {
        let value = state.load(ordering: .sequentiallyConsistent)
        return value & 1 == 1 ? value >> 1 : nil
    }

    /// All its envelopes are posted: fixes its time and returns it. On the sender.
    func complete(notBefore earliest: UInt64) -> UInt64 {
        var value = state.load(ordering: .relaxed)
        while true {
            let time = max(earliest, value >> 1)
            let (isDone, found) = state.compareExchange(
                expected: value, desired: time << 1 | 1, ordering: .sequentiallyConsistent)
            if isDone { return time }
            value = found
        }
    }

    /// Its time if it is complete. Otherwise returns nil, and it will get a time after `limit`. On a recipient.
    func time(orPostponePast limit: UInt64) -> UInt64? {
        var value = state.load(ordering: .sequentiallyConsistent)
        while value & 1 == 0 {
            guard value >> 1 <= limit else { return nil }
            let (isDone, found) = state.compareExchange(
                expected: value, desired: (limit + 1) << 1, ordering: .sequentiallyConsistent)
            if isDone { return nil }
            value = found
        }
        return value >> 1
    }

    /// Brings the clocks of all recipients to its time. The sender does this; a recipient that is faster does it too, rather than wait.
    func raiseClocks(_ raise: (CoreID) -> Void) {
        guard !hasRaisedClocks.load(ordering: .acquiring) else { return }
        for index in recipients.indices { raise(recipients[index]) }
        hasRaisedClocks.store(true, ordering: .releasing)
    }
}
