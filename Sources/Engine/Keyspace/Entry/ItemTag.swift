/// What the Memcached protocol keeps with a value. An entry has a word for it only if it is not empty.
///
///     bit 0              32      33       34      35         63
///         | client flags | stale | leased | timed | see `freshness` |
///
/// Files and the replication stream hold `rawValue`.
package struct ItemTag: OptionSet, Sendable {
    package let rawValue: UInt64

    package init(rawValue: UInt64) { self.rawValue = rawValue & (1 << 63 - 1) }
    package init(clientFlags: UInt32) { rawValue = UInt64(clientFlags) }

    package var clientFlags: UInt32 { contains(.timed) ? 0 : UInt32(truncatingIfNeeded: rawValue) }

    /// The value has been invalidated, and is served until it is replaced.
    package static var stale: ItemTag { ItemTag(rawValue: 1 << 32) }
    /// One client has been told to recompute the value.
    package static var leased: ItemTag { ItemTag(rawValue: 1 << 33) }
    /// Holds a `Freshness` in place of client flags.
    static var timed: ItemTag { ItemTag(rawValue: 1 << 34) }
}
