/// Where the last write ends in the stream that a replica has applied. PING, REPLCONF GETACK and published messages move the
/// offset too, but a primary that lacks only those has lost no data.
package struct LastWrite: Sendable {
    /// The end of the stream, as far back as it is known to hold no write.
    private var tail: Range<Int64>?

    /// Knows nothing.
    package init() {}

    package init(_ saved: SavedPosition) {
        guard saved.position.isExact, let end = saved.lastWrite, end <= saved.position.offset else { return }
        tail = end..<saved.position.offset
    }

    /// The replica has applied `length` bytes from `start`.
    /// - Parameter lastWriteEnd: relative to `start`; nil if these bytes hold no write.
    package mutating func note(start: Int64, length: Int, lastWriteEnd: Int?) {
        let first = lastWriteEnd.map { start + Int64($0) } ?? end(at: start) ?? start
        tail = first..<start + Int64(length)
    }

    /// No write lies between the result and `offset`. Nil if the stream has reached `offset` in another way.
    package func end(at offset: Int64) -> Int64? { tail?.upperBound == offset ? tail?.lowerBound : nil }
}
