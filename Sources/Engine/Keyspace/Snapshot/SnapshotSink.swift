import CacheTables
import Memory

/// An entry as a snapshot sees it: lent for the duration of a call.
package struct SnapshotEntry: ~Escapable {
    /// The key.
    package let key: RawSpan
    /// The value.
    package let value: RawSpan
    /// What type of value it is.
    package let kind: ValueKind
    /// How it is kept.
    package let encoding: Encoding
    /// When it expires.
    package let expiry: UnixMillis?
    /// Seconds since it was last used.
    package let idleSeconds: Int
    /// How often it has been used; meaningful under a policy that goes by that only.
    package let frequency: Int
    /// A write waits until it has been taken.
    package let isHurried: Bool
    /// The number its database had when the snapshot began.
    package let database: Int
    package private(set) var tag: ItemTag
    package private(set) var tags = TagList()
    /// The elements, unless it is a string; `value` means nothing then.
    package let collection: CollectionView
    let saved: SavedPages?

    @_lifetime(borrow entry)
    init(
        _ entry: borrowing Entry, database: Int, isHurried: Bool, at now: UnixMillis, frequency: Int,
        _ addresses: AddressMap, _ hasher: KeyHasher, pinned: ByteRun? = nil, saved: SavedPages? = nil
    ) {
        let header = entry.header
        // Unsafe: the walk holds the shard while the sink looks at the entry, so its block stays where it is.
        let key = unsafe RawSpan(_unsafeBytes: entry.keyBytes)
        self.key = unsafe _overrideLifetime(key, borrowing: entry)
        var bytes = unsafe UnsafeRawBufferPointer(entry.valueBytes)
        if let pinned { unsafe bytes = pinned.buffer }
        let value = unsafe RawSpan(_unsafeBytes: bytes)
        self.saved = saved
        self.value = unsafe _overrideLifetime(value, borrowing: entry)
        kind = header.kind
        collection = CollectionView(header.kind == .string ? nil : copy entry, header.kind, addresses, hasher)
        tag = entry.tag
        encoding = header.encoding
        expiry = header.isExpiring ? entry.expiry : nil
        idleSeconds = Int(AccessClock.idleSeconds(header.clock, at: now))
        self.frequency = frequency
        self.isHurried = isHurried
        self.database = database
    }

    /// What only the shard can read of an entry with a tag list.
    mutating func setTags(_ tags: TagList, _ tag: ItemTag) { (self.tags, self.tag) = (tags, tag) }
}

/// Where a snapshot's entries go. Each entry that was there when the snapshot began comes exactly once, as it was then,
/// in no particular order. Called in the middle of writes: it must take the entry, and must not call the shard.
///
/// One walk, two users: a snapshot file, and the base of a rewritten log.
package protocol SnapshotSink: AnyObject {
    /// Takes one entry.
    func take(_ entry: borrowing SnapshotEntry)
}
