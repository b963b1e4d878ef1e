import Memory

/// A collection whose trees the pass has yet to visit, and how far it is. Found by key at each step, since writes go on.
struct TreeVisit {
    /// Nil for the database's `fieldExpiries` (tree 0) or `localDeadlines` (tree 1).
    let key: [UInt8]?
    let database: Int
    var tree = 0
    var rank = 0
}

extension Shard {
    /// Visits one leaf of the last collection that waits, and the nodes above it.
    mutating func compactLeaf(_ units: inout Int) {
        guard var visit = compaction.visits.popLast() else { return }
        units -= 32
        var isOver = false
        if let name = visit.key {
            // Unsafe: bytes of UInt8 have no padding.
            let key = unsafe name.span.bytes
            guard let id = locate(key, hash(key), in: DatabaseIndex(number: visit.database)),
                entry(id).header.hasTrees
            else { return }
            let (entry, before) = (entry(id), bytes(of: id))
            defer { noteResize(of: id, from: before) }
            if !compactLeaf(at: &visit.rank, of: &entry.trees[visit.tree], &units) {
                (visit.tree, visit.rank, isOver) = (visit.tree + 1, 0, visit.tree == 2)
            }
        } else if visit.tree == 1 {
            isOver = !editLocalDeadlines(of: visit.database) {
                $0.compactLeaf(at: &visit.rank, of: &$1, &units)
            }
        } else {
            isOver = !editFieldExpiries(of: visit.database) {
                $0.compactLeaf(at: &visit.rank, of: &$1, &units)
            }
        }
        if !isOver { compaction.visits.append(visit) }
    }

    /// Advances `rank` behind the leaf. False when the tree has no more.
    private mutating func compactLeaf(at rank: inout Int, of tree: inout Tree, _ units: inout Int) -> Bool {
        guard rank < tree.count else { return false }
        var path = tree.path(toRank: rank, arena.addresses)
        rank += node(path, 0).count - path[index: 0]
        for level in (0...path.top).reversed() {
            let node = node(path, level)
            // What a snapshot shares stays where it is.
            guard node.references == 1 else { return true }
            let payload = node.payloadBytes
            if arena.isLeaving(node.handle), relocate(level, payload: payload, &path, in: &tree) {
                units -= 32 + payload / 16
            }
        }
        let pack = node(path, 0).pack
        units -= pack.count / 4
        pack.forEachBlock(from: Pack.Position(), to: pack.count) { block, position in
            let old = TreeNode(block, pack.addresses)
            let length = TreeNode.headerBytes + old.record.count
            guard old.references == 1, arena.isLeaving(block),
                let copy = arena.allocate(length, heap: tree.heap)
            else { return }
            TreeNode(copy, pack.addresses).base.copy(from: old.base, count: length)
            pack.base.store(copy.rawValue, at: position.offset)
            arena.free(block)
            units -= 32 + length / 16
        }
        return true
    }
}
