import Commands
import Keyspace
import Wire

/// Why an AOF cannot be replayed.
package struct ReplayFailure: Error {
    let text: String
}

/// A part of an AOF file, in memory. Shared by the cores that own keys in it; nobody changes it.
package final class ReplayBlock: Sendable {
    package let bytes: ByteBuffer
    let path: String
    /// Its offset in the file.
    let start: Int

    init(_ bytes: consuming ByteBuffer, path: String, start: Int) {
        self.bytes = bytes
        self.path = path
        self.start = start
    }

    /// A failure of the record at this offset of the block.
    func failure(at offset: Int, _ reason: String) -> ReplayFailure {
        ReplayFailure(text: "\(path): offset \(start + offset): \(reason)")
    }
}

/// The parsed records of a block that one core has to execute, in the order of the file.
package struct ReplayBatch: Sendable {
    package let block: ReplayBlock
    var records: [ReplayRecord] = []
    /// The arguments of all records, each from its record's first byte.
    package var ranges: [ArgumentRange] = []
}

/// One core's part of a record.
package struct ReplayRecord: Sendable {
    package enum Action: Sendable {
        case run
        /// The command moves data between keys on this many cores.
        case runTogether(cores: UInt16)
        case changeFunctions
        /// A `FlushRecord`.
        case scheduleFlush
        /// Log that the command changes no data.
        case skip
        /// Remove the key that is the only argument (see `ReplaySplitter.kept`).
        case removeKey
    }

    /// Where it lies in the block.
    package let bytes: Range<Int>
    /// Its part of the batch's `ranges`.
    package let arguments: Range<Int>
    let command: CommandID
    let database: DatabaseIndex
    package let action: Action
    /// Of the cores that get a record, one counts its bytes and logs its error.
    let reports: Bool
}
