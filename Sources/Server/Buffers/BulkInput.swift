import Bounds
import Reactor
import Wire

/// Sizes for input that is received straight into the buffer of its connection.
package enum BulkInput {
    /// An argument of so many bytes is worth a receive of its own.
    package static var bytesMin: Int { Bound.varied(32 << 10, atLeast: 64) }
    /// A buffer grows by no more than this ahead of the bytes that have come.
    package static var receiveBytesMax: Int { Bound.varied(256 << 10, atLeast: 256) }
    /// A connection stops receiving for the turn after so many bytes.
    package static var turnBytesMax: Int { Bound.varied(1 << 20, atLeast: 256) }
}

extension ByteBuffer {
    /// Appends up to `count` bytes of a socket. Returns what `RingDriver.receive` does.
    package mutating func receive(
        upTo count: Int, from socket: SocketID, _ ring: inout some RingDriver & ~Copyable
    ) -> Int {
        append(upTo: count) { ring.receive(socket, into: &$0) }
    }
}

extension QueryBuffer {
    /// The same. A small buffer is exchanged for one of the pool first.
    package mutating func receive(
        upTo count: Int, from socket: SocketID, _ ring: inout some RingDriver & ~Copyable,
        pool: inout BufferPool
    ) -> Int {
        if capacity < BulkInput.bytesMin, let pooled = pool.lend(holding: self.count + count) {
            move(into: pooled)
        }
        return buffer.receive(upTo: count, from: socket, &ring)
    }
}
