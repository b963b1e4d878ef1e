import Wire

/// Received bytes of a connection that are not executed yet, from the first byte of a request on.
///
/// What has been executed of it stays in front until it is as long as the rest: of a long pipeline of commands that block,
/// one is executed at a time, and each would else move all that follow.
///
///     ┌──────────┬───────────────┐
///     │ executed │ count bytes   │
///     └──────────┴───────────────┘
///                start
@usableFromInline
package struct QueryBuffer: ~Copyable {
    @usableFromInline var buffer = ByteBuffer()
    @usableFromInline var start = 0

    @inlinable package var count: Int { buffer.count - start }
    @inlinable package var isEmpty: Bool { count == 0 }
    @inlinable package var capacity: Int { buffer.capacity }
    /// Memory in use. A large buffer doubles in address space, and the part that was never written takes none.
    package var residentBytes: Int { min(buffer.capacity, buffer.count + ByteBuffer.mappedMin) }

    @inlinable package init() {}

    /// What `buffer` holds from `start` on.
    package init(_ buffer: consuming ByteBuffer, from start: Int) {
        self.buffer = buffer
        self.start = start
        if start >= self.buffer.count - start {
            self.buffer.releasePrefix(start)
            self.start = 0
        }
    }

    /// Whether `bytes` end with all that it holds.
    package func isEnd(of bytes: RawSpan) -> Bool {
        count <= bytes.byteCount && buffer.bytes.from(start).isEqual(to: bytes.from(bytes.byteCount - count))
    }

    /// Hands over everything. Returns where in `other` it starts.
    package mutating func moveOut(to other: inout ByteBuffer) -> Int {
        swap(&buffer, &other)
        defer { start = 0 }
        return start
    }

    package mutating func append(_ bytes: RawSpan) { buffer.append(bytes) }

    /// Goes on in another buffer, behind what that holds.
    package mutating func move(into other: consuming ByteBuffer) {
        other.append(buffer.bytes.from(start))
        self = QueryBuffer(other, from: 0)
    }

    /// Forgets everything, the memory too.
    package mutating func removeAll() { self = QueryBuffer() }
}

extension ByteBuffer {
    /// Removes the first `length` bytes and, if they are many, frees their memory.
    package mutating func releasePrefix(_ length: Int) {
        guard length >= Self.mappedMin else { return removePrefix(length) }
        let rest = ByteBuffer(bytes.from(length))
        self = rest
    }
}
