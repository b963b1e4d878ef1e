/// One element of a collection, taken apart. Records sort by prefix, then by key.
@usableFromInline @frozen struct Record {
    /// A score, a deadline, the key's hash or its first bytes; what the format says.
    @usableFromInline var prefix: UInt64
    @usableFromInline var key: ByteRun
    @usableFromInline var value: ByteRun

    @inlinable init(prefix: UInt64 = 0, key: ByteRun, value: ByteRun = .empty) {
        (self.prefix, self.key, self.value) = (prefix, key, value)
    }
}

/// How the records of a pack or a tree are laid out. A key's length has seven bits a byte, lowest first.
@usableFromInline @frozen enum RecordFormat: UInt8, BitwiseCopyable {
    /// `key`: lists and packed sets. Unsorted.
    case plain
    /// `key length | key | value`: packed hashes. Unsorted.
    case pair
    /// The same, sorted by key.
    case map
    /// `255 | deadline (6) | key length | key | value`, or without a deadline the same as `pair`: no key in a pack has 255 bytes.
    case timedPair
    /// `n | the prefix's first n bytes | key`: packed sorted sets. The bytes left out are zeros.
    case shortScored
    /// `prefix (8) | key`. With a long key it has the layout of `hashedScore`, so that the two can be one block.
    case scored
    /// `hash (4) | key`
    case hashed
    /// `hash (4) | key length | key | value`
    case hashedPair
    /// `hash (4) | value (8) | key`: the score or deadline of a key that a `scored` tree has too.
    case hashedScore

    /// A longer key of a `scored` or `hashedScore` record lies in a block of its own, which is smaller than a second copy.
    @inlinable @inline(__always) static var shortKeyBytesMax: Int { 36 }

    /// What a deadline adds to a `timedPair`, and the latest one.
    @inlinable @inline(__always) static var deadlineBytes: Int { 7 }
    @inlinable @inline(__always) static var deadlineMax: UInt64 { 1 << 48 - 1 }

    /// Never 0, which stands for no deadline.
    static func prefix(ofDeadline time: UnixMillis) -> UInt64 {
        min(UInt64(max(1, time.rawValue)), deadlineMax)
    }

    /// Where the key's length begins in a `timedPair`.
    @inlinable @inline(__always) static func lengthOffset(inTimed bytes: ByteRun) -> Int {
        bytes.start[0] == 255 ? deadlineBytes : 0
    }

    /// A longer record lies in a block of its own.
    @inline(__always) var insideBytesMax: Int {
        self == .scored || self == .hashedScore ? headBytes(0) &+ Self.shortKeyBytesMax : Pack.recordBytesMax
    }

    /// Where the prefix of a `scored` record begins.
    @inlinable @inline(__always) static func scoreOffset(in bytes: ByteRun) -> Int {
        bytes.count > 8 &+ shortKeyBytesMax ? 4 : 0
    }

    @inlinable @inline(__always) var hasValue: Bool {
        switch self {
        case .pair, .map, .timedPair, .hashedPair: true
        default: false
        }
    }

    @inlinable @inline(__always) func headBytes(_ prefix: UInt64) -> Int {
        switch self {
        case .plain, .pair, .map: 0
        case .timedPair: prefix == 0 ? 0 : Self.deadlineBytes
        case .shortScored: 9 &- prefix.trailingZeroBitCount >> 3
        case .scored: 8
        case .hashed, .hashedPair: 4
        case .hashedScore: 12
        }
    }

    @inline(__always) func byteCount(of record: Record) -> Int {
        let count = headBytes(record.prefix) &+ record.key.count
        guard hasValue else {
            return self == .scored && record.key.count > Self.shortKeyBytesMax ? count &+ 4 : count
        }
        return count &+ record.value.count &+ (70 &- (record.key.count | 1).leadingZeroBitCount) / 7
    }

    func write(_ record: Record, to address: Address) { writeInline(record, to: address) }

    /// For loops over many records.
    @inline(__always) func writeInline(_ record: Record, to address: Address) {
        var at = headBytes(record.prefix)
        switch self {
        case .plain, .pair, .map: break
        case .timedPair: if at > 0 { address.store((record.prefix << 8 | 255).littleEndian) }
        case .shortScored where at &+ record.key.count > 8:
            // The key overwrites the bytes that are too many.
            address[0] = UInt8(truncatingIfNeeded: at &- 1)
            address.store(record.prefix.bigEndian, at: 1)
        case .shortScored:
            address[0] = UInt8(at - 1)
            for index in 1..<at {
                address[index] = UInt8(truncatingIfNeeded: record.prefix >> (64 - 8 * index))
            }
        case .scored where record.key.count > Self.shortKeyBytesMax:
            address.store(0 as UInt32)
            address.store(record.prefix, at: 4)
            at = 12
        case .scored: address.store(record.prefix)
        case .hashedScore:
            address.store(UInt32(truncatingIfNeeded: record.prefix >> 32))
            address.store(record.value.start.load(UInt64.self), at: 4)
        case .hashed, .hashedPair: address.store(UInt32(truncatingIfNeeded: record.prefix >> 32))
        }
        if hasValue {
            var length = record.key.count
            repeat {
                address[at] = UInt8(length & 127) | (length > 127 ? 128 : 0)
                length >>= 7
                at += 1
            } while length > 0
            (address + at + record.key.count).copy(short: record.value)
        }
        (address + at).copy(short: record.key)
    }

    @inlinable @inline(__always) func prefix(of bytes: ByteRun) -> UInt64 {
        switch self {
        case .plain, .pair: 0
        case .map: keyAndValue(of: bytes).key.leadingWord
        case .timedPair:
            Self.lengthOffset(inTimed: bytes) == 0
                ? 0 : bytes.start.load(UInt64.self).littleEndian >> 8 & Self.deadlineMax
        case .shortScored where bytes.count > 8:
            bytes.start.load(UInt64.self, at: 1).bigEndian & ~(UInt64.max >> (8 &* UInt64(bytes.start[0])))
        case .shortScored: ByteRun(bytes.start + 1, Int(bytes.start[0])).leadingWord
        case .scored: bytes.start.load(UInt64.self, at: Self.scoreOffset(in: bytes))
        case .hashed, .hashedPair, .hashedScore: UInt64(bytes.start.load(UInt32.self)) &<< 32
        }
    }

    /// The record without its prefix.
    @inlinable @inline(__always) func keyAndValue(of bytes: ByteRun) -> Record {
        var (at, length, shift) = (0, 0, 0)
        switch self {
        case .plain, .hashed: return Record(key: bytes.dropping(headBytes(0)))
        case .shortScored: return Record(key: bytes.dropping(1 &+ Int(bytes.start[0])))
        case .scored: return Record(key: bytes.dropping(8 &+ Self.scoreOffset(in: bytes)))
        case .hashedScore: return Record(key: bytes.dropping(12), value: ByteRun(bytes.start + 4, 8))
        case .pair, .map: break
        case .hashedPair: at = 4
        case .timedPair: at = Self.lengthOffset(inTimed: bytes)
        }
        while true {
            let byte = Int(bytes.start[at])
            at &+= 1
            length |= (byte & 127) &<< shift
            if byte < 128 { break }
            shift &+= 7
        }
        return Record(key: ByteRun(bytes.start + at, length), value: bytes.dropping(at &+ length))
    }

    /// Where the key begins in a record of a small collection; nil unless it has so many bytes.
    @inline(__always) func keyStart(inShort bytes: ByteRun, ifKeyHas length: Int) -> Int? {
        // Below 256, the first byte of a length equals the length, also where a second one follows.
        if self == .pair || self == .timedPair {
            let at = self == .pair ? 0 : Self.lengthOffset(inTimed: bytes)
            return Int(bytes.start[at]) == length ? at &+ 1 &+ length >> 7 : nil
        }
        let start = self == .shortScored ? 1 &+ Int(bytes.start[0]) : 0
        return bytes.count &- start == length ? start : nil
    }

    @inlinable @inline(__always) func read(_ bytes: ByteRun) -> Record {
        var record = keyAndValue(of: bytes)
        record.prefix = prefix(of: bytes)
        return record
    }

    /// Negative where the stored record sorts before the other one.
    @inline(__always) func compare(_ bytes: ByteRun, to other: Record) -> Int {
        let prefix = prefix(of: bytes)
        if prefix != other.prefix { return prefix < other.prefix ? -1 : 1 }
        return keyAndValue(of: bytes).key.compare(to: other.key)
    }
}

/// Scores as prefixes: 2^63 plus or minus the bits of the magnitude. That sorts like the scores, makes -0 and 0 one, and leaves
/// whole numbers their trailing zeros.
@usableFromInline enum ScorePrefix {
    @inlinable static var zero: UInt64 { 1 << 63 }

    @inlinable static func of(_ score: Double) -> UInt64 {
        score < 0 ? zero &- score.magnitude.bitPattern : zero &+ score.magnitude.bitPattern
    }

    @inlinable static func score(_ prefix: UInt64) -> Double {
        prefix < zero ? -Double(bitPattern: zero &- prefix) : Double(bitPattern: prefix &- zero)
    }
}
