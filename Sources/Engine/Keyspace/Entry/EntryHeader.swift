/// The first eight bytes of an entry: what it is and how long its parts are.
///
/// ```
///  bit 0        4      8       16                40         48              64
///      | encoding | kind | flags | access clock 24 | key len 8 | value length 16 |
/// ```
/// Longer keys (over 255 bytes) and values (over 65,535) keep both lengths in a word of their own (flag `long`)
/// and zero here. The access clock says how the entry is used: see `AccessClock`. Flag `own`: redis-server would keep the value for
/// this key alone, even if it is a small number (OBJECT REFCOUNT).
struct EntryHeader {
    var word: UInt64

    static var expiring: UInt8 { 1 }
    static var versioned: UInt8 { 2 }
    static var long: UInt8 { 4 }
    static var own: UInt8 { 8 }
    /// Has a word for an `ItemTag`, or in a packed hash for `Entry.fieldsDue`.
    static var tagged: UInt8 { 16 }
    /// A Memcached client has read the value.
    static var fetched: UInt8 { 32 }
    /// A string whose value is followed by its invalidation tags: see `TagRecord`.
    static var tagList: UInt8 { 64 }
    /// A string that has not been used since a sweep passed it: see `StringSweep`.
    static var idle: UInt8 { 128 }

    init(word: UInt64) { self.word = word }

    init(kind: ValueKind, encoding: Encoding, flags: UInt8, clock: UInt32, keyLength: Int, valueLength: Int) {
        word = UInt64(encoding.rawValue) | UInt64(kind.rawValue) << 4 | UInt64(flags) << 8
        word |= UInt64(clock & 0xFF_FFFF) << 16
        if flags & EntryHeader.long == 0 {
            word |= UInt64(UInt8(truncatingIfNeeded: keyLength)) << 40
            word |= UInt64(UInt16(truncatingIfNeeded: valueLength)) << 48
        }
    }

    /// The same value in the same form, with other flags and lengths.
    func with(flags: UInt8, keyLength: Int, valueLength: Int) -> EntryHeader {
        let parts = EntryHeader(
            kind: .string, encoding: .raw, flags: flags, clock: clock, keyLength: keyLength,
            valueLength: valueLength)
        return EntryHeader(word: parts.word | word & 0xFF)
    }

    /// The header after a use.
    func touched(clock: UInt32) -> EntryHeader {
        EntryHeader(word: word & ~(0xFF_FFFF << 16 | UInt64(Self.idle) << 8) | UInt64(clock) << 16)
    }

    /// `raw` for each `Form`.
    var encoding: Encoding {
        get { Encoding(rawValue: UInt8(truncatingIfNeeded: word) & 15) ?? .raw }
        set { word = word & ~15 | UInt64(newValue.rawValue) }
    }
    @inline(__always) var kind: ValueKind {
        ValueKind(rawValue: UInt8(truncatingIfNeeded: word >> 4) & 15) ?? .string
    }
    var isString: Bool { word & 0xF0 == 0 }
    var flags: UInt8 {
        get { UInt8(truncatingIfNeeded: word >> 8) }
        set { word = word & ~(0xFF << 8) | UInt64(newValue) << 8 }
    }
    var isExpiring: Bool { word & (UInt64(Self.expiring) << 8) != 0 }
    var isVersioned: Bool { word & (UInt64(Self.versioned) << 8) != 0 }
    var isLong: Bool { word & (UInt64(Self.long) << 8) != 0 }
    var isTagged: Bool { word & (UInt64(Self.tagged) << 8) != 0 }
    var hasTagList: Bool { word & (UInt64(Self.tagList) << 8) != 0 }
    var isOwn: Bool { word & (UInt64(Self.own) << 8) != 0 }
    var clock: UInt32 {
        get { UInt32(truncatingIfNeeded: word >> 16) & 0xFF_FFFF }
        set { word = word & ~(0xFF_FFFF << 16) | UInt64(newValue) << 16 }
    }
    var shortKeyLength: Int { Int(truncatingIfNeeded: word >> 40 & 0xFF) }
    var shortValueLength: Int { Int(truncatingIfNeeded: word >> 48) }

    /// Where the key starts: after the header and the words the flags ask for.
    @inline(__always) var keyOffset: Int { shortKeyOffset &+ (isLong ? 8 : 0) }

    /// The flags that each put a word between the header and the key.
    @inline(__always) static var wordFlags: UInt8 { expiring | versioned | long | tagged }

    /// `keyOffset` of an entry that is not long, by a lookup in `shortWordBytes`.
    @inline(__always) var shortKeyOffset: Int {
        let place = word >> 7 & UInt64(Self.wordFlags & ~Self.long) << 1
        return 8 &+ Int(truncatingIfNeeded: Self.shortWordBytes &>> place & 24 as UInt64)
    }

    /// A table that compiles to a constant: shifted right by twice some flags, its bits 3 and 4 are the bytes of their words.
    @inline(__always) private static var shortWordBytes: UInt64 {
        @inline(__always) func row(_ flags: UInt8) -> UInt64 {
            UInt64(8 * flags.nonzeroBitCount) << (2 * UInt64(flags))
        }
        @inline(__always) func rows(_ flags: UInt8) -> UInt64 { row(flags) | row(flags | expiring) }
        return rows(0) | rows(versioned) | rows(tagged) | rows(versioned | tagged)
    }

    @inline(__always) static func keyOffset(flags: UInt8) -> Int {
        EntryHeader(word: UInt64(flags) << 8).keyOffset
    }

    /// Where the value starts: behind the key, and a large one at the next multiple of 256, so that it can stay where it is when
    /// its key gets another name (`Shard.move`).
    @inline(__always)
    static func valueOffset(flags: UInt8, keyLength: Int, valueLength: Int) -> Int {
        let end = keyOffset(flags: flags) &+ keyLength
        return valueLength > shortValueMax ? (end &+ 255) & ~255 : end
    }

    static var shortValueMax: Int { 65_535 }

    /// Whether lengths need a word of their own.
    static func longFlag(keyLength: Int, valueLength: Int) -> UInt8 {
        keyLength > 255 || valueLength > shortValueMax ? long : 0
    }
}
