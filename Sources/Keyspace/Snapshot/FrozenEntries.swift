import Memory

/// A sink that can take a large collection in slices.
package protocol SlicingSnapshotSink: SnapshotSink {
    /// Takes about so many more elements and returns whether that was the last. Called with the same entry until then; `take` may
    /// be called for others in between.
    func takeSlice(of entry: borrowing SnapshotEntry, atMost elements: Int) -> Bool
}

/// A large collection as it was when the snapshot reached it: a copy of its entry, which holds a reference to each root.
struct FrozenEntry {
    let bytes: [UInt8]
    let trees: Trees
    let database: Int
}

extension Shard {
    /// Elements that are as much work for a snapshot as one entry.
    static var elementsPerEntry: Int { 8 }

    /// Keeps an entry with trees for later, if it is large and the sink takes slices.
    mutating func freeze(_ entry: Entry, database: Int) -> Bool {
        let trees = entry.trees
        guard trees.bytes > Self.smallTreeBytes, snapshot.sink is any SlicingSnapshotSink else {
            return false
        }
        for tree in trees.all where tree.root != .none {
            TreeNode(tree.root, arena.addresses).references += 1
        }
        let bytes = unsafe ByteRun(Address(entry.base), entry.byteCount).copied()
        snapshot.frozen.append(FrozenEntry(bytes: bytes, trees: trees, database: database))
        return true
    }

    /// Hands out a slice of one frozen entry.
    mutating func continueFrozenEntry(atMost elements: Int) {
        if snapshot.thawing == nil { snapshot.thawing = snapshot.frozen.popLast() }
        guard let frozen = snapshot.thawing, let sink = snapshot.sink as? any SlicingSnapshotSink else {
            return
        }
        // Unsafe: the copy is a whole entry, and only read.
        let isDone = unsafe frozen.bytes.withUnsafeBytes { bytes in
            let entry = unsafe Entry(ByteRun(bytes).start.pointer)
            let found = SnapshotEntry(
                entry, database: frozen.database, isHurried: false, at: latest,
                frequency: frequency(entry.header.clock, at: latest), arena.addresses, memberHasher)
            return sink.takeSlice(of: found, atMost: elements)
        }
        guard isDone else { return }
        snapshot.thawing = nil
        snapshot.entries += 1
        letGo(of: frozen)
    }

    /// Hands out all that is frozen, now.
    mutating func finishFrozenEntries() {
        while snapshot.hasFrozenEntries { continueFrozenEntry(atMost: .max) }
    }

    mutating func dropFrozenEntries() {
        if let frozen = snapshot.thawing.take() { letGo(of: frozen) }
        while let frozen = snapshot.frozen.popLast() { letGo(of: frozen) }
    }

    private mutating func letGo(of frozen: FrozenEntry) {
        // A heap that was set aside is given up whole.
        guard !snapshot.aside.contains(where: { $0.heap == frozen.trees.main.heap }) else { return }
        for tree in frozen.trees.all where tree.root != .none { loose.pending.append(tree.root) }
    }

    func hasFrozenEntries(inHeap heap: Int) -> Bool {
        snapshot.thawing?.trees.main.heap == heap || snapshot.frozen.contains { $0.trees.main.heap == heap }
    }
}
