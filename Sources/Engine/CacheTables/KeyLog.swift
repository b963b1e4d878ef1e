import Wire

/// Key names in one buffer, so that adding one allocates nothing.
package struct KeyLog: ~Copyable {
    /// Each key follows a word with its length.
    private var buffer = ByteBuffer()
    package private(set) var count = 0

    package init() {}

    package var byteCount: Int { buffer.count }

    package mutating func append(_ key: RawSpan) {
        buffer.append(word: UInt64(key.byteCount), length: 8)
        buffer.append(key)
        count += 1
    }

    /// Hands on each key with its position.
    package func forEachKey(_ body: (Int, RawSpan) -> Void) {
        let bytes = buffer.bytes
        var end = 0
        for position in 0..<count {
            let start = end + 8
            end = start + Int(bytes.word(at: end))
            body(position, bytes.extracting(start..<end))
        }
    }

    package mutating func removeAll() {
        buffer.removeAll(keepingCapacity: buffer.capacity <= 2048)
        count = 0
    }
}
