import Memory

// Changing the form of a string is no write. Its version, access clock and read copies stay, no event is sent, and a snapshot
// under way reads the same bytes before and after.
extension Shard {
    /// The longest string that can be compressed. Below `SnapshotEntry.hugeBytes`, so a snapshot never pins one.
    package static var compressibleBytesMax: Int { 1 << 20 }

    /// What a compressed value takes besides its frame.
    package static var compressedHeaderBytes: Int { CompressedValue.headerBytes }

    package var compressedTotals: CompressedTotals { compressed.totals }

    /// Bytes of the buffers that values are unpacked into.
    package var unpackBufferBytes: Int { compressed.bufferBytes }

    package mutating func freeUnpackBuffers() { compressed.freeBuffers() }

    package func isCompressed(_ id: EntryID) -> Bool { entry(id).header.isCompressed }

    /// The length of `value(of:)`, without unpacking it.
    package func valueLength(of id: EntryID) -> Int {
        let entry = entry(id)
        return entry.header.isCompressed ? CompressedValue(entry).plainLength : entry.valueLength
    }

    /// Where a string stands.
    package enum StringForm {
        case plain
        /// It did not shrink enough.
        case rejected
        case compressed(any ValueDecoder, frameBytes: Int)
    }

    /// Nil for a collection, and for a string that is pinned.
    package func form(of id: EntryID) -> StringForm? {
        let entry = entry(id)
        guard entry.header.kind == .string, !isPinned(id) else {
            return nil
        }
        guard entry.header.isCompressed else { return entry.header.form == .rejected ? .rejected : .plain }
        let value = CompressedValue(entry)
        return .compressed(compressed.decoder(of: value), frameBytes: value.frame.count)
    }

    /// Bytes of the entry's block if its value were a frame of this length.
    package func blockBytes(of id: EntryID, withFrameOf frameBytes: Int) -> Int {
        blockBytes(of: id, withValueOf: CompressedValue.headerBytes + frameBytes)
    }

    /// Bytes of the entry's block if its value were plain and of this length.
    package func blockBytes(of id: EntryID, withValueOf length: Int) -> Int {
        let entry = entry(id)
        let offset = EntryHeader.valueOffset(
            flags: entry.flags(withValueOf: length), keyLength: entry.keyLength, valueLength: length)
        return arena.blockBytes(for: offset + length + entry.tagListBytes)
    }

    /// Keeps a string as `frame`, from which `decoder` makes its value. The entry may move. Nil where there is no room, or no place for
    /// another decoder; then nothing has changed.
    package mutating func compress(_ id: EntryID, to frame: RawSpan, decoder: any ValueDecoder) -> EntryID? {
        let (length, encoding) = (valueLength(of: id), encoding(of: id))
        precondition(
            form(of: id) != nil && length <= Self.compressibleBytesMax,
            "only a string of limited length that is not pinned is compressed")
        guard let place = compressed.place(for: decoder) else { return nil }
        // For a moment both blocks are there, which a full shard has to allow in order to get emptier.
        let exceedsLimit = exchange(&arena.exceedsLimit, with: true)
        defer { arena.exceedsLimit = exceedsLimit }
        guard let moved = reshape(id, valueLength: CompressedValue.headerBytes + frame.byteCount) else {
            return nil
        }
        let entry = Entry(moved.handle, arena.addresses)
        let value = CompressedValue(entry)
        value.write(frame: ByteRun(frame), decoder: place, plainLength: length, encoding: encoding)
        entry.header.setForm(.compressed)
        entry.header.isIdle = true
        compressed.add(value, decoder, heap: arena.heap(of: moved.handle))
        return moved
    }

    /// Makes a string plain. The entry may move; nil where there is no room, and then nothing has changed.
    @inline(__always)
    package mutating func decompress(_ id: EntryID) -> EntryID? {
        entry(id).header.isCompressed ? expand(id) : id
    }

    /// Sweeps leave this plain string alone until it is written, or they are told to retry.
    package mutating func reject(_ id: EntryID) {
        let entry = entry(id)
        if entry.header.encoding == .raw, !entry.header.isCompressed { entry.header.setForm(.rejected) }
    }

    @inline(never) private mutating func expand(_ id: EntryID) -> EntryID? {
        let value = CompressedValue(entry(id))
        let (plain, encoding) = (compressed.unpack(value), value.encoding)
        guard let moved = reshape(id, valueLength: plain.count) else { return nil }
        let entry = Entry(moved.handle, arena.addresses)
        entry.valueAddress.copy(from: plain.start, count: plain.count)
        if encoding == .raw { entry.header.setForm(.warm) } else { entry.header.encoding = encoding }
        entry.header.isIdle = false
        return moved
    }

    /// Gives a string room for another form, which the caller writes. A compressed one is not counted any more.
    private mutating func reshape(_ id: EntryID, valueLength: Int) -> EntryID? {
        let (old, heap) = (entry(id), arena.heap(of: id.handle))
        let decoder = old.header.isCompressed ? compressed.decoder(of: CompressedValue(old)) : nil
        if decoder != nil { compressed.remove(CompressedValue(old), heap: heap) }
        guard let moved = rebuild(id, flags: old.flags(withValueOf: valueLength), valueLength: valueLength)
        else {
            if let decoder { compressed.add(CompressedValue(old), decoder, heap: heap) }
            return nil
        }
        if eviction.newest == id.handle { eviction.newest = moved.handle }
        return moved
    }
}

// MARK: Reading

extension Shard {
    /// The bytes of a value in any form. Those of a compressed one are valid until three other values have been unpacked.
    @inline(never) func plainValue(of entry: Entry, _ id: EntryID) -> ByteRun {
        guard entry.header.isCompressed else { return ByteRun(entry.valueAddress, entry.valueLength) }
        let value = CompressedValue(entry)
        // Only a use clears the mark. So a command counts once, and a snapshot, a digest or CLIENT NO-TOUCH not at all.
        if !entry.header.isIdle {
            entry.header.isIdle = true
            value.reads += 1
            if value.reads >= compressed.readsOfHot, compressed.hot.count < CompressedValues.hotMax {
                value.reads = 0
                compressed.hot.append(
                    EntryPlace(handle: id.handle, hash: hash(of: entry), database: owner(of: id)))
            }
        }
        return compressed.unpack(value)
    }

    /// From now on a compressed value is hot when it has been read so often between two aging sweeps; with nil, never.
    package mutating func setReadsOfHotValue(_ reads: Int?) { compressed.readsOfHot = reads ?? .max }

    package var hasHotValues: Bool { !compressed.hot.isEmpty }

    package mutating func takeHotValue() -> EntryPlace? { compressed.hot.popLast() }

    /// Nil if the entry has moved or gone.
    package func entry(at place: EntryPlace) -> EntryID? {
        databases[place.database].table.locate(place.handle, place.hash, arena.addresses)
    }

    /// Compares the counts of compressed values with the entries.
    func checkCompressedValues() -> [String] {
        var faults: [String] = []
        for (place, kept) in compressed.decoders.enumerated() {
            let counted = compressed.heaps.reduce(0) { $0 + (place < $1.counts.count ? $1.counts[place] : 0) }
            if counted != kept.values || (kept.decoder == nil) != (counted == 0) {
                faults.append("decoder \(place) is kept for \(kept.values) values, but has \(counted)")
            }
        }
        guard entriesAside == 0 else { return faults }
        var heaps = Set(compressed.heaps.indices.filter { compressed.heaps[$0].totals.count != 0 })
        for database in (0..<databaseCount).map({ databases[$0] }) + snapshot.aside {
            var (tally, cursor, ids) = (CompressedValues.Tally(), UInt64(0), [EntryID]())
            repeat {
                ids.removeAll(keepingCapacity: true)
                cursor = database.table.scan(from: cursor, into: &ids, hasher, arena.addresses)
                for id in ids where isCompressed(id) { tally.count(CompressedValue(entry(id)), 1) }
            } while cursor != 0
            if tally != (heaps.remove(database.heap).map { compressed.heaps[$0] } ?? .init()) {
                faults.append("heap \(database.heap): its compressed values are not as counted")
            }
        }
        return faults + heaps.map { "heap \($0) has compressed values, but no database" }
    }
}

extension Entry {
    /// Its flags if its value had this length.
    func flags(withValueOf length: Int) -> UInt8 {
        header.flags & ~EntryHeader.long | EntryHeader.longFlag(keyLength: keyLength, valueLength: length)
    }
}
