import Wire

/// Collects the replies of several shards and makes one of them. Reusable.
package struct ReplyMerge: ~Copyable {
    /// Memory that it keeps for its next use.
    package static let bytesKept = 16 << 10

    /// For each key, in order: the part that answers for it. Only `Merge.gather` needs it.
    package var partOfKey: [UInt16] = []
    /// All replies, in the order of their arrival.
    private var bytes = ByteBuffer()
    /// By part: what is left of its reply there.
    private var places: [(start: Int, end: Int)] = []

    package init() {}

    /// Memory that it takes, about.
    package var capacity: Int { bytes.capacity + 2 * partOfKey.capacity }

    package mutating func begin(partCount: Int) {
        places.append(contentsOf: repeatElement((start: 0, end: 0), count: partCount))
    }

    package mutating func add(_ reply: RawSpan, of part: Int) {
        places[part] = (bytes.count, bytes.count + reply.byteCount)
        bytes.append(reply)
    }

    /// Forgets the replies.
    package mutating func reset() {
        bytes.removeAll(keepingCapacity: bytes.capacity <= Self.bytesKept)
        places.removeAll(keepingCapacity: true)
        partOfKey.removeAll(keepingCapacity: partOfKey.count <= Self.bytesKept / 16)
    }

    /// Writes the reply of the only part, and resets.
    package mutating func writeOnlyPart(into writer: inout ReplyWriter) {
        writer.raw(bytes.bytes)
        reset()
    }

    /// Writes the merged reply and resets. An error of any shard is the reply.
    package mutating func write(_ merge: Merge, into writer: inout ReplyWriter) {
        defer { reset() }
        for place in places
        where place.end > place.start && bytes.bytes.byte(at: place.start) == UInt8(ascii: "-") {
            return writer.raw(bytes.bytes.extracting(place.start..<place.end))
        }
        switch merge {
        case .sum: writer.integer(sum())
        case .ok: writer.ok()
        case .gather: stitch(into: &writer)
        case .concatenate:
            writer.array(skipArrayHeaders())
            for place in places { writer.raw(bytes.bytes.extracting(place.start..<place.end)) }
        case .draw, .cursor: preconditionFailure("a reply of one shard has nothing to merge")
        }
    }

    private func sum() -> Int64 {
        var sum: Int64 = 0
        for (start, end) in places {
            guard end - start > 3, bytes.bytes.byte(at: start) == UInt8(ascii: ":"),
                let value = Decimal.parse(bytes.bytes.extracting((start + 1)..<(end - 2)))
            else {
                preconditionFailure(
                    "a shard answered something else than an integer where integers are added")
            }
            sum += value
        }
        return sum
    }

    /// One element a key, back in the order of the keys. Each part has its keys in that order.
    private mutating func stitch(into writer: inout ReplyWriter) {
        _ = skipArrayHeaders()
        writer.array(partOfKey.count)
        writer.buffer.reserve(bytes.count)
        var key = 0
        while key < partOfKey.count {
            // Neighbours from one part are copied together.
            let part = partOfKey[key]
            let start = places[Int(part)].start
            var end = start
            repeat {
                end = Self.endOfElement(bytes.bytes, from: end)
                key += 1
            } while key < partOfKey.count && partOfKey[key] == part
            writer.raw(bytes.bytes.extracting(start..<end))
            places[Int(part)].start = end
        }
    }

    /// Returns how many elements the arrays have together.
    private mutating func skipArrayHeaders() -> Int {
        var count = 0
        for part in places.indices {
            guard case .element(let array) = ReplyElement.read(bytes.bytes, at: places[part].start) else {
                preconditionFailure(
                    "a shard answered something else than an array where elements are put together")
            }
            count += array.parts
            places[part].start = array.end
        }
        return count
    }

    @inline(__always)
    private static func endOfElement(_ bytes: RawSpan, from start: Int) -> Int {
        // A string is by far the most common, and a shard has written it: its length needs no checks.
        if bytes.byte(at: start) == UInt8(ascii: "$"), bytes.byte(at: start + 1) != UInt8(ascii: "-") {
            var (position, length) = (start + 1, 0)
            while bytes.byte(at: position) != UInt8(ascii: "\r") {
                length = 10 &* length &+ Int(bytes.byte(at: position) &- UInt8(ascii: "0"))
                position &+= 1
            }
            return position + length + 4
        }
        var awaited = 1
        var position = start
        while awaited > 0 {
            guard case .element(let element) = ReplyElement.read(bytes, at: position) else {
                preconditionFailure("a shard's reply ends in the middle")
            }
            awaited += element.parts - 1
            position = element.end
        }
        return position
    }
}
