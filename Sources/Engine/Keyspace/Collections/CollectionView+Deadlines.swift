import Memory

// The deadlines of a hash's fields. A pack has each in its field's record; trees keep them as a sorted set keeps scores.
extension CollectionView {
    private var timedPack: Pack? { entry?.header.isTimedPack == true ? pack : nil }

    package var deadlineCount: Int {
        guard timedPack != nil else { return kind == .hash ? trees?.byScore.count ?? 0 : 0 }
        return countOfPackedDeadlines(before: .max)
    }

    private func countOfPackedDeadlines(before time: UInt64) -> Int {
        var found = 0
        forEach { if $0.record.prefix != 0, $0.record.prefix < time { found &+= 1 } }
        return found
    }

    package var firstDeadline: UnixMillis? {
        guard timedPack != nil else {
            return kind == .hash ? Self.time(trees?.byScore.first(addresses)?.prefix) : nil
        }
        // No deadline becomes the greatest number.
        var least = UInt64.max
        forEach { least = min(least, $0.record.prefix &- 1) }
        return Self.time(least &+ 1)
    }

    package func deadline(of field: RawSpan) -> UnixMillis? {
        if let pack = timedPack {
            return Self.time(
                pack.findTimed(ByteRun(field)).map { RecordFormat.timedPair.prefix(of: pack.bytes(at: $0)) })
        }
        guard kind == .hash, let trees else { return nil }
        return Self.time(score(ByteRun(field), trees))
    }

    /// The same without a search in a pack, of an element of this collection.
    package func deadline(of element: Element) -> UnixMillis? {
        timedPack != nil ? Self.time(element.record.prefix) : deadline(of: element.key)
    }

    private static func time(_ prefix: UInt64?) -> UnixMillis? {
        prefix.flatMap { $0 == 0 ? nil : UnixMillis(rawValue: Int64($0)) }
    }

    /// Visits fields with their deadlines, which have the ranks `0..<deadlineCount`.
    package func forEachDeadline(in ranks: Range<Int>, _ body: (RawSpan, UnixMillis) -> Void) {
        precondition(
            ranks.lowerBound >= 0 && ranks.upperBound <= deadlineCount, "a rank beyond the deadlines")
        var rank = trees == nil ? 0 : ranks.lowerBound
        func visit(_ record: Record) -> Bool {
            guard let deadline = Self.time(record.prefix) else { return true }
            if rank >= ranks.lowerBound { body(Element(record).key, deadline) }
            rank += 1
            return rank < ranks.upperBound
        }
        guard !ranks.isEmpty else { return }
        guard let trees else { return forEachRecord(in: 0..<count, reversed: false, visit) }
        trees.byScore.forEach(in: ranks, reversed: false, addresses, visit)
    }

    // MARK: Fields that have expired

    /// Fields have expired that are not removed yet. Lookups by key do not find them;
    /// whoever goes by rank asks `isExpired`.
    package var hasExpiredFields: Bool { horizon != 0 }

    /// `count` without them.
    package var liveCount: Int { horizon == 0 ? count : count - expiredCount }

    private var expiredCount: Int {
        guard let tree = trees?.byScore else { return countOfPackedDeadlines(before: horizon) }
        return tree.rank(of: tree.path(to: Record(prefix: horizon, key: .empty), addresses).path, addresses)
    }

    package func isExpired(_ element: Element) -> Bool { horizon != 0 && isOver(deadline(of: element)) }

    func isOver(_ deadline: UnixMillis?) -> Bool { deadline.map { UInt64($0.rawValue) < horizon } ?? false }

    @inline(never) func findLive(_ field: ByteRun, inTimed pack: Pack) -> Record? {
        guard let position = pack.findTimed(field) else { return nil }
        let record = RecordFormat.timedPair.read(pack.bytes(at: position))
        return isOver(Self.time(record.prefix)) ? nil : record
    }

    /// At most so many expired fields are in the way of `forEachLive`.
    package var passedCount: Int { liveCount > 0 && deadlineCount < count ? count - liveCount : 0 }

    /// Visits the fields of a hash that `hasExpiredFields`, without those, until `body` answers false.
    package func forEachLive(_ body: (Element) -> Bool) {
        guard let trees else { return forEach(in: 0..<count) { isExpired($0) || body($0) } }
        guard case var left = liveCount, left > 0 else { return }
        guard deadlineCount < count else {
            // All live fields are at the end of the deadlines.
            return trees.byScore.forEach(in: count - left..<count, reversed: false, addresses) { timed in
                trees.main.find(hasher.record(timed.key, .empty, .hashedPair), addresses).map {
                    body(Element($0))
                } ?? true
            }
        }
        // Both trees are in the order of the hashes, and the fields with deadlines are among the others.
        var deadlines = TreeReader(trees.byKey, addresses)
        var timed: Record? = deadlines.next()
        forEachRecord(in: 0..<count, reversed: false) { field in
            if let next = timed, next.prefix == field.prefix, next.key.isEqual(to: field.key) {
                timed = deadlines.isAtEnd ? nil : deadlines.next()
                if next.value.start.load(UInt64.self) < horizon { return true }
            }
            left -= 1
            return body(Element(field)) && left > 0
        }
    }
}
