import Wire

/// A key as an `Invalidation` holds it: a word with its length and its `quickHash`, and then its bytes. It is made once for all clients.
struct KeyRecord {
    let bytes: [UInt8]

    init(_ key: RawSpan) {
        let header = UInt64(key.byteCount) << 32 | UInt64(key.quickHash)
        bytes = Array(capacity: 8 + key.byteCount) { output in
            for index in 0..<8 { output.append(UInt8(truncatingIfNeeded: header >> (8 * index))) }
            for index in 0..<key.byteCount { output.append(key.byte(at: index)) }
        }
    }

    var keyLength: Int { bytes.count - 8 }

    func names(_ key: RawSpan) -> Bool {
        let bytes = bytes
        return bytes.span.raw.from(8).isEqual(to: key)
    }

    /// Where the key of the record at `offset` lies, and its hash. The next record follows the key.
    @inline(__always)
    static func read(at offset: Int, of records: RawSpan) -> (key: Range<Int>, hash: UInt32) {
        let header = records.word(at: offset)
        return (offset + 8..<offset + 8 + Int(header >> 32), UInt32(truncatingIfNeeded: header))
    }
}

extension RawSpan {
    /// Has no seed: only for uses where collisions cost a bounded time.
    var quickHash: UInt32 {
        var (hash, offset) = (UInt64(byteCount), 0)
        while offset < byteCount {
            let hasWord = byteCount >= 8
            hash =
                (hash ^ hash >> 32
                    ^ (hasWord ? word(at: min(offset, byteCount - 8)) : UInt64(byte(at: offset))))
                &* 0x9E37_79B9_7F4A_7C15
            offset += hasWord ? 8 : 1
        }
        return UInt32(hash >> 32)
    }
}
