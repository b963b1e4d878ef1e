import Bounds
import Wire

/// How far the backlog has been packed.
///
/// A replica with an AOF appends every write twice: as its primary has sent it, and as the AOF records it. Once all cursors have
/// passed them, only the first kind is needed. Those bytes move down over the others, and leave a gap whose segments are freed.
///
///     before   │ stream │ AOF │ stream │ AOF │ stream │ AOF │ not passed yet
///     after    │ stream   stream   stream │       gap       │ not passed yet
///
/// A gap is a run without an audience, so readers skip it like any bytes that are not meant for them. Offsets do not change.
struct BacklogPacking: ~Copyable, Sendable {
    /// The next bytes go to its start. The first run that has not been looked at begins at its end.
    var gap: Range<Int64> = 0..<0
    var scratch = ByteBuffer()

    /// A larger gap is left behind, which wastes parts of two segments.
    static var gapBytesMax: Int64 { Bound.varied(4 << 20, atLeast: 64) }
    /// A longer run is not worth moving.
    static var runBytesMax: Int64 { Bound.varied(4, atLeast: 1) * Segment.bytes }
    /// The most that is moved under one lock; a run counts for 64 bytes more. It is several times what is appended between two calls.
    static var sliceBytes: Int64 { Bound.varied(16, atLeast: 1) * Segment.bytes }
}

extension JournalStore {
    /// - Parameter limit: all cursors have passed it, and all before it is committed.
    mutating func packBacklog(before limit: Int64, _ front: borrowing JournalFront) {
        var gap = packing.gap
        var next = runIndex(at: max(gap.upperBound, segments.start))
        if gap.isEmpty || gap.lowerBound < segments.start { gap = runs[next].position..<runs[next].position }
        // The runs from `kept` up to `next` are replaced by the gap.
        var (kept, budget) = (gap.isEmpty ? next : runIndex(at: gap.lowerBound), BacklogPacking.sliceBytes)
        while next + 1 < runs.count, runs[next + 1].position <= limit, budget > 0 {
            let (run, range) = (runs[next], runs[next].position..<runs[next + 1].position)
            let isWhole = range.lowerBound >= segments.start
            if isWhole, !run.audience.contains(.replicas) {
                gap = gap.lowerBound..<range.upperBound
            } else if !gap.isEmpty, gap.count < BacklogPacking.gapBytesMax, run.audience == .replicas,
                range.count <= BacklogPacking.runBytesMax
            {
                move(range, to: gap.lowerBound, front)
                if kept == 0 || !continues(runs[kept - 1], with: run, at: gap.lowerBound) {
                    put(Run(position: gap.lowerBound, offset: run.offset, audience: .replicas), at: &kept)
                }
                gap = gap.lowerBound + Int64(range.count)..<range.upperBound
                budget -= Int64(range.count)
            } else {
                leave(gap, atOffset: run.offset, &kept, front)
                put(run, at: &kept)
                gap = range.upperBound..<range.upperBound
            }
            (next, budget) = (next + 1, budget - 64)
        }
        leave(gap, atOffset: runs[next].offset, &kept, front)
        if !runs[next].audience.contains(.replicas) {
            // This run may never end.
            let passed = next + 1 < runs.count ? min(limit, runs[next + 1].position) : limit
            segments.discard(within: gap.lowerBound..<max(gap.lowerBound, passed), end: end, front.index)
        }
        runs.removeSubrange(kept..<next)
        packing.gap = gap
    }

    /// A reader of the AOF may still ask about a position that its cursor was moved past, so only runs for replicas alone grow.
    private func continues(_ earlier: Run, with run: Run, at position: Int64) -> Bool {
        earlier.audience == .replicas && earlier.position >= historyStart
            && earlier.offset(at: position) == run.offset
    }

    private mutating func put(_ run: Run, at index: inout Int) {
        runs[index] = run
        index += 1
    }

    private mutating func leave(
        _ gap: Range<Int64>, atOffset offset: Int64, _ index: inout Int, _ front: borrowing JournalFront
    ) {
        guard !gap.isEmpty else { return }
        put(Run(position: gap.lowerBound, offset: offset, audience: []), at: &index)
        segments.discard(within: gap, end: end, front.index)
    }

    /// The two places may overlap. The marks say that an append ends behind the bytes.
    private mutating func move(_ range: Range<Int64>, to start: Int64, _ front: borrowing JournalFront) {
        var bytes = ByteBuffer()
        swap(&bytes, &packing.scratch)
        Segment.read(range, into: &bytes) { segments.segment($0, front.index) }
        Segment.write(bytes.bytes, at: start, appendEnd: start + Int64(range.count)) {
            segments.segment($0, front.index)
        }
        bytes.removeAll(keepingCapacity: true)
        swap(&bytes, &packing.scratch)
    }
}
