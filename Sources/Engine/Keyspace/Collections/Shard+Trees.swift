import Memory

// Large collections: which of their `Trees` a write changes.
extension Shard {
    /// For building a collection element by element.
    mutating func append(_ record: Record, _ kind: ValueKind, to trees: inout Trees) -> PutOutcome {
        put(record, kind == .list ? .insert(trees.main.count) : .byKey, kind, in: &trees)
    }

    mutating func put(_ record: Record, _ placement: Placement, _ kind: ValueKind, in trees: inout Trees)
        -> PutOutcome
    {
        switch placement {
        case .insert(let rank):
            var path = trees.main.path(toRank: rank, arena.addresses)
            let isEdge = rank == 0 || rank == trees.main.count
            return insert(record, at: &path, in: &trees.main, isEdge: isEdge) ? .added : .noRoom
        case .replace(let rank):
            var path = trees.main.path(toRank: rank, arena.addresses)
            return replace(at: &path, with: record, in: &trees.main) ? .replaced : .noRoom
        case .byKey where kind == .sortedSet:
            return putScore(record, in: &trees)
        case .byKey:
            let record = memberHasher.record(record.key, record.value, trees.main.format)
            var (path, isFound) = trees.main.path(to: record, arena.addresses)
            guard isFound else { return insert(record, at: &path, in: &trees.main) ? .added : .noRoom }
            if kind == .set { return .unchanged }
            return replace(at: &path, with: record, in: &trees.main) ? .replaced : .noRoom
        }
    }

    /// Gives a key the score or deadline in its record's prefix.
    mutating func putScore(_ scored: Record, in trees: inout Trees) -> PutOutcome {
        ByteRun.withScratch(8) { score in
            score.store(scored.prefix)
            let keyed = memberHasher.record(scored.key, ByteRun(score, 8), .hashedScore)
            var (path, isFound) = trees.byKey.path(to: keyed, arena.addresses)
            let old =
                isFound ? trees.byKey.record(at: path, arena.addresses).value.start.load(UInt64.self) : nil
            if old == scored.prefix { return .unchanged }
            if scored.key.count > RecordFormat.shortKeyBytesMax {
                guard putLong(keyed, scored, at: &path, replaces: isFound, in: &trees) else { return .noRoom }
            } else {
                guard insert(scored, in: &trees.byScore) else { return .noRoom }
                let isStored =
                    isFound
                    ? replace(at: &path, with: keyed, in: &trees.byKey)
                    : insert(keyed, at: &path, in: &trees.byKey)
                guard isStored else {
                    remove(scored, in: &trees.byScore)
                    return .noRoom
                }
            }
            guard let old else { return .added }
            remove(Record(prefix: old, key: scored.key), in: &trees.byScore)
            return .replaced
        }
    }

    /// Makes one block for the two records of a long key. `byScore` keeps its old one. False where there is no room.
    /// - Parameter path: in `byKey`.
    @inline(never)
    private mutating func putLong(
        _ keyed: Record, _ scored: Record, at path: inout Tree.Path, replaces: Bool, in trees: inout Trees
    ) -> Bool {
        let heap = trees.byScore.heap
        guard let block = makeBlock(for: keyed, .hashedScore, heap: heap) else { return false }
        defer { letGo(of: block, heap: heap) }
        var place = trees.byScore.path(to: scored, arena.addresses).path
        guard insert(block: block, at: &place, in: &trees.byScore) else { return false }
        if replaces {
            replace(at: &path, withBlock: block, in: &trees.byKey)
        } else if !insert(block: block, at: &path, in: &trees.byKey) {
            remove(1, at: &place, in: &trees.byScore)
            return false
        }
        return true
    }

    /// Inserts a record by its order, unless it is there.
    mutating func insert(_ record: Record, in tree: inout Tree) -> Bool {
        var (path, isFound) = tree.path(to: record, arena.addresses)
        return isFound || insert(record, at: &path, in: &tree)
    }

    /// The key must not lie in the trees.
    mutating func removeScore(of key: ByteRun, from trees: inout Trees) -> Bool {
        guard trees.byKey.count > 0 else { return false }
        var (path, isFound) = trees.byKey.path(
            to: memberHasher.record(key, .empty, .hashedScore), arena.addresses)
        guard isFound else { return false }
        let score = trees.byKey.record(at: path, arena.addresses).value.start.load(UInt64.self)
        remove(1, at: &path, in: &trees.byKey)
        return remove(Record(prefix: score, key: key), in: &trees.byScore)
    }

    /// The key must not lie in the trees.
    mutating func remove(_ key: ByteRun, _ kind: ValueKind, from trees: inout Trees) -> Bool {
        let hadScore = removeScore(of: key, from: &trees)
        if kind == .sortedSet { return hadScore }
        return remove(memberHasher.record(key, .empty, trees.main.format), in: &trees.main)
    }

    mutating func remove(ranks: Range<Int>, _ kind: ValueKind, from trees: inout Trees) {
        if kind == .sortedSet, ranks.count >= max(8, trees.byKey.count / 16) {
            sweep(&trees.byKey, of: ranks, in: trees.byScore)
        } else if trees.byKey.count > 0 {
            // What is visited stays as it is: a sorted set's members go from the other tree, a hash's fields from the other two.
            let ranked = trees.ranked(kind)
            ranked.forEach(in: ranks, reversed: false, arena.addresses) { record in
                if kind == .hash {
                    _ = removeScore(of: record.key, from: &trees)
                } else {
                    remove(memberHasher.record(record.key, .empty, .hashedScore), in: &trees.byKey)
                }
                return true
            }
        }
        remove(ranks: ranks, in: &trees[kind == .sortedSet ? 2 : 0])
    }

    /// Removes from a sorted set's `byKey` the members at some ranks of its `byScore`. For many members, one pass over all
    /// leaves costs less than a search for each.
    private mutating func sweep(_ byKey: inout Tree, of ranks: Range<Int>, in byScore: Tree) {
        let addresses = arena.addresses
        let first = byScore.record(at: byScore.path(toRank: ranks.lowerBound, addresses), addresses)
        let last = byScore.record(at: byScore.path(toRank: ranks.upperBound - 1, addresses), addresses)
        func isRemoved(_ member: Record) -> Bool {
            let score = member.value.start.load(UInt64.self)
            guard score &- first.prefix <= last.prefix &- first.prefix else { return false }
            return (score != first.prefix || member.key.compare(to: first.key) >= 0)
                && (score != last.prefix || member.key.compare(to: last.key) <= 0)
        }
        ByteRun.withScratch(byKey.leafBytesMax) { scratch in
            var rank = 0
            while rank < byKey.count {
                // After a merge the leaf may begin with members that were seen already.
                var path = byKey.path(toRank: rank, addresses)
                rank -= path[index: 0]
                path.position = Pack.Position()
                let pack = node(path, 0).pack
                var run = RecordRun(
                    pack, from: path.position, limit: pack.count, reversed: false, .hashedScore)
                var marks: UInt64 = 0
                for index in 0..<pack.count where isRemoved(run.next()) { marks |= 1 << index }
                rank += pack.count - marks.nonzeroBitCount
                guard marks != 0 else { continue }
                unshare(&path, in: &byKey)
                node(path, 0).pack.moveToFront(marks, using: scratch)
                remove(marks.nonzeroBitCount, at: &path, in: &byKey)
            }
        }
    }

    /// Frees an entry that no table holds any more.
    @inline(__always) mutating func freeEntry(_ handle: Handle) {
        if Entry(handle, arena.addresses).header.mayHoldReferences { releaseReferences(of: handle) }
        freeUnlessPinned(handle)
    }

    /// Before an entry is freed or overwritten.
    @inline(never) mutating func releaseReferences(of handle: Handle) {
        let entry = Entry(handle, arena.addresses)
        if entry.header.mayHaveFieldDeadlines {
            let heap = entry.header.hasTrees ? Int(entry.trees.home) : arena.heap(of: handle)
            // A database that lies aside for a snapshot has taken its schedule along.
            let database = Int(databaseOfHeap[heap])
            if databases[database].heap == heap { unscheduleFields(of: entry, database) }
        }
        if entry.header.hasTrees { release(collection: entry.trees) }
        if entry.header.hasTagList { releaseTags(of: handle) }
        if entry.header.isCompressed {
            compressed.remove(CompressedValue(entry), heap: arena.heap(of: handle))
        }
    }
}
