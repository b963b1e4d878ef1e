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
struct Carry: ~Copyable {
    private var buffer = ByteBuffer()
    private var start = 0

    var count: Int { buffer.count - start }
    var isEmpty: Bool { count == 0 }
    var capacity: Int { buffer.capacity }
    /// Memory in use. A large buffer doubles in address space, and the part that was never written takes none.
    var residentBytes: Int { min(buffer.capacity, buffer.count + ByteBuffer.mappedMin) }

    init() {}

    /// What `buffer` holds from `start` on.
    init(_ buffer: consuming ByteBuffer, from start: Int) {
        self.buffer = buffer
        self.start = start
        if start >= self.buffer.count - start {
            self.buffer.releasePrefix(start)
            self.start = 0
        }
    }

    /// Hands over everything. Returns where in `other` it starts.
    mutating func moveOut(to other: inout ByteBuffer) -> Int {
        swap(&buffer, &other)
        defer { start = 0 }
        return start
    }

    mutating func append(_ bytes: RawSpan) { buffer.append(bytes) }

    /// Goes on in another buffer, which holds nothing yet.
    mutating func move(into other: consuming ByteBuffer) {
        other.append(buffer.bytes.from(start))
        self = Carry(other, from: 0)
    }

    /// Forgets everything, the memory too.
    mutating func removeAll() { self = Carry() }
}

extension ByteBuffer {
    /// Removes the first `length` bytes and, if they are many, frees their memory.
    mutating func releasePrefix(_ length: Int) {
        guard length >= Self.mappedMin else { return removePrefix(length) }
        let rest = ByteBuffer(bytes.from(length))
        self = rest
    }
}
