import Memory

/// Up to which sizes collections stay packed in their key's entry: Redis's `*-max-listpack-*` and `set-max-intset-entries`.
package struct PackingLimits: Sendable, Equatable {
    package var hashEntries = 512
    package var hashValue = 64
    package var intsetEntries = 512
    package var setEntries = 128
    package var setValue = 64
    package var sortedSetEntries = 128
    package var sortedSetValue = 64
    /// A number of elements, or -1 to -5 for 4 to 64 KiB.
    package var listSize = -2

    package init() {}

    /// Whatever the directives say: every write to a pack moves or searches its bytes.
    package static var bytesMax: Int { 60_000 }

    /// How a collection is kept whose longest key or value has `longest` bytes.
    func encoding(
        _ kind: ValueKind, count: Int, bytes: Int, longest: Int, longestRecord: Int, areNumbers: Bool
    ) -> Encoding {
        guard bytes <= Self.bytesMax, longestRecord <= Pack.recordBytesMax else { return kind.treeEncoding }
        if kind == .set, areNumbers { return count <= intsetEntries ? .intset : .hashtable }
        let fits =
            switch kind {
            case .list where listSize < 0: bytes <= 2048 << min(5, -listSize)
            case .list: count <= max(1, listSize) && bytes <= 8192
            case .set: count <= setEntries && longest <= setValue
            case .sortedSet: count <= sortedSetEntries && longest <= sortedSetValue
            case .hash: count <= hashEntries && longest <= hashValue
            case .string, .stream: false
            }
        return fits ? .listpack : kind.treeEncoding
    }
}

/// The value of a large collection's entry.
///
/// | | `main` | `byKey` | `byScore` |
/// |---|---|---|---|
/// | list | elements | | |
/// | set | members, by hash | | |
/// | sorted set | | member -> score | (score, member) |
/// | hash | field -> value, by hash | field -> deadline | (deadline, field) |
/// | stream | key -> value, by key | | |
///
/// `byKey` and `byScore` each have a copy of a short key, and share the block of a long one.
struct Trees: BitwiseCopyable {
    var main: Tree
    var byKey: Tree
    var byScore: Tree
    /// The heap of the entry's database. After a move, the trees may lie in another.
    var home: UInt16
    /// See `Entry.fieldsDue`.
    var due: UInt64 = 0

    init(_ kind: ValueKind, heap: Int) {
        let format: RecordFormat =
            switch kind {
            case .set: .hashed
            case .hash: .hashedPair
            case .stream: .map
            default: .plain
            }
        main = Tree(format, heap: heap)
        byKey = Tree(.hashedScore, heap: heap)
        byScore = Tree(.scored, heap: heap)
        home = UInt16(heap)
    }

    var isAway: Bool { main.heap != Int(home) }

    var bytes: Int { main.bytes + byKey.bytes + byScore.bytes }
    var all: [Tree] { [main, byKey, byScore] }

    /// The tree that gives the elements their ranks.
    func ranked(_ kind: ValueKind) -> Tree { kind == .sortedSet ? byScore : main }

    subscript(index: Int) -> Tree {
        get { index == 0 ? main : index == 1 ? byKey : byScore }
        set {
            if index == 0 {
                main = newValue
            } else if index == 1 {
                byKey = newValue
            } else {
                byScore = newValue
            }
        }
    }
}

extension ValueKind {
    @inline(__always) var packFormat: RecordFormat {
        switch self {
        case .hash: .pair
        case .sortedSet: .shortScored
        default: .plain
        }
    }

    var treeEncoding: Encoding {
        switch self {
        case .list: .quicklist
        case .sortedSet: .skiplist
        case .stream: .stream
        default: .hashtable
        }
    }
}

extension EntryHeader {
    /// The value is `Trees`: one bit of the encoding says so.
    var hasTrees: Bool { word & 8 != 0 }

    /// A hash in the encoding `listpackex`.
    var isTimedPack: Bool {
        word & 0xFF == UInt64(ValueKind.hash.rawValue) << 4 | UInt64(Encoding.listpackex.rawValue)
    }
    /// Such a hash, or one with trees.
    var mayHaveFieldDeadlines: Bool { word & 12 != 0 && kind == .hash }

    @inline(__always) var packFormat: RecordFormat { isTimedPack ? .timedPair : kind.packFormat }

    mutating func setKind(_ kind: ValueKind) { word = word & ~0xF0 | UInt64(kind.rawValue) << 4 }
}

extension Entry {
    var valueAddress: Address { @inline(__always) get { unsafe Address(base + valueRange.lowerBound) } }
    var keyRun: ByteRun { unsafe ByteRun(keyBytes) }
    var treeBytes: Int { @inline(__always) get { header.hasTrees ? trees.bytes : 0 } }

    var trees: Trees {
        @inline(__always) get { valueAddress.load(Trees.self) }
        @inline(__always) nonmutating set { valueAddress.store(newValue) }
    }

    /// The value of a small collection: a pack, then its count in two bytes.
    @inline(__always) func pack(_ addresses: AddressMap) -> Pack {
        let (address, length) = (valueAddress, valueLength &- 2)
        let count = Int(address.load(UInt16.self, at: length))
        return Pack(base: address, count: count, dataBytes: length &- count, addresses: addresses)
    }
}

extension Pack {
    /// With the count that follows a pack in an entry.
    var valueBytes: Int { byteCount + 2 }

    func writeCount() { base.store(UInt16(count), at: byteCount) }

    @inline(never) func findTimed(_ key: ByteRun) -> Position? { find(key, .timedPair) }

    /// In a set of whole numbers.
    func find(number key: ByteRun) -> Position? {
        guard key.isWholeNumber else { return nil }
        let (position, isFound) = seek(number: key)
        return isFound ? position : nil
    }

    /// The first record of a `timedPair` pack whose deadline is before a time.
    func firstExpired(before horizon: UInt64) -> Record? {
        var found: Record?
        _ = forEach(in: 0..<count, reversed: false) {
            if RecordFormat.timedPair.prefix(of: $0) &- 1 < horizon &- 1 {
                found = RecordFormat.timedPair.read($0)
            }
            return found == nil
        }
        return found
    }

    /// In a small set, sorted set or hash: the record with this key, and where the new one belongs while that is still there.
    func place(_ record: Record, _ kind: ValueKind, _ encoding: Encoding) -> (old: Position?, new: Position) {
        if encoding == .intset, kind == .set, record.key.isWholeNumber {
            let (position, isFound) = seek(number: record.key)
            return (isFound ? position : nil, position)
        }
        if kind == .sortedSet { return (find(record.key, .shortScored), seek(record, .shortScored).0) }
        let old =
            kind != .hash
            ? find(record.key, .plain)
            : encoding == .listpack ? find(record.key, .pair) : findTimed(record.key)
        return (old, old ?? end)
    }
}

extension ByteRun {
    /// Whether this is the one way to spell an Int64.
    var isWholeNumber: Bool {
        guard 1...20 ~= count else { return false }
        let first = start[0] == UInt8(ascii: "-") ? 1 : 0
        guard first < count, count - first <= 19, start[first] != UInt8(ascii: "0") || count == 1 else {
            return false
        }
        var magnitude: UInt64 = 0
        for index in first..<count {
            let digit = start[index] &- UInt8(ascii: "0")
            guard digit < 10 else { return false }
            magnitude = magnitude * 10 + UInt64(digit)
        }
        return magnitude <= UInt64(Int64.max) + UInt64(first)
    }

    /// Of a whole number: a prefix that sorts like it.
    var wholeNumberPrefix: UInt64 {
        let isNegative = start[0] == UInt8(ascii: "-")
        var magnitude: UInt64 = 0
        for index in (isNegative ? 1 : 0)..<count { magnitude = magnitude &* 10 &+ UInt64(start[index] & 15) }
        return isNegative ? 1 << 63 &- magnitude : 1 << 63 &+ magnitude
    }
}

extension KeyHasher {
    /// A record as a tree of this format sorts it.
    @inline(__always) func record(_ key: ByteRun, _ value: ByteRun = .empty, _ format: RecordFormat) -> Record
    {
        if format == .map { return Record(prefix: key.leadingWord, key: key, value: value) }
        let hash = unsafe hash(UnsafeRawPointer(key.start.pointer), key.count)
        return Record(prefix: hash.rawValue & ~0xFFFF_FFFF, key: key, value: value)
    }
}
