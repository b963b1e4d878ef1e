import Memory

/// A key that holds a collection, or would. A key that is not there is an empty collection: the first element creates it, and
/// it goes with the last. Valid during one command, also while other keys change.
package struct CollectionRef {
    package let kind: ValueKind
    package internal(set) var count = 0
    var id: EntryID?
    let hash: KeyHash
    let database: DatabaseIndex
    let now: UnixMillis
    /// Kept only while there is no entry, and only for a write.
    var key: [UInt8]?
    /// Room has been checked for: writes may go beyond the shard's limit.
    var isAdmitted = false
    /// A hash has expired fields that are not removed yet.
    package internal(set) var hidesExpiredFields = false
    /// Its key group has counted this command's write.
    var isWriteCounted = false
    /// In place of `id`: a copy of another shard's entry, which can only be read.
    var flat: Entry?

    package var exists: Bool { id != nil }
}

/// What became of an element that was to be stored.
package enum PutOutcome: Sendable {
    case added, replaced, unchanged
    /// Nothing has changed.
    case noRoom
}

extension Shard {
    /// Looks a key up as a collection of a kind; nil where it holds another kind.
    ///
    /// Of a hash's expired fields it removes a few, and hides the others. A read removes all or none.
    /// Call `expire(fields:of:)` before you write by name.
    package mutating func collection(
        _ kind: ValueKind, _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, at now: UnixMillis,
        _ mode: LookupMode
    ) -> CollectionRef? {
        precondition(kind != .string, "a string is no collection")
        var collection = CollectionRef(kind: kind, hash: hash, database: index, now: now)
        let isWrite = mode == .write || mode == .alter
        guard let id = find(key, hash, in: index, at: now, mode) else {
            if isWrite { collection.key = ByteRun(key).copied() }
            return collection
        }
        let entry = Entry(id.handle, arena.addresses)
        guard entry.header.kind == kind else { return nil }
        (collection.id, collection.count) = (id, entry.elementCount(arena.addresses))
        if kind == .hash, entry.header.mayHaveFieldDeadlines, hasExpiredFields(entry, at: now) {
            collection.hidesExpiredFields = true
            if isWrite
                || mode != .peek && !keepsExpired
                    && collection.count - view(of: collection).liveCount <= Self.fieldsExpiredByUse
            {
                expireFields(of: &collection, atMost: Self.fieldsExpiredByUse)
            }
            collection.hidesExpiredFields =
                currentID(of: collection).map { hasExpiredFields(self.entry($0), at: now) } ?? false
        }
        return collection
    }

    /// Whether so much may be added. If so, the writes that follow use the reserve behind the shard's limit rather than stop halfway.
    package mutating func admit(bytes: Int, elements: Int, to collection: inout CollectionRef) -> Bool {
        // A sorted set holds a short member twice.
        let again = collection.kind == .sortedSet ? min(bytes, elements * RecordFormat.shortKeyBytesMax) : 0
        let needed = bytes + again + elements * 24
        collection.isAdmitted = admits(bytes: needed)
        return collection.isAdmitted
    }

    @_lifetime(borrow self)
    package func view(of collection: CollectionRef) -> CollectionView {
        let entry = currentID(of: collection).map { Entry($0.handle, arena.addresses) } ?? collection.flat
        let horizon = collection.hidesExpiredFields ? UInt64(clamping: collection.now.rawValue) : 0
        return CollectionView(entry, collection.kind, arena.addresses, memberHasher, horizon: horizon)
    }

    /// Of an entry that is no string.
    @_lifetime(borrow self)
    package func view(of id: EntryID) -> CollectionView {
        precondition(kind(of: id) != .string, "a string is no collection")
        return CollectionView(entry(id), kind(of: id), arena.addresses, memberHasher)
    }

    /// Other keys may have pushed the entry into another bucket.
    @inline(__always) func currentID(of collection: CollectionRef) -> EntryID? {
        guard let id = collection.id else { return nil }
        if Table.holds(id, arena.addresses) { return id }
        guard
            let found = databases[collection.database].table.locate(
                id.handle, collection.hash, arena.addresses)
        else { preconditionFailure("a collection was used after it moved or was removed") }
        return found
    }
}
