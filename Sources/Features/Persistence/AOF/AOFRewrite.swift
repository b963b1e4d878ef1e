import Reactor
import Synchronization

/// A rewrite of the AOF: a snapshot job whose file becomes the base, and the increment that begins at its snapshot point.
/// Shared; written by the first core before any other hears of it.
///
///     first core            every core, in one ordered step
///     create the increment
///                           begin the shard's snapshot
///     while all are held: go on in the new increment
///     the base is whole: it takes the place of the old base and of all earlier increments
package final class AOFRewrite: Sendable {
    /// The file name of the new base.
    package let base: String
    package let sequence: Int64
    /// The base is one of commands (`aof-use-rdb-preamble no`).
    package let writesRecords: Bool
    /// The AOF was off: it counts only once this base is whole.
    package let begins: Bool
    /// Nil until it is created.
    private let created = Mutex<LogFolder.Increment?>(nil)

    package init(base: String, sequence: Int64, writesRecords: Bool, begins: Bool) {
        self.base = base
        self.writesRecords = writesRecords
        self.sequence = sequence
        self.begins = begins
    }

    /// Creates the increment that begins with the rewrite. Blocks for some syncs.
    package func makeIncrement(in folder: LogFolder, hasChecksums: Bool) throws(DiskError) {
        let increment = try folder.beginIncrement(hasChecksums: hasChecksums, isProvisional: begins)
        created.withLock { $0 = increment }
    }

    /// The increment that begins with the rewrite; all earlier writes are in the new base.
    package var increment: LogFolder.Increment {
        guard let increment = created.withLock({ $0 }) else {
            preconditionFailure("a rewrite's increment is created before its snapshot point")
        }
        return increment
    }
}
