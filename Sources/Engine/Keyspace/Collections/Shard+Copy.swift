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
        guard let stored else {
            for tree in trees.all { release(tree) }
            return nil
        }
        rescheduleFields(of: entry(stored), index.number)
        return stored
    }

    /// Nil where there is no room.
    mutating func copy(_ original: Trees, _ kind: ValueKind, heap: Int) -> Trees? {
        var trees = Trees(kind, heap: heap)
        if copy(original.main, into: &trees.main), copy(original.byKey, into: &trees.byKey),
            copy(original.byScore, into: &trees.byScore)
        {
            return trees
        }
        for tree in trees.all { release(tree) }
        return nil
    }

    /// Fills an empty tree. False where there is no room; then it stays empty.
    private mutating func copy(_ original: Tree, into tree: inout Tree) -> Bool {
        guard original.root != .none else { return true }
        guard let root = copy(TreeNode(original.root, arena.addresses), heap: tree.heap) else { return false }
        (tree.root, tree.count, tree.bytes) = (root, original.count, original.bytes)
        return true
    }

    /// Copies a block and those that it refers to. Where there is no room, it frees the copies and returns nil.
    private mutating func copy(_ original: TreeNode, heap: Int) -> Handle? {
        guard let block = allocateBlock(blockBytes(of: original), heap: heap) else { return nil }
        let node = TreeNode(block, original.addresses)
        node.base.copy(from: original.base, count: original.usedBytes)
        node.references = 1
        if node.level == TreeNode.recordLevel { return block }
        // After a failure the node is cut before the first reference that still points into the original.
        var cut: Pack.Position?
        if node.level > 0 {
            for index in 0..<node.count where cut == nil {
                // The leaves of a hash or set have about 512 bytes, too few for the processor to read ahead by itself.
                if node.level == 1, index + 2 < node.count {
                    for line in 0..<8 { (original.child(index + 2).base + 64 &* line).prefetch() }
                }
                if let child = copy(original.child(index), heap: heap) {
                    node.setChild(index, child)
                } else {
                    cut = Pack.Position(index: index)
                }
            }
        } else {
            original.pack.forEachBlock(from: Pack.Position(), to: original.count) { record, position in
                guard cut == nil else { return }
                guard let made = copy(TreeNode(record, node.addresses), heap: heap) else {
                    return cut = position
                }
                node.payload.store(made.rawValue, at: position.offset)
            }
        }
        guard let cut else { return block }
        node.count = cut.index
        _ = free(node)
        return nil
    }
}
