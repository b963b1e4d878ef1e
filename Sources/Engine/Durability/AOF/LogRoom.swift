import Wire

/// The preallocation behind the last record of an AOF file.
///
/// Disk space is set aside by blocks, ahead of the records. So a full disk says so while what has been executed still has a place. That
/// space does not count in the file's length, and no byte is written twice: whatever a backup reads is a prefix of the file.
///
/// A file that a version up to 0.5.0 has not closed ends with its preallocation, as short lines of `#`. To every reader they are comments.
///
///     *3 … SET …  #CHECK: …  │ ####⏎ ########⏎ ########⏎ … ⏎│
///                            end of the records              end of the block
package enum LogRoom {
    /// Bytes by which a file grows. Smaller blocks take more CPU time in all, and larger ones make a turn long.
    package static let blockBytes: Int64 = 128 << 10
    /// Below so many bytes of room a file grows: more than a turn of small writes appends.
    package static let reserveBytes: UInt64 = 128 << 10
    /// What the room is filled with.
    package static let filler = UInt8(ascii: "#")

    /// Bytes of a line, its end included. Lines begin at multiples of that.
    static let lineBytes = 64
    /// What is written again and again: small enough to stay in the processor's cache.
    private static let pieceBytes = 16 << 10
    private static let lines = (0..<pieceBytes + lineBytes).map { isLineEnd(Int64($0)) ? 0x0A : filler }

    /// A piece of room that begins at an offset of the file. Another one like it may follow.
    package static func piece(at offset: Int64) -> ArraySlice<UInt8> {
        let start = Int(offset % Int64(lineBytes))
        return lines[start..<start + pieceBytes]
    }

    /// Whether a line of room ends with the byte at an offset: records must not end before it.
    package static func isLineEnd(_ offset: Int64) -> Bool {
        offset % Int64(lineBytes) == Int64(lineBytes) - 1
    }

    /// Where the room is to end behind so many bytes of records.
    package static func end(after bytes: Int64) -> Int64 {
        (bytes + Int64(reserveBytes) + blockBytes - 1) / blockBytes * blockBytes
    }

    /// Whether there is nothing but room.
    static func isAll(of bytes: RawSpan) -> Bool {
        for index in 0..<bytes.byteCount where !isRoom(bytes, at: index) { return false }
        return true
    }

    /// A record ends with a line's end too, but not behind a `#`.
    private static func isRoom(_ bytes: RawSpan, at index: Int) -> Bool {
        let byte = bytes.byte(at: index)
        return byte == filler || byte == 0x0A && index > 0 && bytes.byte(at: index - 1) == filler
    }

    /// The length of `bytes` without the room at their end. After a power cut parts of it may be zeros.
    package static func start(in bytes: RawSpan) -> Int {
        var end = bytes.byteCount
        while end > 0, bytes.byte(at: end - 1) == 0 || isRoom(bytes, at: end - 1) { end -= 1 }
        return end
    }
}
