import Memory

// Writes to collections. Each tells the snapshot, WATCH and `changes`, creates the key if need be, and removes it when it is empty.
extension Shard {
    /// Inserts into a list, at a rank of `0...count`.
    package mutating func insert(_ element: RawSpan, at rank: Int, in list: inout CollectionRef) -> PutOutcome
    {
        precondition(list.kind == .list && 0...list.count ~= rank, "a rank beyond the list")
        return put(Record(key: ByteRun(element)), .insert(rank), in: &list)
    }

    /// From so many elements on, a large list gets them as leaves of their own.
    package static var pushedAtOnceMin: Int { 128 }

    /// Inserts the elements of an image, in their order, at one end of a list. Each counts as a change.
    /// - Returns: nil if they are few and the list would not be packed afterwards; then nothing has changed.
    package mutating func insert(_ image: CollectionImage, atFront: Bool, in list: inout CollectionRef)
        -> PutOutcome?
    {
        precondition(list.kind == .list && image.kind == .list && image.count > 0, "a list gets elements")
        let (encoding, added) = encoding(for: image)
        let staysPacked =
            encoding == .listpack && view(of: list).isPacked
            && packingLimits.encoding(
                .list, count: list.count + image.count, bytes: view(of: list).byteCount + added, longest: 0,
                longestRecord: 0, areNumbers: false) == .listpack
        guard staysPacked || image.count >= Self.pushedAtOnceMin else { return nil }
        let outcome = change(&list) { shard, id in
            staysPacked
                ? shard.insertPacked(image, bytes: added, atFront: atFront, in: &id)
                : shard.insertLeaves(of: image, atFront: atFront, in: &id)
        }
        if outcome == .added { changes &+= UInt64(image.count - 1) }
        return outcome
    }

    private mutating func insertLeaves(of image: CollectionImage, atFront: Bool, in id: inout EntryID)
        -> PutOutcome
    {
        guard entry(id).header.hasTrees || unpack(&id) else { return .noRoom }
        let entry = Entry(id.handle, arena.addresses)
        let before = entry.trees.main.count
        let start = atFront ? 0 : before
        if insert(list: image, at: start, in: &entry.trees.main) { return .added }
        remove(ranks: start..<start + entry.trees.main.count - before, in: &entry.trees.main)
        return .noRoom
    }

    package mutating func replace(at rank: Int, with element: RawSpan, in list: inout CollectionRef)
        -> PutOutcome
    {
        precondition(list.kind == .list && 0..<list.count ~= rank, "a rank beyond the list")
        return put(Record(key: ByteRun(element)), .replace(rank), in: &list)
    }

    package mutating func add(_ member: RawSpan, to set: inout CollectionRef) -> PutOutcome {
        precondition(set.kind == .set, "only a set has members without scores")
        return put(Record(key: ByteRun(member)), .byKey, in: &set)
    }

    package mutating func put(_ member: RawSpan, score: Double, in set: inout CollectionRef) -> PutOutcome {
        precondition(set.kind == .sortedSet && !score.isNaN, "a score is a number in a sorted set")
        return put(Record(prefix: ScorePrefix.of(score), key: ByteRun(member)), .byKey, in: &set)
    }

    /// Stores into a hash or an ordered map. A hash field loses its deadline unless `keepingDeadline`.
    package mutating func put(
        _ key: RawSpan, value: RawSpan, in map: inout CollectionRef, keepingDeadline: Bool = false
    ) -> PutOutcome {
        precondition(map.kind == .hash || map.kind == .stream, "only hashes and ordered maps have values")
        let outcome = put(Record(key: ByteRun(key), value: ByteRun(value)), .byKey, in: &map)
        if outcome == .replaced, map.kind == .hash, !keepingDeadline, clearDeadline(of: key, in: &map) {
            joinChanges()
        }
        return outcome
    }

    /// Creates a hash, set or sorted set that is not there from all of its members at once, each of which counts as a change.
    /// - Returns: false where they would be packed, one comes twice or there is no room; then nothing has changed.
    package mutating func create(_ set: inout CollectionRef, from image: CollectionImage) -> Bool {
        precondition(!set.exists && set.kind == image.kind, "an image fills a new key of its kind")
        guard image.count <= Self.sortedBuildCountMax, encoding(for: image).0 == set.kind.treeEncoding,
            let key = set.key
        else { return false }
        // Removing a key may reset the heap of the trees. So an expired one goes first, and unused trees go before the new key does.
        // Unsafe: bytes of UInt8 have no padding.
        _ = locateToReplace(unsafe key.span.bytes, set.hash, in: set.database, at: set.now)
        var trees = Trees(set.kind, heap: databases[set.database].heap)
        if set.isAdmitted { arena.exceedsLimit = true }
        let isBuilt = buildSorted(image, in: &trees) == .added
        arena.exceedsLimit = isReplaying
        var isHandedOver = false
        if isBuilt {
            _ = change(&set) { shard, id in
                isHandedOver = true
                guard shard.unpack(&id) else {
                    for tree in trees.all { shard.release(tree) }
                    return .noRoom
                }
                shard.entry(id).trees = trees
                return .added
            }
        }
        if !isHandedOver { for tree in trees.all { release(tree) } }
        if set.exists { changes &+= UInt64(image.count - 1) }
        return set.exists
    }

    /// Returns whether the member, field or key was there.
    package mutating func remove(_ key: RawSpan, from collection: inout CollectionRef) -> Bool {
        precondition(collection.kind != .list, "a list has no keys")
        let key = ByteRun(key)
        return collection.exists
            && change(&collection) { $0.remove(key, from: &$1) ? .replaced : .unchanged } == .replaced
    }

    package mutating func remove(ranks: Range<Int>, from collection: inout CollectionRef) {
        guard !ranks.isEmpty, let id = currentID(of: collection) else { return }
        precondition(
            ranks.lowerBound >= 0 && ranks.upperBound <= collection.count, "a rank beyond the collection")
        if ranks.count == collection.count, collection.kind != .stream {
            discard(id, of: &collection)
        } else {
            _ = change(&collection) { shard, id in
                shard.remove(ranks: ranks, from: &id)
                return .replaced
            }
            joinChanges()
        }
        changes &+= UInt64(ranks.count)
    }

    /// Entries have been added to a stream or removed from it. As in Redis, only that is a change for those who watch it: a
    /// worker may read and acknowledge under its own WATCH.
    package mutating func noteChangedEntries(of stream: CollectionRef) {
        if let id = currentID(of: stream) { noteWrite(id) }
    }

    // MARK: Around every write

    @inline(__always)
    mutating func change(
        _ collection: inout CollectionRef, _ body: (inout Shard, inout EntryID) -> PutOutcome
    ) -> PutOutcome {
        if collection.isAdmitted { arena.exceedsLimit = true }
        defer { arena.exceedsLimit = isReplaying }
        guard var id = currentID(of: collection) ?? storeEmpty(collection) else { return .noRoom }
        preserve(id, in: collection.database.number)
        let treeBytes = ledger.isOn ? entry(id).treeBytes : 0
        let outcome = body(&self, &id)
        if ledger.isOn { bookChange(of: &collection, id, treeBytesBefore: treeBytes, outcome) }
        if outcome == .added || outcome == .replaced {
            if collection.kind != .stream { noteWrite(id) }
            changes &+= 1
        }
        if outcome == .added { eviction.newest = id.handle }
        let isNew = !collection.exists
        (collection.id, collection.count) = (
            id, Entry(id.handle, arena.addresses).elementCount(arena.addresses)
        )
        if collection.count == 0, collection.kind != .stream || isNew && outcome == .noRoom {
            discard(id, of: &collection)
        }
        return outcome
    }

    @inline(never)
    private mutating func bookChange(
        of collection: inout CollectionRef, _ id: EntryID, treeBytesBefore: Int, _ outcome: PutOutcome
    ) {
        let (entry, database) = (entry(id), collection.database.number)
        book(Footprint(bytes: entry.treeBytes - treeBytesBefore), of: entry, in: database)
        guard outcome == .added || outcome == .replaced else { return }
        if entry.treeBytes > ledger.entryBytesSure, !isReplaying, exceedsMax(bytes(of: entry), key(of: id)) {
            // Unsafe: copied at once.
            ledger.outgrown = (unsafe Array(entry.keyBytes), collection.database)
        }
        bookWrite(to: entry, in: database, counts: !collection.isWriteCounted)
        collection.isWriteCounted = true
    }

    private mutating func storeEmpty(_ collection: CollectionRef) -> EntryID? {
        guard let key = collection.key else {
            preconditionFailure("a collection that was opened to be read is written")
        }
        let (kind, heap) = (collection.kind, databases[collection.database].heap)
        let id = ByteRun.withScratch(MemoryLayout<Trees>.size) { value in
            if kind == .stream { value.store(Trees(kind, heap: heap)) } else { value.store(0 as UInt16) }
            return store(
                ByteRun(value, kind == .stream ? MemoryLayout<Trees>.size : 2), kind,
                kind == .stream ? .stream : kind == .set ? .intset : .listpack,
                // Unsafe: bytes of UInt8 have no padding.
                unsafe key.span.bytes, collection.hash, in: collection.database, expiry: .clear,
                at: collection.now)
        }
        if id != nil { joinChanges() }
        return id
    }

    /// `store`, of the value of a collection's entry. It has the deadlines of a hash's fields looked after.
    mutating func store(
        _ value: ByteRun, _ kind: ValueKind, _ encoding: Encoding, _ key: RawSpan, _ hash: KeyHash,
        in index: DatabaseIndex, expiry: ExpiryChange, at now: UnixMillis
    ) -> EntryID? {
        // Unsafe: the caller holds the value.
        let bytes = unsafe value.buffer
        let isTimedPack = kind == .hash && encoding == .listpackex
        if isTimedPack { newFlags |= EntryHeader.tagged }
        let id = unsafe store(
            key, hash, in: index, value: RawSpan(_unsafeBytes: bytes), encoding: encoding, expiry: expiry,
            at: now)
        if isTimedPack { newFlags &= ~EntryHeader.tagged }
        guard let id else { return nil }
        entry(id).header.setKind(kind)
        if entry(id).header.mayHaveFieldDeadlines {
            entry(id).fieldsDue = 0
            rescheduleFields(of: entry(id), index.number)
        }
        return id
    }

    private mutating func discard(_ id: EntryID, of collection: inout CollectionRef) {
        if collection.key == nil { collection.key = entry(id).keyRun.copied() }
        discard(id, collection.database.number)
        (collection.id, collection.count) = (nil, 0)
    }

    // MARK: Packed or in trees

    private mutating func put(_ record: Record, _ place: Placement, in collection: inout CollectionRef)
        -> PutOutcome
    {
        let kind = collection.kind
        return change(&collection) { shard, id in
            if !Entry(id.handle, shard.arena.addresses).header.hasTrees {
                if let outcome = shard.putPacked(record, place, kind, in: &id) { return outcome }
                guard shard.unpack(&id) else { return .noRoom }
            }
            let entry = Entry(id.handle, shard.arena.addresses)
            return shard.put(record, place, kind, in: &entry.trees)
        }
    }

    mutating func remove(_ key: ByteRun, from id: inout EntryID) -> Bool {
        let entry = Entry(id.handle, arena.addresses)
        let kind = entry.header.kind
        if entry.header.hasTrees { return remove(key, kind, from: &entry.trees) }
        guard let position = entry.pack(arena.addresses).find(key, entry.header.packFormat) else {
            return false
        }
        removePacked(1, at: position, from: &id)
        return true
    }

    private mutating func remove(ranks: Range<Int>, from id: inout EntryID) {
        let entry = Entry(id.handle, arena.addresses)
        guard entry.header.hasTrees else {
            return removePacked(
                ranks.count, at: entry.pack(arena.addresses).position(ranks.lowerBound), from: &id)
        }
        remove(ranks: ranks, entry.header.kind, from: &entry.trees)
    }
}

/// Where a record goes.
enum Placement {
    case byKey
    case insert(Int)
    case replace(Int)
}
