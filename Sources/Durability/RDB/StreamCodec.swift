import Keyspace
import Wire

/// Writes the ordered map of one stream in Redis's format, a slice at a time.
struct StreamEncoder {
    static var type: UInt8 { 19 }

    /// Returns whether the stream is complete.
    mutating func append(_ map: CollectionView, to buffer: inout ByteBuffer, atMost count: Int) -> Bool {
        preconditionFailure("no command creates a stream")
    }
}

extension RDBCursor {
    mutating func stream(type: UInt8) throws(RDBError) -> CollectionImage { throw .typeNotHeld(type) }
}
