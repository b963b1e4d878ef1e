import Memory

// Copying a value within a shard, straight from its blocks.
extension Shard {
    /// Makes another key hold an entry's value, tags and expiry, whatever it held. Nil where there is no room; then nothing has
    /// changed. Other keys may have been removed since the entry was found.
    package mutating func copy(
        _ id: EntryID, to key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, at now: UnixMillis,
        touching: Bool = true
    ) -> EntryID? {
        // Storing another key moves no entry's block.
        let source = Entry(id.handle, arena.addresses)
        let header = source.header
        let expiry = header.isExpiring ? ExpiryChange.at(source.expiry) : .clear
        let value = plainValue(of: source, id)
        if header.kind == .string {
            let encoding = header.isCompressed ? CompressedValue(source).encoding : header.encoding
            // Unsafe: see above.
            let bytes = unsafe value.buffer
            return unsafe store(
                key, hash, in: index, value: RawSpan(_unsafeBytes: bytes), tag: itemTag(of: source),
                tags: tags(of: source), encoding: encoding, expiry: expiry, at: now, touching: touching)
        }
        guard header.hasTrees else {
            return store(value, header.kind, header.encoding, key, hash, in: index, expiry: expiry, at: now)
        }
        // First: removing an expired key may reset the heap that the trees are about to be built in.
        _ = locateToReplace(key, hash, in: index, at: now)
        guard let trees = copy(source.trees, header.kind, heap: databases[index].heap) else { return nil }
        let stored = ByteRun.withScratch(MemoryLayout<Trees>.size) { scratch in
            scratch.store(trees)
            let value = ByteRun(scratch, MemoryLayout<Trees>.size)
            return store(value, header.kind, header.encoding, key, hash, in: index, expiry: expiry, at: now)
        }
        if stored == nil { for tree in trees.all { release(tree) } }
        return stored
    }
}
