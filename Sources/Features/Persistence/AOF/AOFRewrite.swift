import Reactor
import Synchronization

/// A rewrite of the AOF: a snapshot job that writes the new base file, and the incremental file for the writes after its snapshot
/// point. Shared; the first core sets it up before any other core sees it.
///
///     first core            every core, in one ordered step
///     create the incremental file
///                           begin the shard's snapshot
///     while all shards are held: switch to the new incremental file
///     once the base file is complete: it replaces the old base file and all earlier incremental files
package final class AOFRewrite: Sendable {
    /// The file name of the new base.
    package let base: String
    package let sequence: Int64
    /// The base file holds commands instead of RDB data (`aof-use-rdb-preamble no`).
    package let writesRecords: Bool
    /// The AOF was off, and this rewrite creates it. A restart loads the new AOF only once this base file is complete.
    package let begins: Bool
    /// The rewrite's incremental file; nil until it is created.
    private let created = Mutex<AOFFolder.Increment?>(nil)

    package init(base: String, sequence: Int64, writesRecords: Bool, begins: Bool) {
        self.base = base
        self.writesRecords = writesRecords
        self.sequence = sequence
        self.begins = begins
    }

    /// Creates the rewrite's incremental file. Blocks for several fsyncs.
    package func makeIncrement(in folder: AOFFolder, hasChecksums: Bool) throws(DiskError) {
        let increment = try folder.beginIncrement(hasChecksums: hasChecksums, isProvisional: begins)
        created.withLock { $0 = increment }
    }

    /// The incremental file for the writes after the snapshot point. All earlier writes are in the new base file.
    package var increment: AOFFolder.Increment {
        guard let increment = created.withLock({ $0 }) else {
            preconditionFailure("a rewrite's increment is created before its snapshot point")
        }
        return increment
    }
}
