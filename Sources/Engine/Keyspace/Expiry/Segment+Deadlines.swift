import Memory

/// A lower bound on deadlines, in Unix milliseconds clamped to the 53 bits that a bucket has for it.
struct DeadlineBound: Comparable, BitwiseCopyable {
    let rawValue: UInt64

    /// No entry expires.
    static var never: DeadlineBound { DeadlineBound(rawValue: 1 << 53 - 1) }

    init(rawValue: UInt64) { self.rawValue = rawValue }

    @inline(__always) init(_ time: UnixMillis) {
        rawValue = min(UInt64(max(0, time.rawValue)), Self.never.rawValue &- 1)
    }

    static func < (left: DeadlineBound, right: DeadlineBound) -> Bool { left.rawValue < right.rawValue }
}

extension Bucket {
    /// Of a home bucket: no entry of this home expires earlier, wherever it lies. Stored inverted, so that zero is `never`.
    var deadlineBound: DeadlineBound {
        @inline(__always) get { DeadlineBound(rawValue: ~walk >> 11) }
        @inline(__always) nonmutating set { walk = ~newValue.rawValue << 11 | walk & 0x7FF }
    }
}

/// Some of the entries of one home: ten bits each for its bucket, the bucket after, and the four stash buckets.
struct HomeEntries {
    let segment: Handle
    let home: Int
    var bits: UInt64 = 0

    /// All of them.
    @inline(__always) init(_ handle: Handle, home: Int, _ addresses: AddressMap) {
        (segment, self.home) = (handle, home)
        let segment = Segment(handle, addresses)
        let bucket = segment.bucket(home)
        bits = UInt64(bucket.busy & ~bucket.foreign)
        if bucket.spilled > 0 { bits |= UInt64(segment.bucket(Segment.next(home)).foreign) << 10 }
        if bucket.stashed == 0 { return }
        for index in 0..<Segment.bucketCount - Segment.homeCount {
            let stash = segment.bucket(Segment.homeCount + index)
            bits |= UInt64(stash.slots(ofStashedFrom: home)) << (20 + 10 * index)
        }
    }

    /// The lowest bit, which `next` takes.
    var firstBit: UInt64 { bits & (0 &- bits) }

    @inline(__always) mutating func next(_ addresses: AddressMap) -> EntryID? {
        if bits == 0 { return nil }
        var (index, slot) = (home, bits.trailingZeroBitCount)
        bits &= bits &- 1
        if slot >= Bucket.slotCount {
            index = slot < 20 ? Segment.next(home) : Segment.homeCount &- 2 &+ slot / Bucket.slotCount
            slot %= Bucket.slotCount
        }
        let handle = Segment(segment, addresses).bucket(index).handle(slot)
        return EntryID(handle: handle, segment: segment, bucket: index, slot: slot)
    }

    @inline(__always) func prefetch(_ addresses: AddressMap) {
        var left = self
        while let id = left.next(addresses) { unsafe Prefetch.line(addresses.address(of: id.handle)) }
    }

    /// Visits those that expire, with their bit, and makes the home's bound exact for those that `stays` answers true to.
    @inline(__always)
    func renewBound(_ addresses: AddressMap, stays: (EntryID, UnixMillis, _ bit: UInt64) -> Bool) {
        var (left, bound) = (self, DeadlineBound.never)
        while case let bit = left.firstBit, let id = left.next(addresses) {
            let entry = Entry(id.handle, addresses)
            guard entry.header.isExpiring, stays(id, entry.expiry, bit) else { continue }
            bound = min(bound, DeadlineBound(entry.expiry))
        }
        Segment(segment, addresses).bucket(home).deadlineBound = bound
    }
}

extension Segment {
    /// The homes whose bound is before a time, one bit each, and the lowest bound of the others.
    func homes(before time: DeadlineBound) -> (due: UInt64, others: DeadlineBound) {
        var (due, others) = (UInt64(0), DeadlineBound.never)
        for home in 0..<Segment.homeCount {
            let bound = bucket(home).deadlineBound
            if bound < time { due |= 1 &<< UInt64(home) } else { others = min(others, bound) }
        }
        return (due, others)
    }

    /// The home with the lowest bound, and the lowest bound of the others.
    var earliestHome: (home: Int, others: DeadlineBound) {
        // With the home in the low bits, this needs no branch.
        var (first, second) = (UInt64.max, UInt64.max)
        for home in 0..<Segment.homeCount {
            let ranked = bucket(home).deadlineBound.rawValue << 6 | UInt64(home)
            (first, second) = (min(first, ranked), min(second, max(first, ranked)))
        }
        return (Int(first & 63), DeadlineBound(rawValue: second >> 6))
    }

    /// Before a split counts the deadlines anew.
    func forgetDeadlines() {
        for home in 0..<Segment.homeCount { bucket(home).deadlineBound = .never }
        (expiringCount, hasEarlierHomes) = (0, false)
    }

    @inline(__always) func countDeadline(_ deadline: UnixMillis, home: Int) {
        bucket(home).deadlineBound = min(bucket(home).deadlineBound, DeadlineBound(deadline))
        expiringCount += 1
    }

    /// After a merge has brought the other's entries here.
    func takeDeadlines(of other: Segment) {
        for home in 0..<Segment.homeCount {
            bucket(home).deadlineBound = min(bucket(home).deadlineBound, other.bucket(home).deadlineBound)
        }
        expiringCount += other.expiringCount
        if other.hasEarlierHomes { hasEarlierHomes = true }
    }
}
