import Memory

// Small collections: a pack in the key's own entry.
extension Shard {
    /// Nil where the collection would outgrow its pack; then nothing has changed.
    mutating func putPacked(
        _ record: Record, _ placement: Placement, _ kind: ValueKind, in id: inout EntryID
    ) -> PutOutcome? {
        var entry = Entry(id.handle, arena.addresses)
        var pack = entry.pack(arena.addresses)
        let header = entry.header
        var (record, format) = (record, kind.packFormat)
        var (old, new): (Pack.Position?, Pack.Position)
        switch placement {
        case .byKey: (old, new) = pack.place(record, kind, header.encoding)
        case .insert(let rank): (old, new) = (nil, pack.position(rank))
        case .replace(let rank): (old, new) = (pack.position(rank), pack.position(rank))
        }
        if header.isTimedPack {
            format = .timedPair
            // By its key, a field gets a value and keeps its deadline.
            if case .byKey = placement, let old { record.prefix = format.prefix(of: pack.bytes(at: old)) }
        }
        if let old, kind == .set || kind == .sortedSet,
            format.prefix(of: pack.bytes(at: old)) == record.prefix
        {
            return .unchanged
        }
        let length = format.byteCount(of: record)
        let growth = length - (old.map { pack.size($0.index) } ?? -1)
        let encoding = packingLimits.encoding(
            kind, count: pack.count + (old == nil ? 1 : 0), bytes: pack.byteCount + growth,
            longest: max(record.key.count, record.value.count), longestRecord: length,
            areNumbers: header.encoding == .intset && record.key.isWholeNumber)
        guard encoding != kind.treeEncoding else { return nil }
        if let old, growth == 0, kind != .sortedSet {
            format.write(record, to: pack.base + old.offset)
            return .replaced
        }
        if growth > 0 {
            guard let moved = rebuild(id, flags: header.flags, valueLength: pack.valueBytes + growth) else {
                return .noRoom
            }
            (id, entry) = (moved, Entry(moved.handle, arena.addresses))
            pack = Pack(
                base: entry.valueAddress, count: pack.count, dataBytes: pack.dataBytes,
                addresses: pack.addresses)
        }
        if let old {
            if new.index > old.index {
                new = Pack.Position(index: new.index - 1, offset: new.offset - pack.size(old.index))
            }
            pack.remove(at: old, count: 1)
        }
        format.write(record, to: pack.open(at: new, length: UInt8(length)))
        pack.writeCount()
        if kind == .set { entry.header.encoding = encoding }
        if growth < 0 { shrink(&id, to: pack.valueBytes) }
        return old == nil ? .added : .replaced
    }

    /// Gives a field of a packed hash the deadline in its record's prefix, or with 0 none. Nil as for `putPacked`.
    mutating func putPackedDeadline(_ timed: Record, in id: inout EntryID) -> PutOutcome? {
        if case let old = entry(id), !old.header.isTimedPack {
            guard
                let moved = rebuild(
                    id, flags: old.header.flags | EntryHeader.tagged, valueLength: old.valueLength)
            else { return .noRoom }
            id = moved
            entry(id).header.encoding = .listpackex
        }
        let pack = entry(id).pack(arena.addresses)
        guard let position = pack.findTimed(timed.key) else { return .unchanged }
        let old = RecordFormat.timedPair.read(pack.bytes(at: position))
        guard old.prefix != timed.prefix else { return .unchanged }
        // The entry may move while the record is written.
        return ByteRun.withScratch(Pack.recordBytesMax) { value in
            value.copy(short: old.value)
            let record = Record(prefix: timed.prefix, key: timed.key, value: ByteRun(value, old.value.count))
            return putPacked(record, .replace(position.index), .hash, in: &id)
        }
    }

    /// Adds the elements of an image, which take so many bytes of a pack, at one end of a list.
    mutating func insertPacked(_ image: CollectionImage, bytes: Int, atFront: Bool, in id: inout EntryID)
        -> PutOutcome
    {
        let old = entry(id).pack(arena.addresses)
        guard let moved = rebuild(id, flags: entry(id).header.flags, valueLength: old.valueBytes + bytes)
        else {
            return .noRoom
        }
        id = moved
        let (base, size) = (entry(id).valueAddress, bytes - image.count)
        let pack = Pack(
            base: base, count: old.count + image.count, dataBytes: old.dataBytes + size,
            addresses: old.addresses)
        (base + pack.dataBytes + (atFront ? image.count : 0)).copy(
            from: base + old.dataBytes, count: old.count)
        if atFront { (base + size).copy(from: base, count: old.dataBytes) }
        var at = atFront ? Pack.Position() : old.end
        image.forEachStored { element in
            (base + at.offset).copy(short: element.key)
            base[pack.dataBytes &+ at.index] = UInt8(truncatingIfNeeded: element.key.count)
            at = Pack.Position(index: at.index &+ 1, offset: at.offset &+ element.key.count)
            return true
        }
        pack.writeCount()
        return .added
    }

    mutating func removePacked(_ count: Int, at position: Pack.Position, from id: inout EntryID) {
        var pack = entry(id).pack(arena.addresses)
        pack.remove(at: position, count: count)
        pack.writeCount()
        shrink(&id, to: pack.valueBytes)
    }

    private mutating func shrink(_ id: inout EntryID, to length: Int) {
        guard let moved = rebuild(id, flags: entry(id).header.flags, valueLength: length) else {
            preconditionFailure("an entry that shrinks needs no room")
        }
        id = moved
    }

    /// Moves the elements of a pack into trees. False where there is no room; then nothing has changed.
    mutating func unpack(_ id: inout EntryID) -> Bool {
        let old = entry(id)
        let (kind, pack) = (old.header.kind, old.pack(arena.addresses))
        var trees = Trees(kind, heap: arena.heap(of: id.handle))
        // A few elements are not worth sorting.
        let isWhole =
            pack.count > 16 || old.header.isTimedPack
            ? build(view(of: id).image(), in: &trees) == .stored
            : pack.forEach(in: 0..<pack.count, reversed: false) {
                append(kind.packFormat.read($0), kind, to: &trees) == .added
            }
        if old.header.isTimedPack { trees.due = old.fieldsDue }
        let flags = old.header.flags & ~EntryHeader.tagged
        guard isWhole, let moved = rebuild(id, flags: flags, valueLength: MemoryLayout<Trees>.size) else {
            for tree in trees.all { release(tree) }
            return false
        }
        id = moved
        entry(id).trees = trees
        entry(id).header.encoding = kind.treeEncoding
        return true
    }
}
