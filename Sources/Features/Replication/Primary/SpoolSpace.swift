import Bounds
import Glibc
import Reactor
import Synchronization

/// The disk space of all spools of a node. Shared.
///
///     │ other files │ spools │ free: as much again │ free: reserved for the next snapshot or AOF rewrite │
///
/// A spool grows only while this holds. Other files may then take the third part. Once they reach into the reserve, the spools give way.
package final class SpoolSpace: Sendable {
    /// For `nodes.conf`, a manifest and the AOF's next blocks.
    private static var reservedBytesMin: Int { Bound.fixed(1 << 20, .promised) }

    private let reservedBytes = Atomic<Int>(SpoolSpace.reservedBytesMin)
    private let usedBytes = Atomic<Int>(0)
    /// As of the last look.
    private let freeBytes = Atomic<Int>(.max)
    /// The memory of all spools.
    let memoryBytes = Atomic<Int>(0)

    package func reserve(_ bytes: Int) {
        reservedBytes.store(bytes + Self.reservedBytesMin, ordering: .relaxed)
    }

    /// Whether spools hold space that other files need.
    package var isOverdrawn: Bool {
        usedBytes.load(ordering: .relaxed) > 0
            && freeBytes.load(ordering: .relaxed) < reservedBytes.load(ordering: .relaxed)
    }

    // MARK: On the spools' thread

    func measure(_ folder: String, on disk: any Disk) throws(DiskError) {
        freeBytes.store(try disk.freeBytes(in: folder), ordering: .relaxed)
    }

    /// Throws unless a spool may grow by so much.
    func admit(_ count: Int, in folder: String, on disk: any Disk) throws(DiskError) {
        try measure(folder, on: disk)
        let spare = freeBytes.load(ordering: .relaxed) - reservedBytes.load(ordering: .relaxed)
        guard spare >= usedBytes.load(ordering: .relaxed) + 2 * count else { throw DiskError(errno: ENOSPC) }
    }

    func noteGrowth(by count: Int) { usedBytes.add(count, ordering: .relaxed) }
}
