import Wire

/// Keys as RESP bulk strings in one buffer, so that sending them to one more client is one copy.
struct BulkKeys: Equatable, Sendable {
    private struct Mark: Equatable {
        /// Of the bulk string.
        var end: Int
        let keyLength: UInt32
        let hash: UInt32
    }

    private var text: [UInt8] = []
    private var marks: [Mark] = []

    var count: Int { marks.count }
    /// Each key counts with about 32 bytes besides its own, for its message.
    var byteCount: Int { text.count + 26 * marks.count }

    /// The key's `quickHash`.
    func hash(at index: Int) -> UInt32 { marks[index].hash }

    @inline(__always)
    func withKey<Result>(at index: Int, _ body: (RawSpan) -> Result) -> Result {
        let end = marks[index].end - 2
        return body(text.span.raw.extracting(end - Int(marks[index].keyLength)..<end))
    }

    mutating func append(_ key: RawSpan, hash: UInt32) {
        if marks.capacity == 0 {
            text.reserveCapacity(256)
            marks.reserveCapacity(8)
        }
        var unit = 1
        while unit * 10 <= key.byteCount { unit *= 10 }
        text.append(addingCapacity: key.byteCount + 16) { output in
            output.append(UInt8(ascii: "$"))
            while unit > 0 {
                output.append(UInt8(ascii: "0") + UInt8(key.byteCount / unit % 10))
                unit /= 10
            }
            output.append(UInt8(ascii: "\r"))
            output.append(UInt8(ascii: "\n"))
            for index in 0..<key.byteCount { output.append(key.byte(at: index)) }
            output.append(UInt8(ascii: "\r"))
            output.append(UInt8(ascii: "\n"))
        }
        marks.append(Mark(end: text.count, keyLength: UInt32(key.byteCount), hash: hash))
    }

    mutating func append(_ range: Range<Int>, of other: BulkKeys) {
        guard !range.isEmpty else { return }
        let (place, first) = (other.place(of: range), marks.count)
        let shift = text.count - place.lowerBound
        text += other.text[place]
        marks += other.marks[range]
        guard shift != 0 else { return }
        var moved = marks.mutableSpan
        for index in first..<moved.count { moved[index].end &+= shift }
    }

    /// Removes and returns the keys at some indices. Allocates nothing if it takes none or all.
    @inline(__always)
    mutating func take(where isTaken: (BulkKeys, Int) -> Bool) -> BulkKeys {
        let all = self
        var (kept, taken, runStart, takesRun) = (BulkKeys(), BulkKeys(), 0, false)
        func endRun(at end: Int) {
            if takesRun {
                taken.append(runStart..<end, of: all)
            } else {
                kept.append(runStart..<end, of: all)
            }
            (runStart, takesRun) = (end, !takesRun)
        }
        for index in 0..<all.count where isTaken(all, index) != takesRun { endRun(at: index) }
        if runStart == 0 { return takesRun ? exchange(&self, with: kept) : taken }
        endRun(at: all.count)
        self = kept
        return taken
    }

    /// Keeps a small buffer.
    mutating func removeAll() {
        let isSmall = text.capacity <= 1024
        text.removeAll(keepingCapacity: isSmall)
        marks.removeAll(keepingCapacity: isSmall)
    }

    /// As a RESP array. The range must not be empty.
    func write(_ range: Range<Int>, to writer: inout ReplyWriter) {
        writer.array(range.count)
        writer.buffer.append(text.span.raw.extracting(place(of: range)))
    }

    private func place(of range: Range<Int>) -> Range<Int> {
        (range.lowerBound == 0 ? 0 : marks[range.lowerBound - 1].end)..<marks[range.upperBound - 1].end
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
        return UInt32(((hash ^ hash >> 32) &* 0xD6E8_FEB8_6659_FD93) >> 32)
    }
}
