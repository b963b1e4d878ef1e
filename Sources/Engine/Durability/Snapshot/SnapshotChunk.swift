import Keyspace
import Wire

/// A piece of a snapshot file that can stand anywhere between header and end: it says itself which database its entries
/// belong to. Only the chunks of a huge value must follow each other. Owned by one core at a time.
package final class SnapshotChunk {
    /// What is in it.
    package internal(set) var content: SnapshotContent
    /// Where in the file it goes; set when its place has been taken.
    package var offset = 0
    /// Its memory may be known to the kernel by address while its encoder lives.
    let isFixed: Bool
    /// It holds a large value that came in slices, or a part of one.
    var isSliced = false
    /// It ends inside an entry, so the same encoder's next chunk must follow it directly.
    package internal(set) var continues = false

    /// A chunk that holds so many bytes and no more, in memory that a disk can read by itself.
    init(room: Int, isFixed: Bool = false) {
        content = SnapshotContent(room: room)
        self.isFixed = isFixed
    }

    /// Empties it for another use.
    func reset() {
        content.removeAll()
        (isSliced, continues) = (false, false)
    }

    /// A chunk of these bytes.
    /// - Parameter fillsPages: whether to pad them to whole pages.
    package convenience init(_ bytes: [UInt8], fillsPages: Bool = false) {
        self.init(room: bytes.count + SnapshotContent.paddingMax)
        content.bytes.append(bytes)
        content.finish(fillsPages: fillsPages)
    }
}

/// The bytes of a chunk, and what is known of them. One value, since each access to a property of a shared chunk is
/// checked when it happens, and there would be a dozen an entry.
package struct SnapshotContent: ~Copyable {
    /// The bytes.
    package internal(set) var bytes: ByteBuffer
    /// Their sum, once it is finished.
    package private(set) var sum = CRC64()
    /// Entries in it.
    package private(set) var entries = 0
    let room: Int
    private var summed = 0
    /// The database of the last entry; none at the beginning.
    private var database = -1

    /// What direct writes are aligned to; and the most that padding to it takes.
    static let pageBytes = 4096
    static let paddingMax = 2 * pageBytes
    /// Bytes summed at a time: enough for the fast way, and still in the cache.
    private static let sumBytes = 4096

    init(room: Int) {
        let bytes = ByteBuffer(capacity: room, alignment: Self.pageBytes)
        self.room = bytes.capacity
        self.bytes = bytes
    }

    /// Whether so many bytes more go in.
    func hasRoom(for count: Int) -> Bool { room - bytes.count >= count }

    /// Appends an entry. Returns the length then.
    mutating func append(
        _ entry: borrowing SnapshotEntry, _ options: SnapshotOptions, _ compression: inout SnapshotCompression
    ) -> Int {
        if entry.database != database {
            database = entry.database
            select(options)
        }
        if options.writesRecords {
            bytes.append(recordOf: entry)
        } else {
            bytes.append(snapshotOf: entry, options, &compression)
        }
        precondition(bytes.capacity == room, "a chunk stays where it is")
        entries += 1
        if bytes.count - summed >= Self.sumBytes { addToSum() }
        return bytes.count
    }

    /// Appends an entry that is encoded already, or the next part of one. Returns the length then.
    mutating func append(encoded part: RawSpan, in database: Int, isLast: Bool, _ options: SnapshotOptions)
        -> Int
    {
        if database != self.database {
            self.database = database
            select(options)
        }
        return append(continuing: part, isLast: isLast)
    }

    /// Appends the next part of an entry, which may have begun in the chunk before. Returns the length then.
    mutating func append(continuing part: RawSpan, isLast: Bool) -> Int {
        bytes.append(part)
        precondition(bytes.capacity == room, "a chunk stays where it is")
        if isLast { entries += 1 }
        if bytes.count - summed >= Self.sumBytes { addToSum() }
        return bytes.count
    }

    private mutating func select(_ options: SnapshotOptions) {
        if options.writesRecords {
            return bytes.append(recordSelecting: database, summed: options.sumsRecords)
        }
        bytes.append(RDB.Opcode.select.rawValue)
        bytes.appendRDB(length: UInt64(database))
    }

    private mutating func addToSum() {
        sum.add(bytes, summed..<bytes.count)
        summed = bytes.count
    }

    /// Nothing more comes.
    mutating func finish(fillsPages: Bool) {
        if fillsPages { bytes.appendRDB(paddingTo: Self.pageBytes) }
        addToSum()
    }

    /// It is empty again, and keeps its memory.
    mutating func removeAll() {
        bytes.removeAll()
        (summed, entries, database) = (0, 0, -1)
        sum = CRC64()
    }
}
