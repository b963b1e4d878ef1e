import Wire

/// Reads one increment from end to end and says what it is: without executing anything, and whatever is in it.
package struct LogInspection: ~Copyable {
    /// What a file turned out to be.
    package enum Finding: Equatable, Sendable {
        /// Whole records up to `end`; behind it at most room for more (`LogRoom`).
        case whole(end: Int)
        /// Whole records up to `end`; then the beginning of one, or zeros.
        case torn(end: Int)
        /// Broken at an offset. Whole records up to `end`, which may lie before that: what no sum covers any more is not certain.
        case broken(at: Int, end: Int, reason: String)

        /// Whether nothing is wrong.
        package var isWhole: Bool { if case .whole = self { true } else { false } }

        /// Where the records end that can be loaded.
        package var end: Int {
            switch self {
            case .whole(let end), .torn(let end), .broken(_, let end, _): end
            }
        }
    }

    private var scanner = LogScanner()
    private var ranges: [ArgumentRange] = []
    /// Where the records start, and the one that is looked at.
    private let start: Int
    private let isOurs: Bool
    private var place = 0
    /// The end of the last record that can be read and stands for itself: not inside MULTI.
    package private(set) var end = 0
    /// The same, as far as can be known that it is as it was written: where there are sums, one covers it. A file that is cut there
    /// is whole.
    private var certainEnd = 0
    /// Where the records start that the next checksum covers.
    private var batchStart = 0
    /// Where it is broken, and why.
    private var damage: (place: Int, reason: String)?
    /// What lies behind that.
    private var remains: LogRemains?
    /// The damage is of a kind that no power cut causes.
    private var hasUnixLineEnds = false
    /// Commands and transactions behind `certainEnd`.
    private var unsummedWrites = 0
    private var isInTransaction = false
    /// How much of the file was on the disk, by its own account.
    private var synced = 0
    /// Whether the records at hand count only with a sum behind them (`LogSelect`).
    private var needsSum = false
    /// The file begins with the sum of nothing, as a base of records does: it has one sum for all of it, at its end.
    package private(set) var hasOneSum = false
    /// The first record with which no node starts, and why.
    package private(set) var foreign: (offset: Int, reason: String)?
    private let obstacle: (Arguments) -> String?
    /// Whole records so far.
    package private(set) var records = 0
    /// Whether the file has checksums.
    package var hasSums: Bool { scanner.hasSums }

    /// At the start of a file's records.
    /// - Parameters:
    ///   - isOurs: the manifest says that a node of this kind has begun it. Others may spell their words as they like.
    ///   - obstacle: why no node starts with a record, if none does: for those who want to know before a start does.
    package init(
        from start: Int = 0, isOurs: Bool = true, obstacle: @escaping (Arguments) -> String? = { _ in nil }
    ) {
        self.obstacle = obstacle
        (self.start, place, end, certainEnd, batchStart) = (start, start, start, start, start)
        self.isOurs = isOurs
    }

    /// Goes through as many records as `bytes` hold whole, which start where the last call stopped; behind a damage through
    /// anything. Returns how many bytes that were.
    package mutating func take(_ bytes: RawSpan) -> Int {
        var taken = 0
        while damage == nil {
            ranges.removeAll(keepingCapacity: true)
            let rest = bytes.from(taken)
            let length: Int
            var isRoom = false
            switch scanner.next(rest, appendingTo: &ranges) {
            case .request(let count):
                length = count
                records += 1
                noteForeign(rest)
                noteSelect(rest)
                noteTransaction(rest)
                if !isInTransaction, LogSelect.isSummed(word(of: rest)) == nil { unsummedWrites += 1 }
            case .annotation(let count):
                length = count
                let line = rest.extracting(0..<count)
                isRoom = LogRoom.isAll(of: line)
                if LogAnnotation.isCheck(line) {
                    if place == start { hasOneSum = true }
                    batchStart = place + count
                    needsSum = true
                }
                if let bytes = LogAnnotation.synced(in: line) { synced = max(synced, bytes) }
            case .incomplete where TornRecord.hasUnixLineEnd(rest),
                .broken where TornRecord.hasUnixLineEnd(rest):
                damage = (
                    place, "lines end with LF instead of CR LF: restore the file, or undo the conversion"
                )
                hasUnixLineEnds = true
                continue
            case .incomplete: return taken
            case .broken(let reason):
                damage = (place, reason)
                continue
            case .wrongSum:
                damage = (batchStart, "the checksum at \(place) does not match the preceding data")
                continue
            }
            place += length
            taken += length
            if !isInTransaction, !isRoom { noteEnd() }
        }
        var remains = remains ?? LogRemains(behind: place - start)
        taken += remains.take(bytes.from(taken))
        self.remains = remains
        return taken
    }

    private mutating func noteEnd() {
        end = place
        if !needsSum || batchStart == place { (certainEnd, unsummedWrites) = (place, 0) }
    }

    private mutating func noteForeign(_ record: RawSpan) {
        guard foreign == nil, !ranges.isEmpty,
            let reason = obstacle(Arguments(bytes: record, ranges: ranges.span))
        else { return }
        foreign = (place, reason)
    }

    private mutating func noteSelect(_ record: RawSpan) {
        guard ranges.count == 2, let isSummed = LogSelect.isSummed(word(of: record)) else { return }
        // Where redis-server has written the manifest, only the sums still tell whose file it is.
        needsSum = isSummed && (isOurs || scanner.hasSums)
    }

    private mutating func noteTransaction(_ record: RawSpan) {
        guard ranges.count == 1 else { return }
        let word = word(of: record)
        if word.spells("multi") {
            isInTransaction = true
            // Upper case is redis-server's (`LogSelect`).
            if word.byte(at: 0) == UInt8(ascii: "M") { needsSum = false }
        }
        if word.spells("exec") { isInTransaction = false }
    }

    /// A record's first word.
    @_lifetime(copy record)
    private func word(of record: RawSpan) -> RawSpan {
        let start = Int(ranges[0].offset)
        return record.extracting(start..<(start + Int(ranges[0].length)))
    }

    /// What the file is, once all of it has been presented.
    /// - Parameters:
    ///   - rest: what `take` has left of it.
    ///   - isAfterRestart: whether the machine has been started anew since the file was written. Perhaps power was cut: then of
    ///     what was not synced any page may be missing, also one before others that are there, and the file ends at the first.
    package func conclude(rest: RawSpan, isAfterRestart: Bool = false) -> Finding {
        if hasUnixLineEnds, let damage { return broken(damage) }
        let remains = remains ?? self.remains(in: rest)
        let finding = conclude(rest, remains)
        guard isAfterRestart else { return finding }
        if case .broken(let damage, let end, _) = finding {
            return damage >= max(synced, remains.synced) ? .torn(end: end) : finding
        }
        return certainEnd < end ? .torn(end: certainEnd) : finding
    }

    /// For a file that is torn by `conclude`: the damage, if it has been edited instead. It then ends with several whole commands that
    /// lack their checksum. A write that a crash interrupts ends in preallocation or with a sector, and hardly with a command.
    package func editing(fileSize: Int) -> Finding? {
        guard end == fileSize, fileSize % 512 != 0, unsummedWrites > 1, !hasOneSum else { return nil }
        return broken(
            (
                certainEnd,
                "\(unsummedWrites) whole commands have no checksum, so the file has been edited; "
                    + "to load them, append the command SELECT 0 in capital letters"
            ))
    }

    private func remains(in rest: RawSpan) -> LogRemains {
        var remains = LogRemains(behind: place - start)
        _ = remains.take(rest)
        return remains
    }

    private func conclude(_ rest: RawSpan, _ remains: LogRemains) -> Finding {
        if damage == nil, LogRoom.isAll(of: rest), !isInTransaction, certainEnd == end {
            return .whole(end: end)
        }
        // A batch and its checksum are written together, so what was cut off by a crash has no checksum behind it. If
        // there is one, a length in between is wrong, and what follows it must not be cut.
        if let check = remains.firstCheck {
            return broken(
                damage ?? (place, "a record overlaps the checksum at \(place + check)"))
        }
        if let damage, !remains.isCutOff { return broken(damage) }
        if damage == nil {
            if let flaw = TornRecord.flaw(in: rest.extracting(0..<LogRoom.start(in: rest))) {
                return broken((place, flaw))
            }
            if !needsSum, TornRecord.endsWithRecord(rest) {
                return broken(
                    (place, "a length reaches beyond the end of the file, over the records behind it"))
            }
        }
        // Nobody has been told of a batch whose sum is not there, and half of it may be half of a transaction.
        return .torn(end: certainEnd)
    }

    private func broken(_ damage: (place: Int, reason: String)) -> Finding {
        .broken(at: damage.place, end: min(certainEnd, damage.place), reason: damage.reason)
    }
}
