import Memory

/// Milliseconds since 1970-01-01 00:00 UTC.
@usableFromInline @frozen package struct UnixMillis: Comparable, Hashable, Sendable {
    /// The milliseconds; before 1970 negative.
    @usableFromInline package var rawValue: Int64

    /// A time by its milliseconds.
    @inlinable package init(rawValue: Int64) { self.rawValue = rawValue }

    /// The earlier of two times is the smaller.
    @inlinable package static func < (a: UnixMillis, b: UnixMillis) -> Bool { a.rawValue < b.rawValue }
}

/// A key's hash under the shard's seed. Bits from the top: segment (up to 24), bucket (32), fingerprint (8).
@usableFromInline @frozen package struct KeyHash: Hashable, Sendable {
    /// All 64 bits.
    @usableFromInline package var rawValue: UInt64

    /// A hash by its bits.
    @inlinable package init(rawValue: UInt64) { self.rawValue = rawValue }

    /// Stands where a command has no key.
    @inlinable package static var none: KeyHash { KeyHash(rawValue: 0) }
}

/// Which of the shard's databases (SELECT n).
@usableFromInline @frozen package struct DatabaseIndex: Hashable, Sendable {
    @usableFromInline var storage: UInt16

    /// The most databases that a shard can have.
    @inlinable package static var countMax: Int { 16384 }

    /// Counted from 0.
    @inlinable package var number: Int { Int(storage) }

    /// The number of one of the first 256 databases; traps for any other. `number` works for all.
    @inlinable package var rawValue: UInt8 {
        get { UInt8(storage) }
        set { storage = UInt16(newValue) }
    }

    /// A database by its number, which must be below the shard's count.
    @inlinable package init(number: some BinaryInteger) { storage = UInt16(number) }

    /// One of the first 256 databases.
    @inlinable package init(rawValue: UInt8) { storage = UInt16(rawValue) }
}

/// An entry found: valid until the next call that stores, resizes or removes *this* entry, or stores any other.
/// A stale one traps with a sentence where it is used to change something.
@usableFromInline @frozen package struct EntryID: Hashable, Sendable {
    /// The entry's block.
    package let handle: Handle
    @usableFromInline let segment: Handle
    @usableFromInline let bucket: UInt8
    @usableFromInline let slot: UInt8

    @usableFromInline init(handle: Handle, segment: Handle, bucket: Int, slot: Int) {
        self.handle = handle
        self.segment = segment
        self.bucket = UInt8(truncatingIfNeeded: bucket)
        self.slot = UInt8(truncatingIfNeeded: slot)
    }
}

/// What type of value an entry holds (TYPE).
@usableFromInline package enum ValueKind: UInt8, Sendable {
    /// A run of bytes.
    case string = 0
    /// Elements in the order in which they were put.
    case list = 1
    /// Distinct members.
    case set = 2
    /// Distinct members, sorted by their scores.
    case sortedSet = 3
    /// Fields with values.
    case hash = 4
    /// Kept as a map of keys to values, sorted by key.
    case stream = 6
}

/// How a value is kept (OBJECT ENCODING).
@usableFromInline package enum Encoding: UInt8, Sendable {
    /// A string of more than 44 bytes, or one that was changed in place.
    case raw = 0
    /// The canonical text of an Int64.
    case int = 1
    /// A string of at most 44 bytes.
    case embstr = 2
    /// A small collection, packed into its key's entry.
    case listpack = 3
    /// The same, of a set of whole numbers. A hash has this number as `listpackex`.
    case intset = 4
    /// A large hash or set. From here on the value lies in trees; the names are those that Redis gives its structures.
    case hashtable = 8
    /// A large list.
    case quicklist = 9
    /// A large sorted set.
    case skiplist = 10
    /// A stream.
    case stream = 11

    /// A small hash whose fields may have deadlines. No other number has the bit of `mayHoldReferences` and lacks that of `hasTrees`.
    static var listpackex: Encoding { .intset }
}

/// What a store does to the key's expiry time.
package enum ExpiryChange: Sendable {
    /// Leaves it as it is; a new key gets none.
    case keep
    /// Takes it away.
    case clear
    /// Sets it.
    case at(UnixMillis)
}

/// What a lookup leaves behind.
package enum LookupMode: Sendable {
    /// Counts a hit or a miss and touches the access clock.
    case read
    /// Counts a hit or a miss and leaves the access clock alone (TTL, OBJECT, CLIENT NO-TOUCH).
    case inspect
    /// Touches the access clock, counts nothing.
    case write
    /// Touches nothing and counts nothing (a write under CLIENT NO-TOUCH).
    case alter
    /// Touches nothing and counts nothing; an expired entry is not found and not removed.
    case peek

    @inline(__always) var counts: Bool { self == .read || self == .inspect }
    @inline(__always) var touches: Bool { self == .read || self == .write }
}
