import Synchronization
import Wire

/// The part of the journal that cores use without its lock.
@usableFromInline
struct JournalFront: ~Copyable, Sendable {
    @usableFromInline let reservations = Reservations()
    let latestRun = LatestRun()
    let index = SegmentIndex()
    let commits = CommitPoint()
}

/// The first position that a cursor has not passed. Its reader moves it, and so does the store, past bytes for others.
final class CursorPosition: Sendable {
    /// Negative while no cursor uses it.
    let value = Atomic<Int64>(-1)
    private let padding = SIMD8<UInt64>()
}

/// The journal's segments, runs and cursors. Used under the journal's lock.
struct JournalStore: ~Copyable, Sendable {
    var segments = SegmentQueue()
    /// The end of what was reserved when the lock was taken.
    private(set) var end: Int64 = 0
    /// The database that the last write ended in, and who knows that.
    var selected: (database: Int, audience: Journal.Audience)?
    var backlogBytes: Int64 = 0
    /// Never empty.
    var runs = [Run(position: 0, offset: 0, audience: [])]
    /// Offsets before this position belong to another replication history.
    private(set) var historyStart: Int64 = 0
    var packing = BacklogPacking()
    private(set) var appendCount = 0
    private var cursors: [Journal.Cursor] = []
    private var unusedPositions: [CursorPosition] = []
    private var selectBuffer = ByteBuffer()

    var offset: Int64 { runs[runs.count - 1].offset(at: end) }

    // MARK: Appending

    /// The last run has grown up to `new`.
    mutating func advance(to new: Int64) {
        guard new > end else { return }
        let (old, audience) = (end, runs[runs.count - 1].audience)
        end = new
        guard audience != .all else { return }
        // A consumer that has read everything does not hold on to bytes that are not meant for it.
        for cursor in cursors where cursor.audience.isDisjoint(with: audience) && cursor.position >= old {
            cursor.advance(to: new)
        }
    }

    /// Reserves a range that ends with `count` bytes for the caller to fill. If it begins with SELECT, that is written here.
    mutating func reserve(
        _ count: Int, for audience: Journal.Audience, databases: (first: Int, last: Int)?,
        _ front: borrowing JournalFront
    ) -> Range<Int64> {
        advance(to: front.reservations.close())
        var select = ByteBuffer()
        swap(&select, &selectBuffer)
        if let databases {
            let isKnown = selected.map {
                $0.database == databases.first && $0.audience.isSuperset(of: audience)
            }
            if isKnown != true { select.appendSelect(databases.first) }
            selected = (databases.last, audience)
        }
        appendCount += 1
        let last = runs[runs.count - 1]
        if last.audience != audience { beginRun(atOffset: offset, for: audience, front) }
        let range = end..<end + Int64(select.count + count)
        advance(to: range.upperBound)
        // After a message among writes, the next append is most likely a write again.
        let isAmongWrites =
            databases == nil && last.position < range.lowerBound && last.audience == selected?.audience
            && last.audience.isStrictSuperset(of: audience)
        if isAmongWrites { beginRun(atOffset: offset, for: last.audience, front) }
        let next = isAmongWrites ? last.audience : audience
        front.reservations.reopen(
            at: end, for: next,
            in: selected?.audience.isSuperset(of: next) == true ? selected?.database : nil,
            isAfterBytesForAOF: audience.contains(.aof))
        Segment.write(select.bytes, at: range.lowerBound, appendEnd: range.upperBound) {
            segments.segment($0, front.index)
        }
        select.removeAll()
        swap(&select, &selectBuffer)
        return range
    }

    /// Makes the next write begin with SELECT.
    mutating func forgetDatabase(_ front: borrowing JournalFront) {
        advance(to: front.reservations.close())
        selected = nil
    }

    mutating func restart(atOffset new: Int64, _ front: borrowing JournalFront) {
        forgetDatabase(front)
        historyStart = end
        packing.gap = end..<end
        beginRun(atOffset: new, for: [], front)
        trim(front)
    }

    private mutating func beginRun(
        atOffset offset: Int64, for audience: Journal.Audience, _ front: borrowing JournalFront
    ) {
        let run = Run(position: end, offset: offset, audience: audience)
        runs.append(run)
        front.latestRun.store(run)
    }

    // MARK: Cursors

    mutating func open(at position: Int64, for audience: Journal.Audience) -> Journal.Cursor {
        let cursor = Journal.Cursor(shared: unusedPositions.popLast() ?? CursorPosition(), audience: audience)
        cursor.shared.value.store(position, ordering: .releasing)
        cursors.append(cursor)
        return cursor
    }

    mutating func close(_ cursor: Journal.Cursor, _ front: borrowing JournalFront) {
        guard let index = cursors.firstIndex(of: cursor) else {
            preconditionFailure("a journal cursor is closed once")
        }
        cursors.remove(at: index)
        cursor.shared.value.store(-1, ordering: .relaxed)
        unusedPositions.append(cursor.shared)
        trim(front)
        guard backlogBytes == 0, cursors.isEmpty else { return }
        advance(to: front.reservations.close())
        segments.freeSpare(after: end, front.index)
    }

    var slowestPosition: Int64? {
        var slowest: Int64?
        for cursor in cursors { slowest = min(slowest ?? .max, cursor.position) }
        return slowest
    }

    /// The audience of the byte at `position`, and where that changes.
    func audience(at position: Int64) -> (audience: Journal.Audience, end: Int64) {
        // The reader's cursor has been moved past bytes for others, and they are gone.
        guard position >= runs[0].position else { return ([], runs[0].position) }
        let run = runIndex(at: position)
        return (runs[run].audience, run + 1 < runs.count ? runs[run + 1].position : end)
    }

    mutating func split(_ cursor: Journal.Cursor, bytesMin: Int64, _ front: borrowing JournalFront) -> (
        cursor: Journal.Cursor?, offsets: Range<Int64>
    ) {
        let start = cursor.position
        let limit = max(start, committed(front))
        let first = offset(at: start)
        let wanted = position(ofOffset: min(offset, first + bytesMin)) ?? end
        let mark = (wanted + Segment.markGap - 1) / Segment.markGap * Segment.markGap
        var stop = limit
        if (start..<limit).contains(mark) {
            // Bytes that are not meant for replicas may be gone, and so may their marks.
            stop =
                audience(at: mark).audience.contains(.replicas)
                ? segments.segment(mark / Segment.bytes, front.index).appendEnd(at: mark) : mark
        }
        let last = offset(at: stop)
        // Bytes that are not meant for replicas are not kept for them.
        cursor.advance(to: last == offset(at: limit) ? limit : stop)
        return (first < last ? open(at: start, for: .replicas) : nil, first..<last)
    }

    /// The commit point may have passed `end` since the lock was taken.
    func committed(_ front: borrowing JournalFront) -> Int64 { min(end, front.commits.position) }

    // MARK: Offsets

    private var firstPosition: Int64 { max(segments.start, historyStart) }

    var firstOffset: Int64 { offset(at: firstPosition) }

    func offset(at position: Int64) -> Int64 { runs[runIndex(at: position)].offset(at: position) }

    func position(ofOffset wanted: Int64) -> Int64? {
        if wanted == offset { return end }
        guard (firstOffset..<offset).contains(wanted) else { return nil }
        let run = runs[lastRun(from: runIndex(at: firstPosition)) { $0.offset <= wanted }]
        return run.position + wanted - run.offset
    }

    func runIndex(at position: Int64) -> Int { lastRun(from: 0) { $0.position <= position } }

    /// Binary search; `holds` is true of the first run.
    private func lastRun(from first: Int, where holds: (Run) -> Bool) -> Int {
        var (low, high) = (first, runs.count - 1)
        while low < high {
            let middle = (low + high + 1) / 2
            if holds(runs[middle]) { low = middle } else { high = middle - 1 }
        }
        return low
    }

    /// Frees what no cursor, no writer and not the backlog needs. The backlog's gaps take no memory but for the list of segments,
    /// which is why its positions have a bound too.
    mutating func trim(_ front: borrowing JournalFront) {
        let span = backlogBytes == 0 ? 0 : 4 * backlogBytes + 4 * BacklogPacking.gapBytesMax
        let backlog = max(position(ofOffset: offset - backlogBytes) ?? firstPosition, end - span)
        let passed = min(slowestPosition ?? end, committed(front))
        segments.discard(before: min(backlog, passed), end: end, front.index)
        if backlogBytes > 0 { packBacklog(before: passed, front) }
        let first = runIndex(at: segments.start)
        if first > runs.count / 2 { runs.removeFirst(first) }
    }
}
