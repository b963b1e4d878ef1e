import Memory

/// Progress of the background pass that shrinks sparse tables. Lives in one shard.
struct ShrinkState {
    /// A table has become sparse since the last pass began.
    var isWanted = false
    /// Where the pass is; nil between passes.
    var database: Int?
    /// Nil before the pass has entered the database's table.
    var prefix: Int?
}

extension Shard {
    /// Shrinks sparse tables by at most `steps` merges of a few microseconds each. Invalidates every `EntryID`; scan cursors
    /// stay valid. Waits for snapshots and compaction, whose walks expect segments only to split.
    /// - Returns: whether there is more to do now.
    package mutating func shrinkTables(steps: Int) -> Bool {
        guard !isInSnapshot, !compaction.isRunning, entriesAside == 0 else { return false }
        for _ in 0..<steps {
            if shrinking.database == nil, shrinking.isWanted { shrinking = ShrinkState(database: 0) }
            guard let database = shrinking.database else { return false }
            if !shrinkStep(database) {
                shrinking.database = (database + 1..<databaseCount).first { databases[$0].table.isSparse }
                shrinking.prefix = nil
            }
        }
        return true
    }

    /// False when this database is finished.
    private mutating func shrinkStep(_ database: Int) -> Bool {
        let table = databases[database].table
        guard table.directory != .none, shrinking.prefix != nil || table.isSparse else { return false }
        let prefix = shrinking.prefix ?? 0
        guard prefix < 1 << Table.depthMax else {
            let heap = databases[database].heap
            return databases[database].table.halveDirectory(&arena, heap: heap)
        }
        let next = Segment(table.segment(atPrefix: prefix, arena.addresses), arena.addresses).prefix(
            after: prefix)
        // A merged segment may merge again, with its new sibling.
        let hasMerged = databases[database].table.merge(atPrefix: prefix, &arena)
        shrinking.prefix = hasMerged ? prefix : next
        return true
    }
}
