import Wire

/// `--placement`: how slots are dealt out. The slot map itself records the choice, so it needs no setting that nodes could differ in.
package enum SlotLayout: String, CaseIterable, Sendable {
    /// Stripes go by a consistent-hash ring, which makes hundreds of short ranges.
    case ring
    /// Few contiguous ranges, for clients that fetch the map often.
    case ranges

    /// A map with more ranges is large.
    static let smallMapRanges = 64

    /// That of a cluster. On the ring, neighbouring stripes have different owners as often as if they were drawn at random. A map with
    /// fewer than half as many changes of owner is one of ranges.
    init(of slots: [[ClosedRange<Int>]], stripeWidth: Int) {
        let shares = slots.map { Double($0.reduce(0) { $0 + $1.count }) / Double(Slot.count) }
        let changesAtRandom = Double(Slot.count / stripeWidth) * (1 - shares.reduce(0) { $0 + $1 * $1 })
        let (rangeCount, ownerCount) = (slots.joined().count, slots.count { !$0.isEmpty })
        self = rangeCount == ownerCount || Double(rangeCount) < changesAtRandom / 2 ? .ranges : .ring
    }
}
