import Memory

/// A copy of a collection's memory, for COPY, RENAME and MOVE. Storing it costs one allocation and one copy for each block,
/// where a `CollectionImage` costs an insertion for each element. It keeps the collection's encoding.
package struct CollectionBlocks: Sendable {
    fileprivate let kind: ValueKind
    fileprivate let encoding: Encoding
    /// What has ordered its members.
    fileprivate let hasher: KeyHasher
    /// Nil for a packed collection. Its roots only say whether a tree is empty.
    fileprivate let trees: Trees?
    /// The pack; or the used bytes of every block, each before those that it refers to.
    fileprivate var bytes: [UInt8]
}

extension Shard {
    /// The entry must hold a collection.
    package func blocks(of id: EntryID) -> CollectionBlocks {
        let entry = entry(id)
        let header = entry.header
        var copy = CollectionBlocks(
            kind: header.kind, encoding: header.encoding, hasher: memberHasher,
            trees: header.hasTrees ? entry.trees : nil,
            bytes: header.hasTrees ? [] : ByteRun(entry.valueAddress, entry.valueLength).copied())
        guard let trees = copy.trees else { return copy }
        copy.bytes.reserveCapacity(trees.bytes)
        for index in Trees.orderOfCopying where trees[index].root != .none {
            TreeNode(trees[index].root, arena.addresses).append(
                to: &copy.bytes, withRecords: trees[index].ownsBlocks)
        }
        return copy
    }

    /// Makes a key hold the collection, whatever it held. Nil where there is no room; then nothing has changed.
    package mutating func store(
        _ copy: CollectionBlocks, _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex,
        expiry: ExpiryChange, at now: UnixMillis
    ) -> EntryID? {
        // First: removing an expired key may reset the heap that the trees are about to be built in.
        _ = locateToReplace(key, hash, in: index, at: now)
        // Unsafe: the bytes are used within the closure, and are as `blocks(of:)` wrote them.
        return unsafe copy.bytes.withUnsafeBytes { buffer in
            let bytes = unsafe ByteRun(buffer)
            guard let original = copy.trees else {
                return store(bytes, copy.kind, copy.encoding, key, hash, in: index, expiry: expiry, at: now)
            }
            guard let trees = self.copy(original, copy.kind, from: bytes.start, heap: databases[index].heap)
            else { return nil }
            guard copy.hasher.secretA == memberHasher.secretA, copy.hasher.secretB == memberHasher.secretB
            else {
                // The shards of one node share their seed. Under another one, the members have another order.
                let image = trees.image(copy.kind, arena.addresses)
                for tree in trees.all { release(tree) }
                let outcome = store(image, key, hash, in: index, expiry: expiry, at: now)
                return outcome == .stored ? locate(key, hash, in: index) : nil
            }
            let id = ByteRun.withScratch(MemoryLayout<Trees>.size) { scratch in
                scratch.store(trees)
                let value = ByteRun(scratch, MemoryLayout<Trees>.size)
                return store(value, copy.kind, copy.encoding, key, hash, in: index, expiry: expiry, at: now)
            }
            if id == nil { for tree in trees.all { release(tree) } }
            return id
        }
    }
}

extension TreeNode {
    fileprivate func append(to bytes: inout [UInt8], withRecords: Bool) {
        // Unsafe: the bytes are the block's.
        unsafe bytes.append(contentsOf: ByteRun(base, usedBytes).buffer)
        guard level != Self.recordLevel, level > 0 || withRecords else { return }
        if level == 0 { prefetchRecords() }
        forEachReferenced { TreeNode($0, addresses).append(to: &bytes, withRecords: withRecords) }
    }
}

extension Trees {
    fileprivate func image(_ kind: ValueKind, _ addresses: AddressMap) -> CollectionImage {
        var image = CollectionImage(kind: kind)
        ranked(kind).forEach(in: 0..<ranked(kind).count, reversed: false, addresses) { record in
            image.append(record)
            return true
        }
        byScore.forEach(in: 0..<(kind == .hash ? byScore.count : 0), reversed: false, addresses) { record in
            image.setDeadline(of: Element(record).key, to: UnixMillis(rawValue: Int64(record.prefix)))
            return true
        }
        return image
    }
}
