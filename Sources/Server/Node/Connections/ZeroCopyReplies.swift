import BasicContainers
import Reactor
import Wire

/// Sends large replies straight from their buffers, and keeps each such buffer until the kernel has released it. Lives on one core.
///
/// A registered buffer is marked, and goes through the `BufferPool` like any other, so later replies are written into memory that is
/// registered already.
final class ZeroCopyReplies {
    private let buffers: ZeroCopyBuffers
    /// Sent, but perhaps not acknowledged. The ring's limit on registered memory bounds them.
    private var held = UniqueArray<ByteBuffer>()
    private var releaseCountSeen: UInt64 = 0
    private(set) var heldBytes = 0

    init(_ buffers: ZeroCopyBuffers) { self.buffers = buffers }

    /// Returns whether the next send, which must be of this buffer, is a zero-copy one.
    func offer(_ buffer: inout ByteBuffer) -> Bool {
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
    func holdIfInUse(_ buffer: inout ByteBuffer) -> Bool {
        guard buffer.isMarked, unsafe buffers.isInUse(buffer.baseAddress) else { return false }
        heldBytes += buffer.capacity
        var taken = ByteBuffer()
        swap(&taken, &buffer)
        held.append(taken)
        return true
    }

    /// Moves the buffers that the kernel has released to the pool.
    func reclaim(into pool: inout BufferPool, bytesMax: Int) {
        guard buffers.releaseCount != releaseCountSeen else { return }
        releaseCountSeen = buffers.releaseCount
        for index in held.indices.reversed() where unsafe !buffers.isInUse(held[index].baseAddress) {
            heldBytes -= held[index].capacity
            pool.takeBack(held.remove(at: index), bytesMax: bytesMax)
        }
    }

    /// Never frees the held buffers: the kernel goes on sending from them after the ring is gone.
    func keepUntilExit() { _ = unsafe Unmanaged.passRetained(self) }
}

extension CoreState {
    /// Prepares a zero-copy send of the connection's replies in flight. Returns false if they have to be copied.
    @inline(never)
    mutating func offerZeroCopy(_ index: Int) -> Bool {
        guard let zeroCopy, connections[index].flags.isDisjoint(with: [.tls, .unixSocket]) else {
            return false
        }
        reclaimZeroCopyBuffers()
        return zeroCopy.offer(&connections[index].inFlight)
    }

    /// Call before the connection's buffer in flight is reused or freed. Returns whether the buffer was taken.
    @inline(never) @discardableResult
    mutating func holdZeroCopyBuffer(_ index: Int) -> Bool {
        zeroCopy?.holdIfInUse(&connections[index].inFlight) ?? false
    }

    mutating func reclaimZeroCopyBuffers() {
        zeroCopy?.reclaim(into: &bufferPool, bytesMax: tuning.pooledBytesMax)
    }

    /// Call when the event loop has ended.
    mutating func abandonZeroCopyBuffers() {
        guard let zeroCopy else { return }
        for index in 0..<connections.count { holdZeroCopyBuffer(index) }
        zeroCopy.keepUntilExit()
    }
}
