import Memory

/// One element of a collection, lent.
@usableFromInline @frozen package struct Element: ~Escapable {
    @usableFromInline let record: Record

    @inlinable @_lifetime(immortal) init(_ record: Record) { self.record = record }

    /// A list's element, a member, a hash's field, or the key in an ordered map.
    @inlinable package var key: RawSpan {
        // Unsafe: the bytes live as long as what this element was lent by.
        @_lifetime(copy self) get {
            unsafe _overrideLifetime(RawSpan(_unsafeBytes: record.key.buffer), copying: self)
        }
    }

    /// In a hash or an ordered map.
    @inlinable package var value: RawSpan {
        @_lifetime(copy self) get {
            unsafe _overrideLifetime(RawSpan(_unsafeBytes: record.value.buffer), copying: self)
        }
    }

    /// In a sorted set.
    @inlinable package var score: Double { ScorePrefix.score(record.prefix) }
}

/// Reads a collection. Elements have the ranks `0..<count`; in hashes and sets their order means nothing.
@usableFromInline package struct CollectionView: ~Escapable {
    package let kind: ValueKind
    @usableFromInline package let count: Int
    /// Nil for a key that is not there.
    let entry: Entry?
    private let hasTrees: Bool
    let addresses: AddressMap
    let hasher: KeyHasher
    /// Hash fields with an earlier deadline have expired, but may not be removed yet; 0 where there are none.
    let horizon: UInt64

    @_lifetime(immortal)
    init(
        _ entry: Entry?, _ kind: ValueKind, _ addresses: AddressMap, _ hasher: KeyHasher, horizon: UInt64 = 0
    ) {
        self.kind = kind
        self.entry = entry
        self.addresses = addresses
        self.hasher = hasher
        self.horizon = horizon
        hasTrees = entry?.header.hasTrees ?? false
        count = entry?.elementCount(addresses) ?? 0
    }

    @inline(__always) var trees: Trees? { hasTrees ? entry?.trees : nil }
    @inline(__always) var pack: Pack? { hasTrees ? nil : entry?.pack(addresses) }

    package var isPacked: Bool { !hasTrees }

    /// Of an ordered map; nil while it has no elements.
    @inline(__always) var map: (tree: Tree, addresses: AddressMap)? {
        guard kind == .stream, count > 0, let entry else { return nil }
        return (entry.trees.main, addresses)
    }

    /// The memory that the elements take.
    package var byteCount: Int { trees?.bytes ?? pack?.byteCount ?? 0 }

    package subscript(rank: Int) -> Element {
        @_lifetime(copy self) get {
            var run = run(in: rank..<rank + 1, reversed: false)
            return Element(run.next())
        }
    }

    /// Visits the elements of some ranks until `body` answers false.
    @inlinable @inline(__always)
    package func forEach(in ranks: Range<Int>, reversed: Bool = false, _ body: (Element) -> Bool) {
        forEachRecord(in: ranks, reversed: reversed) { body(Element($0)) }
    }

    @inlinable @inline(__always)
    package func forEach(_ body: (Element) -> Void) {
        forEachRecord(in: 0..<count, reversed: false) {
            body(Element($0))
            return true
        }
    }

    @inlinable @inline(__always)
    func forEachRecord(in ranks: Range<Int>, reversed: Bool, _ body: (Record) -> Bool) {
        var (low, high) = (ranks.lowerBound, ranks.upperBound)
        while low < high {
            var run = run(in: low..<high, reversed: reversed)
            if reversed { high &-= run.count } else { low &+= run.count }
            while run.count > 0 {
                guard body(run.next(reversed: reversed)) else { return }
            }
        }
    }

    /// The first records of some ranks, or going backwards the last, as far as they lie side by side. The range is not empty.
    @usableFromInline func run(in ranks: Range<Int>, reversed: Bool) -> RecordRun {
        precondition(ranks.lowerBound >= 0 && ranks.upperBound <= count, "a rank beyond the collection")
        if let trees { return trees.ranked(kind).run(in: ranks, reversed: reversed, addresses) }
        guard let entry, let pack else { preconditionFailure("a key that is not there has no ranks") }
        return RecordRun(
            pack, from: pack.position(reversed ? ranks.upperBound : ranks.lowerBound), limit: ranks.count,
            reversed: reversed, entry.header.packFormat)
    }

    /// Visits those of some ranks of a list that hold `element`, until `body` answers false.
    package func forEachRank(of element: RawSpan, in ranks: Range<Int>, reversed: Bool, _ body: (Int) -> Bool)
    {
        precondition(
            kind == .list && ranks.lowerBound >= 0 && ranks.upperBound <= count, "a rank beyond the list")
        let element = ByteRun(element)
        var left = ranks
        while !left.isEmpty {
            // The pack at the near end of what is left, and the rank of its first element.
            let rank = reversed ? left.upperBound - 1 : left.lowerBound
            let path = trees?.main.path(toRank: rank, addresses)
            guard let pack = path.map({ TreeNode($0.nodes[0], addresses).pack }) ?? pack else { return }
            let first = path.map { rank - $0[index: 0] } ?? 0
            let here = max(0, left.lowerBound - first)..<min(pack.count, left.upperBound - first)
            guard pack.forEachIndex(of: element, in: here, reversed: reversed, { body(first + $0) }) else {
                return
            }
            left = reversed ? left.dropLast(here.count) : left.dropFirst(here.count)
        }
    }

    // MARK: By key

    /// In a sorted set its prefix is the score.
    func find(_ key: ByteRun) -> Record? {
        if case .stream = kind { return findInMap(key) }
        if let pack {
            if entry?.header.isTimedPack == true { return findLive(key, inTimed: pack) }
            let position =
                switch kind {
                case .hash: pack.find(key, .pair)
                case .sortedSet: pack.find(key, .shortScored)
                case .set where count > 32 && entry?.header.encoding == .intset: pack.find(number: key)
                default: pack.find(key, .plain)
                }
            return position.map { kind.packFormat.read(pack.bytes(at: $0)) }
        }
        guard let trees else { return nil }
        if kind == .sortedSet { return score(key, trees).map { Record(prefix: $0, key: key) } }
        if horizon != 0, let deadline = score(key, trees), deadline < horizon { return nil }
        return trees.main.find(hasher.record(key, .empty, trees.main.format), addresses)
    }

    func score(_ key: ByteRun, _ trees: Trees) -> UInt64? {
        trees.byKey.find(hasher.record(key, .empty, .hashedScore), addresses)?.value.start.load(UInt64.self)
    }

    package func contains(_ key: RawSpan) -> Bool { find(ByteRun(key)) != nil }

    @_lifetime(copy self)
    package func value(of key: RawSpan) -> RawSpan? {
        guard let record = find(ByteRun(key)) else { return nil }
        // Unsafe: the bytes are the collection's.
        return unsafe _overrideLifetime(RawSpan(_unsafeBytes: record.value.buffer), copying: self)
    }

    package func score(of member: RawSpan) -> Double? {
        find(ByteRun(member)).map { ScorePrefix.score($0.prefix) }
    }

    // MARK: By order, in sorted sets and ordered maps

    private func seek(_ wanted: Record) -> (rank: Int, isFound: Bool) {
        if let pack {
            let (position, isFound) = pack.seek(wanted, kind.packFormat)
            return (position.index, isFound)
        }
        guard let tree = trees?.ranked(kind) else { return (0, false) }
        let (path, isFound) = tree.path(to: wanted, addresses)
        return (tree.rank(of: path, addresses), isFound)
    }

    package func rank(of key: RawSpan) -> Int? { find(ByteRun(key)).map { seek($0).rank } }

    /// How many elements have a lower score, or with `after` no higher one.
    package func rank(ofScore score: Double, after: Bool) -> Int {
        seek(Record(prefix: ScorePrefix.of(score) + (after ? 1 : 0), key: .empty)).rank
    }

    /// How many elements have a lower key, or with `after` no higher one. In a sorted set all scores should be equal.
    package func rank(ofKey key: RawSpan, after: Bool) -> Int {
        let key = ByteRun(key)
        if kind == .stream {
            let (rank, isFound) = seek(Record(prefix: key.leadingWord, key: key))
            return isFound && after ? rank + 1 : rank
        }
        if count > 0, case let prefix = self[0].record.prefix, prefix == self[count - 1].record.prefix {
            let (rank, isFound) = seek(Record(prefix: prefix, key: key))
            return isFound && after ? rank + 1 : rank
        }
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            let order = self[middle].record.key.compare(to: key)
            if order < 0 || after && order == 0 { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Visits about `count` elements of a hash, set or sorted set and returns the next cursor, 0 at the end. An element that is there
    /// from the first call to the last comes exactly once. A packed collection comes whole.
    package func scan(from cursor: UInt64, count wanted: Int, _ body: (Element) -> Void) -> UInt64 {
        guard let trees else {
            forEach(body)
            return 0
        }
        guard cursor <= UInt64(UInt32.max) else { return 0 }
        let (tree, isScored) = (kind == .sortedSet ? trees.byKey : trees.main, kind == .sortedSet)
        let start = tree.rank(
            of: tree.path(to: Record(prefix: cursor << 32, key: .empty), addresses).path, addresses)
        var (seen, last, next) = (0, 0 as UInt64, 0 as UInt64)
        tree.forEach(in: start..<tree.count, reversed: false, addresses) { record in
            // Keys with one hash come in one call.
            if seen >= max(1, wanted), record.prefix != last {
                next = record.prefix >> 32
                return false
            }
            (seen, last) = (seen + 1, record.prefix)
            body(
                Element(
                    isScored ? Record(prefix: record.value.start.load(UInt64.self), key: record.key) : record)
            )
            return true
        }
        return next
    }
}

extension Entry {
    @inline(__always) func elementCount(_ addresses: AddressMap) -> Int {
        header.hasTrees ? trees.ranked(header.kind).count : pack(addresses).count
    }
}
