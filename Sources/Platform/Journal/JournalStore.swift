import Wire

/// The journal's bytes, their audiences and its cursors. Used under the journal's lock.
struct JournalStore: ~Copyable, Sendable {
    /// Consecutive bytes with one audience. A run ends where the next begins.
    private struct Run {
        let position: Int64
        let offset: Int64
        let audience: Journal.Audience
    }

    private(set) var bytes = SegmentQueue()
    private(set) var offset: Int64 = 0
    /// The database that the last write ended in, and who knows that.
    var selected: (database: Int, audience: Journal.Audience)?
    var backlogBytes: Int64 = 0 {
        didSet { trim() }
    }
    /// Never empty.
    private var runs = [Run(position: 0, offset: 0, audience: [])]
    /// Offsets before this position belong to another replication history.
    private var historyStart: Int64 = 0
    private var cursors: [(position: Int64, audience: Journal.Audience)?] = []
    private var selectBuffer = ByteBuffer()
    /// Positions at which an append has ended, `boundaryGapMin` apart at least.
    private var boundaries: [Int64] = []
    private static var boundaryGapMin: Int64 { 8 << 10 }

    var end: Int64 { bytes.end }

    // MARK: Appending

    mutating func select(_ first: Int, thenEndIn last: Int, for audience: Journal.Audience) {
        defer { selected = (last, audience) }
        if let selected, selected.database == first, selected.audience.isSuperset(of: audience) { return }
        var command = ByteBuffer()
        swap(&command, &selectBuffer)
        command.appendSelect(first)
        append(command.bytes, for: audience)
        command.removeAll()
        swap(&command, &selectBuffer)
    }

    mutating func append(_ new: RawSpan, for audience: Journal.Audience) {
        let segments = bytes.segmentCount
        account(new.byteCount, for: audience)
        bytes.append(new)
        finishAppend(segmentsBefore: segments)
    }

    mutating func lendSpare(to loose: inout LooseSegments, byteCount: Int) {
        bytes.lendSpare(to: &loose, byteCount: byteCount)
    }

    mutating func adopt(_ loose: inout LooseSegments, for audience: Journal.Audience) {
        let segments = bytes.segmentCount
        account(loose.byteCount, for: audience)
        bytes.adopt(&loose)
        finishAppend(segmentsBefore: segments)
    }

    private mutating func finishAppend(segmentsBefore segments: Int) {
        if end - (boundaries.last ?? 0) >= Self.boundaryGapMin { boundaries.append(end) }
        if bytes.segmentCount != segments { trim() }
    }

    private mutating func account(_ count: Int, for audience: Journal.Audience) {
        let end = end
        if runs[runs.count - 1].audience != audience {
            runs.append(Run(position: end, offset: offset, audience: audience))
        }
        if audience.contains(.replicas) { offset += Int64(count) }
        guard audience != .all else { return }
        // A consumer that has read everything does not hold on to bytes that are not meant for it.
        for index in cursors.indices {
            guard let cursor = cursors[index], cursor.position == end,
                cursor.audience.isDisjoint(with: audience)
            else { continue }
            cursors[index]?.position += Int64(count)
        }
    }

    mutating func restart(atOffset new: Int64) {
        (offset, historyStart, selected) = (new, end, nil)
        runs.append(Run(position: end, offset: new, audience: []))
        trim()
    }

    // MARK: Cursors

    mutating func open(at position: Int64, for audience: Journal.Audience) -> Journal.Cursor {
        let index = cursors.firstIndex { $0 == nil } ?? cursors.count
        if index == cursors.count { cursors.append(nil) }
        cursors[index] = (position, audience)
        return Journal.Cursor(index: index)
    }

    mutating func close(_ index: Int) {
        precondition(cursors[index] != nil, "a journal cursor is closed once")
        cursors[index] = nil
        trim()
        if backlogBytes == 0, slowestPosition == nil { bytes.freeSpare() }
    }

    func lag(of index: Int) -> Int { Int(end - (cursors[index]?.position ?? end)) }

    var slowestPosition: Int64? {
        var slowest: Int64?
        for case let cursor? in cursors { slowest = min(slowest ?? .max, cursor.position) }
        return slowest
    }

    mutating func read(_ index: Int, into buffer: inout ByteBuffer, bytesMax: Int, upTo limit: Int64) -> Int64
    {
        guard let cursor = cursors[index] else { preconditionFailure("a closed journal cursor is read") }
        var (position, wanted, run) = (cursor.position, Int64(bytesMax), runIndex(at: cursor.position))
        while position < min(end, limit), wanted > 0 {
            var count = min(limit, run + 1 < runs.count ? runs[run + 1].position : end) - position
            if !runs[run].audience.isDisjoint(with: cursor.audience) {
                count = min(count, wanted)
                bytes.copy(position..<position + count, to: &buffer)
                wanted -= count
            }
            position += count
            run += 1
        }
        cursors[index]?.position = position
        if position / SegmentQueue.segmentBytes != cursor.position / SegmentQueue.segmentBytes { trim() }
        return position
    }

    mutating func split(_ index: Int, bytesMin: Int64) -> (cursor: Journal.Cursor?, offsets: Range<Int64>) {
        guard let start = cursors[index]?.position else {
            preconditionFailure("a closed journal cursor is split")
        }
        let first = offset(at: start)
        let wanted = position(ofOffset: min(offset, first + bytesMin)) ?? end
        let boundary = boundaries.firstIndex(atLeast: wanted)
        var stop = boundary < boundaries.count ? boundaries[boundary] : end
        let last = offset(at: stop)
        // Bytes that are not meant for replicas are not kept for them.
        if last == offset { stop = end }
        cursors[index]?.position = stop
        return (first < last ? open(at: start, for: .replicas) : nil, first..<last)
    }

    // MARK: Offsets

    private var firstPosition: Int64 { max(bytes.start, historyStart) }

    var firstOffset: Int64 { offset(at: firstPosition) }

    private func offset(at position: Int64) -> Int64 {
        let run = runs[runIndex(at: position)]
        return run.offset + (run.audience.contains(.replicas) ? position - run.position : 0)
    }

    func position(ofOffset wanted: Int64) -> Int64? {
        if wanted == offset { return end }
        guard (firstOffset..<offset).contains(wanted) else { return nil }
        let run = runs[lastRun(from: runIndex(at: firstPosition)) { $0.offset <= wanted }]
        return run.position + wanted - run.offset
    }

    private func runIndex(at position: Int64) -> Int { lastRun(from: 0) { $0.position <= position } }

    /// Binary search; `holds` is true of the first run.
    private func lastRun(from first: Int, where holds: (Run) -> Bool) -> Int {
        var (low, high) = (first, runs.count - 1)
        while low < high {
            let middle = (low + high + 1) / 2
            if holds(runs[middle]) { low = middle } else { high = middle - 1 }
        }
        return low
    }

    /// Frees what neither a cursor nor the backlog needs. A replica with an AOF has every write here twice, so the
    /// backlog may span more bytes than its size: three times as many at most.
    private mutating func trim() {
        let backlog = max(position(ofOffset: offset - backlogBytes) ?? firstPosition, end - 3 * backlogBytes)
        bytes.discard(before: min(backlog, slowestPosition ?? end))
        let first = runIndex(at: bytes.start)
        if first > runs.count / 2 { runs.removeFirst(first) }
        let boundary = boundaries.firstIndex(atLeast: bytes.start)
        if boundary > boundaries.count / 2 { boundaries.removeFirst(boundary) }
    }
}
