import Memory

/// The elements of a collection outside any shard: on their way to another core, or out of a file.
@usableFromInline package struct CollectionImage: Sendable {
    package let kind: ValueKind
    package private(set) var count = 0
    /// For each element: the lengths of key and value in four bytes each, the key, the value. A score is a value of eight bytes.
    /// Unused room follows the last element, so that most appends only write.
    private var bytes: [UInt8] = []
    /// The memory that the elements take here.
    package private(set) var byteCount = 0
    /// The length of the longest key or value. Scores do not count.
    private(set) var longest = 0
    /// Of hash fields.
    package private(set) var deadlines: [(field: [UInt8], time: UnixMillis)] = []
    /// What they add to a pack.
    var deadlineBytes: Int { deadlines.count * RecordFormat.deadlineBytes }
    /// Further elements of an ordered map, which `count`, `byteCount` and `forEach` leave out.
    var sortedRun: SortedRun?

    package init(kind: ValueKind) {
        precondition(kind != .string, "a string is no collection")
        self.kind = kind
    }

    /// Makes room for so many more elements, whose keys and values have `textBytes` together.
    package mutating func reserve(_ count: Int, textBytes: Int) {
        let needed = byteCount + textBytes + count * (kind == .sortedSet ? 16 : 8)
        if needed > bytes.count { grow(to: needed) }
    }

    /// Keeps the room.
    mutating func removeAll() {
        (count, byteCount, longest, deadlines) = (0, 0, 0, [])
        sortedRun?.removeAll()
    }

    /// Appends to an image's unused room. Its functions are inlined into other modules; each returns false if the room is too small.
    @usableFromInline @frozen package struct Writer: ~Copyable {
        @usableFromInline var next: Address
        @usableFromInline var room: Int
        /// Of the elements that it has appended.
        @usableFromInline package internal(set) var count: Int
        @usableFromInline var longest: Int

        /// Not for a sorted set. Only hashes and ordered maps have values.
        @inlinable @inline(__always) package mutating func append(_ key: RawSpan, value: RawSpan) -> Bool {
            append(ByteRun(key), ByteRun(value))
        }

        @inlinable @inline(__always) package mutating func append(_ key: RawSpan, score: Double) -> Bool {
            precondition(!score.isNaN, "a score is a number")
            return append(ByteRun(key), prefix: ScorePrefix.of(score))
        }

        /// Appends keys of up to 32 bytes that each follow their length in one byte. A score is the eight bytes behind its key.
        /// Stops before anything else, a score that is no number included, and some bytes before the end of the input or the room.
        /// - Returns: the offset behind the last element.
        @inlinable @inline(__always) package mutating func appendShort(
            in input: RawSpan, from start: Int, atMost most: Int, isScored: Bool
        ) -> Int {
            let (source, scoreBytes) = (ByteRun(input), isScored ? 8 : 0)
            precondition(start >= 0, "an offset lies within the input")
            var (offset, left) = (start, most)
            while left > 0, offset <= source.count &- 48, room >= 48 {
                let (length, key) = (Int(source.start[offset]), source.start + (offset &+ 1))
                guard length <= 32 else { break }
                next.store(UInt64(truncatingIfNeeded: length | scoreBytes << 32))
                next.store(key.load(SIMD32<UInt8>.self), at: 8)
                if isScored {
                    let score = Double(bitPattern: key.load(UInt64.self, at: length).littleEndian)
                    guard !score.isNaN else { break }
                    next.store(ScorePrefix.of(score), at: 8 &+ length)
                }
                let size = length &+ scoreBytes
                longest = max(longest, length)
                (next, room, offset, left) = (
                    next + (8 &+ size), room &- 8 &- size, offset &+ 1 &+ size, left &- 1
                )
            }
            count &+= most &- left
            return offset
        }

        @inlinable @inline(__always) mutating func append(_ key: ByteRun, _ value: ByteRun) -> Bool {
            guard let place = open(key, valueCount: value.count) else { return false }
            place.copy(short: value)
            longest = max(longest, value.count)
            return true
        }

        @inlinable @inline(__always) mutating func append(_ key: ByteRun, prefix: UInt64) -> Bool {
            guard let place = open(key, valueCount: 8) else { return false }
            place.store(prefix)
            return true
        }

        /// Writes all but the value, and returns where that belongs.
        @inlinable @inline(__always) mutating func open(_ key: ByteRun, valueCount: Int) -> Address? {
            let size = 8 &+ key.count &+ valueCount
            guard size <= room else { return nil }
            let start = next
            start.store(UInt64(UInt32(key.count)) | UInt64(UInt32(valueCount)) << 32)
            (start + 8).copy(short: key)
            (next, room, count) = (start + size, room &- size, count &+ 1)
            longest = max(longest, key.count)
            return start + (8 &+ key.count)
        }
    }

    /// Lends the room that `reserve` or earlier growth has left.
    @inline(__always) package mutating func write(_ body: (inout Writer) -> Void) {
        let (start, known) = (byteCount, longest)
        // Unsafe: the writer stays within the array, and cannot leave the closure.
        let (room, added, most) = unsafe bytes.withUnsafeMutableBytes { buffer in
            let free = unsafe ByteRun(UnsafeRawBufferPointer(buffer)).dropping(start)
            var writer = Writer(next: free.start, room: free.count, count: 0, longest: known)
            body(&writer)
            return (writer.room, writer.count, writer.longest)
        }
        (byteCount, count, longest) = (bytes.count - room, count + added, most)
    }

    package mutating func append(_ key: RawSpan) {
        append(Record(prefix: ScorePrefix.of(0), key: ByteRun(key)))
    }

    package mutating func append(_ key: RawSpan, value: RawSpan) {
        append(Record(key: ByteRun(key), value: ByteRun(value)))
    }

    package mutating func append(_ key: RawSpan, score: Double) {
        precondition(!score.isNaN, "a score is a number")
        append(Record(prefix: ScorePrefix.of(score), key: ByteRun(key)))
    }

    package mutating func setDeadline(of field: RawSpan, to time: UnixMillis) {
        deadlines.append((ByteRun(field).copied(), time))
    }

    mutating func append(_ record: Record) {
        let isScored = kind == .sortedSet
        reserve(1, textBytes: record.key.count + (isScored ? 0 : record.value.count))
        write {
            _ = isScored ? $0.append(record.key, prefix: record.prefix) : $0.append(record.key, record.value)
        }
    }

    @inline(never) private mutating func grow(to needed: Int) {
        let capacity = max(needed, 2 * bytes.count, 480)
        // Unsafe: the bytes behind `byteCount` are written before they are read.
        let grown = unsafe [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
            let target = unsafe ByteRun(UnsafeRawBufferPointer(buffer)).start
            withElements { target.copy(from: $0.start, count: $0.count) }
            count = capacity
        }
        bytes = grown
    }

    /// Lends the bytes of all elements.
    @inline(__always) func withElements<T>(_ body: (ByteRun) -> T) -> T {
        // Unsafe: the array has at least `byteCount` bytes.
        unsafe bytes.withUnsafeBytes { body(unsafe ByteRun(ByteRun($0).start, byteCount)) }
    }

    package func forEach(_ body: (Element) -> Void) {
        forEachRecord {
            body(Element($0))
            return true
        }
    }

    /// Stops when `body` answers false, and returns whether it never did.
    @discardableResult @inline(__always) func forEachRecord(_ body: (Record) -> Bool) -> Bool {
        forEachStored { body($0.record(kind)) }
    }

    /// Where an element lies in an image. Valid while the image lives unchanged.
    struct Stored {
        let start: Address

        @inline(__always) private var lengths: UInt64 { start.load(UInt64.self) }
        @inline(__always) var key: ByteRun { ByteRun(start + 8, Int(lengths & 0xFFFF_FFFF)) }
        @inline(__always) var value: ByteRun { ByteRun(key.start + key.count, Int(lengths >> 32)) }

        @inline(__always) func record(_ kind: ValueKind) -> Record {
            guard case .sortedSet = kind else { return Record(key: key, value: value) }
            return Record(prefix: value.start.load(UInt64.self), key: key)
        }
    }

    /// The elements in the bytes that `withElements` lends. Unlike a closure, a loop over these sees its caller's constants.
    struct StoredElements: Sequence, IteratorProtocol {
        var rest: ByteRun

        @inline(__always) mutating func next() -> Stored? {
            guard rest.count > 0 else { return nil }
            let element = Stored(start: rest.start)
            rest = rest.dropping(8 &+ element.key.count &+ element.value.count)
            return element
        }
    }

    @discardableResult @inline(__always) func forEachStored(_ body: (Stored) -> Bool) -> Bool {
        withElements { elements in
            for element in StoredElements(rest: elements) where !body(element) { return false }
            return true
        }
    }
}

extension CollectionView {
    /// A copy, in the order of the ranks.
    package func image() -> CollectionImage {
        var image = CollectionImage(kind: kind)
        forEach { image.append($0.record) }
        forEachDeadline(in: 0..<deadlineCount) { image.setDeadline(of: $0, to: $1) }
        return image
    }
}
