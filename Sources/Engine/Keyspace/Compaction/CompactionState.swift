/// Where a pass of compaction is, and what all passes did. Lives in one shard.
///
/// A pass marks sparse slabs (`Arena.markLeaving`), then visits every bucket of every table in the order of the
/// directory, and moves the entries and segments that lie in marked slabs. That order, (database, prefix), outlives
/// splits, and no entry can come into a marked slab, so at the end of the pass the marked slabs are empty.
struct CompactionState {
    /// A pass is under way.
    var isRunning = false
    var database = 0
    /// Of the 24 bits that order the segments.
    var prefix = 0
    var bucket = 0
    /// Of the last bucket's keys, those with trees.
    var visits: [TreeVisit] = []
    var counts = CompactionCounts()
    /// The shard has had a tree. Until then, only an entry with tags leads to other blocks.
    var hasHadTrees = false
}

/// What compaction did, since the shard was made.
package struct CompactionCounts: Sendable, Equatable {
    /// Passes finished.
    package var passes: UInt64 = 0
    /// Entries moved.
    package var keysMoved: UInt64 = 0
    /// Entries looked at that lay well.
    package var keysLeft: UInt64 = 0
    /// Segments of tables moved.
    package var segmentsMoved: UInt64 = 0
    /// Segments that lay well.
    package var segmentsLeft: UInt64 = 0

    /// Nothing yet.
    package init() {}
}
