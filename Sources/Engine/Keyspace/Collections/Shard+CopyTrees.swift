import Memory

// Copying a collection's trees block by block: from the arena, or from the bytes of `CollectionBlocks`.
extension Shard {
    /// Nil where there is no room.
    /// - Parameter blocks: the used bytes of every block, each before those that it refers to; nil to read the arena.
    mutating func copy(_ original: Trees, _ kind: ValueKind, from blocks: Address? = nil, heap: Int) -> Trees?
    {
        var (trees, copy) = (Trees(kind, heap: heap), TreeCopy(next: blocks, heap: heap))
        for index in Trees.orderOfCopying where original[index].root != .none {
            copy.format = original[index].format
            if copy.format == .hashedScore { copy.shared.makeTable() }
            guard let root = copyBlock(original[index].root, &copy) else {
                for block in copy.made { arena.free(block) }
                return nil
            }
            trees[index].root = root
            trees[index].count = original[index].count
            trees[index].bytes = original[index].bytes
        }
        return trees
    }

    /// Copies a block and those that it refers to.
    private mutating func copyBlock(_ handle: Handle, _ copy: inout TreeCopy) -> Handle? {
        guard let node = copyAlone(handle, &copy) else { return nil }
        guard node.level == 0 else {
            for index in 0..<node.count {
                // The leaves of a hash or set have about 512 bytes, too few for the processor to read ahead by itself.
                if copy.next == nil, node.level == 1, index + 2 < node.count {
                    for line in 0..<8 { (node.child(index + 2).base + 64 &* line).prefetch() }
                }
                guard let child = copyBlock(node.child(index).handle, &copy) else { return nil }
                node.setChild(index, child)
            }
            return node.handle
        }
        if copy.format == .hashedScore {
            node.forEachReferenced { copy.shared.prefetch($0) }
        } else if copy.next == nil {
            node.prefetchRecords()
        }
        var isWhole = true
        node.pack.forEachBlock(from: Pack.Position(), to: node.count) { old, position in
            guard isWhole, let record = copyRecord(old, &copy) else { return isWhole = false }
            node.payload.store(record.rawValue, at: position.offset)
        }
        return isWhole ? node.handle : nil
    }

    @inline(__always) private mutating func copyRecord(_ handle: Handle, _ copy: inout TreeCopy) -> Handle? {
        if copy.format == .hashedScore { return copy.shared[handle] }
        guard let record = copyAlone(handle, &copy) else { return nil }
        if copy.format == .scored {
            record.references = 2
            copy.shared.add(record.handle, for: handle)
        }
        return record.handle
    }

    /// The copy still refers to the original's blocks.
    @inline(__always) private mutating func copyAlone(_ handle: Handle, _ copy: inout TreeCopy) -> TreeNode? {
        let original =
            copy.next.map { TreeNode(copyAt: $0, arena.addresses) } ?? TreeNode(handle, arena.addresses)
        guard let block = allocateBlock(blockBytes(of: original), heap: copy.heap) else { return nil }
        copy.made.append(block)
        let (node, length) = (TreeNode(block, arena.addresses), original.usedBytes)
        node.base.copy(from: original.base, count: length)
        node.references = 1
        copy.next = copy.next.map { $0 + length }
        return node
    }
}

extension Trees {
    /// `byKey` comes after `byScore`, whose long records it refers to.
    static var orderOfCopying: [Int] { [0, 2, 1] }
}

extension TreeNode {
    /// A block's bytes outside the arena. The blocks that it refers to must not be followed.
    fileprivate init(copyAt base: Address, _ addresses: AddressMap) {
        (handle, self.base, self.addresses) = (.none, base, addresses)
    }

    var usedBytes: Int {
        Self.headerBytes + (level == Self.recordLevel ? record.count : payloadBytes)
    }

    /// The long records of a leaf lie anywhere, so each would be a cache miss of its own.
    @inline(__always) func prefetchRecords() {
        forEachReferenced {
            let start = TreeNode($0, addresses).base
            start.prefetch()
            (start + 63).prefetch()
        }
    }
}

private struct TreeCopy {
    /// The next block, if the original lies outside the arena.
    var next: Address?
    let heap: Int
    /// Of the tree that is being copied.
    var format = RecordFormat.plain
    var made: [Handle] = []
    var shared = SharedRecords()
}

/// The copies of the long records of `byScore`, for `byKey` to find. All are added first, so the table is sized once and filled with
/// prefetches, which takes a fraction of a growing map's time.
private struct SharedRecords {
    /// The original's handle in the upper half, and the copy's in the lower. In the table, 0 is a free slot.
    private var pairs: [UInt64] = []

    mutating func add(_ copy: Handle, for original: Handle) {
        pairs.append(UInt64(original.rawValue) << 32 | UInt64(copy.rawValue))
    }

    mutating func makeTable() {
        guard !pairs.isEmpty else { return }
        let table = [UInt64](repeating: 0, count: pairs.count * 3 / 2 + 1)
        let added = exchange(&pairs, with: consume table)
        for index in added.indices {
            if index + 16 < added.count { prefetch(Handle(rawValue: UInt32(added[index + 16] >> 32))) }
            var slot = home(of: UInt32(added[index] >> 32))
            while pairs[slot] != 0 { slot = following(slot) }
            pairs[slot] = added[index]
        }
    }

    @inline(__always) func prefetch(_ original: Handle) {
        // Unsafe: the address is only prefetched.
        unsafe pairs.withUnsafeBytes {
            (unsafe ByteRun($0).start + 8 &* home(of: original.rawValue)).prefetch()
        }
    }

    @inline(__always) subscript(original: Handle) -> Handle {
        var slot = home(of: original.rawValue)
        while pairs[slot] >> 32 != UInt64(original.rawValue) {
            precondition(pairs[slot] != 0, "both trees have each long key")
            slot = following(slot)
        }
        return Handle(rawValue: UInt32(truncatingIfNeeded: pairs[slot]))
    }

    @inline(__always) private func home(of handle: UInt32) -> Int {
        let mixed = UInt64(handle) &* 0x9E37_79B9_7F4A_7C15
        let spread = (mixed ^ mixed >> 32) &* 0xD6E8_FEB8_6659_FD93
        return Int(truncatingIfNeeded: spread.multipliedFullWidth(by: UInt64(pairs.count)).high)
    }

    @inline(__always) private func following(_ slot: Int) -> Int { slot &+ 1 < pairs.count ? slot &+ 1 : 0 }
}
