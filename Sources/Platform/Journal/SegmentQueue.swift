import BasicContainers
import Wire

/// Bytes in segments that no queue holds yet, so that they can be filled without the journal's lock.
struct LooseSegments: ~Copyable {
    fileprivate var buffers = UniqueArray<ByteBuffer>()
    private(set) var byteCount = 0

    mutating func fill(with bytes: RawSpan) {
        let size = Int(SegmentQueue.segmentBytes)
        for (index, first) in stride(from: 0, to: bytes.byteCount, by: size).enumerated() {
            if index == buffers.count { buffers.append(ByteBuffer(capacity: size)) }
            buffers[index].append(bytes.extracting(first..<min(first + size, bytes.byteCount)))
        }
        byteCount = bytes.byteCount
    }
}

/// A byte queue in segments of equal capacity, addressed by position. Discarded segments are reused.
struct SegmentQueue: ~Copyable {
    static var segmentBytes: Int64 { 64 << 10 }
    /// Empty segments kept for reuse; more are freed.
    private static var spareMax: Int { 32 }

    /// Those before `head` hold no memory.
    private var segments = UniqueArray<ByteBuffer>()
    /// The position of each. A segment is not full if it is the last, or if loose ones were put behind it.
    private var starts: [Int64] = []
    private var head = 0
    private var spare = UniqueArray<ByteBuffer>()
    /// The first position that is held.
    private(set) var start: Int64 = 0
    private(set) var end: Int64 = 0

    var segmentCount: Int { segments.count - head }
    var memoryBytes: Int { (segmentCount + spare.count) * Int(Self.segmentBytes) }

    mutating func append(_ bytes: RawSpan) {
        var done = 0
        while done < bytes.byteCount {
            var used = segmentCount > 0 ? end - starts[starts.count - 1] : Self.segmentBytes
            if used == Self.segmentBytes {
                used = 0
                starts.append(end)
                segments.append(
                    spare.isEmpty ? ByteBuffer(capacity: Int(Self.segmentBytes)) : spare.removeLast())
            }
            let count = min(bytes.byteCount - done, Int(Self.segmentBytes - used))
            segments[segments.count - 1].append(bytes.extracting(done..<done + count))
            done += count
            end += Int64(count)
        }
    }

    /// Hands out spare segments, as many as `byteCount` bytes fill at most.
    mutating func lendSpare(to loose: inout LooseSegments, byteCount: Int) {
        for _ in 0..<min(spare.count, byteCount / Int(Self.segmentBytes)) {
            loose.buffers.append(spare.removeLast())
        }
    }

    /// Appends bytes without copying them.
    mutating func adopt(_ loose: inout LooseSegments) {
        for index in 0..<loose.buffers.count {
            var segment = ByteBuffer()
            swap(&segment, &loose.buffers[index])
            starts.append(end)
            end += Int64(segment.count)
            segments.append(segment)
        }
    }

    private func end(ofSegment index: Int) -> Int64 { index + 1 < starts.count ? starts[index + 1] : end }

    func copy(_ range: Range<Int64>, to buffer: inout ByteBuffer) {
        precondition(range.lowerBound >= start && range.upperBound <= end, "the journal holds what is read")
        buffer.reserve(range.count)
        var position = range.lowerBound
        var index = starts.firstIndex(atLeast: position + 1) - 1
        while position < range.upperBound {
            let (first, stop) = (starts[index], min(range.upperBound, end(ofSegment: index)))
            Self.copy(Int(position - first)..<Int(stop - first), of: segments[index], to: &buffer)
            position = stop
            index += 1
        }
    }

    private static func copy(
        _ range: Range<Int>, of segment: borrowing ByteBuffer, to buffer: inout ByteBuffer
    ) {
        buffer.append(segment.bytes.extracting(range))
    }

    /// Discards the segments that lie wholly before `position`.
    mutating func discard(before position: Int64) {
        while segmentCount > 0, end(ofSegment: head) <= position {
            // The last one may have room left.
            guard segmentCount > 1 || end - start == Self.segmentBytes else { break }
            var segment = ByteBuffer()
            swap(&segment, &segments[head])
            segment.removeAll()
            if spare.count < Self.spareMax { spare.append(segment) }
            start = end(ofSegment: head)
            head += 1
        }
        guard head > segmentCount else { return }
        segments.removeSubrange(0..<head)
        starts.removeFirst(head)
        head = 0
    }

    mutating func freeSpare() { spare.removeAll() }
}

extension [Int64] {
    /// Binary search in ascending values; `count` if all are less.
    func firstIndex(atLeast value: Int64) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle] < value { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
