import Bounds
import Synchronization
import Wire

/// The memory for the journal's positions from `number * Segment.bytes` on. `SegmentQueue` owns it.
///
///     ┌───────────────────┬──────────────────────────────────────────────────────────┐
///     │ 64 KiB of records │ for every 8 KiB: where the append that has that byte ends │
///     └───────────────────┴──────────────────────────────────────────────────────────┘
///
/// Cores use it without a lock. That is safe because a writer touches only the range that it has reserved, a reader only
/// what lies between its cursor and the commit point, and a segment is discarded only behind all cursors and that point.
@safe
struct Segment: @unchecked Sendable {
    static var bytes: Int64 { markGap << Bound.varied(3, atLeast: 0) }
    static var markGap: Int64 { 1 << Bound.varied(13, atLeast: 5) }

    fileprivate let base: UnsafeMutableRawPointer

    static func allocate() -> Segment {
        unsafe Segment(base: .allocate(byteCount: Int(bytes + bytes / markGap * 8), alignment: 16))
    }

    func deallocate() { unsafe base.deallocate() }

    /// Copies bytes to their segments.
    /// - Parameter appendEnd: the end of the append that they are a part of.
    @inline(__always)
    static func write(_ new: RawSpan, at start: Int64, appendEnd: Int64, to segment: (Int64) -> Segment) {
        var done = 0
        while done < new.byteCount {
            let position = start + Int64(done)
            let count = min(new.byteCount - done, Int(bytes - position % bytes))
            segment(position / bytes).write(
                new.extracting(done..<done + count), at: Int(position % bytes), appendEnd: appendEnd)
            done += count
        }
    }

    private func write(_ new: RawSpan, at start: Int, appendEnd: Int64) {
        var memory = unsafe MutableRawSpan(_unsafeStart: base, byteCount: Int(Self.bytes))
        memory.write(new, at: start)
        let gap = Int(Self.markGap)
        for mark in (start + gap - 1) / gap..<(start + new.byteCount + gap - 1) / gap {
            unsafe base.storeBytes(of: appendEnd, toByteOffset: Int(Self.bytes) + mark * 8, as: Int64.self)
        }
    }

    /// Appends the bytes at these positions, from their segments.
    @inline(__always)
    static func read(_ range: Range<Int64>, into buffer: inout ByteBuffer, from segment: (Int64) -> Segment) {
        buffer.reserve(range.count)
        var position = range.lowerBound
        while position < range.upperBound {
            let number = position / bytes
            let stop = min(range.upperBound, (number + 1) * bytes)
            segment(number).copy(position..<stop, to: &buffer)
            position = stop
        }
    }

    /// Appends the bytes at these positions, which lie in this segment.
    func copy(_ range: Range<Int64>, to buffer: inout ByteBuffer) {
        let memory = unsafe RawSpan(_unsafeStart: base, byteCount: Int(Self.bytes))
        let start = Int(range.lowerBound % Self.bytes)
        buffer.append(memory.extracting(start..<start + range.count))
    }

    /// The end of the append that has the byte at `mark`, a multiple of `markGap` before the commit point.
    func appendEnd(at mark: Int64) -> Int64 {
        unsafe base.load(
            fromByteOffset: Int(Self.bytes + mark % Self.bytes / Self.markGap * 8), as: Int64.self)
    }
}

/// Finds the newest segments by number without a lock. Changed under the journal's lock.
struct SegmentIndex: ~Copyable, Sendable {
    struct Entry: ~Copyable, Sendable {
        let number = Atomic<Int64>(-1)
        let address = Atomic<UInt>(0)
    }

    private let entries = InlineArray<64, Entry> { _ in Entry() }

    func find(_ number: Int64) -> Segment? {
        let place = Int(number & 63)
        guard entries[place].number.load(ordering: .acquiring) == number else { return nil }
        let address = entries[place].address.load(ordering: .acquiring)
        // A segment is entered once, so the same number again means that the address is its own.
        guard entries[place].number.load(ordering: .relaxed) == number,
            let base = unsafe UnsafeMutableRawPointer(bitPattern: address)
        else { return nil }
        return unsafe Segment(base: base)
    }

    func insert(_ segment: Segment, as number: Int64) {
        let place = Int(number & 63)
        guard entries[place].number.load(ordering: .relaxed) < number else { return }
        entries[place].number.store(-1, ordering: .relaxed)
        entries[place].address.store(unsafe UInt(bitPattern: segment.base), ordering: .releasing)
        entries[place].number.store(number, ordering: .releasing)
    }

    func remove(_ number: Int64) {
        _ = entries[Int(number & 63)].number.compareExchange(
            expected: number, desired: -1, ordering: .relaxed)
    }
}
