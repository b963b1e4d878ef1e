import BasicContainers
import Wire

/// A byte queue in segments of equal size, addressed by position. Discarded segments are reused.
struct SegmentQueue: ~Copyable {
    static var segmentBytes: Int64 { 64 << 10 }
    /// Empty segments kept for reuse; more are freed.
    private static var spareMax: Int { 32 }

    /// Those before `head` hold no memory.
    private var segments = UniqueArray<ByteBuffer>()
    private var head = 0
    private var spare = UniqueArray<ByteBuffer>()
    /// The first position that is held, a multiple of `segmentBytes`.
    private(set) var start: Int64 = 0
    private(set) var end: Int64 = 0

    var segmentCount: Int { segments.count - head }
    var memoryBytes: Int { (segmentCount + spare.count) * Int(Self.segmentBytes) }

    mutating func append(_ bytes: RawSpan) {
        var done = 0
        while done < bytes.byteCount {
            let used = end % Self.segmentBytes
            if used == 0 {
                segments.append(
                    spare.isEmpty ? ByteBuffer(capacity: Int(Self.segmentBytes)) : spare.removeLast())
            }
            let count = min(bytes.byteCount - done, Int(Self.segmentBytes - used))
            segments[segments.count - 1].append(bytes.extracting(done..<done + count))
            done += count
            end += Int64(count)
        }
    }

    func copy(_ range: Range<Int64>, to buffer: inout ByteBuffer) {
        precondition(range.lowerBound >= start && range.upperBound <= end, "the journal holds what is read")
        buffer.reserve(range.count)
        var position = range.lowerBound
        while position < range.upperBound {
            let (index, first) = (position - start).quotientAndRemainder(dividingBy: Self.segmentBytes)
            let count = min(range.upperBound - position, Self.segmentBytes - first)
            Self.copy(Int(first)..<Int(first + count), of: segments[head + Int(index)], to: &buffer)
            position += count
        }
    }

    private static func copy(
        _ range: Range<Int>, of segment: borrowing ByteBuffer, to buffer: inout ByteBuffer
    ) {
        buffer.append(segment.bytes.extracting(range))
    }

    /// Discards the segments that lie wholly before `position`.
    mutating func discard(before position: Int64) {
        while start + Self.segmentBytes <= position {
            var segment = ByteBuffer()
            swap(&segment, &segments[head])
            segment.removeAll()
            if spare.count < Self.spareMax { spare.append(segment) }
            head += 1
            start += Self.segmentBytes
        }
        guard head > segmentCount else { return }
        segments.removeSubrange(0..<head)
        head = 0
    }

    mutating func freeSpare() { spare.removeAll() }
}
