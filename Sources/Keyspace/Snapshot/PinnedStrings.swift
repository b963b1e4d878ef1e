import Memory

// A snapshot reads a huge string in slices from the entry's own block. Removing or overwriting the key leaves that block to the
// snapshot. Any other write copies the entry for the snapshot first.
extension Shard {
    /// Keeps a string for the end of the snapshot, if it is huge and the sink takes slices.
    @inline(never) mutating func pin(_ block: Handle, database: Int) -> Bool {
        guard Entry(block, arena.addresses).valueLength > SnapshotEntry.hugeBytes,
            snapshot.sink is any SlicingSnapshotSink
        else { return false }
        let trees = Trees(.string, heap: arena.heap(of: block))
        snapshot.huge.append(FrozenEntry(bytes: [], trees: trees, database: database, block: block))
        return true
    }

    /// Called before an entry's block is changed or moved.
    @inline(__always) mutating func unpin(_ block: Handle) {
        if snapshot.number != 0 { copyIfPinned(block) }
    }

    /// Frees the block of an entry that no table holds any more, unless the snapshot still reads it.
    @inline(__always) mutating func freeUnlessPinned(_ block: Handle) {
        if snapshot.number == 0 || !keepIfPinned(block) { arena.free(block) }
    }

    @inline(never) private mutating func copyIfPinned(_ block: Handle) {
        let entry = Entry(block, arena.addresses)
        changePinned(block) { frozen in
            // Unsafe: the entry has so many bytes.
            frozen.bytes = unsafe ByteRun(Address(entry.base), entry.byteCount).copied()
            frozen.block = nil
        }
    }

    @inline(never) private mutating func keepIfPinned(_ block: Handle) -> Bool {
        guard changePinned(block, { $0.ownsBlock = true }) else { return false }
        loose.count(blockBytes(ofEntry: block), heap: arena.heap(of: block))
        return true
    }

    /// Returns whether the block is pinned.
    @discardableResult
    private mutating func changePinned(_ block: Handle, _ change: (inout FrozenEntry) -> Void) -> Bool {
        guard Entry(block, arena.addresses).valueLength > SnapshotEntry.hugeBytes else { return false }
        if var frozen = snapshot.thawing, frozen.block == block {
            change(&frozen)
            snapshot.thawing = frozen
            return true
        }
        guard let index = snapshot.huge.lastIndex(where: { $0.block == block }) else { return false }
        change(&snapshot.huge[index])
        return true
    }

    func blockBytes(ofEntry block: Handle) -> Int {
        arena.blockBytes(for: Entry(block, arena.addresses).byteCount)
    }
}
