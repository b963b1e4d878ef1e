import Durability
import Journal

// The values that pass between Replication, which runs a full sync, and Persistence, which writes and loads its snapshot.

/// The snapshot that a primary's replicas need.
package struct SyncTarget: Sendable {
    /// What the replicas read.
    package let pipe: SnapshotPipe
    /// Whether the cores write straight into the pipe, behind a line `$EOF:<40 characters>`. Otherwise they write a file.
    package let isDiskless: Bool
    package let dialect: RDBDialect
    /// Whether the writes after the snapshot point have to reach the journal.
    package let needsStream: Bool

    package init(pipe: SnapshotPipe, isDiskless: Bool, dialect: RDBDialect, needsStream: Bool) {
        (self.pipe, self.isDiskless) = (pipe, isDiskless)
        (self.dialect, self.needsStream) = (dialect, needsStream)
    }
}

/// How the snapshot for a `SyncTarget` ended. Its pipe is still open.
package enum SyncOutcome: Equatable, Sendable {
    /// The pipe has all of the snapshot but its last bytes, `end`.
    case streamed(end: [UInt8])
    /// The file is complete. Replication sends and removes it.
    case written(path: String, length: Int)
    case failed(String)
}

/// Where a replica's cores find the primary's snapshot: its first `fileBytes` in a file, the rest in a pipe.
package struct IncomingSnapshot: Sendable {
    package let path: String
    /// 0 if the primary has not announced the size.
    package let totalBytes: Int
    package let fileBytes: Int
    package let pipe: SnapshotPipe
    package let reader: Journal.Cursor

    package init(path: String, totalBytes: Int, fileBytes: Int, pipe: SnapshotPipe, reader: Journal.Cursor) {
        (self.path, self.totalBytes, self.fileBytes) = (path, totalBytes, fileBytes)
        (self.pipe, self.reader) = (pipe, reader)
    }
}

/// The result of loading a snapshot, over all cores.
package struct LoadedSnapshot: Equatable, Sendable {
    package var auxiliaryFields: [String: String]
    package var keysLoaded: Int
    /// Keys that were skipped because they had expired.
    package var keysExpired: Int
    /// Such as "at offset 9 the file ends"; nil if all was loaded.
    package var failure: String?

    package init(auxiliaryFields: [String: String], keysLoaded: Int, keysExpired: Int, failure: String?) {
        (self.auxiliaryFields, self.failure) = (auxiliaryFields, failure)
        (self.keysLoaded, self.keysExpired) = (keysLoaded, keysExpired)
    }
}
