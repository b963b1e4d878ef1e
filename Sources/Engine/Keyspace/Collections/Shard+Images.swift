import Memory

// Storing a whole collection. It is built beside what the key holds, so a failure changes nothing.
extension Shard {
    /// Makes a key hold a collection, whatever it held. An empty image removes the key, unless it is an ordered map.
    /// - Returns: `duplicate` where the image repeats a member or has a deadline for a field that it lacks.
    package mutating func store(
        _ image: CollectionImage, _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex,
        expiry: ExpiryChange,
        at now: UnixMillis
    ) -> LoadOutcome {
        // First: removing an expired key may reset the heap that the trees are about to be built in.
        let old = locateToReplace(key, hash, in: index, at: now)
        if image.count == 0, image.kind != .stream {
            if let old { remove(old, in: index) }
            return .stored
        }
        let (encoding, packBytes) = encoding(for: image)
        guard encoding == image.kind.treeEncoding else {
            // With deadlines, a second pack follows the first.
            let timedBytes = image.deadlines.isEmpty ? 0 : packBytes + image.deadlineBytes + 2
            return ByteRun.withScratch(packBytes + 2 + timedBytes) { scratch in
                guard let pack = pack(image, encoding, bytes: packBytes, into: scratch),
                    let pack = timedBytes == 0 ? pack : add(deadlinesOf: image, to: pack)
                else { return .duplicate }
                let value = ByteRun(pack.base, pack.valueBytes)
                let id = store(value, image.kind, encoding, key, hash, in: index, expiry: expiry, at: now)
                return id == nil ? .noRoom : .stored
            }
        }
        var trees = Trees(image.kind, heap: databases[index].heap)
        var outcome = build(image, in: &trees)
        if outcome == .stored {
            let id = ByteRun.withScratch(MemoryLayout<Trees>.size) { scratch in
                scratch.store(trees)
                let value = ByteRun(scratch, MemoryLayout<Trees>.size)
                return store(value, image.kind, encoding, key, hash, in: index, expiry: expiry, at: now)
            }
            if id == nil { outcome = .noRoom }
        }
        if outcome != .stored { for tree in trees.all { release(tree) } }
        return outcome
    }

    /// `load`, of a collection. The key is expected to be new, and the image not to be empty.
    package mutating func load(
        _ image: CollectionImage, _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex,
        expiry: UnixMillis?,
        idleSeconds: Int?, frequency: UInt8?, at now: UnixMillis
    ) -> LoadOutcome {
        if locate(key, hash, in: index) != nil { return .duplicate }
        arena.exceedsLimit = true
        let before = changes
        defer { (arena.exceedsLimit, changes) = (isReplaying, before) }
        let outcome = store(image, key, hash, in: index, expiry: expiry.map { .at($0) } ?? .clear, at: now)
        guard outcome == .stored, let id = locate(key, hash, in: index) else { return outcome }
        if let idleSeconds { setIdle(of: id, seconds: idleSeconds, at: now) }
        if let frequency { setFrequency(of: id, frequency, at: now) }
        return .stored
    }

    /// `move` to another database, of an entry whose trees may not stay in the heap of the old one.
    mutating func moveTrees(
        _ id: EntryID, from source: DatabaseIndex, to key: RawSpan, _ hash: KeyHash, in target: DatabaseIndex,
        at now: UnixMillis
    ) -> EntryID? {
        let (clock, classes) = (entry(id).header.clock, observation.published)
        // The caller reports the new key.
        eventClasses = classes.subtracting(.new)
        defer { eventClasses = classes }
        guard let moved = copy(id, to: key, hash, in: target, at: now) else { return nil }
        entry(moved).header.clock = clock
        discard(id, source.number)
        return moved
    }

    /// `packBytes` leaves out the deadlines of a hash's fields.
    func encoding(for image: CollectionImage) -> (Encoding, packBytes: Int) {
        // With the kind a constant, each loop is compiled without the others' branches.
        switch image.kind {
        case .list: encoding(for: image, .list)
        case .set: encoding(for: image, .set)
        case .hash: image.deadlines.isEmpty ? encoding(for: image, .hash) : encoding(forTimed: image)
        case .sortedSet: encoding(for: image, .sortedSet)
        default: (image.kind.treeEncoding, 0)
        }
    }

    private func encoding(forTimed image: CollectionImage) -> (Encoding, packBytes: Int) {
        let (plain, bytes) = encoding(for: image, .hash)
        let room = Pack.recordBytesMax - RecordFormat.deadlineBytes
        let fits =
            plain == .listpack && bytes + image.deadlineBytes <= PackingLimits.bytesMax
            && image.forEachRecord { RecordFormat.pair.byteCount(of: $0) <= room }
        return fits ? (.listpackex, bytes) : (.hashtable, 0)
    }

    @inline(__always)
    private func encoding(for image: CollectionImage, _ kind: ValueKind) -> (Encoding, packBytes: Int) {
        var (bytes, longest, longestRecord, areNumbers) = (0, 0, 0, kind == .set)
        // No pack is smaller than this, so most large collections need no visit.
        let least = image.byteCount - image.count * (kind == .sortedSet ? 14 : 7)
        let mayFit =
            kind == .set
            || packingLimits.encoding(
                kind, count: image.count, bytes: least, longest: 0, longestRecord: 0, areNumbers: false)
                == .listpack
        guard mayFit, kind == .hash || image.deadlines.isEmpty, least <= PackingLimits.bytesMax else {
            return (kind.treeEncoding, 0)
        }
        // Short texts take one byte for each length, so their sum is known.
        if kind == .list || kind == .hash, image.longest < 127 {
            bytes = least + (kind == .hash ? image.count : 0)
            let encoding = packingLimits.encoding(
                kind, count: image.count, bytes: bytes, longest: image.longest,
                longestRecord: 2 * image.longest + 1, areNumbers: false)
            return (encoding, bytes)
        }
        defer { withExtendedLifetime(image) {} }
        for element in CollectionImage.StoredElements(rest: image.withElements { $0 }) {
            let record = element.record(kind)
            let length = kind.packFormat.byteCount(of: record)
            bytes &+= length &+ 1
            longest = max(longest, record.key.count, record.value.count)
            longestRecord = max(longestRecord, length)
            areNumbers = areNumbers && record.key.isWholeNumber
        }
        let encoding = packingLimits.encoding(
            kind, count: image.count, bytes: bytes, longest: longest, longestRecord: longestRecord,
            areNumbers: areNumbers)
        return (encoding, bytes)
    }

    /// Writes a pack of so many bytes and its count. Nil where a member comes twice.
    private func pack(_ image: CollectionImage, _ encoding: Encoding, bytes: Int, into scratch: Address)
        -> Pack?
    {
        let pack = Pack(
            base: scratch, count: image.count, dataBytes: bytes - image.count, addresses: arena.addresses)
        let isUnique = PackIndex.with(
            count: image.kind == .list ? 0 : image.count, records: scratch, memberHasher
        ) {
            switch image.kind {
            case .list: fill(pack, from: image, .list, $0)
            case .hash: fill(pack, from: image, .hash, $0)
            case .sortedSet: fill(pack, from: image, .sortedSet, $0)
            default: fill(pack, from: image, .set, $0)
            }
        }
        guard isUnique else { return nil }
        if image.kind == .sortedSet ? !Self.ascendsByScore(image) : image.kind == .set && encoding == .intset
        {
            sort(pack, image.kind)
        }
        pack.writeCount()
        return pack
    }

    /// Writes the pack of a hash again behind itself, with deadlines. Nil where one has no field, or a field has two.
    private func add(deadlinesOf image: CollectionImage, to plain: Pack) -> Pack? {
        var (times, at) = ([UInt64](repeating: 0, count: plain.count), Pack.Position())
        for (field, time) in image.deadlines {
            // Unsafe: bytes of UInt8 have no padding.
            let key = ByteRun(unsafe field.span.bytes)
            // Most come in the order of the fields, so each search begins where the last has ended.
            var left = plain.count
            while !RecordFormat.pair.keyAndValue(of: plain.bytes(at: at)).key.isEqual(to: key) {
                (at, left) = (at.index + 1 < plain.count ? plain.next(at) : Pack.Position(), left - 1)
                if left == 0 { return nil }
            }
            withExtendedLifetime(field) {}
            guard times[at.index] == 0 else { return nil }
            times[at.index] = RecordFormat.prefix(ofDeadline: time)
        }
        let timed = Pack(
            base: plain.base + plain.valueBytes, count: plain.count,
            dataBytes: plain.dataBytes + image.deadlineBytes, addresses: plain.addresses)
        var (run, next) = (
            RecordRun(plain, from: Pack.Position(), limit: plain.count, reversed: false, .pair), timed.base
        )
        for index in times.indices {
            var record = run.next()
            record.prefix = times[index]
            let length = RecordFormat.timedPair.byteCount(of: record)
            RecordFormat.timedPair.write(record, to: next)
            (timed.base[timed.dataBytes + index], next) = (UInt8(length), next + length)
        }
        timed.writeCount()
        return timed
    }

    /// Writes the elements in the image's order. False where a member comes twice.
    @inline(__always)
    private func fill(_ pack: Pack, from image: CollectionImage, _ kind: ValueKind, _ index: PackIndex)
        -> Bool
    {
        var (next, lengths) = (pack.base, pack.base + pack.dataBytes)
        defer { withExtendedLifetime(image) {} }
        for element in CollectionImage.StoredElements(rest: image.withElements { $0 }) {
            let (record, format) = (element.record(kind), kind.packFormat)
            let bytes = ByteRun(next, format.byteCount(of: record))
            format.writeInline(record, to: next)
            lengths[0] = UInt8(truncatingIfNeeded: bytes.count)
            (next, lengths) = (next + bytes.count, lengths + 1)
            if case .list = kind { continue }
            guard index.insert(bytes, key: record.key, format) else { return false }
        }
        return true
    }

    private static func ascendsByScore(_ image: CollectionImage) -> Bool {
        var last = Record(key: .empty)
        return image.forEachStored { element in
            let record = element.record(.sortedSet)
            defer { last = record }
            return last.prefix < record.prefix
                || last.prefix == record.prefix && last.key.compare(to: record.key) < 0
        }
    }

    /// Puts the pack of a sorted set, or of a set of whole numbers, into its order.
    private func sort(_ pack: Pack, _ kind: ValueKind) {
        RecordSorter.with(capacity: pack.count) { sorter in
            let format = kind.packFormat
            var run = RecordRun(pack, from: Pack.Position(), limit: pack.count, reversed: false, format)
            while run.count > 0 {
                let record = run.next()
                sorter.append(kind == .set ? record.key.wholeNumberPrefix : record.prefix, record.key)
            }
            guard !sorter.isSorted else { return }
            sorter.sort()
            ByteRun.withScratch(pack.byteCount) { sorted in
                var next = sorted
                for index in 0..<pack.count {
                    let record = sorter[index]
                    let length = format.byteCount(of: record)
                    format.write(record, to: next)
                    sorted[pack.dataBytes &+ index] = UInt8(truncatingIfNeeded: length)
                    next = next + length
                }
                pack.base.copy(from: sorted, count: pack.byteCount)
            }
        }
    }

    mutating func build(_ image: CollectionImage, in trees: inout Trees) -> LoadOutcome {
        var outcome = PutOutcome.added
        if image.count <= Self.sortedBuildCountMax {
            outcome = buildSorted(image, in: &trees)
        } else {
            image.forEachRecord { record in
                outcome = append(record, image.kind, to: &trees)
                return outcome == .added
            }
        }
        if outcome == .added, let run = image.sortedRun { outcome = insert(run, in: &trees.main) }
        for (field, time) in image.deadlines where outcome == .added {
            // Unsafe: the field is used within the closure.
            outcome = unsafe field.withUnsafeBytes { bytes in
                let key = unsafe ByteRun(bytes)
                guard image.kind == .hash,
                    trees.main.find(memberHasher.record(key, .empty, .hashedPair), arena.addresses) != nil
                else { return .unchanged }
                return putScore(Record(prefix: RecordFormat.prefix(ofDeadline: time), key: key), in: &trees)
            }
        }
        return outcome == .added ? .stored : outcome == .noRoom ? .noRoom : .duplicate
    }
}
