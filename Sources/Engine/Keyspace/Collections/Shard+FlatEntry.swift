import Memory

// A flat entry is a small plain string or a packed collection: its block refers to no other. So a copy of the block's bytes, at an address that is
// a multiple of eight, is all that another shard needs to read or store the value.
extension Shard {
    private static var flatBytesMax: Int { 64 << 10 }

    /// The entry's bytes; none if it is not flat.
    @_lifetime(borrow self)
    package func flatBytes(of id: EntryID) -> RawSpan {
        let entry = Entry(id.handle, arena.addresses)
        let isFlat =
            !entry.header.hasTrees && !entry.header.hasTagList && !entry.header.isCompressed
            && entry.byteCount <= Self.flatBytesMax
        // Unsafe: the block stays while the shard is borrowed.
        let bytes = unsafe UnsafeRawBufferPointer(start: entry.base, count: isFlat ? entry.byteCount : 0)
        return unsafe _overrideLifetime(RawSpan(_unsafeBytes: bytes), borrowing: self)
    }

    /// The same; none for a missing key.
    @_lifetime(borrow self)
    package func flatBytes(of collection: CollectionRef) -> RawSpan {
        guard let id = collection.id else { return RawSpan() }
        return flatBytes(of: id)
    }

    /// Makes a key hold the value and the expiry in a copy of `flatBytes`. Nil where there is no room; then nothing has changed.
    package mutating func store(
        flat bytes: RawSpan, _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, at now: UnixMillis,
        touching: Bool
    ) -> EntryID? {
        let source = Entry(flat: bytes)
        let header = source.header
        let expiry = header.isExpiring ? ExpiryChange.at(source.expiry) : .clear
        let value = bytes.extracting(source.valueRange)
        guard header.kind == .string else {
            return store(
                ByteRun(value), header.kind, header.encoding, key, hash, in: index, expiry: expiry, at: now)
        }
        return store(
            key, hash, in: index, value: value, tag: source.tag, encoding: header.encoding, expiry: expiry,
            at: now, touching: touching)
    }
}

extension CollectionRef {
    /// For `Shard.view(of:)` only: the collection in a copy of `flatBytes`, which must outlive it. No bytes are an empty set.
    package init(flat bytes: RawSpan) {
        let entry = bytes.isEmpty ? nil : Entry(flat: bytes)
        self.init(
            kind: entry?.header.kind ?? .set, hash: .none, database: DatabaseIndex(number: 0),
            now: UnixMillis(rawValue: 0))
        (flat, count) = (entry, entry?.packedCount ?? 0)
    }
}

extension Entry {
    fileprivate init(flat bytes: RawSpan) {
        // Unsafe: the caller holds the bytes, and they are only read.
        unsafe self.init(ByteRun(bytes).start.pointer)
        precondition(bytes.byteCount >= 8 && byteCount == bytes.byteCount, "a flat entry is copied whole")
    }

    fileprivate var packedCount: Int { Int(valueAddress.load(UInt16.self, at: valueLength &- 2)) }
}
