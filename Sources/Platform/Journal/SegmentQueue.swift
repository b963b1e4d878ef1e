import Bounds

/// The journal's segments, by number. Used under the journal's lock.
///
/// A discarded segment goes to the far end, ahead of the writers, so that they find their memory without the lock.
struct SegmentQueue: ~Copyable, Sendable {
    /// Segments kept ahead of the journal's end; more are freed.
    private static var spareMax: Int64 { Bound.varied(16, atLeast: 1) }

    /// Nil before `head`, in a gap of the backlog, and where a range is reserved whose writer has not got that far.
    private var segments: [Segment?] = []
    private var head = 0
    /// The number of the segment at `head`.
    private var firstNumber: Int64 = 0
    private var count = 0

    deinit { for segment in segments { segment?.deallocate() } }

    /// The first position that is held.
    var start: Int64 { firstNumber * Segment.bytes }
    var memoryBytes: Int { count * Int(Segment.bytes) }
    private var nextNumber: Int64 { firstNumber + Int64(segments.count - head) }

    /// Allocates the segment if it does not exist yet.
    mutating func segment(_ number: Int64, _ index: borrowing SegmentIndex) -> Segment {
        precondition(number >= firstNumber, "the journal holds what is read or written")
        while nextNumber <= number { segments.append(nil) }
        let place = head + Int(number - firstNumber)
        if let segment = segments[place] { return segment }
        let segment = Segment.allocate()
        segments[place] = segment
        count += 1
        index.insert(segment, as: number)
        return segment
    }

    /// Discards the segments that lie wholly before `position`, which is not beyond the commit point.
    mutating func discard(before position: Int64, end: Int64, _ index: borrowing SegmentIndex) {
        while start + Segment.bytes <= position {
            release(firstNumber, end: end, index)
            head += 1
            firstNumber += 1
        }
        guard head > segments.count / 2 else { return }
        segments.removeFirst(head)
        head = 0
    }

    /// Discards the segments that lie wholly in a range which nobody will read. It goes backward, up to one that has gone before.
    mutating func discard(within range: Range<Int64>, end: Int64, _ index: borrowing SegmentIndex) {
        var number = range.upperBound / Segment.bytes - 1
        while number >= firstNumber, number * Segment.bytes >= range.lowerBound,
            release(number, end: end, index)
        {
            number -= 1
        }
    }

    /// False if there is no such segment.
    @discardableResult
    private mutating func release(_ number: Int64, end: Int64, _ index: borrowing SegmentIndex) -> Bool {
        guard let segment = segments[head + Int(number - firstNumber)].take() else { return false }
        index.remove(number)
        if nextNumber <= end / Segment.bytes + Self.spareMax {
            index.insert(segment, as: nextNumber)
            segments.append(segment)
        } else {
            free(segment)
        }
        return true
    }

    /// Frees the segments after `end`. No range can be reserved meanwhile.
    mutating func freeSpare(after end: Int64, _ index: borrowing SegmentIndex) {
        while nextNumber > firstNumber, (nextNumber - 1) * Segment.bytes >= end {
            index.remove(nextNumber - 1)
            if let segment = segments.removeLast() { free(segment) }
        }
    }

    private mutating func free(_ segment: Segment) {
        segment.deallocate()
        count -= 1
    }
}
