import Keyspace
import Wire

/// A part of a snapshot file, in memory. Shared by the cores that own keys in it; nobody changes it.
final class RDBBlock: Sendable {
    let bytes: ByteBuffer
    /// Its offset in the file.
    let start: Int
    /// The file's RDB version.
    let version: Int

    init(_ bytes: consuming ByteBuffer, start: Int, version: Int) {
        self.bytes = bytes
        self.start = start
        self.version = version
    }
}

/// The items of a block that one core has to store, in the order of the file.
package struct RDBBatch: Sendable {
    struct Place: Sendable {
        /// In the block.
        let offset: Int
        let database: DatabaseIndex
    }

    let block: RDBBlock
    let places: [Place]

    package var count: Int { places.count }
}
