/// Decides which core may add a chunk to a snapshot's output. Shared by the cores under a lock; a core that is refused asks again.
///
/// The chunks of a huge value must follow each other, so one core has the output to itself from the first of them to the last. That
/// begins only when every core has written all its other entries. Until then a write may have to save an old value early, and would
/// wait behind the huge one.
package struct SnapshotOutputOrder: Sendable {
    /// The cores that have nothing left but huge values.
    private var arrived: Set<Int> = []
    /// The core whose last chunk ended inside an entry.
    private var holder: Int?
    /// Cores between `begin` and `end`.
    private var writers = 0

    package init() {}

    /// A core has written everything.
    package mutating func finish(core: Int) { arrived.insert(core) }

    /// Whether a core may add its next chunk now. If so, it calls `end` once the chunk has its place.
    /// - Parameter continues: whether the chunk ends inside an entry.
    package mutating func begin(core: Int, of coreCount: Int, continues: Bool) -> Bool {
        if continues { arrived.insert(core) }
        if holder == nil, continues {
            guard arrived.count == coreCount, writers == 0 else { return false }
            holder = core
        }
        guard holder == nil || holder == core else { return false }
        writers += 1
        return true
    }

    package mutating func end(continues: Bool) {
        writers -= 1
        if !continues { holder = nil }
    }
}
