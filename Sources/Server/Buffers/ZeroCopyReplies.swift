import BasicContainers
import Reactor
import Wire

/// Sends large replies straight from their buffers, and keeps each such buffer until the kernel has released it. Lives on one core.
///
/// A registered buffer is marked, and goes through the `BufferPool` like any other, so later replies are written into memory that is
/// registered already.
package final class ZeroCopyReplies {
    private let buffers: ZeroCopyBuffers
    /// Sent, but perhaps not acknowledged. The ring's limit on registered memory bounds them.
    private var held = UniqueArray<ByteBuffer>()
    private var releaseCountSeen: UInt64 = 0
    package private(set) var heldBytes = 0

    package init(_ buffers: ZeroCopyBuffers) { self.buffers = buffers }

    /// Returns whether the next send, which must be of this buffer, is a zero-copy one.
    package func offer(_ buffer: inout ByteBuffer) -> Bool {
        // A mark of another core says nothing about this ring's registrations.
        let mark = UInt(bitPattern: ObjectIdentifier(self))
        let isUnchanged = buffer.mark == mark
        // Also if it is refused: the offer removes any older registration of this address.
        buffer.setMark(mark)
        return unsafe buffers.offer(
            UnsafeRawBufferPointer(start: buffer.baseAddress, count: buffer.capacity),
            isUnchanged: isUnchanged)
    }

    /// Takes the buffer, leaving an empty one, if the kernel may still read it. Returns whether it did.
    package func holdIfInUse(_ buffer: inout ByteBuffer) -> Bool {
        guard buffer.isMarked, unsafe buffers.isInUse(buffer.baseAddress) else { return false }
        heldBytes += buffer.capacity
        var taken = ByteBuffer()
        swap(&taken, &buffer)
        held.append(taken)
        return true
    }

    /// Moves the buffers that the kernel has released to the pool.
    package func reclaim(into pool: inout BufferPool, bytesMax: Int) {
        guard buffers.releaseCount != releaseCountSeen else { return }
        releaseCountSeen = buffers.releaseCount
        for index in held.indices.reversed() where unsafe !buffers.isInUse(held[index].baseAddress) {
            heldBytes -= held[index].capacity
            pool.takeBack(held.remove(at: index), bytesMax: bytesMax)
        }
    }

    /// Never frees the held buffers: the kernel goes on sending from them after the ring is gone.
    package func keepUntilExit() { _ = unsafe Unmanaged.passRetained(self) }
}
