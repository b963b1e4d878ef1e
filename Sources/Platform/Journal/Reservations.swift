import Bounds
import Synchronization

/// Hands out the journal's positions. Shared by all cores.
///
/// There is a counter for each pair of an audience and a database, and at most one is open: that of the last append.
/// It holds the journal's end. An append of the same kind needs no SELECT and leaves the relation of positions to
/// offsets as it is, so one atomic addition reserves its range. A closed counter is negative, and so an addition that
/// comes too late fails. Any other append closes the open counter under the journal's lock, and opens its own.
///
/// Bytes that need no database, such as a message, use any open counter of their audience.
@usableFromInline
struct Reservations: ~Copyable, Sendable {
    /// Those of each audience: one for each of the first 16 databases, and one for when none of those is selected.
    @inlinable static var countersPerAudience: Int { Bound.fixed(17, .scale) }

    private let paddingBefore = SIMD8<UInt64>()
    /// The counter that was opened last.
    @usableFromInline let latest = Atomic<Int>(0)
    /// The end, and the end of the AOF's bytes, without what the open counter has handed out.
    @usableFromInline let closedEnd = Atomic<Int64>(0)
    @usableFromInline let closedEndForAOF = Atomic<Int64>(0)
    private let paddingBetween = SIMD8<UInt64>()
    @usableFromInline let counters = InlineArray<272, Atomic<Int64>> { _ in Atomic(.min) }
    private let paddingAfter = SIMD8<UInt64>()

    private static func counter(for audience: Journal.Audience, in database: Int?) -> Int {
        Int(audience.rawValue) * countersPerAudience + min(database ?? .max, countersPerAudience - 1)
    }

    @inlinable static func isForAOF(_ counter: Int) -> Bool { (counter / countersPerAudience) & 1 != 0 }

    var end: Int64 {
        let end = counters[latest.load(ordering: .acquiring)].load(ordering: .acquiring)
        return end >= 0 ? end : closedEnd.load(ordering: .acquiring)
    }

    @inlinable var endForAOF: Int64 {
        let counter = latest.load(ordering: .acquiring)
        let end = Self.isForAOF(counter) ? counters[counter].load(ordering: .acquiring) : -1
        // A counter that has handed out nothing may stand behind bytes for others.
        return end > closedEnd.load(ordering: .acquiring) ? end : closedEndForAOF.load(ordering: .acquiring)
    }

    /// The start of a range of `count` bytes; nil unless the counter for this kind of append is open.
    /// - Parameter database: nil if any will do.
    func reserve(_ count: Int, for audience: Journal.Audience, in database: Int?) -> Int64? {
        let counter = latest.load(ordering: .relaxed)
        let (open, selected) = counter.quotientAndRemainder(dividingBy: Self.countersPerAudience)
        guard open == Int(audience.rawValue),
            database == nil || database == selected && selected < Self.countersPerAudience - 1
        else { return nil }
        let start = counters[counter].wrappingAdd(Int64(count), ordering: .acquiringAndReleasing).oldValue
        return start >= 0 ? start : nil
    }

    // MARK: Under the journal's lock

    /// Closes the open counter, and returns the end.
    func close() -> Int64 {
        let counter = latest.load(ordering: .relaxed)
        var end = counters[counter].load(ordering: .acquiring)
        while end >= 0 {
            // First, because whoever finds the counter closed reads these.
            setEnd(end, isForAOF: Self.isForAOF(counter) && end > closedEnd.load(ordering: .relaxed))
            let (isClosed, found) = counters[counter].compareExchange(
                expected: end, desired: .min, ordering: .acquiringAndReleasing)
            if isClosed { return end }
            end = found
        }
        // Failed additions must not add up to a positive number.
        counters[counter].store(.min, ordering: .releasing)
        return closedEnd.load(ordering: .relaxed)
    }

    /// All counters are closed, and an append has been given the range up to `end`.
    /// - Parameter database: the one that all of the audience has selected there; nil if there is none.
    func reopen(at end: Int64, for audience: Journal.Audience, in database: Int?, isAfterBytesForAOF: Bool) {
        setEnd(end, isForAOF: isAfterBytesForAOF)
        let counter = Self.counter(for: audience, in: database)
        latest.store(counter, ordering: .releasing)
        counters[counter].store(end, ordering: .releasing)
    }

    private func setEnd(_ end: Int64, isForAOF: Bool) {
        if isForAOF { closedEndForAOF.store(end, ordering: .releasing) }
        closedEnd.store(end, ordering: .releasing)
    }
}
