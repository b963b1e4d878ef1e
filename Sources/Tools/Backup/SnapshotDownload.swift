import Durability
import Reactor
import ReplicationProtocol
import Wire

/// Writes a node's reply to SYNC into a file.
package final class SnapshotDownload {
    /// The node has refused, or has sent something that is no valid snapshot.
    package struct SourceFailure: Error, CustomStringConvertible {
        package let description: String
    }

    /// Each block is synced, so a full disk shows at once and the page cache holds little that is unwritten.
    private static let blockBytes = 8 << 20

    private let name: String
    private let path: String
    private let sum = SHA256Sum()
    private var transfer = SnapshotTransfer()
    private var block = ByteBuffer()
    private var writtenBytes = 0

    init(name: String, path: String) throws {
        (self.name, self.path) = (name, path)
        try onDisk("create \(path)") { try $0.create(path) }
    }

    package var isComplete: Bool { transfer.isComplete }
    package var receivedBytes: Int { transfer.receivedBytes }

    package func take(from input: inout ByteBuffer) throws {
        do { try transfer.take(from: &input) { block.append($0) } } catch {
            throw SourceFailure(description: error.text)
        }
        guard block.count >= Self.blockBytes || isComplete else { return }
        let bytes = block.bytes.copied()
        block.removeAll()
        sum.add(bytes)
        try onDisk("write \(path)") { try $0.commit(path, bytes, at: writtenBytes, durable: false) }
        writtenBytes += bytes.count
    }

    /// Reads the complete file back, and describes it for the manifest.
    package func finish(source: String, slots: [ClosedRange<Int>]) throws -> BackupManifest.Shard {
        do {
            try RDBLoader.verify(size: writtenBytes, databaseCount: 1) { range in
                try onDisk("read \(path)") { try $0.read(path, from: range.lowerBound, count: range.count) }
            }
        } catch let failure as RDBReader.Failure {
            throw SourceFailure(
                description:
                    "its snapshot could not be restored: at offset \(failure.offset) \(failure.error.sentence)"
            )
        }
        return BackupManifest.Shard(
            file: name, bytes: writtenBytes, sha256: sum.finish(), source: source, slots: slots)
    }
}
