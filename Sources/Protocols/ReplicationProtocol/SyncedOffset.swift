/// Tells a replica up to which replication offset its AOF is on the disk, for `REPLCONF ACK offset FACK synced`.
///
/// The AOF does not hold the primary's bytes, so its positions are not offsets. Pairs of both are kept until the disk has
/// caught up with them.
package struct SyncedOffset: Sendable {
    /// At this many pairs every other one is dropped, which only makes `offset` advance later.
    package static var marksMax: Int { 1024 }

    /// Nil until the first pair is on the disk.
    package private(set) var offset: Int64?
    private var marks: [(fileEnd: UInt64, offset: Int64)] = []

    package init() {}

    /// The stream up to `applied` is in the AOF before `fileEnd`, and the AOF is on the disk up to `synced`.
    /// - Returns: whether `offset` has changed.
    package mutating func advance(applied: Int64, fileEnd: UInt64, synced: UInt64) -> Bool {
        if applied != marks.last?.offset ?? offset {
            if marks.count == Self.marksMax {
                for index in 0..<marks.count / 2 { marks[index] = marks[2 * index + 1] }
                marks.removeLast(marks.count / 2)
            }
            marks.append((fileEnd, applied))
        }
        let count = marks.firstIndex { $0.fileEnd > synced } ?? marks.count
        guard count > 0 else { return false }
        offset = marks[count - 1].offset
        marks.removeFirst(count)
        return true
    }
}
