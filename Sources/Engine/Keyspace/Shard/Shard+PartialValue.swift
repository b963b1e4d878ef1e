import CacheTables
import Memory

/// A large value that is being built in a shard's arena, piece by piece. No key holds it until it is stored, so a failure changes
/// nothing. Its owner must store or discard it. Lives on the shard's core.
package struct PartialValue {
    fileprivate enum Content {
        case none
        case string(Handle, filled: Int)
        case collection(ValueKind, Trees)
    }

    fileprivate var content = Content.none
    fileprivate let database: DatabaseIndex
    fileprivate let isLoad: Bool
    fileprivate var flushCount = 0
    /// Deadlines whose hash field has come too.
    fileprivate var deadlinesMatched = 0
    /// A collection gets trees however small it is.
    package var isNeverPacked = false

    /// - Parameter isLoad: it comes from a snapshot, so the shard's limit does not hold for it and it counts as no write.
    package init(in database: DatabaseIndex, isLoad: Bool) {
        (self.database, self.isLoad) = (database, isLoad)
    }

    /// Nothing has been moved into the arena yet.
    package var isEmpty: Bool { if case .none = content { true } else { false } }
}

extension Shard {
    // MARK: Collections

    /// Moves the elements and deadlines of `image` into the value. They stay in the image while the collection could still be packed.
    /// - Returns: `duplicate` where a member comes twice.
    package mutating func add(_ image: inout CollectionImage, to value: inout PartialValue) -> LoadOutcome {
        let kind = image.kind
        if value.isEmpty {
            guard value.isNeverPacked && image.count > 0 || encoding(for: image).0 == kind.treeEncoding else {
                return .stored
            }
            begin(&value, .collection(kind, Trees(kind, heap: databases[value.database.number].heap)))
        }
        defer { image.removeAll() }
        guard case .collection(_, var trees) = value.content, !isFlushed(value) else { return .stored }
        arena.exceedsLimit = isReplaying || value.isLoad
        var (outcome, matched) = (buildSorted(image, in: &trees), 0)
        if kind == .hash, trees.byKey.count > 0 {
            image.forEachRecord { record in
                if holds(record.key, trees.byKey) { matched += 1 }
                return true
            }
        }
        if outcome == .added, let run = image.sortedRun { outcome = insert(run, in: &trees.main) }
        for (field, time) in image.deadlines where outcome == .added {
            // Unsafe: the field is used within the closure.
            outcome = unsafe field.withUnsafeBytes { bytes in
                let key = unsafe ByteRun(bytes)
                if holds(key, trees.main) { matched += 1 }
                return putScore(Record(prefix: RecordFormat.prefix(ofDeadline: time), key: key), in: &trees)
            }
        }
        arena.exceedsLimit = isReplaying
        value.content = .collection(kind, trees)
        value.deadlinesMatched += matched
        return outcome == .added ? .stored : outcome == .noRoom ? .noRoom : .duplicate
    }

    /// Whether a list whose elements have at least so many bytes, with one more for each, needs trees.
    package func isTooLargeToPack(listBytes bytes: Int) -> Bool {
        packingLimits.encoding(.list, count: 0, bytes: bytes, longest: 0, longestRecord: 0, areNumbers: false)
            != .listpack
    }

    /// Appends elements to a list without an image, while they are many and each follows its length in one byte below 64.
    /// - Returns: how many elements and bytes it has taken; nil where there is no room.
    package mutating func append(prefixed input: RawSpan, atMost count: Int, toList value: inout PartialValue)
        -> (elements: Int, bytes: Int)?
    {
        if value.isEmpty {
            begin(&value, .collection(.list, Trees(.list, heap: databases[value.database.number].heap)))
        }
        guard case .collection(.list, var trees) = value.content, !isFlushed(value) else { return (0, 0) }
        arena.exceedsLimit = isReplaying || value.isLoad
        let before = trees.main.count
        let rest = append(prefixed: ByteRun(input), atMost: count, to: &trees.main)
        (arena.exceedsLimit, value.content) = (isReplaying, .collection(.list, trees))
        return rest.map { (trees.main.count - before, input.byteCount - $0.count) }
    }

    private func holds(_ field: ByteRun, _ tree: Tree) -> Bool {
        tree.count > 0 && tree.find(memberHasher.record(field, .empty, .hashedPair), arena.addresses) != nil
    }

    // MARK: Strings

    /// `beginString`, with invalidation tags.
    package mutating func beginString(
        _ value: inout PartialValue, key: RawSpan, length: Int, tag: ItemTag, tags: TagList, expires: Bool,
        at now: UnixMillis
    ) -> Bool {
        guard !tags.isEmpty else {
            return beginString(&value, key: key, length: length, tag: tag, expires: expires, at: now)
        }
        arena.exceedsLimit = isReplaying || value.isLoad
        defer { arena.exceedsLimit = isReplaying }
        let block = withTags(tags, in: value.database.number) { shard in
            guard shard.beginString(&value, key: key, length: length, tag: tag, expires: expires, at: now),
                case .string(let block, _) = value.content
            else { return nil }
            return block
        }
        return block != nil
    }

    /// Makes room for a string that `append` fills. Returns whether there is room.
    package mutating func beginString(
        _ value: inout PartialValue, key: RawSpan, length: Int, tag: ItemTag, expires: Bool,
        at now: UnixMillis
    ) -> Bool {
        var flags = EntryHeader.longFlag(keyLength: key.byteCount, valueLength: length) | newFlags
        if expires { flags |= EntryHeader.expiring }
        if !tag.isEmpty { flags |= EntryHeader.tagged }
        let offset = EntryHeader.valueOffset(flags: flags, keyLength: key.byteCount, valueLength: length)
        arena.exceedsLimit = isReplaying || value.isLoad
        defer { arena.exceedsLimit = isReplaying }
        let byteCount = offset + length + tagging.newListBytes
        guard let block = arena.allocate(byteCount, heap: databases[value.database.number].heap) else {
            return false
        }
        let entry = Entry(block, arena.addresses)
        let header = EntryHeader(
            kind: .string, encoding: .raw, flags: flags, clock: clockOfNew(hash(key), at: now),
            keyLength: key.byteCount, valueLength: length)
        entry.write(header, keyLength: key.byteCount, valueLength: length)
        unsafe entry.fill(key, at: header.keyOffset)
        if !tag.isEmpty { entry.tag = tag }
        begin(&value, .string(block, filled: 0))
        return true
    }

    /// The next bytes of a string.
    package mutating func append(_ bytes: RawSpan, to value: inout PartialValue) {
        guard case .string(let block, let filled) = value.content, !isFlushed(value) else { return }
        let entry = Entry(block, arena.addresses)
        precondition(bytes.byteCount <= entry.valueLength - filled, "a string gets no more than its length")
        unsafe entry.fill(bytes, at: entry.valueRange.lowerBound + filled)
        value.content = .string(block, filled: filled + bytes.byteCount)
    }

    /// Has `write` fill all of a string that has just been begun. Returns whether it has.
    package mutating func fill(_ value: inout PartialValue, _ write: (inout MutableRawSpan) -> Bool) -> Bool {
        guard case .string(let block, filled: 0) = value.content, !isFlushed(value) else {
            preconditionFailure("only a new string is filled at once")
        }
        // Unsafe: no key holds the entry yet, and the span does not leave the closure.
        let memory = unsafe Entry(block, arena.addresses).valueBytes
        var bytes = unsafe MutableRawSpan(_unsafeBytes: memory)
        guard write(&bytes) else { return false }
        value.content = .string(block, filled: Entry(block, arena.addresses).valueLength)
        return true
    }

    // MARK: The end

    /// Makes a key hold the value, which is empty afterwards. It replaces what the key held, but a load's string needs a new key.
    /// - Returns: `duplicate` where a deadline has no field.
    package mutating func store(
        _ value: inout PartialValue, _ key: RawSpan, _ hash: KeyHash, expiry: UnixMillis?, at now: UnixMillis
    ) -> LoadOutcome {
        defer { discard(&value) }
        guard !isFlushed(value) else { return .stored }
        let (before, index, isLoad) = (changes, value.database, value.isLoad)
        (latest, arena.exceedsLimit) = (now, isReplaying || isLoad)
        defer { (arena.exceedsLimit, changes) = (isReplaying, isLoad ? before : changes) }
        switch value.content {
        case .none: preconditionFailure("a value that was never begun is stored")
        case .string(let block, let filled):
            precondition(
                filled == Entry(block, arena.addresses).valueLength, "a string is stored when it is complete")
            if isOversized(Entry(block, arena.addresses).valueRange.upperBound, key: key) { return .noRoom }
            if !isLoad, let old = locateToReplace(key, hash, in: index, at: now) {
                discard(old, index.number)
            }
            guard locate(key, hash, in: index) == nil else { return .duplicate }
            end(&value)
            return insert(block: block, key, hash, index.number, expiry) == nil ? .noRoom : .stored
        case .collection(let kind, let trees):
            guard kind != .hash || value.deadlinesMatched == trees.byKey.count else { return .duplicate }
            let change = expiry.map { ExpiryChange.at($0) } ?? .clear
            let id = ByteRun.withScratch(MemoryLayout<Trees>.size) { scratch in
                scratch.store(trees)
                let bytes = ByteRun(scratch, MemoryLayout<Trees>.size)
                return store(bytes, kind, kind.treeEncoding, key, hash, in: index, expiry: change, at: now)
            }
            guard id != nil else { return .noRoom }
            end(&value)
            return .stored
        }
    }

    /// Frees what has been built.
    package mutating func discard(_ value: inout PartialValue) {
        guard !value.isEmpty else { return }
        if !isFlushed(value) {
            if case .string(let block, _) = value.content { freeEntry(block) }
            if case .collection(_, let trees) = value.content { for tree in trees.all { release(tree) } }
        }
        end(&value)
    }

    /// Counting it as an entry aside keeps a database that becomes empty from giving up its heap.
    private mutating func begin(_ value: inout PartialValue, _ content: PartialValue.Content) {
        (value.content, value.flushCount, value.deadlinesMatched) = (content, flushCount, 0)
        entriesAside += 1
    }

    private mutating func end(_ value: inout PartialValue) {
        value.content = .none
        entriesAside -= 1
    }

    /// A flush has taken the value's memory, as it would have taken the key.
    private func isFlushed(_ value: PartialValue) -> Bool { value.flushCount != flushCount }
}
