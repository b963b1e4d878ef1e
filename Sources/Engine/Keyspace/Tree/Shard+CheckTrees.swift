import Memory

/// What a visit to all trees of a shard has found.
struct TreeCensus {
    /// How often each block is referred to.
    var references: [Handle: Int] = [:]
    /// Of the trees that keys hold.
    var liveBytes = 0
    /// Strings that only the snapshot holds.
    var pinnedBlocks = 0
    var faults: [String] = []
}

extension Shard {
    func check(collection entry: Entry, _ census: inout TreeCensus) {
        let kind = entry.header.kind
        if kind != .stream, entry.elementCount(arena.addresses) == 0 {
            census.faults.append("a collection is empty")
        }
        guard entry.header.hasTrees else {
            let pack = entry.pack(arena.addresses)
            if pack.size(from: 0, to: pack.count) != pack.dataBytes {
                census.faults.append("a pack's lengths are off")
            }
            if entry.header.isTimedPack != entry.header.isTagged {
                census.faults.append("a pack has deadlines or the word for their time, but not both")
            }
            return
        }
        let trees = entry.trees
        if trees.byKey.count != trees.byScore.count {
            census.faults.append("keys and scores differ in number")
        }
        for tree in trees.all { check(tree, &census) }
        trees.byKey.forEach(in: 0..<trees.byKey.count, reversed: false, arena.addresses) { keyed in
            let scored = Record(prefix: keyed.value.start.load(UInt64.self), key: keyed.key)
            guard let twin = trees.byScore.find(scored, arena.addresses),
                (twin.key.start.distance(from: keyed.key.start) == 0)
                    == (keyed.key.count > RecordFormat.shortKeyBytesMax)
            else {
                census.faults.append("a key lacks its score, or a long one is stored twice")
                return false
            }
            return true
        }
    }

    func check(_ tree: Tree, _ census: inout TreeCensus) {
        var (bytes, count) = (0, 0)
        var previous: Record?
        if tree.root != .none {
            count = check(TreeNode(tree.root, arena.addresses), tree, &bytes, &previous, &census.faults)
            countReference(to: tree.root, &census)
        }
        if count != tree.count {
            census.faults.append("a tree has \(count) records, but counts \(tree.count)")
        }
        if bytes != tree.bytes { census.faults.append("a tree has \(bytes) bytes, but counts \(tree.bytes)") }
        census.liveBytes += bytes
    }

    /// Returns the records below the node.
    private func check(
        _ node: TreeNode, _ tree: Tree, _ bytes: inout Int, _ previous: inout Record?,
        _ faults: inout [String]
    ) -> Int {
        bytes += node.blockBytes
        if node.count == 0 { faults.append("a node is empty") }
        if TreeNode.headerBytes + node.payloadBytes > node.blockBytes {
            faults.append("a node overflows its block")
        }
        if arena.heap(of: node.handle) != tree.heap {
            faults.append("a node lies in another heap than its tree")
        }
        guard node.level > 0 else {
            if tree.ownsBlocks {
                node.forEachReferenced { bytes += blockBytes(of: TreeNode($0, node.addresses)) }
            }
            _ = node.pack.forEach(in: 0..<node.count, reversed: false) { record in
                if tree.format != .plain, let previous, tree.format.compare(record, to: previous) <= 0 {
                    faults.append("records are out of order")
                }
                previous = tree.format.read(record)
                return true
            }
            return node.count
        }
        for index in 0..<node.count {
            let child = node.child(index)
            if child.level != node.level - 1 || node.prefix(index) != child.firstPrefix(tree.format)
                || node.weight(index) != check(child, tree, &bytes, &previous, &faults)
            {
                faults.append("a slot does not describe its child")
            }
        }
        return node.weight(before: node.count)
    }

    private func countReference(to block: Handle, _ census: inout TreeCensus) {
        census.references[block, default: 0] += 1
        guard census.references[block] == 1 else { return }
        TreeNode(block, arena.addresses).forEachReferenced { countReference(to: $0, &census) }
    }

    /// After the trees of all keys: counts what only snapshots and pending frees hold, and compares the totals.
    func finish(_ census: inout TreeCensus) {
        for block in loose.pending { countReference(to: block, &census) }
        var bytes = 0
        for frozen in snapshot.frozen + snapshot.huge + (snapshot.thawing.map { [$0] } ?? []) {
            guard !snapshot.aside.contains(where: { $0.heap == frozen.trees.main.heap }) else { continue }
            for tree in frozen.trees.all where tree.root != .none { countReference(to: tree.root, &census) }
            guard frozen.ownsBlock, let block = frozen.block else { continue }
            bytes += blockBytes(ofEntry: block)
            census.pinnedBlocks += 1
        }
        for frozen in transfers.frozen.values {
            for tree in frozen.trees.all where tree.root != .none { countReference(to: tree.root, &census) }
        }
        for (block, count) in census.references {
            let node = TreeNode(block, arena.addresses)
            bytes += blockBytes(of: node)
            if Int(node.references) != count {
                census.faults.append("a block has \(count) references, but counts \(node.references)")
            }
        }
        if bytes - census.liveBytes != loose.bytes {
            census.faults.append(
                "\(bytes - census.liveBytes) bytes are loose, but \(loose.bytes) are counted")
        }
    }
}
